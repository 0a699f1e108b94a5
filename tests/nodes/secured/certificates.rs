//! Certificates as OpenSSL makes them, and renewals that go wrong.

use std::{path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{process, wait::until};
use walrus_tests::{Addresses, Node, NodeSettings, folder};

use super::{
    Operator,
    by_hand::{Secured, is_served, log_in},
    make_certificates,
};

/// `issue NAME CA EXTENSIONS [FLAGS]` and `root NAME`.
const FUNCTIONS: &str = r#"
HOST=subjectAltName=IP:127.0.0.1 CA=basicConstraints=critical,CA:TRUE
new() { openssl req -newkey ec -pkeyopt ec_paramgen_curve:${curve:-P-256} -nodes -keyout $1.key -subj /CN=$1 "${@:2}"; }
root() { new $1 -x509 -days 999 -out $1.pem; }
issue() { new $1 | openssl x509 -req -CA $2.pem -CAkey $2.key -days 99 -extfile <(printf "$3") -out $1.pem "${@:4}"; }
"#;

fn sh(dir: &Path, script: &str) -> Result<()> {
    let mut bash = Command::new("bash");
    bash.args(["-ec", &format!("{FUNCTIONS}{script}")]).current_dir(dir);
    process::run(&mut bash)?.text().with_context(|| script.to_owned()).map(drop)
}

fn health(admin: &Operator) -> String {
    admin.run("cluster health", "").map(|outcome| outcome.out).unwrap_or_default()
}

/// Changes the files, and returns what the node logs about them.
fn renew(node: &Node, certs: &Path, script: &str) -> Result<String> {
    // It must not see files that are half written.
    node.signal("STOP")?;
    let before = node.log().len();
    sh(certs, script)?;
    node.signal("HUP").and_then(|()| node.signal("CONT"))?;
    until(script, || node.log()[before..].contains("new certificates"))?;
    Ok(node.log()[before..].into())
}

#[test]
#[ignore = "needs openssl: .ci/full runs it"]
fn a_renewal_is_used_in_any_form_unless_clients_would_refuse_it() -> Result<()> {
    const USED: &str = "are in use";
    let Secured { node, admin, certs, .. } = &Secured::start("")?;
    for (script, expected) in [
        ("root top; cat top.pem >>ca.pem; issue mid top $CA", USED),
        ("issue server mid $HOST", "intermediate"),
        ("cat top.pem server.pem mid.pem >all; mv all server.pem", USED),
        ("issue server top $HOST -days 0; sleep 1.1", "expired"),
        ("issue server top subjectAltName=DNS:other", "not for 127.0.0.1"),
        (r#"issue server top "$HOST\nextendedKeyUsage=clientAuth""#, "serverAuth"),
        ("curve=P-521 issue server top $HOST -sha512", USED),
        (
            "openssl pkey -in server.key -aes256 -passout 'pass:a b ' -out k; mv k server.key",
            "server.password",
        ),
        (r"printf 'a b \r\n' >server.password", USED),
        (
            "openssl pkcs12 -export -in server.pem -inkey server.key -passin 'pass:a b ' -passout 'pass:a b ' -out p; mv p server.pem",
            USED,
        ),
        ("echo wrong >server.password", "does not open"),
        ("issue server top $HOST; cp admin.key server.key", "no certificate for the key"),
    ] {
        let logged = renew(node, certs, script)?;
        let health = health(admin);
        ensure!(logged.contains(expected), "{script}: {logged}");
        ensure!(
            health.contains(if expected == USED { "OK" } else { expected }),
            "{script}: {health}"
        );
    }
    renew(
        node,
        certs,
        "issue mid top $CA -days 4; issue server mid $HOST; cat mid.pem >>server.pem",
    )?;
    ensure!(health(admin).contains("expires in 3 days"), "{}", health(admin));
    Ok(())
}

#[test]
#[ignore = "needs openssl: .ci/full runs it"]
fn a_revocation_list_and_a_removed_ca_end_open_connections() -> Result<()> {
    let secured = Secured::start("login: scram")?;
    let renew = |script| renew(&secured.node, &secured.certs, script);
    renew("root top; cp ca.pem own; cat top.pem >>ca.pem; issue a top $HOST; issue b top $HOST")?;
    let mut clients = [secured.client(Some("a"))?, secured.client(Some("b"))?];
    ensure!(clients.each_mut().map(is_served) == [true, true]);
    renew(
        r"printf '[c]\ndatabase=index\ndefault_md=sha256' >conf; touch index
        ca='openssl ca -config conf -name c -cert top.pem -keyfile top.key'
        $ca -revoke a.pem; $ca -gencrl -crldays 1 -out ca.crl",
    )?;
    ensure!(clients.each_mut().map(is_served) == [false, true]);
    ensure!(renew("echo half >ca.crl")?.contains("not a revocation list"));
    renew("rm ca.crl; cp own ca.pem")?;
    ensure!(!is_served(&mut clients[1]));
    Ok(())
}

#[test]
#[ignore = "needs openssl: .ci/full runs it"]
fn a_foreign_certificate_is_no_login_and_spoils_none() -> Result<()> {
    for (asked, expected) in [
        ("none", [false, false, true]),
        ("requested", [true, false, true]),
        ("required", [true, false, false]),
    ] {
        let secured = Secured::start(&format!("login: plain, client-auth: {asked}"))?;
        sh(&secured.certs, "root other; issue app other $HOST")?;
        secured.admin.ok("user create alice --password-file -", "ahorse77")?;
        let alone =
            |name| secured.client(Some(name)).is_ok_and(|mut client| is_served(&mut client));
        let with_password = secured
            .client(Some("app"))
            .and_then(|mut client| log_in(&mut client, ("PLAIN", "\0alice\0ahorse77".into())));
        ensure!([alone("admin"), alone("app"), with_password.is_ok()] == expected, "{asked}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_keeps_the_certificate_that_the_others_trust_and_reports_those_that_it_cannot_reach()
-> Result<()> {
    let dir = folder()?;
    let certs = make_certificates(dir.path())?;
    let places = Addresses::free(3)?;
    let peers: Vec<String> = places.iter().map(|at| at.peer.to_string()).collect();
    sh(
        &certs,
        "root other; for n in 1 2 3; do cp -r . ../$n; done; cat other.pem >>../1/node-ca.pem",
    )?;
    let own = |id: i32| dir.path().join(id.to_string());
    let node = |(id, at)| {
        let settings = NodeSettings::default().flag("--peers", peers.join(","));
        Node::new(id, &own(id).join("node"), at, settings.flag("--tls-dir", own(id).display()))
    };
    let mut nodes: Vec<Node> = (1..).zip(places).map(node).collect();
    nodes.iter_mut().try_for_each(Node::spawn)?;
    let admin = Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]);
    admin.ok("cluster health --wait --nodes 3", "")?;
    // It is refused if n1 is the controller already.
    admin.run("raft transfer 1 --yes --wait", "")?;
    let logged = renew(&nodes[1], &own(2), "issue peer other subjectAltName=DNS:node.walrus")?;
    ensure!(logged.contains("no chain to a trusted CA"), "{logged}");
    let logged = renew(&nodes[1], &own(2), "cat other.pem >>node-ca.pem")?;
    ensure!(logged.contains("n3 is out of reach"), "{logged}");
    // A start has nothing better.
    nodes[1].terminate()?;
    nodes[1].restart()?;
    admin.until_prints("cluster health", "n2 cannot connect to n3")?;
    renew(&nodes[2], &own(3), "cat other.pem >>node-ca.pem")?;
    admin.ok("cluster health --wait --nodes 3", "").map(drop)
}
