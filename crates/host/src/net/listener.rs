//! An open port.

use std::{future::poll_fn, io, net::SocketAddr};

use socket2::{Domain, Protocol, Socket, Type};

use super::{
    address::{ToSocketAddrs, without_resolver},
    stream::TcpStream,
};
use crate::machine::{Either, Listener, simulated};

/// A port that is open until this is dropped.
#[derive(Debug)]
pub struct TcpListener(Either<tokio::net::TcpListener, Box<dyn Listener>>);

/// Listens on `address`, even if another process closed it a moment ago. Up to `backlog` connections
/// wait to be accepted.
///
/// # Errors
/// The address is in use, or not an address of this machine.
pub fn listen(address: SocketAddr, backlog: i32) -> io::Result<TcpListener> {
    if let Some(machine) = simulated() {
        return Ok(TcpListener(Either::Simulated(machine.listen(address)?)));
    }
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(backlog)?;
    Ok(TcpListener(Either::Real(tokio::net::TcpListener::from_std(socket.into())?)))
}

#[expect(clippy::missing_errors_doc, reason = "each method fails with the error of the system")]
impl TcpListener {
    /// As [`listen`], with the usual backlog.
    pub async fn bind(at: impl ToSocketAddrs) -> io::Result<Self> {
        Ok(Self(match simulated() {
            None => Either::Real(tokio::net::TcpListener::bind(at).await?),
            Some(machine) => Either::Simulated(machine.listen(without_resolver(&at)?[0])?),
        }))
    }

    /// The next connection, and the address of its other end. Cancel safe.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        match &self.0 {
            Either::Real(listener) => {
                let (stream, from) = listener.accept().await?;
                Ok((TcpStream(Either::Real(stream)), from))
            }
            Either::Simulated(listener) => {
                let connection = poll_fn(|context| listener.poll_accept(context)).await;
                let from = connection.peer_addr();
                Ok((TcpStream(Either::Simulated(connection)), from))
            }
        }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match &self.0 {
            Either::Real(listener) => listener.local_addr(),
            Either::Simulated(listener) => Ok(listener.local_addr()),
        }
    }
}
