//! A new node gets its certificates with a join token.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
};

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{Addresses, Node, NodeSettings, command, folder};

use super::{Operator, make_certificates};

#[test]
fn a_join_token_brings_one_node_into_the_cluster() -> Result<()> {
    let dir = folder()?;
    let certs = make_certificates(dir.path())?;
    let own = dir.path().join("own");
    let mut invitation = command("walrusctl")?
        .args("tls invite n2 --listen 127.0.0.1:0 --minutes 2".split(' '))
        .env("WALRUS_TLS_DIR", &certs)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let mut token = String::new();
    BufReader::new(invitation.stdout.take().context("a pipe")?).read_line(&mut token)?;
    let address = token.split_once('@').context("a token")?.1;
    let nobody = Operator::at(&[], &[]);
    let join = format!("tls join {} --token-file -", own.display());

    let guessed = format!("walrus-join-{}@{address}", "A".repeat(43));
    for (wrong, expected) in [(&*guessed, "another token"), ("hello", "no join token")] {
        let said = nobody.fails(&join, wrong)?.err;
        ensure!(said.contains(expected), "{said}");
    }
    nobody.ok(&join, &token)?;
    ensure!(invitation.wait()?.success());
    let said = nobody.fails(&join, &token)?.err;
    ensure!(said.contains("works once"), "{said}");

    let first = NodeSettings::default().flag("--tls-dir", certs.display());
    let first = Node::start(&dir.path().join("n1"), first)?;
    let second = NodeSettings::default().flag("--tls-dir", own.display());
    let second = second.flag("--join", first.peer_address());
    let mut second = [Node::new(2, &dir.path().join("n2"), Addresses::free(1)?.remove(0), second)];
    second[0].restart()?;
    let admin = Operator::at(&second, &[("WALRUS_TLS_DIR", &certs)]);
    let nodes = admin.ok("node list", "")?;
    ensure!(nodes.contains("n1") && nodes.contains("n2"), "{nodes}");

    let said = admin.fails("tls invite n3 --listen 127.0.0.1:0 --minutes 0", "")?.err;
    ensure!(said.contains("has expired"), "{said}");
    Ok(())
}
