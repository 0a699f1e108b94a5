//! A connection and its halves.

use std::{
    future::poll_fn,
    io::{self, IoSlice},
    mem::MaybeUninit,
    net::SocketAddr,
    os::fd::{AsRawFd as _, RawFd},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use rustix::process::{Resource, getrlimit};
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::tcp,
};

use super::address::{ToSocketAddrs, without_resolver};
use crate::machine::{Connection, Either, simulated};

type Socket<Real> = Either<Real, Arc<dyn Connection>>;

/// One end of a TCP connection.
#[derive(Debug)]
pub struct TcpStream(pub(super) Socket<tokio::net::TcpStream>);

/// The receiving side of a [`TcpStream`].
#[derive(Debug)]
pub struct OwnedReadHalf(Socket<tcp::OwnedReadHalf>);

/// The sending side of a [`TcpStream`]. Dropping it shuts this direction down.
#[derive(Debug)]
pub struct OwnedWriteHalf(Socket<tcp::OwnedWriteHalf>);

#[expect(clippy::missing_errors_doc, reason = "each method fails with the error of the system")]
impl TcpStream {
    /// The caller limits the time.
    pub async fn connect(to: impl ToSocketAddrs) -> io::Result<Self> {
        Ok(Self(match simulated() {
            None => Either::Real(tokio::net::TcpStream::connect(to).await?),
            Some(machine) => {
                let address = without_resolver(&to)?[0];
                Either::Simulated(machine.connect(address).await?)
            }
        }))
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match &self.0 {
            Either::Real(stream) => stream.local_addr(),
            Either::Simulated(connection) => Ok(connection.local_addr()),
        }
    }

    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        match &self.0 {
            Either::Real(stream) => stream.peer_addr(),
            Either::Simulated(connection) => Ok(connection.peer_addr()),
        }
    }

    /// Whether small writes are sent at once.
    pub fn set_nodelay(&self, nodelay: bool) -> io::Result<()> {
        match &self.0 {
            Either::Real(stream) => stream.set_nodelay(nodelay),
            Either::Simulated(_) => Ok(()),
        }
    }

    /// Limits the bytes that wait in the kernel to be sent.
    pub fn set_send_buffer_size(&self, bytes: usize) -> io::Result<()> {
        match &self.0 {
            Either::Real(stream) => SockRef::from(stream).set_send_buffer_size(bytes),
            Either::Simulated(_) => Ok(()),
        }
    }

    /// Ends the connection when the other machine has acknowledged nothing for `silence`. An idle
    /// connection is probed at the interval `probe_every`. Outside Linux, the system chooses the
    /// length of the silence.
    pub fn give_up_after(&self, silence: Duration, probe_every: Duration) -> io::Result<()> {
        match &self.0 {
            Either::Real(stream) => {
                let probes = TcpKeepalive::new().with_time(probe_every).with_interval(probe_every);
                let socket = SockRef::from(stream);
                socket.set_tcp_keepalive(&probes)?;
                #[cfg(target_os = "linux")]
                socket.set_tcp_user_timeout(Some(silence))?;
                Ok(())
            }
            Either::Simulated(connection) => {
                connection.give_up_after(silence);
                Ok(())
            }
        }
    }

    /// Moves the file descriptor to a high number, above those of files and clients.
    ///
    /// When a process is killed, Linux closes its descriptors from the highest number down. The other
    /// end of this one notices the end of the process before clients do.
    pub fn close_first(mut self) -> io::Result<Self> {
        self.move_to_current_runtime()?;
        Ok(self)
    }

    /// From now on the runtime of the calling task watches the socket. It gets another descriptor,
    /// as by [`TcpStream::close_first`].
    pub fn move_to_current_runtime(&mut self) -> io::Result<()> {
        if let Either::Real(stream) = &mut self.0 {
            *stream = with_high_descriptor(stream)?;
        }
        Ok(())
    }

    /// Waits for bytes and copies them. They stay for the next read.
    pub async fn peek(&self, bytes: &mut [u8]) -> io::Result<usize> {
        match &self.0 {
            Either::Real(stream) => stream.peek(bytes).await,
            Either::Simulated(connection) => {
                let mut buffer = ReadBuf::new(bytes);
                poll_fn(|context| connection.poll_peek(context, &mut buffer)).await?;
                Ok(buffer.filled().len())
            }
        }
    }

    /// What a read of one byte would return now, or `WouldBlock`. No task may be waiting in a read.
    pub fn try_peek_byte(&self) -> io::Result<usize> {
        let mut first = [MaybeUninit::uninit()];
        match &self.0 {
            Either::Real(stream) => SockRef::from(stream).peek(&mut first),
            Either::Simulated(connection) => {
                let mut buffer = ReadBuf::uninit(&mut first);
                match connection.poll_peek(&mut Context::from_waker(Waker::noop()), &mut buffer) {
                    Poll::Ready(peeked) => peeked.map(|()| buffer.filled().len()),
                    Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
                }
            }
        }
    }

    /// Both directions, for two tasks.
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        match self.0 {
            Either::Real(stream) => {
                let (read, write) = stream.into_split();
                (OwnedReadHalf(Either::Real(read)), OwnedWriteHalf(Either::Real(write)))
            }
            Either::Simulated(connection) => (
                OwnedReadHalf(Either::Simulated(Arc::clone(&connection))),
                OwnedWriteHalf(Either::Simulated(connection)),
            ),
        }
    }

    pub(super) fn descriptor(&self) -> Option<RawFd> {
        let Either::Real(stream) = &self.0 else { return None };
        Some(stream.as_raw_fd())
    }
}

