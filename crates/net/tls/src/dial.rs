//! Connects to a name that may have dead addresses.

use std::{io, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::timeout;
use walrus_host::net::{TcpStream, ToSocketAddrs, lookup_host};

/// After this time without a response the next address is tried as well (RFC 8305).
const HEAD_START: Duration = Duration::from_millis(250);

/// The first connection to any address of a name. The caller limits the time.
///
/// # Errors
/// That of the last address.
pub async fn dial(to: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let mut addresses = lookup_host(to).await?;
    let mut attempts = FuturesUnordered::new();
    let mut failure = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    loop {
        attempts.extend(addresses.next().map(TcpStream::connect));
        match timeout(HEAD_START, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(why))) => failure = why,
            Ok(None) => return Err(failure),
            Err(_no_response) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpSocket;
    use walrus_host::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn an_address_that_drops_packets_does_not_hide_the_next_one() -> io::Result<()> {
        let dead = TcpSocket::new_v4()?;
        let live = TcpListener::bind("127.0.0.1:0").await?;
        dead.bind(([127, 0, 0, 1], 0).into())?;
        let dead = dead.listen(0)?;
        let both = [dead.local_addr()?, live.local_addr()?];
        let _fills_its_queue = TcpStream::connect(both[0]).await?;
        let stream = timeout(Duration::from_secs(30), dial(&both[..])).await??;
        assert_eq!(stream.peer_addr()?, both[1]);
        Ok(())
    }
}
