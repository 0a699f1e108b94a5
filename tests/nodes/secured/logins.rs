//! When a login begins and ends.

use std::{
    fs,
    io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _},
    net::TcpStream,
};

use anyhow::{Result, ensure};
use walrus_testing::wait::until;
use walrus_tests::{Node, NodeSettings, folder};

use super::by_hand::{Secured, is_served, key_set, log_in, token};

#[test]
fn stalled_handshakes_do_not_hold_up_another_client() -> Result<()> {
    let secured = Secured::start("")?;
    let mut stalled = Vec::new();
    for _ in 0..24 {
        let mut stream = TcpStream::connect(secured.node.client_address())?;
        stream.write_all(&[0x16])?;
        stream.set_nonblocking(true)?;
        stalled.push(stream);
    }
    ensure!(is_served(&mut secured.client(None)?));
    for stream in stalled {
        let is_open = stream.peek(&mut [0]).is_err_and(|why| why.kind() == ErrorKind::WouldBlock);
        ensure!(is_open, "the client was served only after others had timed out");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_session_ends_with_its_token_and_each_login_has_its_own_time_limit() -> Result<()> {
    let secured = Secured::start("login: oauthbearer")?;
    let mut clients = [secured.client(None)?, secured.client(None)?, secured.client(None)?];
    for client in &mut clients {
        ensure!((1..=9_000).contains(&log_in(client, token(1, "alice", 9))?));
        ensure!(is_served(client));
    }
    // These are closed after ten seconds, when the tokens have expired too.
    let mut silent = secured.client(None)?;
    let mut text = secured.client(None)?;
    text.send_bytes(b"\x07\0\0\0NOTHING")?;
    ensure!(silent.is_closed(), "a client that sends nothing stays for ever");
    until("the end of a text client without a login", || text.is_closed())?;

    let [renews, goes_on, changes] = &mut clients;
    log_in(renews, token(1, "alice", 600))?;
    ensure!(is_served(renews));
    ensure!(!is_served(goes_on), "an expired session is served");
    ensure!(
        log_in(changes, token(1, "bob", 600))
            .is_err_and(|why| why.to_string().contains("one user"))
    );
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_new_key_is_read_without_a_restart_and_a_broken_key_set_changes_nothing() -> Result<()> {
    let secured = Secured::start("login: oauthbearer")?;
    let accepts = |key| {
        secured
            .client(None)
            .and_then(|mut client| log_in(&mut client, token(key, "alice", 600)))
            .is_ok()
    };
    fs::write(&secured.key_set, "{")?;
    let unknown = log_in(&mut secured.client(None)?, token(2, "alice", 600));
    ensure!(
        unknown.is_err_and(|why| !why.to_string().contains("login failed")),
        "clients would not retry"
    );
    until("the warning", || secured.node.log().contains("cannot read oauth.key-set"))?;
    ensure!(accepts(1));
    let health = || secured.admin.run("cluster health", "");
    ensure!(health()?.out.contains("cannot read oauth.key-set"));
    fs::write(&secured.key_set, key_set(2))?;
    ensure!(accepts(2), "the first token of a new key is refused");
    ensure!(!health()?.out.contains("oauth.key-set"));
    ensure!(!accepts(1), "a withdrawn key is accepted");
    Ok(())
}

#[test]
fn a_listener_for_tokens_accepts_no_password() -> Result<()> {
    let secured = Secured::start("login: oauthbearer")?;
    secured.admin.ok("user create alice --password-file -", "ahorse77")?;
    ensure!(log_in(&mut secured.client(None)?, ("PLAIN", "\0alice\0ahorse77".into())).is_err());
    let mut text = secured.connect(secured.node.client_address(), None)?;
    text.write_all(b"\x13\0\0\0AUTH alice ahorse77")?;
    let mut start = [0; 6];
    text.read_exact(&mut start)?;
    ensure!(start.ends_with(b"ER"), "{start:?}");
    Ok(())
}

#[test]
fn a_certificate_that_no_rule_names_is_no_login_unless_it_has_a_role() -> Result<()> {
    let secured = Secured::start("login: scram, principal-rules: 'RULE:^CN=app-(.*)$/$1/'")?;
    secured.admin.ok("tls issue client app-shop", "")?;
    secured.admin.ok("tls issue client printer", "")?;
    for (name, expected) in [("app-shop", true), ("printer", false), ("admin", true)] {
        ensure!(is_served(&mut secured.client(Some(name))?) == expected, "{name}");
    }
    secured.admin.ok("user list", "").map(drop)
}

#[test]
fn a_deleted_user_is_disconnected_even_without_rules() -> Result<()> {
    let secured = Secured::start("login: plain, rules: 'off'")?;
    secured.admin.ok("user create alice --password-file -", "ahorse77")?;
    let mut client = secured.client(None)?;
    log_in(&mut client, ("PLAIN", "\0alice\0ahorse77".into()))?;
    ensure!(is_served(&mut client));
    secured.admin.ok("user delete alice --yes", "")?;
    ensure!(!is_served(&mut client));
    Ok(())
}

#[test]
fn a_stream_of_the_admin_port_ends_with_its_token() -> Result<()> {
    let secured = Secured::start("")?;
    let token = secured.admin.ok("token create console --role viewer", "")?;
    let mut stream = secured.connect(secured.node.admin_address(), None)?;
    write!(stream, "GET /v1/stream HTTP/1.0\r\nAuthorization: Bearer {}\r\n\r\n", token.trim())?;
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    ensure!(lines.any(|line| line.contains("snapshot")));
    secured.admin.ok("token delete console", "")?;
    until("the end of the stream", || lines.next().is_none()).map(drop)
}

#[test]
fn an_open_admin_port_serves_requests_with_the_login_of_a_proxy() -> Result<()> {
    let dir = folder()?;
    let node = Node::start(&dir.path().join("n1"), NodeSettings::default())?;
    let response =
        node.admin().send("GET", "/metrics", &["Authorization: Bearer of-a-proxy"], "")?;
    ensure!(response.status == 200, "{response:?}");
    Ok(())
}
