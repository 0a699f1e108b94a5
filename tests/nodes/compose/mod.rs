//! `docker-compose.yml` without Docker: every service's command line and health check as they stand
//! in the file, on a machine of that name, with a directory of its own where its volume would be.
//!
//! Read next: `image.rs` for the Dockerfile, `makefile.rs` for the targets that drive compose.

mod image;
mod makefile;

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead as _, BufReader},
    net::SocketAddr,
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use serde_yaml::Value;
use walrus_testing::{
    http::AdminPort,
    process,
    wait::{eventually, until},
};
use walrus_tests::{
    NodeSettings, folder,
    lab::{self, Host, Lab},
    program, raw,
    text::TextClient,
};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// As in the file. After this time Docker kills a container.
const STOP_GRACE_PERIOD: Duration = Duration::from_secs(30);

fn compose() -> Result<Value> {
    let text = fs::read_to_string(Path::new(ROOT).join("docker-compose.yml"))?;
    let mut compose: Value = serde_yaml::from_str(&text)?;
    compose.apply_merge()?;
    Ok(compose)
}

/// A service, as far as this needs it.
struct Service {
    name: String,
    command: Vec<String>,
    env: BTreeMap<String, String>,
    health: Vec<String>,
    /// Where its volume is.
    volume: String,
    on_demand: bool,
}

/// As compose does where no variable is set: `${NAME:-default}` is the default.
fn interpolated(text: &str) -> Result<String> {
    let Some((before, rest)) = text.split_once("${") else { return Ok(text.to_owned()) };
    let (variable, after) = rest.split_once('}').context("a variable ends")?;
    let (_, default) = variable.split_once(":-").context("every variable has a default")?;
    Ok(format!("{before}{default}{}", interpolated(after)?))
}

fn words(list: &Value) -> Result<Vec<String>> {
    let list = list.as_sequence().context("a list")?;
    list.iter().map(|word| interpolated(word.as_str().context("a word")?)).collect()
}

impl Service {
    fn read(name: &Value, service: &Value) -> Result<Self> {
        let mut env = BTreeMap::new();
        for (key, value) in service["environment"].as_mapping().into_iter().flatten() {
            let (key, value) = key.as_str().zip(value.as_str()).context("a variable")?;
            env.insert(key.to_owned(), interpolated(value)?);
        }
        let mut health = words(&service["healthcheck"]["test"])?;
        ensure!(health.remove(0) == "CMD", "a health check needs no shell");
        let volumes = words(&service["volumes"])?;
        let [volume] = volumes.as_slice() else { bail!("one volume, not {volumes:?}") };
        let (_, volume) = volume.split_once(':').context("a place")?;
        let name = name.as_str().context("a name")?.to_owned();
        ensure!(service["hostname"].as_str() == Some(name.as_str()), "{name} is called otherwise");
        Ok(Self {
            name,
            command: words(&service["command"])?,
            env,
            health,
            volume: volume.to_owned(),
            on_demand: !service["profiles"].is_null(),
        })
    }

    /// The nodes.
    fn all() -> Result<Vec<Self>> {
        let compose = compose()?;
        let services = compose["services"].as_mapping().context("services")?;
        services
            .iter()
            .filter(|(name, _)| name.as_str().is_some_and(|name| name.starts_with("node")))
            .map(|(name, service)| Self::read(name, service))
            .collect()
    }
}

/// A running service.
struct Container<'a> {
    service: &'a Service,
    host: &'a Host,
    programs: PathBuf,
    log: PathBuf,
    child: Option<Child>,
}

