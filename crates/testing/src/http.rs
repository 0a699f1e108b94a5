//! A client for the admin port. It sends what it is given, so tests can also send wrong requests.

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::wait::{PATIENCE, eventually};

/// A node behind a cut link neither accepts nor rejects a connection.
const CONNECT_MAX: Duration = Duration::from_secs(2);

/// The admin port at an address. Each request has a connection of its own.
#[derive(Debug, Clone, Copy)]
pub struct AdminPort(pub SocketAddr);

/// A whole HTTP response.
#[derive(Debug, Clone)]
pub struct Response {
    pub status: u16,
    /// The status line and the headers, in lower case.
    pub head: String,
    pub body: String,
}

impl AdminPort {
    /// Sends a GET request.
    ///
    /// # Errors
    /// When no response comes.
    pub fn get(self, path: &str) -> Result<Response> {
        self.send("GET", path, &[], "")
    }

    /// Posts JSON.
    ///
    /// # Errors
    /// When no response comes.
    pub fn post(self, path: &str, body: &str) -> Result<Response> {
        self.send("POST", path, &["Content-Type: application/json"], body)
    }

    /// The JSON document at a path.
    ///
    /// # Errors
    /// When no response comes, or its status is not 200.
    pub fn document(self, path: &str) -> Result<Value> {
        self.get(path)?.document().with_context(|| format!("GET {path} at {}", self.0))
    }

    /// Waits until the body at a path contains `part`.
    ///
    /// # Errors
    /// When it does not; the error has the last body.
    pub fn until_contains(self, path: &str, part: &str) -> Result<()> {
        eventually(&format!("{part:?} in {path}"), || {
            let body = self.get(path)?.body;
            ensure!(body.contains(part), "{body}");
            Ok(())
        })
    }

    /// Waits until the document at a path meets a condition, and returns that document.
    ///
    /// # Errors
    /// When it does not; the error has the last document.
    pub fn until_document(self, path: &str, is_expected: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(path, || {
            let document = self.document(path)?;
            ensure!(is_expected(&document), "{document}");
            Ok(document)
        })
    }

    /// Sends any request. `headers` are whole lines.
    ///
    /// # Errors
    /// When no response comes.
    pub fn send(self, method: &str, path: &str, headers: &[&str], body: &str) -> Result<Response> {
        let mut request =
            format!("{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
        for header in headers {
            request += &format!("{header}\r\n");
        }
        request += &format!("Content-Length: {}\r\n\r\n{body}", body.len());

        let mut stream = TcpStream::connect_timeout(&self.0, CONNECT_MAX)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        // A node that rejects a request by its head may close before it has read the body.
        drop(stream.write_all(request.as_bytes()));
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Response::parse(&text).with_context(|| format!("no HTTP response: {text:?}"))
    }
}

impl Response {
    fn parse(text: &str) -> Option<Self> {
        let (head, body) = text.split_once("\r\n\r\n")?;
        let status = head.split(' ').nth(1)?.parse().ok()?;
        Some(Self { status, head: head.to_lowercase(), body: body.to_owned() })
    }

    /// The body as JSON, whatever the status is.
    ///
    /// # Errors
    /// When it is not JSON.
    pub fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.body).with_context(|| format!("not JSON: {self:?}"))
    }

    /// The body as JSON, if the status is 200.
    ///
    /// # Errors
    /// When the status is another one, or the body is not JSON.
    pub fn document(&self) -> Result<Value> {
        ensure!(self.status == 200, "status {}: {}", self.status, self.body);
        self.json()
    }
}
