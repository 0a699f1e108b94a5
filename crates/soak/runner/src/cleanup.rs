//! Undoes what a killed runner left behind. The cleanup process of the run does this, or else the
//! next run.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use walrus_admin_api::plan::Wanted;
use walrus_admin_client::Credentials;
use walrus_kafka_client::{Client as Kafka, ConfigChange, ResponseError};

use crate::{
    admin,
    error::Error,
    undo::{Leftover, Undo},
};

/// Attempts to undo one thing.
const TRIES: u32 = 10;
const TRY_AGAIN: Duration = Duration::from_secs(3);
/// Checks that killed processes have ended, before this is an error.
const POLLS_MAX: u32 = 1_000;
const POLL_EVERY: Duration = Duration::from_millis(20);

/// Starts the cleanup process of a run: `command` with the undo file as its last argument.
///
/// # Errors
/// It does not start.
pub fn start(command: &[String], file: &Path) -> Result<Child, Error> {
    use std::os::unix::process::CommandExt as _;
    let failed = |why: io::Error| Error::failed("cannot start the cleanup process of the run", why);
    let (program, arguments) =
        command.split_first().ok_or_else(|| failed(io::ErrorKind::InvalidInput.into()))?;
    let mut child = Command::new(program)
        .args(arguments)
        .arg(file)
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .map_err(failed)?;
    // It writes a byte once it has left the runner's session and survives the end of the runner.
    let mut ready = [0];
    let output = child.stdout.take();
    let read = output.map(|mut output| io::Read::read_exact(&mut output, &mut ready));
    match read {
        Some(Ok(())) => Ok(child),
        Some(Err(why)) => Err(failed(why)),
        None => Err(failed(io::ErrorKind::BrokenPipe.into())),
    }
}

/// The cleanup process: waits until the runner has ended, and undoes what is left.
///
/// # Errors
/// Something could not be undone. It stays in the undo file for the next run.
pub fn watch(file: &Path) -> Result<(), Error> {
    // In its own session this process survives when the terminal is closed.
    rustix::process::setsid().ok();
    let mut output = io::stdout();
    drop(io::Write::write_all(&mut output, b"\n").and_then(|()| io::Write::flush(&mut output)));
    let failed = |why| Error::failed(format_args!("cannot read {}", file.display()), why);
    let Some(left) = Leftover::wait(file).map_err(failed)? else { return Ok(()) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|why| Error::failed("cannot start the cleanup", why))?;
    runtime.block_on(clear(left, &mut |_| {}))
}

/// Undoes what earlier runs left, and reports it by `report`.
///
/// # Errors
/// Something could not be undone.
pub async fn undo_earlier_runs(folder: &Path, report: &mut impl FnMut(&str)) -> Result<(), Error> {
    let failed = |why| Error::failed(format_args!("cannot read {}", folder.display()), why);
    for left in Leftover::all(folder).map_err(failed)? {
        clear(left, report).await?;
    }
    Ok(())
}

async fn clear(left: Leftover, report: &mut impl FnMut(&str)) -> Result<(), Error> {
    let login = Credentials::load(&left.login).map_err(|why| {
        Error::failed("cannot log in to undo the faults of an earlier run", why)
            .next(format!("restore that file, or undo by hand and delete {}", left.path.display()))
    })?;
    for pending in &left.undos {
        report(&format!("cleanup after an earlier run: {}", words(pending)));
        let mut tried = 1;
        while let Err(why) = undo(pending, &login).await {
            if tried == TRIES {
                return Err(why);
            }
            tried += 1;
            tokio::time::sleep(TRY_AGAIN).await;
        }
    }
    left.finish();
    Ok(())
}

fn words(undo: &Undo) -> String {
    match undo {
        Undo::Local { folder } => {
            format!("stop its nodes in {}, and delete their data", folder.display())
        }
        Undo::Shell { node, command } => format!("{node}: {command}"),
        Undo::Undrain { node, .. } => format!("activate {node}"),
        Undo::Config { topic, name, .. } => format!("restore {name} of topic {topic}"),
        Undo::Topic { topic, .. } => format!("delete topic {topic}"),
    }
}

/// Undoes one thing at the end of a run, and reports while that lasts. Deleting the files of
/// thousands of partitions can take minutes.
pub(crate) async fn undo_with_progress(
    pending: &Undo,
    login: &Credentials,
    report: impl Fn(&str),
) -> Result<(), Error> {
    const REPORT_EVERY: Duration = Duration::from_secs(10);
    let mut undoing = Box::pin(undo(pending, login));
    loop {
        match tokio::time::timeout(REPORT_EVERY, &mut undoing).await {
            Ok(undone) => return undone,
            Err(_elapsed) => {
                report(&format!("cleanup after the run continues: {}", words(pending)));
            }
        }
    }
}