impl<'a> Container<'a> {
    /// Starts it as its command line says, with the settings file of tests.
    fn start(service: &'a Service, lab: &'a Lab, folder: &Path) -> Result<Self> {
        let host = lab.hosts().iter().find(|host| host.name() == service.name);
        let host = host.context("a machine for each service")?;
        let programs = program("walrusd")?.parent().context("a folder")?.to_owned();
        let data = folder.join(&service.name);
        fs::create_dir(&data)?;
        let small = folder.join("small.yaml");
        fs::write(&small, NodeSettings::default().file()?)?;
        let log = folder.join(format!("{}.log", service.name));
        let mut container = Self { service, host, programs, log, child: None };
        let out = File::create(&container.log)?;
        // The directory is mounted where the volume would be, on an empty one that nobody else sees.
        let place = Path::new(&service.volume);
        let script = "mount -t tmpfs tmpfs \"$1\" && mkdir \"$2\" && mount --bind \"$3\" \"$2\" && \
                      shift 3 && exec \"$@\"";
        let mut command = container.command("unshare");
        command
            .args(["--mount", "--", "sh", "-c", script, "sh"])
            .arg(place.parent().context("not the root")?)
            .arg(place)
            .arg(&data)
            .args(image::entrypoint()?)
            .args(&service.command)
            .arg("--config")
            .arg(&small);
        command.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out);
        container.child = Some(command.spawn()?);
        Ok(container)
    }

    /// A command in it, which has its variables and no others.
    fn command(&self, program: &str) -> Command {
        let mut command = self.host.command(program);
        let path = format!("{}:/usr/bin:/bin:/usr/sbin:/sbin", self.programs.display());
        command.env_clear().env("PATH", path).envs(&self.service.env).stdin(Stdio::null());
        command
    }

    /// What a program says in it, when all is well.
    fn run(&self, words: &[&str]) -> Result<String> {
        process::run(self.command(words[0]).args(&words[1..]))?
            .text()
            .with_context(|| format!("{words:?}"))
    }

    fn check_health(&self) -> Result<()> {
        let words: Vec<&str> = self.service.health.iter().map(String::as_str).collect();
        self.run(&words).map(drop)
    }

    fn wait_until_healthy(&self) -> Result<()> {
        eventually("a health check that passes", || self.check_health())
            .with_context(|| fs::read_to_string(&self.log).unwrap_or_default())
    }

    /// Stops it as Docker would.
    fn stop(mut self) -> Result<()> {
        let child = self.child.as_mut().context("it runs")?;
        process::signal(child.id(), "TERM")?;
        let began = Instant::now();
        let status = process::ended(child)?;
        ensure!(began.elapsed() < STOP_GRACE_PERIOD, "{} did not stop in time", self.service.name);
        ensure!(
            status.success(),
            "{} ended with {status}, signal {:?}",
            self.service.name,
            status.signal()
        );
        Ok(())
    }
}

impl Drop for Container<'_> {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // It may have ended by itself; either way it is gone after this.
            drop(child.kill());
            drop(child.wait());
        }
    }
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn every_service_of_the_compose_file_becomes_healthy_and_the_fourth_joins() -> Result<()> {
    lab::inside(&["walrusd", "walrusctl", "walrus-tui"], || {
        let services = Service::all()?;
        let folder = folder()?;
        let names: Vec<&str> = services.iter().map(|service| service.name.as_str()).collect();
        let lab = Lab::raise(&names)?;
        let start = |service| Container::start(service, &lab, folder.path());
        let first = services.iter().filter(|service| !service.on_demand);
        let first: Vec<Container<'_>> = first.map(start).collect::<Result<_>>()?;
        ensure!(first.len() == 3, "three nodes form the cluster");
        for container in &first {
            container.wait_until_healthy()?;
        }
        first[0].run(&["walrusctl", "cluster", "health", "--wait"])?;

        console_shows_the_nodes(&first[0])?;

        let fourth = services.iter().find(|service| service.on_demand).context("a fourth")?;
        let absent = Container {
            service: fourth,
            host: lab.host(4),
            programs: first[0].programs.clone(),
            log: first[0].log.clone(),
            child: None,
        };
        ensure!(absent.check_health().is_err(), "a health check passes where nothing runs");
        let fourth = start(fourth)?;
        fourth.wait_until_healthy()?;
        first[0].run(&["walrusctl", "cluster", "health", "--wait"])?;
        let nodes = fourth.run(&["walrusctl", "node", "list", "-o", "json"])?;
        let nodes: serde_json::Value = serde_json::from_str(&nodes)?;
        let nodes = nodes["items"].as_array().context("a list")?;
        ensure!(
            nodes.len() == 4 && nodes.iter().all(|node| node["state"] == "active"),
            "{nodes:?}"
        );

        let health = health_from_outside(lab.host(1), folder.path())?;
        let is_ok = health.starts_with("OK: 4 nodes") && health.contains("not reach n2, n3, n4");
        ensure!(is_ok, "{health}");

        // Each client finds all nodes by addresses of the network through which it came.
        for (port, expected) in [
            (9091, "node1:9091 node2:9092 node3:9093 node4:9094"),
            (19091, "localhost:9091 localhost:9092 localhost:9093 localhost:9094"),
        ] {
            let found = brokers((lab.host(1).ip(), port).into())?;
            ensure!(found == expected, "by port {port}: {found}");
        }

        let ask = |container: &Container<'_>, words: &str| {
            let port = container.service.name.replace("node", "909").parse()?;
            TextClient::connect((container.host.ip(), port).into())?.ask(words.as_bytes())
        };
        let all: Vec<Container<'_>> = first.into_iter().chain([fourth]).collect();
        ensure!(ask(&all[1], "REGISTER kept")? == b"OK");
        let answers = |words: &str, expected: &[u8]| {
            all.iter().any(|at| ask(at, words).is_ok_and(|answer| answer == expected))
        };
        ensure!(answers("PUT kept by all", b"OK"), "nobody takes an entry");
        until("the entry", || answers("GET kept", b"OK by all"))?;
        for container in all {
            let log = container.log.clone();
            container.stop()?;
            let log = fs::read_to_string(log)?;
            let is_clean = !log.contains("ERROR") && !log.contains("is set and has no effect");
            ensure!(is_clean, "nothing was wrong:\n{log}");
        }
        Ok(())
    })
}

