//! Clusters with TLS, logins and permissions, driven by `walrusctl` as an operator would.

mod access;
mod by_hand;
mod certificates;
mod joining;
mod logins;
mod observed;
mod password_files;
mod user_groups;

use std::{
    fs,
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{
    http::Response,
    process::{self, Outcome},
    wait::eventually,
};
use walrus_tests::{Addresses, Node, NodeSettings, command, folder};

/// The exit status of `walrusctl` when a login or a permission is missing.
const DENIED: i32 = 4;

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

    fn run(&self, line: &str, input: &str) -> Result<Outcome> {
        let mut walrusctl = command("walrusctl")?;
        if !self.endpoints.is_empty() {
            walrusctl.env("WALRUS_ENDPOINTS", &self.endpoints);
        }
        walrusctl.args(line.split(' ')).envs(self.login.iter().map(|(name, value)| (name, value)));
        process::feed(&mut walrusctl, input.as_bytes())
    }

    /// Standard output of a command that succeeds.
    fn ok(&self, line: &str, input: &str) -> Result<String> {
        self.run(line, input)?.text().with_context(|| format!("walrusctl {line}"))
    }

    /// Runs a command that must fail.
    fn fails(&self, line: &str, input: &str) -> Result<Outcome> {
        let outcome = self.run(line, input)?;
        ensure!(outcome.status != 0, "walrusctl {line} succeeded: {outcome:?}");
        Ok(outcome)
    }

    /// Runs a command that must be denied, with a message that contains `part`.
    fn is_denied(&self, line: &str, input: &str, part: &str) -> Result<()> {
        let outcome = self.run(line, input)?;
        ensure!(
            outcome.status == DENIED && outcome.err.contains(part),
            "walrusctl {line}: {outcome:?}"
        );
        Ok(())
    }

    /// Waits until the standard output of a command contains `part`.
    fn until_prints(&self, line: &str, part: &str) -> Result<()> {
        eventually(part, || {
            let outcome = self.run(line, "")?;
            ensure!(outcome.out.contains(part), "walrusctl {line}: {outcome:?}");
            Ok(())
        })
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

    alice.is_denied(&format!("produce secret {kafka}"), "paid\n", "walrusctl acl allow")?;
    alice.is_denied("acl allow alice all topic:*", "", "walrusctl user role alice")?;

    admin.ok("user role alice viewer", "")?;
    alice.ok("topic list", "")?;
    alice.is_denied("user delete alice --yes", "", "").context("a viewer changes nothing")?;

    let mallory = context(&nodes[0], &certs, "mallory", "correct horse")?;
    let shell = format!("shell --addr {}", nodes[0].bootstrap());
    for command in [format!("produce orders {kafka}"), shell] {
        mallory.is_denied(&command, "STATE orders\n", "user or password")?;
    }

    admin.ok("user delete alice --yes", "")?;
    alice
        .is_denied(&format!("produce orders {kafka}"), "paid\n", "")
        .context("a deleted user is nobody")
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
        let Response { status, body, .. } = nodes[0].admin().get(path)?;
        ensure!(status == expected, "{path}: {status} {body}");
    }
    let nobody = Operator::at(&nodes, &[]);
    nobody.ok("node ready", "")?;
    nobody.is_denied("topic list", "", "this port uses TLS")?;
    Ok(())
}

#[test]
fn a_node_uses_new_certificates_after_sighup_and_reports_their_end() -> Result<()> {
    let dir = folder()?;
    let certs = make_certificates(dir.path())?;
    let settings = NodeSettings::default().flag("--tls-dir", certs.display());
    let nodes = [Node::start(&dir.path().join("n1"), settings)?];
    let admin = Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]);
    ensure!(!admin.run("cluster health -o json", "")?.out.contains("certificate_expires"));
    admin.ok("tls rotate --days 5", "")?;
    nodes[0].signal("HUP")?;
    admin.until_prints("cluster health -o json", "certificate_expires")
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
    ensure!(health.out.contains("certificate_expires"));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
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
        eventually("three healthy nodes", || {
            let list = operator.ok("node list", "")?;
            ensure!(list.matches(" active ").count() == 3, "{list}");
            operator.ok("cluster health", "")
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
    anybody.fails(&format!("produce orders {kafka}"), "x\n").map(drop)
}
