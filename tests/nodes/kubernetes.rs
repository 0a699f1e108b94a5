//! `packages/kubernetes.yaml` without Kubernetes: each pod is a process on a machine of its own, with
//! the pod's names, command line, settings and volume.

use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use serde_yaml::Value;
use walrus_tests::{
    folder,
    lab::{self, Host, Lab},
    load::until,
    program,
    raw::RawClient,
};
use walrus_wire::kafka_protocol::messages::MetadataRequest;

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../packages/kubernetes.yaml");
/// A test needs no large files.
const SMALL: &str = "storage:\n  wal-ring-bytes: 64MiB\n  hot-tail-bytes: 32MiB\n";
/// Puts a folder in the place of /etc and another one in the place of the volume.
const MOUNT: &str = "mount --bind \"$1\" /etc && mount -t tmpfs tmpfs /var/lib && \
                     mkdir /var/lib/walrus && mount --bind \"$2\" /var/lib/walrus && \
                     shift 2 && exec \"$@\"";

/// What the manifest says, as far as this needs it.
struct Manifest {
    set: Value,
    settings: String,
}

impl Manifest {
    fn read() -> Result<Self> {
        let text = fs::read_to_string(MANIFEST)?;
        let all: Vec<Value> =
            text.split("\n---\n").map(serde_yaml::from_str).collect::<Result<_, _>>()?;
        let of_kind = |kind: &str| {
            let found = all.iter().find(|one| one["kind"].as_str() == Some(kind));
            found.cloned().with_context(|| format!("the manifest has no {kind}"))
        };
        let settings = of_kind("ConfigMap")?["data"]["walrusd.yaml"].clone();
        let settings = settings.as_str().context("settings")?.to_owned();
        Ok(Self { set: of_kind("StatefulSet")?, settings })
    }

    fn pod(&self) -> &Value {
        &self.set["spec"]["template"]["spec"]
    }

    fn container(&self) -> &Value {
        &self.pod()["containers"][0]
    }

    fn mount_path(&self, volume: &str) -> Option<&str> {
        let mounts = self.container()["volumeMounts"].as_sequence()?;
        let mount = mounts.iter().find(|mount| mount["name"].as_str() == Some(volume))?;
        mount["mountPath"].as_str()
    }

    /// The arguments of one pod, with its variables in their places.
    fn arguments(&self, index: usize) -> Result<Vec<String>> {
        let container = self.container();
        let arguments = container["args"].as_sequence().context("arguments")?;
        let mut arguments: Vec<String> =
            arguments.iter().filter_map(|one| one.as_str().map(str::to_owned)).collect();
        for variable in container["env"].as_sequence().context("variables")? {
            let name = variable["name"].as_str().context("a name")?;
            let field = variable["valueFrom"]["fieldRef"]["fieldPath"].as_str();
            let value = match field.context("a field")? {
                "metadata.name" => format!("walrus-{index}"),
                "metadata.namespace" => "default".to_owned(),
                "metadata.labels['apps.kubernetes.io/pod-index']" => index.to_string(),
                "metadata.labels['topology.kubernetes.io/zone']" => String::new(),
                other => {
                    anyhow::bail!("{name} is taken from {other}, which this test does not know")
                }
            };
            for argument in &mut arguments {
                *argument = argument.replace(&format!("$({name})"), &value);
            }
        }
        ensure!(arguments.iter().all(|one| !one.contains("$(")), "{arguments:?}");
        Ok(arguments)
    }

    /// The path and port of the readiness probe.
    fn probe(&self) -> Result<(&str, u16)> {
        let probe = &self.container()["readinessProbe"]["httpGet"];
        let ports = self.container()["ports"].as_sequence().context("ports")?;
        let port = ports.iter().find(|port| port["name"] == probe["port"]).context("its port")?;
        let port = port["containerPort"].as_u64().context("a number")?;
        Ok((probe["path"].as_str().context("a path")?, u16::try_from(port)?))
    }
}

/// A running pod.
struct Pod<'a> {
    manifest: &'a Manifest,
    host: &'a Host,
    log: PathBuf,
    walrusd: Child,
}

