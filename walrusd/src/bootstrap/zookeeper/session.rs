//! A session with ZooKeeper that can create a node and list nodes. The crates for ZooKeeper open
//! their own sockets, and a node may use only those of `walrus_host`.

use std::io;

use bytes::{Buf as _, BufMut as _, Bytes};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use walrus_host::net::TcpStream;

/// ZooKeeper deletes the ephemeral nodes of a session that is silent for this long.
const SESSION_MS: i32 = 6_000;
/// ZooKeeper's own limit.
const FRAME_BYTES_MAX: usize = 1 << 20;
const PASSWORD_BYTES: usize = 16;
const CREATE: i32 = 1;
const GET_CHILDREN: i32 = 8;
const NODE_EXISTS: i32 = -110;
const ALL_PERMISSIONS: i32 = 31;

/// ZooKeeper's modes of creation, with their numbers.
#[derive(Debug, Clone, Copy)]
pub(super) enum Mode {
    Persistent = 0,
    /// The node ends with the session, and ZooKeeper appends a growing number to its name.
    EphemeralSequential = 3,
}

#[derive(Debug)]
pub(super) struct Session {
    stream: TcpStream,
    request: i32,
}

impl Session {
    pub(super) async fn begin(stream: TcpStream) -> io::Result<Self> {
        let mut session = Self { stream, request: 0 };
        let mut frame = Vec::new();
        // The version of the protocol, the last transaction that was seen, and the session id are
        // 0 for a new session.
        frame.put_i32(0);
        frame.put_i64(0);
        frame.put_i32(SESSION_MS);
        frame.put_i64(0);
        put_bytes(&mut frame, &[0; PASSWORD_BYTES])?;
        session.exchange(&frame).await?;
        Ok(session)
    }

    /// Creates a node without data, unless it exists.
    pub(super) async fn create(&mut self, path: &str, mode: Mode) -> io::Result<()> {
        let mut body = Vec::new();
        put_bytes(&mut body, path.as_bytes())?;
        put_bytes(&mut body, b"")?;
        // The list of ACLs has one entry.
        body.put_i32(1);
        body.put_i32(ALL_PERMISSIONS);
        put_bytes(&mut body, b"world")?;
        put_bytes(&mut body, b"anyone")?;
        body.put_i32(mode as i32);
        match self.ask(CREATE, &body).await? {
            (0 | NODE_EXISTS, _) => Ok(()),
            (code, _) => Err(rejected(path, code)),
        }
    }

    pub(super) async fn children(&mut self, path: &str) -> io::Result<Vec<String>> {
        let mut body = Vec::new();
        put_bytes(&mut body, path.as_bytes())?;
        // The request sets no watch.
        body.put_u8(0);
        match self.ask(GET_CHILDREN, &body).await? {
            (0, response) => names(response),
            (code, _) => Err(rejected(path, code)),
        }
    }

    /// Returns the error code and the rest of the response.
    async fn ask(&mut self, operation: i32, body: &[u8]) -> io::Result<(i32, Bytes)> {
        // Negative numbers have a meaning of their own.
        self.request = self.request.checked_add(1).unwrap_or(1);
        let mut frame = Vec::new();
        frame.put_i32(self.request);
        frame.put_i32(operation);
        frame.put_slice(body);
        let mut response = self.exchange(&frame).await?;
        if response.try_get_i32()? != self.request {
            return Err(malformed());
        }
        let _transaction = response.try_get_i64()?;
        Ok((response.try_get_i32()?, response))
    }

    async fn exchange(&mut self, request: &[u8]) -> io::Result<Bytes> {
        let mut frame = Vec::new();
        put_bytes(&mut frame, request)?;
        self.stream.write_all(&frame).await?;
        let length = length_up_to(self.stream.read_i32().await?, FRAME_BYTES_MAX)?;
        let mut response = vec![0; length];
        self.stream.read_exact(&mut response).await?;
        Ok(response.into())
    }
}

fn put_bytes(frame: &mut Vec<u8>, bytes: &[u8]) -> io::Result<()> {
    frame.put_i32(i32::try_from(bytes.len()).map_err(io::Error::other)?);
    frame.put_slice(bytes);
    Ok(())
}

fn names(mut response: Bytes) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for _ in 0..response.try_get_i32()? {
        let length = response.try_get_i32()?;
        let name = response.split_to(length_up_to(length, response.len())?);
        names.push(String::from_utf8_lossy(&name).into_owned());
    }
    Ok(names)
}

fn length_up_to(length: i32, max: usize) -> io::Result<usize> {
    match usize::try_from(length) {
        Ok(length) if length <= max => Ok(length),
        _ => Err(malformed()),
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the response is not one of ZooKeeper")
}

fn rejected(path: &str, code: i32) -> io::Error {
    io::Error::other(format!("it rejects the request for {path} with error {code}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_is_longer_than_its_response_is_an_error() {
        let whole = b"\0\0\0\x02\0\0\0\x01a\0\0\0\x02bc";
        assert_eq!(names(Bytes::from_static(whole)).unwrap(), ["a", "bc"]);
        for length in 0..whole.len() {
            assert!(names(Bytes::from_static(&whole[..length])).is_err(), "{length}");
        }
    }
}
