//! The image without Docker: what the Dockerfile's last stage says, run as an engine would run it.

use std::{collections::BTreeMap, fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{process, wait::eventually};
use walrus_tests::{
    Node, NodeSettings, folder,
    lab::{self, Lab},
    text::TextClient,
};

use super::{Container, ROOT, Service, brokers};

/// The lines of the last stage, comments and continuations aside.
fn last_stage() -> Result<Vec<String>> {
    let text = fs::read_to_string(Path::new(ROOT).join("Dockerfile"))?.replace("\\\n", " ");
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
    let stage = lines.iter().rposition(|line| line.starts_with("FROM ")).context("a FROM")?;
    Ok(lines[stage..].iter().map(|line| line.trim().to_owned()).collect())
}

/// What follows an instruction that is there once.
fn only(instruction: &str) -> Result<String> {
    let lines = last_stage()?;
    let mut found = lines.iter().filter_map(|line| line.strip_prefix(instruction));
    let text = found.next().with_context(|| format!("no {instruction}"))?;
    ensure!(found.next().is_none(), "{instruction} is there twice");
    Ok(text.trim().to_owned())
}

pub(super) fn entrypoint() -> Result<Vec<String>> {
    Ok(serde_json::from_str(&only("ENTRYPOINT ")?)?)
}

/// A container of the image alone, with these arguments of `docker run`, if any.
fn alone(name: &str, arguments: &[&str]) -> Result<Service> {
    let mut command: Vec<String> = arguments.iter().map(|word| (*word).to_owned()).collect();
    if command.is_empty() {
        command = serde_json::from_str(&only("CMD ")?)?;
    }
    let env = only("ENV ")?;
    let env = env.split_whitespace().filter_map(|pair| pair.split_once('='));
    let env: BTreeMap<_, _> = env.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let check = last_stage()?
        .iter()
        .find_map(|line| line.strip_prefix("HEALTHCHECK ")?.split_once(" CMD "))
        .map(|(_, check)| check.trim().to_owned())
        .context("a health check")?;
    let health = vec!["sh".to_owned(), "-c".to_owned(), check];
    let name = name.to_owned();
    let volume = only("VOLUME ")?;
    ensure!(env["WALRUS_DATA_DIR"] == volume, "the data is in the volume");
    Ok(Service { name, command, env, health, volume, on_demand: false })
}

#[test]
fn the_image_serves_clients_elsewhere_and_is_healthy_with_any_arguments() -> Result<()> {
    lab::inside(&["walrusd", "walrusctl"], || {
        let folder = folder()?;
        let lab = Lab::raise(&["plain", "moved"])?;
        for (name, arguments, advertised) in [
            ("plain", &[][..], "localhost:9091".to_owned()),
            ("moved", &["--admin-port", "7171"], format!("{}:9091", lab.host(2).ip())),
        ] {
            let service = alone(name, arguments)?;
            let container = Container::start(&service, &lab, folder.path())?;
            // Only the container has its volume where the image says.
            let data = folder.path().join(name);
            let healthy = || {
                let words: Vec<&str> = service.health.iter().map(String::as_str).collect();
                let mut check = container.command(words[0]);
                process::run(check.args(&words[1..]).env("WALRUS_DATA_DIR", &data))?.text()
            };
            eventually("a health check that passes", healthy)
                .with_context(|| fs::read_to_string(&container.log).unwrap_or_default())?;
            let found = brokers((container.host.ip(), 9091).into())?;
            ensure!(found == advertised, "{name}: clients get {found}");
            container.stop()?;
        }
        Ok(())
    })
}

#[test]
fn the_image_runs_as_a_numbered_user_and_has_no_debug_information() -> Result<()> {
    let user = only("USER ")?;
    let is_number = |id: &str| id.parse::<u32>().is_ok_and(|id| id > 0);
    let ids = user.split_once(':').context("a user and a group")?;
    ensure!(is_number(ids.0) && is_number(ids.1), "{user}");

    let manifest = fs::read_to_string(Path::new(ROOT).join("Cargo.toml"))?;
    let profile = manifest.split("\n[").find(|part| part.starts_with("profile.dist]"));
    let profile = profile.context("the profile of the image's programs")?;
    ensure!(profile.contains("strip = ") && !profile.contains("debug = "), "{profile}");
    Ok(())
}

/// Runs a program to which io_uring is refused, as the default profile of containers does.
const REFUSE_IO_URING: &str = r#"
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
int main(int argc, char **argv) {
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_io_uring_setup, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = { sizeof rules / sizeof *rules, rules };
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter)) {
        perror("seccomp");
        return 1;
    }
    execv(argv[1], argv + 1);
    perror(argv[1]);
    return 1;
}
"#;

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_whose_container_refuses_io_uring_says_so_and_writes_without_it() -> Result<()> {
    let folder = folder()?;
    let source = folder.path().join("refuses.c");
    let refuses = folder.path().join("refuses");
    fs::write(&source, REFUSE_IO_URING)?;
    process::run(Command::new("cc").arg("-o").arg(&refuses).arg(&source))?.text()?;
    let settings = NodeSettings::default().wrapped_in([refuses]);
    let mut node = Node::start(&folder.path().join("data"), settings)?;
    let mut client = TextClient::connect(node.client_address())?;
    ensure!(client.ask(b"REGISTER kept")? == b"OK" && client.ask(b"PUT kept it is")? == b"OK");
    node.kill()?;
    node.restart()?;
    let mut client = TextClient::connect(node.client_address())?;
    ensure!(client.ask(b"GET kept")? == b"OK it is");
    let log = node.log();
    let said = log.lines().filter(|line| line.contains("no io_uring here")).count();
    ensure!(said == 2, "it is said once at each start:\n{log}");
    ensure!(log.contains("pwrite+fdatasync"), "{log}");
    Ok(())
}
