//! A connection with or without TLS.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf},
    time::timeout,
};
use tokio_rustls::TlsStream;
use walrus_host::net::{LowWatermark, OwnedReadHalf, OwnedWriteHalf, TcpStream};

use crate::{Certificate, Socket, words::explained};

/// A connection.
#[derive(Debug)]
pub enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<Socket>>),
}

/// The longest time for which [`close`] waits for the other side.
const CLOSE_MAX: Duration = Duration::from_secs(1);

/// Closes a connection whose data was not read. Without reading it, the system would send a reset,
/// and the other side would lose what was sent to it, or report a network failure.
pub async fn close(mut stream: TcpStream) {
    let end = async {
        stream.shutdown().await?;
        let mut dropped = [0; 4096];
        while stream.read(&mut dropped).await? > 0 {}
        io::Result::Ok(())
    };
    let _ended_or_not = timeout(CLOSE_MAX, end).await;
}

/// The receiving side of a [`Stream`].
#[derive(Debug)]
pub struct ReadHalf {
    half: Half,
    low_watermark: LowWatermark,
    /// The bytes that the sender has promised and the next read may wait for.
    expected: usize,
}

#[derive(Debug)]
enum Half {
    Plain(OwnedReadHalf),
    Tls(tokio::io::ReadHalf<Box<TlsStream<Socket>>>),
}

/// The sending side of a [`Stream`]. With TLS, call `flush` after the last write: what was written may
/// still be in the encoder.
#[derive(Debug)]
pub enum WriteHalf {
    Plain(OwnedWriteHalf),
    Tls(tokio::io::WriteHalf<Box<TlsStream<Socket>>>),
}

impl From<TcpStream> for Stream {
    fn from(stream: TcpStream) -> Self {
        Self::Plain(stream)
    }
}

impl From<TlsStream<Socket>> for Stream {
    fn from(stream: TlsStream<Socket>) -> Self {
        Self::Tls(Box::new(stream))
    }
}

impl From<OwnedReadHalf> for ReadHalf {
    fn from(half: OwnedReadHalf) -> Self {
        let low_watermark = LowWatermark::of_plain(&half);
        Self { half: Half::Plain(half), low_watermark, expected: 0 }
    }
}

impl From<OwnedWriteHalf> for WriteHalf {
    fn from(half: OwnedWriteHalf) -> Self {
        Self::Plain(half)
    }
}

impl Stream {
    /// Whether the connection is encrypted.
    pub fn is_encrypted(&self) -> bool {
        matches!(self, Self::Tls(_))
    }

    /// What the other side has shown, trusted or not: only for messages.
    pub fn unverified_certificate(&self) -> Option<Certificate> {
        let Self::Tls(stream) = self else { return None };
        Certificate::read(stream.get_ref().1.peer_certificates()?.first()?)
    }

    /// The connection below.
    pub fn tcp(&self) -> &TcpStream {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => &stream.get_ref().0.tcp,
        }
    }

    /// See [`TcpStream::move_to_current_runtime`].
    ///
    /// # Errors
    /// Those of the system.
    pub fn move_to_current_runtime(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(stream) => stream.move_to_current_runtime(),
            Self::Tls(stream) => stream.get_mut().0.tcp.move_to_current_runtime(),
        }
    }

    /// Both directions, for two tasks.
    pub fn into_split(self) -> (ReadHalf, WriteHalf) {
        match self {
            Self::Plain(stream) => {
                let (read, write) = stream.into_split();
                (read.into(), WriteHalf::Plain(write))
            }
            Self::Tls(stream) => {
                let low_watermark = LowWatermark::of_encrypted(&stream.get_ref().0.tcp);
                let (read, write) = tokio::io::split(stream);
                (
                    ReadHalf { half: Half::Tls(read), low_watermark, expected: 0 },
                    WriteHalf::Tls(write),
                )
            }
        }
    }
}

impl ReadHalf {
    /// Tells the next read that the sender owes at least `bytes` more. Returns whether that read then
    /// waits for a large piece of them. If the sender may be slow, give the read a time limit, and
    /// call this with 0 after it.
    pub fn expect(&mut self, bytes: usize) -> bool {
        self.expected = bytes;
        self.low_watermark.collects(bytes)
    }
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { half, low_watermark, expected } = self.get_mut();
        let polled = Pin::new(half).poll_read(context, buffer);
        if polled.is_pending() {
            low_watermark.wait_for(*expected)?;
        } else {
            *expected = 0;
        }
        polled
    }
}

/// Passes the call to the stream of either variant.
macro_rules! either {
    ($self:ident, $stream:ident => $call:expr) => {
        match $self.get_mut() {
            Self::Plain($stream) => $call,
            Self::Tls($stream) => $call,
        }
    };
}

macro_rules! reads {
    ($name:ident) => {
        impl AsyncRead for $name {
            fn poll_read(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                buffer: &mut ReadBuf<'_>,
            ) -> Poll<io::Result<()>> {
                either!(self, stream => Pin::new(stream).poll_read(context, buffer)).map_err(explained)
            }
        }
    };
}

macro_rules! writes {
    ($name:ident) => {
        impl AsyncWrite for $name {
            fn poll_write(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                bytes: &[u8],
            ) -> Poll<io::Result<usize>> {
                either!(self, stream => Pin::new(stream).poll_write(context, bytes))
            }

            fn poll_write_vectored(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                pieces: &[IoSlice<'_>],
            ) -> Poll<io::Result<usize>> {
                either!(self, stream => Pin::new(stream).poll_write_vectored(context, pieces))
            }

            fn is_write_vectored(&self) -> bool {
                true
            }

            fn poll_flush(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
            ) -> Poll<io::Result<()>> {
                either!(self, stream => Pin::new(stream).poll_flush(context))
            }

            fn poll_shutdown(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
            ) -> Poll<io::Result<()>> {
                either!(self, stream => Pin::new(stream).poll_shutdown(context))
            }
        }
    };
}

reads!(Stream);
writes!(Stream);
reads!(Half);
writes!(WriteHalf);
