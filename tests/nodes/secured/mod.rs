//! Clusters with TLS, logins and rights, driven by `walrusctl` as an operator would.

mod access;
mod by_hand;
mod certificates;
mod joining;
mod logins;

use std::{
    fs,
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{Addresses, Node, NodeSettings, folder, load::until, program};

/// `walrusctl` for a cluster, as one of its users.
struct Operator {
    /// Empty if a context has them.
    endpoints: String,
    /// What tells who it is.
    login: Vec<(&'static str, String)>,
}

impl Operator {
    fn at(nodes: &[Node], login: &[(&'static str, &Path)]) -> Self {
        let endpoints: Vec<String> =
            nodes.iter().map(|node| node.admin_address().to_string()).collect();
        let login = login.iter().map(|(name, path)| (*name, path.display().to_string()));
        Self { endpoints: endpoints.join(","), login: login.collect() }
    }

    fn run(&self, command: &str, input: &str) -> Result<Output> {
        let mut walrusctl = Command::new(program("walrusctl")?);
        if !self.endpoints.is_empty() {
            walrusctl.env("WALRUS_ENDPOINTS", &self.endpoints);
        }
        let mut child = walrusctl
            .args(command.split(' '))
            .envs(self.login.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        // A command that fails at once does not read it.
        drop(child.stdin.take().context("a pipe")?.write_all(input.as_bytes()));
        Ok(child.wait_with_output()?)
    }

    /// Standard output of a command that succeeds.
    fn ok(&self, command: &str, input: &str) -> Result<String> {
        let output = self.run(command, input)?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "walrusctl {command}: {said}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// The exit status of a command that fails, with what it said.
    fn fails(&self, command: &str, input: &str) -> Result<(Option<i32>, String)> {
        let output = self.run(command, input)?;
        let said = String::from_utf8(output.stderr)?;
        ensure!(!output.status.success(), "walrusctl {command} succeeded: {said}");
        Ok((output.status.code(), said))
    }
}

fn secret(path: &Path, text: &str) -> Result<()> {
    let mut file =
        fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    Ok(file.write_all(text.as_bytes())?)
}

/// `walrusctl` with a context of this user.
fn context(node: &Node, certs: &Path, user: &str, password: &str) -> Result<Operator> {
    let dir = certs.parent().context("a folder")?;
    let home = dir.join(format!("home-{user}"));
    fs::create_dir_all(home.join("walrus"))?;
    let password_file = home.join("password");
    secret(&password_file, password)?;
    let at = node.admin_address();
    let ca = certs.join("ca.pem");
    let password_file = password_file.display();
    let text = format!(
        "current = \"it\"\n[contexts.it]\nendpoints = [\"{at}\"]\nca = \"{}\"\n\
         user = \"{user}\"\npassword-file = \"{password_file}\"\n",
        ca.display()
    );
    fs::write(home.join("walrus/config.toml"), text)?;
    let login = vec![("XDG_CONFIG_HOME", home.display().to_string())];
    Ok(Operator { endpoints: String::new(), login })
}

fn make_certificates(dir: &Path) -> Result<PathBuf> {
    let certs = dir.join("certs");
    let nobody = Operator { endpoints: "127.0.0.1:1".into(), login: Vec::new() };
    nobody.ok(&format!("tls init {} --host 127.0.0.1", certs.display()), "")?;
    Ok(certs)
}

#[test]
fn each_user_does_what_the_rules_and_the_role_allow() -> Result<()> {
    let dir = folder()?;
    let dir = dir.path();
    let certs = make_certificates(dir)?;
    let settings = NodeSettings::default().flag("--tls-dir", certs.display());
    let nodes = [Node::start(&dir.join("n1"), settings.flag("--login", "scram"))?];
    let admin = Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]);

    let password = dir.join("alice.password");
    secret(&password, "correct horse\r\n")?;
    admin.ok("topic create orders", "")?;
    admin.ok("topic create secret", "")?;
    admin.ok(&format!("user create alice --password-file {}", password.display()), "")?;
    admin.ok("acl allow alice read,write topic:orders", "")?;

    let alice = context(&nodes[0], &certs, "alice", "correct horse")?;
    let kafka = format!("--bootstrap {}", nodes[0].bootstrap());
    alice.ok(&format!("produce orders {kafka}"), "paid\n")?;
    let read = alice.ok(&format!("consume orders {kafka}"), "")?;
    ensure!(read.contains("paid"), "{read}");

    let (status, said) = alice.fails(&format!("produce secret {kafka}"), "paid\n")?;
    ensure!(status == Some(4) && said.contains("walrusctl acl allow"), "{status:?} {said}");
    let (status, said) = alice.fails("acl allow alice all topic:*", "")?;
    ensure!(status == Some(4) && said.contains("walrusctl user role alice"), "{status:?} {said}");
    let (status, said) = admin.fails("acl test alice write topic:secret", "")?;
    ensure!(status == Some(4) && said.contains("no rule allows it"), "{status:?} {said}");

    admin.ok("user role alice viewer", "")?;
    alice.ok("topic list", "")?;
    let (status, _) = alice.fails("user delete alice --yes", "")?;
    ensure!(status == Some(4), "a viewer changes nothing: {status:?}");

    let mallory = context(&nodes[0], &certs, "mallory", "correct horse")?;
    let shell = format!("shell --addr {}", nodes[0].bootstrap());
    for command in [format!("produce orders {kafka}"), shell] {
        let (status, said) = mallory.fails(&command, "STATE orders\n")?;
        let is_refused = status == Some(4) && said.contains("user or password");
        ensure!(is_refused, "{command}: {status:?} {said}");
    }

    admin.ok("user delete alice --yes", "")?;
    let (status, _) = alice.fails(&format!("produce orders {kafka}"), "paid\n")?;
    ensure!(status == Some(4), "a deleted user is nobody: {status:?}");
    Ok(())
}

#[test]
fn without_tls_or_login_a_secured_node_tells_only_whether_it_is_ready() -> Result<()> {
    let dir = folder()?;
    let certs = make_certificates(dir.path())?;
    let settings = NodeSettings::default().flag("--tls-dir", certs.display());
    let nodes = [Node::start(&dir.path().join("n1"), settings.flag("--login", "scram"))?];
    for (path, expected) in
        [("/healthz", 200), ("/readyz", 200), ("/metrics", 401), ("/v1/cluster", 401)]
    {
        let (status, body) = nodes[0].admin_get(path)?;
        ensure!(status == expected, "{path}: {status} {body}");
    }
    let nobody = Operator::at(&nodes, &[]);
    nobody.ok("node ready", "")?;
    let (status, said) = nobody.fails("topic list", "")?;
    ensure!(status == Some(4) && said.contains("this port uses TLS"), "{status:?} {said}");
    Ok(())
}

#[test]
fn a_node_uses_new_certificates_after_sighup_and_reports_their_end() -> Result<()> {
    let dir = folder()?;
    let certs = make_certificates(dir.path())?;
    let settings = NodeSettings::default().flag("--tls-dir", certs.display());
    let nodes = [Node::start(&dir.path().join("n1"), settings)?];
    let admin = Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]);
    let health = || admin.run("cluster health -o json", "");
    ensure!(!String::from_utf8(health()?.stdout)?.contains("certificate_expires"));
    admin.ok("tls rotate --days 5", "")?;
    nodes[0].signal("HUP")?;
    until("the warning that the certificate expires", || {
        health()
            .is_ok_and(|told| String::from_utf8_lossy(&told.stdout).contains("certificate_expires"))
    })?;
    Ok(())
}

#[test]
fn health_reports_the_end_of_the_certificate_between_nodes_too() -> Result<()> {
    let dir = folder()?;
    let certs = make_certificates(dir.path())?;
    let short = dir.path().join("short");
    let issue = format!("tls issue node n1 --days 5 --out {}", short.display());
    Operator::at(&[], &[("WALRUS_TLS_DIR", &certs)]).ok(&issue, "")?;
    for name in ["peer.pem", "peer.key"] {
        fs::copy(short.join(name), certs.join(name))?;
    }
    let settings = NodeSettings::default().flag("--tls-dir", certs.display());
    let nodes = [Node::start(&dir.path().join("n1"), settings)?];
    let health =
        Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]).run("cluster health -o json", "")?;
    ensure!(String::from_utf8(health.stdout)?.contains("certificate_expires"));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/run runs it"]
fn a_running_cluster_is_secured_node_by_node() -> Result<()> {
    let dir = folder()?;
    let dir = dir.path();
    let certs = make_certificates(dir)?;
    let places = Addresses::free(3)?;
    let peers: Vec<String> = places.iter().map(|at| at.peer.to_string()).collect();
    let plain = NodeSettings::default().flag("--peers", peers.join(","));
    let mut nodes: Vec<Node> = (1..)
        .zip(places)
        .map(|(id, at)| Node::new(id, &dir.join(format!("n{id}")), at, plain.clone()))
        .collect();
    for node in &mut nodes {
        node.spawn()?;
    }
    for node in &mut nodes {
        node.wait_ready()?;
    }
    let anybody = Operator::at(&nodes, &[]);
    let admin = Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]);
    let all_serve = |operator: &Operator| {
        until("three healthy nodes", || {
            let list = operator.ok("node list", "").unwrap_or_default();
            list.matches(" active ").count() == 3 && operator.ok("cluster health", "").is_ok()
        })
    };
    all_serve(&anybody)?;
    anybody.ok("topic create orders --replication-factor 3", "")?;
    let bootstrap: Vec<String> = nodes.iter().map(Node::bootstrap).collect();
    let kafka = format!("--bootstrap {}", bootstrap.join(","));
    anybody.ok(&format!("produce orders {kafka}"), "before\n")?;

    let tls = plain.flag("--tls-dir", certs.display());
    let optional = tls.clone().flag("--tls", "optional").flag("--login", "scram,none");
    for node in &mut nodes {
        node.terminate()?;
        node.configure(optional.clone());
        node.restart()?;
        all_serve(&anybody)?;
        anybody.ok(&format!("produce orders {kafka}"), "meanwhile\n")?;
    }
    admin.ok(&format!("produce orders {kafka}"), "with TLS\n")?;
    let required = tls.flag("--login", "scram");
    for node in &mut nodes {
        node.terminate()?;
        node.configure(required.clone());
        node.restart()?;
        all_serve(&admin)?;
        admin.ok(&format!("produce orders {kafka}"), "after\n")?;
    }
    let read = admin.ok(&format!("consume orders {kafka}"), "")?;
    for (text, count) in [("before", 1), ("meanwhile", 3), ("with TLS", 1), ("after", 3)] {
        ensure!(read.matches(text).count() == count, "{text}: {read}");
    }
    let (status, said) = anybody.fails(&format!("produce orders {kafka}"), "x\n")?;
    ensure!(status.is_some(), "{said}");
    Ok(())
}
