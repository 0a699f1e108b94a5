//! `packages/kubernetes.yaml` without Kubernetes: each pod is a process on a machine of its own, with
//! the pod's names, command line, settings and volume.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    process::{Child, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use serde_yaml::Value;
use walrus_testing::{http::AdminPort, process, wait::eventually};
use walrus_tests::{
    NodeSettings, command, folder,
    lab::{self, Host, Lab},
    program,
    raw::brokers,
};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../packages/kubernetes.yaml");
/// Puts a directory in the place of /etc and another one in the place of the volume.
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
        let set = all.into_iter().find(|manifest| manifest["kind"] == "StatefulSet");
        let set = set.context("the manifest has no StatefulSet")?;
        let settings = &set["spec"]["template"]["metadata"]["annotations"]["walrus/config"];
        let settings = settings.as_str().context("settings")?.to_owned();
        Ok(Self { set, settings })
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

    /// The variables of one pod.
    fn variables(&self, index: usize) -> Result<Vec<(&str, String)>> {
        let mut variables = Vec::new();
        for variable in self.container()["env"].as_sequence().context("variables")? {
            let name = variable["name"].as_str().context("a name")?;
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                None => expand(&variable["value"], &variables)?,
                Some("metadata.name") => format!("walrus-{index}"),
                Some("metadata.namespace") => "default".to_owned(),
                Some("metadata.labels['apps.kubernetes.io/pod-index']") => index.to_string(),
                Some("metadata.labels['topology.kubernetes.io/zone']") => String::new(),
                Some(other) => {
                    anyhow::bail!("{name} is taken from {other}, which this test does not know")
                }
            };
            variables.push((name, value));
        }
        Ok(variables)
    }

    /// The arguments of one pod, with its variables in their places.
    fn arguments(&self, index: usize) -> Result<Vec<String>> {
        let variables = self.variables(index)?;
        let arguments = self.container()["args"].as_sequence().context("arguments")?;
        arguments.iter().map(|argument| expand(argument, &variables)).collect()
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

/// The text with the value of each `$(NAME)`.
fn expand(text: &Value, variables: &[(&str, String)]) -> Result<String> {
    let mut text = text.as_str().context("a text")?.to_owned();
    for (name, value) in variables {
        text = text.replace(&format!("$({name})"), value);
    }
    ensure!(!text.contains("$("), "{text} has an unknown variable");
    Ok(text)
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
        command.envs(manifest.variables(index)?);
        command.args(["--mount", "--", "sh", "-c", MOUNT, "sh"]).arg(folder.join("etc")).arg(data);
        command.arg(program("walrusd")?).args(manifest.arguments(index)?);
        command.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out);
        Ok(Self { manifest, host, log, walrusd: command.spawn()? })
    }

    fn wait_until_ready(&self) -> Result<()> {
        let (path, port) = self.manifest.probe()?;
        let ready = eventually("a pod that is ready", || {
            let probe = AdminPort((self.host.ip(), port).into()).send("GET", path, &[], "")?;
            ensure!(probe.status == 200, "{probe:?}");
            Ok(())
        });
        ready.with_context(|| fs::read_to_string(&self.log).unwrap_or_default())
    }

    /// The exit status of its stop hook, with a shorter wait.
    fn gate(&self, timeout: &str) -> Result<i32> {
        let words = self.manifest.container()["lifecycle"]["preStop"]["exec"]["command"]
            .as_sequence()
            .context("a hook")?;
        let mut words =
            words.iter().filter_map(Value::as_str).filter(|word| !word.starts_with("--timeout="));
        let mut command = self.host.command(program(words.next().context("a program")?)?);
        Ok(process::run(command.args(words).args(["--timeout", timeout]))?.status)
    }

    /// Stops it as Kubernetes does.
    fn stop(mut self) -> Result<()> {
        let grace =
            self.manifest.container()["livenessProbe"]["terminationGracePeriodSeconds"].as_u64();
        let grace = Duration::from_secs(grace.context("a grace period")?);
        let began = Instant::now();
        process::signal(self.walrusd.id(), "TERM")?;
        let status = process::ended(&mut self.walrusd)?;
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

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_pods_of_the_manifest_found_a_cluster_and_a_further_one_joins_it() -> Result<()> {
    lab::inside(&["walrusd", "walrusctl"], || {
        let manifest = Manifest::read()?;
        ensure!(manifest.mount_path("data") == Some("/var/lib/walrus"));
        ensure!(manifest.mount_path("settings") == Some("/etc/walrus"));
        let folder = folder()?;
        let lab = Lab::raise(&["walrus-0", "walrus-1", "walrus-2", "walrus-3"])?;
        // What the headless service and the service of each pod do.
        let service = manifest.set["spec"]["serviceName"].as_str().context("a service")?;
        let mut names = File::options().append(true).open("/etc/hosts")?;
        for host in lab.hosts() {
            let name = format!("{}.{service}", host.name());
            let ip = host.ip();
            writeln!(names, "{ip} {name} {name}.default.svc {}.default.svc", host.name())?;
        }
        let etc = folder.path().join("etc");
        fs::create_dir_all(etc.join("walrus"))?;
        fs::write(etc.join("hosts"), fs::read("/etc/hosts")?)?;
        fs::write(etc.join("walrus/walrusd.yaml"), NodeSettings::with(&manifest.settings).file()?)?;

        let start = |index| Pod::start(&manifest, &lab, index, folder.path());
        let mut pods: Vec<Pod<'_>> = (0..3).map(start).collect::<Result<_>>()?;
        for pod in &pods {
            pod.wait_until_ready()?;
        }
        pods.push(start(3)?);
        pods[3].wait_until_ready()?;
        let health = ["--endpoint", "walrus-2.walrus-nodes:7071", "cluster", "health", "--wait"];
        process::run(command("walrusctl")?.args(health))?.text()?;
        let expected: Vec<String> =
            (0..4).map(|node| format!("walrus-{node}.default.svc:9091")).collect();
        let found: Vec<String> =
            brokers(lab.hosts()[1].addresses().client)?.into_values().collect();
        ensure!(found == expected, "{found:?}");
        pods.remove(3).stop()?;
        ensure!(pods[0].gate("2s")? == 8, "a pod may stop while another one is down");
        pods.push(start(3)?);
        ensure!(pods[0].gate("1m")? == 0);
        pods.into_iter().try_for_each(Pod::stop)
    })
}
