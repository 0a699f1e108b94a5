//! Requests to the admin port of a local node outside the admin API: test hooks.

use std::{io, time::Duration};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};
use walrus_admin_api::Endpoint;
use walrus_admin_client::Credentials;

/// Longest response that is read.
const ANSWER_BYTES_MAX: u64 = 16 << 20;
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Sends a request and returns the body of the response.
///
/// # Errors
/// The node does not respond, or refuses the request.
pub async fn ask(
    (at, login): &(Endpoint, Credentials),
    method: &str,
    path: &str,
    body: &str,
) -> io::Result<String> {
    let exchange = async {
        let stream = TcpStream::connect((at.host(), at.port())).await?;
        let mut stream = match login.tls() {
            Some(tls) => tls.connect(at.host(), stream).await?,
            None => stream.into(),
        };
        // HTTP/1.0 has no chunked encoding, so the body is everything after the headers.
        let length = body.len();
        let request = format!(
            "{method} {path} HTTP/1.0\r\nHost: {at}\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let mut answer = Vec::new();
        stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
        read(&String::from_utf8_lossy(&answer))
    };
    let elapsed =
        || io::Error::new(io::ErrorKind::TimedOut, format!("no response within {ANSWER_MAX:?}"));
    timeout(ANSWER_MAX, exchange).await.map_err(|_elapsed| elapsed())?
}

/// The body of a successful response.
fn read(answer: &str) -> io::Result<String> {
    let not = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
    let (head, body) =
        answer.split_once("\r\n\r\n").ok_or_else(|| not("the response is not HTTP".into()))?;
    let status = head.split(' ').nth(1).unwrap_or_default();
    if status.starts_with('2') {
        return Ok(body.to_owned());
    }
    Err(not(format!("status {status}: {}", body.trim())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_success_has_a_body() {
        for (answer, expected) in [
            ("HTTP/1.0 200 OK\r\nA: b\r\n\r\n{}", Ok("{}")),
            ("HTTP/1.1 202 Accepted\r\n\r\n", Ok("")),
            ("HTTP/1.1 404 Not Found\r\n\r\nno such path\n", Err("status 404: no such path")),
            ("SSH-2.0", Err("the response is not HTTP")),
        ] {
            let found = read(answer).map_err(|why| why.to_string());
            assert_eq!(found.as_deref().map_err(String::as_str), expected);
        }
    }
}
