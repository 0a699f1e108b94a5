//! Sends the browser to the identity provider, and receives the code on a loopback port (RFC 8252).

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    process::{Command, Stdio},
    sync::mpsc::{self, SyncSender},
    thread,
    time::Duration,
};

use walrus_sso::{Provider, SsoError, Tokens};

use crate::{
    failure::{Exit, Failure},
    out::Console,
};

const PATH: &str = "/callback";
const LOGIN_MAX: Duration = Duration::from_secs(10 * 60);
/// Browsers open connections that they never use, so several threads accept.
const LISTENERS: usize = 8;
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// The cookies of every other program on loopback are in the head too.
const HEAD_BYTES_MAX: u64 = 256 << 10;

/// The fields of the query with which the browser has returned.
type Returned = BTreeMap<String, String>;

/// `port` is 0 for a free one.
pub(super) fn log_in(provider: &Provider, port: u16, console: &Console) -> Result<Tokens, Failure> {
    let cannot_listen = |why: io::Error| {
        Failure::new(Exit::Failed, "cannot wait for the browser", why)
            .next("use another --port, or --device")
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(cannot_listen)?;
    let redirect = format!("http://{}{PATH}", listener.local_addr().map_err(cannot_listen)?);
    let login = provider.begin_in_browser(&redirect)?;

    let (sender, returns) = mpsc::sync_channel(1);
    for _ in 0..LISTENERS {
        let listener = listener.try_clone().map_err(cannot_listen)?;
        let state = login.state.clone();
        let sender = sender.clone();
        // These threads end with the program.
        let started = thread::Builder::new().spawn(move || listen(&listener, &state, &sender));
        drop(started.map_err(cannot_listen)?);
    }
    console.ask(format_args!(
        "Log in at this address. If your browser is on another machine, use --device.\n{}\n",
        login.url
    ));
    open(&login.url);

    let Ok(mut returned) = returns.recv_timeout(LOGIN_MAX) else {
        let why = "the browser has not returned within 10 minutes";
        return Err(Failure::new(Exit::Failed, "you are not logged in", why).next(format!(
            "check that the client at the provider allows the redirect to {redirect}"
        )));
    };
    let Some(code) = returned.remove("code") else {
        let reasons = ["error", "error_description"].map(|name| returned.remove(name));
        return Err(
            SsoError::Rejected(Vec::from_iter(reasons.into_iter().flatten()).join(": ")).into()
        );
    };
    Ok(provider.finish_in_browser(&redirect, &code, &login.verifier)?)
}

/// If no browser starts, the user opens the address that was printed.
fn open(url: &str) {
    let usual = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let chosen = std::env::var("BROWSER").ok().filter(|program| !program.is_empty());
    let mut browser = Command::new(chosen.as_deref().unwrap_or(usual));
    browser.arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    drop(browser.spawn());
}

fn listen(listener: &TcpListener, state: &str, sender: &SyncSender<Returned>) {
    while let Ok((stream, _)) = listener.accept() {
        if let Ok(Some(returned)) = respond(&stream, state) {
            // A reload of the page sends the same code again.
            drop(sender.try_send(returned));
        }
    }
}

/// Any page and any program can send a request here, but only the provider knows `state`.
fn respond(mut stream: &TcpStream, state: &str) -> io::Result<Option<Returned>> {
    stream.set_read_timeout(Some(SILENCE_MAX))?;
    let mut lines = BufReader::new(stream.take(HEAD_BYTES_MAX)).lines();
    let first = lines.next().transpose()?.unwrap_or_default();
    // With unread bytes, closing would reset the connection before the browser has the page.
    while lines.next().transpose()?.is_some_and(|line| !line.is_empty()) {}

    let returned =
        query_of(&first).filter(|fields| fields.get("state").is_some_and(|own| own == state));
    let (status, text) = match returned {
        Some(_) => ("200 OK", "You can close this tab. walrusctl shows the result of the login."),
        None => ("404 Not Found", "This request does not belong to the login that is running."),
    };
    let head = "Content-Type: text/plain\r\nCache-Control: no-store\r\nConnection: close";
    let response =
        format!("HTTP/1.1 {status}\r\n{head}\r\nContent-Length: {}\r\n\r\n{text}", text.len());
    // The code counts even if the browser has not waited for the page.
    drop(stream.write_all(response.as_bytes()));
    Ok(returned)
}

/// The fields in `GET /callback?code=… HTTP/1.1`.
fn query_of(request_line: &str) -> Option<Returned> {
    let (target, _version) = request_line.strip_prefix("GET ")?.split_once(' ')?;
    let query = target.strip_prefix(PATH)?.strip_prefix('?')?;
    Some(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
}