impl<'a> Pod<'a> {
    fn start(manifest: &'a Manifest, lab: &'a Lab, index: usize, folder: &Path) -> Result<Self> {
        let host = &lab.hosts()[index];
        let data = folder.join(host.name());
        let log = folder.join(format!("{index}.log"));
        fs::create_dir_all(&data)?;
        let out = File::create(&log)?;
        let mut command = host.command("unshare");
        command.env_clear().env("PATH", "/usr/bin:/bin:/usr/sbin:/sbin");
        command.args(["--mount", "--", "sh", "-c", MOUNT, "sh"]).arg(folder.join("etc")).arg(data);
        command.arg(program("walrusd")?).args(manifest.arguments(index)?);
        command.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out);
        Ok(Self { manifest, host, log, walrusd: command.spawn()? })
    }

    fn is_ready(&self) -> Result<bool> {
        let (path, port) = self.manifest.probe()?;
        let Ok(mut probe) = TcpStream::connect((self.host.ip(), port)) else { return Ok(false) };
        write!(probe, "GET {path} HTTP/1.1\r\nHost: pod\r\nConnection: close\r\n\r\n")?;
        let mut answer = String::new();
        probe.read_to_string(&mut answer)?;
        Ok(answer.starts_with("HTTP/1.1 200 "))
    }

    fn wait_until_ready(&self) -> Result<()> {
        let ready = until("a pod that is ready", || self.is_ready().is_ok_and(|ready| ready));
        ready.map(drop).with_context(|| fs::read_to_string(&self.log).unwrap_or_default())
    }

    /// The exit status of its stop hook, with a shorter wait.
    fn gate(&self, timeout: &str) -> Result<Option<i32>> {
        let words = self.manifest.container()["lifecycle"]["preStop"]["exec"]["command"]
            .as_sequence()
            .context("a hook")?;
        let mut words =
            words.iter().filter_map(Value::as_str).filter(|it| !it.starts_with("--timeout="));
        let mut command = self.host.command(program(words.next().context("a program")?)?);
        Ok(command.args(words).args(["--timeout", timeout]).output()?.status.code())
    }

    /// Stops it as Kubernetes does.
    fn stop(mut self) -> Result<()> {
        let grace =
            self.manifest.container()["livenessProbe"]["terminationGracePeriodSeconds"].as_u64();
        let grace = Duration::from_secs(grace.context("a grace period")?);
        let began = Instant::now();
        let pid = self.walrusd.id().to_string();
        ensure!(Command::new("kill").args(["-TERM", &pid]).status()?.success());
        let status = self.walrusd.wait()?;
        ensure!(status.success(), "{}: {status}", self.host.name());
        ensure!(began.elapsed() < grace, "{} took {:?}", self.host.name(), began.elapsed());
        Ok(())
    }
}

impl Drop for Pod<'_> {
    fn drop(&mut self) {
        // It may have ended by itself; either way it is gone after this.
        drop(self.walrusd.kill());
        drop(self.walrusd.wait());
    }
}

/// The nodes' addresses, as Metadata gives them to clients.
fn brokers(at: SocketAddr) -> Result<Vec<String>> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    let found = RawClient::connect(at)?.ask(12, &request)?.brokers;
    let mut found: Vec<String> =
        found.iter().map(|broker| format!("{}:{}", &*broker.host, broker.port)).collect();
    found.sort();
    Ok(found)
}

#[test]
#[ignore = "takes seconds: .ci/run runs it"]
fn the_pods_of_the_manifest_found_a_cluster_and_a_further_one_joins_it() -> Result<()> {
    lab::inside(&["walrusd", "walrusctl"], || {
        let manifest = Manifest::read()?;
        ensure!(manifest.mount_path("data") == Some("/var/lib/walrus"));
        ensure!(manifest.mount_path("settings") == Some("/etc/walrus"));
        let folder = folder()?;
        let lab = Lab::raise(&["walrus-0", "walrus-1", "walrus-2", "walrus-3"])?;
        // What the headless service does.
        let service = manifest.set["spec"]["serviceName"].as_str().context("a service")?;
        let mut names = File::options().append(true).open("/etc/hosts")?;
        for host in lab.hosts() {
            let name = format!("{}.{service}", host.name());
            let ip = host.ip();
            writeln!(names, "{ip} {name} {name}.default.svc")?;
        }
        let etc = folder.path().join("etc");
        fs::create_dir_all(etc.join("walrus"))?;
        fs::write(etc.join("hosts"), fs::read("/etc/hosts")?)?;
        fs::write(etc.join("walrus/walrusd.yaml"), format!("{}\n{SMALL}", manifest.settings))?;

        let start = |index| Pod::start(&manifest, &lab, index, folder.path());
        let mut pods: Vec<Pod<'_>> = (0..3).map(start).collect::<Result<_>>()?;
        for pod in &pods {
            pod.wait_until_ready()?;
        }
        pods.push(start(3)?);
        pods[3].wait_until_ready()?;
        let health = Command::new(program("walrusctl")?)
            .args(["--endpoint", "walrus-2.walrus-nodes:7071", "cluster", "health", "--wait"])
            .output()?;
        ensure!(health.status.success(), "{}", String::from_utf8_lossy(&health.stdout));
        let expected: Vec<String> =
            (0..4).map(|node| format!("walrus-{node}.walrus-nodes.default.svc:9091")).collect();
        let found = brokers(lab.hosts()[1].addresses().client)?;
        ensure!(found == expected, "{found:?}");
        pods.remove(3).stop()?;
        ensure!(pods[0].gate("2s")? == Some(8), "a pod may stop while another one is down");
        pods.push(start(3)?);
        ensure!(pods[0].gate("1m")? == Some(0));
        pods.into_iter().try_for_each(Pod::stop)
    })
}