/// Undoes one thing. Repeating it is safe.
///
/// # Errors
/// It could not be undone.
pub async fn undo(undo: &Undo, login: &Credentials) -> Result<(), Error> {
    match undo {
        Undo::Local { folder } => {
            let folder = folder.clone();
            let ended = tokio::task::spawn_blocking(move || end_local(&folder)).await;
            ended.map_err(|why| Error::failed("cannot stop the nodes", why))?
        }
        Undo::Shell { node, command } => crate::node_process::shell(*node, command).await,
        Undo::Undrain { endpoints, node } => {
            let endpoints = endpoints.iter().filter_map(|at| at.parse().ok()).collect();
            let client = walrus_admin_client::Client::new(endpoints, Duration::from_secs(15))
                .with_credentials(login.clone());
            admin::carry_out(
                &client,
                Wanted::Undrain { node: *node },
                "cleanup after a playbook run",
            )
            .await?;
            Ok(())
        }
        Undo::Config { bootstrap, topic, name, value } => {
            let change = ConfigChange { name: name.clone(), value: value.clone() };
            gone_is_fine(kafka(bootstrap, login).alter_topic(topic, &[change], false).await)
        }
        Undo::Topic { bootstrap, topic } => {
            gone_is_fine(kafka(bootstrap, login).delete_topic(topic).await)
        }
    }
}

fn kafka(bootstrap: &[String], login: &Credentials) -> Kafka {
    let bootstrap = bootstrap.iter().filter_map(|at| at.parse().ok()).collect();
    Kafka::new(bootstrap, walrus_kafka_client::Limits::default()).secured(login.for_kafka())
}

fn gone_is_fine(done: Result<(), walrus_kafka_client::Error>) -> Result<(), Error> {
    match done {
        Err(why) if why.code() == Some(ResponseError::UnknownTopicOrPartition) => Ok(()),
        done => Ok(done?),
    }
}

/// Kills the processes that use the directory of a run, and deletes the nodes' data.
fn end_local(folder: &Path) -> Result<(), Error> {
    let failed =
        |why| Error::failed(format_args!("cannot stop the nodes in {}", folder.display()), why);
    let mut polls = 0;
    loop {
        let found = processes(folder).map_err(failed)?;
        let Some(first) = found.first() else { break };
        if polls == POLLS_MAX {
            let why = format!("process {} does not end", first.as_raw_nonzero());
            return Err(failed(io::Error::other(why)));
        }
        for pid in found {
            // Fails if it has already ended.
            kill_process(pid, Signal::KILL).ok();
        }
        polls += 1;
        std::thread::sleep(POLL_EVERY);
    }
    match fs::remove_dir_all(folder.join("data")) {
        Err(why) if why.kind() != io::ErrorKind::NotFound => Err(failed(why)),
        _ => Ok(()),
    }
}

/// Nodes and clients that use the directory of a run, by their command lines.
fn processes(folder: &Path) -> io::Result<Vec<Pid>> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let entry = entry?;
        let pid = entry.file_name().to_str().and_then(|name| name.parse().ok());
        let Some(pid) = pid.and_then(Pid::from_raw) else { continue };
        // Processes that have ended, and those of other users, are skipped.
        let Ok(line) = fs::read(entry.path().join("cmdline")) else { continue };
        if works_in(&line, folder) {
            found.push(pid);
        }
    }
    Ok(found)
}

/// Whether a command line (arguments separated by NUL) has its data or history in this directory.
fn works_in(line: &[u8], folder: &Path) -> bool {
    use std::os::unix::ffi::OsStrExt as _;
    let arguments: Vec<&[u8]> = line.split(|byte| *byte == 0).collect();
    arguments.windows(2).any(|two| {
        let is_place = matches!(two[0], b"--data-dir" | b"--history");
        let path = PathBuf::from(std::ffi::OsStr::from_bytes(two[1]));
        is_place && path != folder && path.starts_with(folder)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nodes_and_clients_of_the_run_are_ended() {
        let folder = Path::new("/tmp/run");
        for (line, expected) in [
            (&b"walrusd\0--node-id\x001\0--data-dir\0/tmp/run/data/n1\0"[..], true),
            (b"walrus-load\0work\0--history\0/tmp/run/history/a.jsonl\0", true),
            (b"walrusd\0--data-dir\0/tmp/run2/data/n1\0", false),
            (b"walrusd\0--data-dir\0/tmp/run\0", false),
            (b"walrusctl\0playbook\0run\0--report\0/tmp/run/x\0", false),
            (b"tail\0-f\0/tmp/run/nodes/n1.log\0", false),
            (b"", false),
        ] {
            assert_eq!(works_in(line, folder), expected, "{}", String::from_utf8_lossy(line));
        }
    }
}