/// Runs the console's service in the network of a node, and opens its URL as a published port would.
fn console_shows_the_nodes(node: &Container<'_>) -> Result<()> {
    let service = &compose()?["services"]["console"];
    let endpoints = service["environment"]["WALRUS_ENDPOINTS"].as_str().context("endpoints")?;
    let mut console = node.command(&words(&service["entrypoint"])?.join(" "));
    console.args(words(&service["command"])?).env("WALRUS_ENDPOINTS", endpoints);
    let mut child = console.stdout(Stdio::piped()).spawn()?;
    let mut url = String::new();
    BufReader::new(child.stdout.take().context("its output")?).read_line(&mut url)?;
    // The container ends the process when the test fails.
    let _console =
        Container { child: Some(child), programs: PathBuf::new(), log: PathBuf::new(), ..*node };
    let path = url.trim_end().strip_prefix("http://localhost:7070").with_context(|| url.clone())?;
    AdminPort((node.host.ip(), 7070).into()).until_contains(path, "3/3 nodes")
}

/// What `walrusctl cluster health` says where nobody knows the names of the nodes, as on the host of
/// containers.
fn health_from_outside(node: &Host, folder: &Path) -> Result<String> {
    let hosts = folder.join("hosts");
    fs::write(&hosts, "127.0.0.1 localhost\n")?;
    let script = "mount --bind \"$1\" /etc/hosts && shift && exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "--", "sh", "-c", script, "sh"])
        .arg(&hosts)
        .arg(program("walrusctl")?);
    command.args(["--endpoint", &format!("{}:7071", node.ip()), "cluster", "health"]);
    process::run(&mut command)?.text()
}

/// The nodes' addresses, as Metadata gives them to a client that came by that address.
fn brokers(at: SocketAddr) -> Result<String> {
    Ok(raw::brokers(at)?.into_values().collect::<Vec<_>>().join(" "))
}

#[test]
fn no_container_is_privileged() -> Result<()> {
    let compose = compose()?;
    let forbidden = ["privileged", "cap_add", "network_mode", "pid", "ipc", "user", "devices"];
    for (name, service) in compose["services"].as_mapping().context("services")? {
        for key in forbidden {
            ensure!(service[key].is_null(), "{name:?} has {key}");
        }
        ensure!(words(&service["cap_drop"])? == ["ALL"], "{name:?} keeps capabilities");
        let options = words(&service["security_opt"])?;
        ensure!(options == ["no-new-privileges:true"], "{name:?}: {options:?}");
        // The admin port of nodes without TLS is not published to other machines.
        for port in words(&service["ports"])? {
            let is_for_clients = port.starts_with("909");
            ensure!(is_for_clients || port.starts_with("127.0.0.1:"), "{name:?}: {port}");
        }
    }
    Ok(())
}

#[test]
fn the_names_that_users_know_are_there() -> Result<()> {
    let compose = compose()?;
    let services = compose["services"].as_mapping().context("services")?;
    for (number, (name, service)) in (1..=4).zip(services) {
        ensure!(name.as_str() == Some(format!("node{number}").as_str()));
        let container = format!("walrus-{number}");
        ensure!(service["container_name"].as_str() == Some(container.as_str()));
        ensure!(service["image"].as_str() == Some("distributed-walrus-node"));
        ensure!(words(&service["networks"])? == ["walrus-net"]);
        // Clients on the host and in containers use the same port, by the name that they know.
        let port = format!("909{number}:1909{number}");
        ensure!(words(&service["ports"])?.contains(&port), "{port} is not published");
        let command = words(&service["command"])?;
        for flag in [
            format!("--client-port=909{number}"),
            format!("--client-advertise=node{number}:909{number}"),
            format!("--listener=host=0.0.0.0:1909{number},advertise=localhost:909{number}"),
        ] {
            ensure!(command.contains(&flag), "node{number} has no {flag}: {command:?}");
        }
    }
    ensure!(words(&compose["services"]["node4"]["profiles"])? == ["hotjoin"]);
    Ok(())
}
