//! The socket below TLS.
//!
//! rustls reads a few KiB at a time, and these system calls cost more than the decryption. While data
//! keeps arriving this reads ahead in large pieces. An idle connection has no buffer.

use std::{
    io::{self, IoSlice},
    pin::{Pin, pin},
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use walrus_host::net::TcpStream;

use crate::trust::Admitted;

const READ_AHEAD_BYTES: usize = 128 << 10;

/// A TCP connection that reads ahead, and fails when the certificate of the other side ends.
#[derive(Debug)]
pub struct Socket {
    pub(crate) tcp: TcpStream,
    pub(crate) admitted: Option<Admitted>,
    ahead: Vec<u8>,
    /// Bytes of `ahead` that were passed on.
    taken: usize,
    /// Whether the last read from the system filled its buffer, so that more data probably waits.
    is_busy: bool,
}

impl Socket {
    pub(crate) fn new(tcp: TcpStream) -> Self {
        Self { tcp, admitted: None, ahead: Vec::new(), taken: 0, is_busy: false }
    }

    fn checked(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        self.admitted.as_mut().map(Admitted::check).transpose()?;
        Ok(Pin::new(&mut self.tcp))
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { tcp, admitted, ahead, taken, is_busy } = self.get_mut();
        if ahead.is_empty() {
            admitted.as_mut().map(Admitted::check).transpose()?;
            if !std::mem::take(is_busy) {
                ready!(Pin::new(tcp).poll_read(context, buffer))?;
                *is_busy = buffer.remaining() == 0;
                return Poll::Ready(Ok(()));
            }
            let mut read = Vec::with_capacity(READ_AHEAD_BYTES);
            *is_busy = ready!(pin!(tcp.read_buf(&mut read)).poll(context))? >= READ_AHEAD_BYTES;
            *ahead = read;
        }
        let end = ahead.len().min(*taken + buffer.remaining());
        buffer.put_slice(&ahead[*taken..end]);
        *taken = end;
        if end == ahead.len() {
            *ahead = Vec::new();
            *taken = 0;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.checked()?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.checked()?.poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use walrus_host::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn bytes_arrive_in_order_and_leave_no_buffer_behind() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut sender = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut socket = Socket::new(listener.accept().await.unwrap().0);
        let mut has_read_ahead = false;
        for length in [1, 4096, 4097, READ_AHEAD_BYTES + 4096, 3 * READ_AHEAD_BYTES + 1] {
            let sent: Vec<u8> = (0..251).cycle().take(length).collect();
            let mut received = vec![0; length];
            let receive = async {
                for piece in received.chunks_mut(4096) {
                    socket.read_exact(piece).await?;
                    has_read_ahead |= !socket.ahead.is_empty();
                }
                Ok(())
            };
            tokio::try_join!(sender.write_all(&sent), receive).unwrap();
            assert!(received == sent && socket.ahead.capacity() == 0, "{length} bytes");
        }
        drop(sender);
        assert_eq!((socket.read(&mut [0]).await.unwrap(), has_read_ahead), (0, true));
    }
}