fn with_high_descriptor(stream: &tokio::net::TcpStream) -> io::Result<tokio::net::TcpStream> {
    /// Above the descriptors of clients and files with default settings.
    const HIGH: u64 = 12_288;
    /// Descriptors left above it when the limit is lower.
    const ROOM: u64 = 512;
    let allowed = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let min = i32::try_from(allowed.saturating_sub(ROOM).min(HIGH)).unwrap_or(0);
    let high = rustix::io::fcntl_dupfd_cloexec(stream, min)?;
    tokio::net::TcpStream::from_std(high.into())
}

impl OwnedReadHalf {
    pub(super) fn descriptor(&self) -> Option<RawFd> {
        let Either::Real(half) = &self.0 else { return None };
        Some(half.as_ref().as_raw_fd())
    }
}

impl Drop for OwnedWriteHalf {
    fn drop(&mut self) {
        // The half of tokio does this itself.
        if let Either::Simulated(connection) = &self.0 {
            connection.shut_down();
        }
    }
}

macro_rules! reads {
    ($name:ident) => {
        impl AsyncRead for $name {
            #[inline]
            fn poll_read(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                buffer: &mut ReadBuf<'_>,
            ) -> Poll<io::Result<()>> {
                match &mut self.get_mut().0 {
                    Either::Real(socket) => Pin::new(socket).poll_read(context, buffer),
                    Either::Simulated(connection) => connection.poll_read(context, buffer),
                }
            }
        }
    };
}

macro_rules! writes {
    ($name:ident) => {
        impl AsyncWrite for $name {
            #[inline]
            fn poll_write(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                bytes: &[u8],
            ) -> Poll<io::Result<usize>> {
                match &mut self.get_mut().0 {
                    Either::Real(socket) => Pin::new(socket).poll_write(context, bytes),
                    Either::Simulated(connection) => {
                        connection.poll_write(context, &[IoSlice::new(bytes)])
                    }
                }
            }

            #[inline]
            fn poll_write_vectored(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                pieces: &[IoSlice<'_>],
            ) -> Poll<io::Result<usize>> {
                match &mut self.get_mut().0 {
                    Either::Real(socket) => Pin::new(socket).poll_write_vectored(context, pieces),
                    Either::Simulated(connection) => connection.poll_write(context, pieces),
                }
            }

            fn is_write_vectored(&self) -> bool {
                true
            }

            /// A socket has no buffer outside the kernel.
            #[inline]
            fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                Poll::Ready(Ok(()))
            }

            fn poll_shutdown(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
            ) -> Poll<io::Result<()>> {
                match &mut self.get_mut().0 {
                    Either::Real(socket) => Pin::new(socket).poll_shutdown(context),
                    Either::Simulated(connection) => {
                        connection.shut_down();
                        Poll::Ready(Ok(()))
                    }
                }
            }
        }
    };
}

reads!(TcpStream);
writes!(TcpStream);
reads!(OwnedReadHalf);
writes!(OwnedWriteHalf);

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;
    use crate::net::{CloseWatch, listen};

    async fn pair() -> io::Result<(TcpStream, TcpStream)> {
        let listener = listen(([127, 0, 0, 1], 0).into(), 1)?;
        let here = TcpStream::connect(listener.local_addr()?).await?;
        Ok((here, listener.accept().await?.0))
    }

    #[tokio::test]
    async fn a_descriptor_that_closes_first_has_a_high_number() -> io::Result<()> {
        let (here, mut there) = pair().await?;
        let low = here.descriptor();
        let mut high = here.close_first()?;
        assert!(high.descriptor() > low);
        high.write_u8(7).await?;
        assert_eq!(there.read_u8().await?, 7);
        Ok(())
    }

    #[tokio::test]
    async fn a_dropped_write_half_is_noticed_before_its_bytes_are_read() -> io::Result<()> {
        let (here, mut there) = pair().await?;
        let watch = there.watch_close()?;
        let (_read, mut write) = here.into_split();
        assert_eq!(there.try_peek_byte().unwrap_err().kind(), io::ErrorKind::WouldBlock);
        write.write_u8(7).await?;
        assert_eq!(there.peek(&mut [0; 2]).await?, 1);
        assert_eq!(CloseWatch::are_closed(&[&watch]), [false]);
        drop(write);
        let closed = async {
            while CloseWatch::are_closed(&[&watch]) != [true] {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), closed).await?;
        let mut rest = Vec::new();
        there.read_to_end(&mut rest).await?;
        assert_eq!(rest, [7]);
        Ok(())
    }
}
