//! `walrusctl disk`: lists the disks of all nodes, and adds, drains and removes one.

use std::{path::Path, time::Duration};

use tokio::time::sleep;
use walrus_admin_api::{
    cut::{self, PlannedCut},
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState, NodeDisk},
    printable,
};
use walrus_admin_client::Client;

use crate::{
    cli::{Consent, Disk, OneDisk},
    consent::confirm,
    failure::{Exit, Failure},
    follow::Deadline,
    out::{
        Console,
        Flush::{Left, Right},
        bytes, table,
    },
    progress::Countdown,
};

const ROUTE: &str = "/v1/disks";
/// The time between two requests while the command waits for a drain.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// # Errors
/// The node refuses or does not respond, or the user declined.
pub(super) async fn run(client: &Client, console: &Console, verb: Disk) -> Result<(), Failure> {
    match verb {
        Disk::List => {
            let list: DiskList = client.get(ROUTE).await?;
            console.show(&list, list_text)
        }
        Disk::Add(disk) => {
            change(client, console, dry_run(&disk, DiskChange::Add), disk.consent, None).await
        }
        Disk::Drain { disk, follow } => {
            let wait_for = follow.wait.then_some(follow.timeout);
            change(client, console, dry_run(&disk, DiskChange::Drain), disk.consent, wait_for).await
        }
        Disk::Remove { disk, accept_data_loss } => {
            let request = DiskRequest { accept_data_loss, ..dry_run(&disk, DiskChange::Remove) };
            change(client, console, request, disk.consent, None).await
        }
    }
}

/// The request for the plan of a change.
fn dry_run(disk: &OneDisk, change: DiskChange) -> DiskRequest {
    let path = disk.path.clone();
    DiskRequest { node: disk.node, path, change, accept_data_loss: false, dry_run: true }
}

/// Plans, asks and changes. With `wait_for`, it then waits that long for the end of the drain.
async fn change(
    client: &Client,
    console: &Console,
    mut request: DiskRequest,
    consent: Consent,
    wait_for: Option<Duration>,
) -> Result<(), Failure> {
    let plan: DiskChanged = client.send(ROUTE, &request).await?;
    note_cuts(console, &plan.cuts);
    if consent.dry_run {
        return console.show(&plan, |plan| format!("plan: {}\n", printable(&plan.effect)));
    }
    confirm(console, consent.yes, format_args!("{}. Continue?", printable(&plan.effect)))?;
    request.dry_run = false;
    let mut done: DiskChanged = client.send(ROUTE, &request).await?;
    if let Some(timeout) = wait_for {
        wait_until_drained(client, console, &request, timeout).await?;
        done.effect = format!("{} of {} is drained", request.path, request.node);
    }
    console.show(&done, |done| format!("{}\n", printable(&done.effect)))
}

/// Shows the records that a removal gives up, and what that means for their clients.
fn note_cuts(console: &Console, cuts: &[PlannedCut]) {
    for cut in cuts {
        let offsets = match cut.to {
            Some(to) => format!("{} to {}", cut.from, to.plus(-1)),
            None => format!("from {} on", cut.from),
        };
        let topic = printable(&cut.topic);
        console.note(format_args!("Offsets {offsets} of {topic}/{} are given up.", cut.partition));
    }
    for sentence in cut::sentences(cuts) {
        console.note(sentence);
    }
}

async fn wait_until_drained(
    client: &Client,
    console: &Console,
    request: &DiskRequest,
    timeout: Duration,
) -> Result<(), Failure> {
    const ENDED: &str = "its drain was ended";
    let deadline = Deadline::after(timeout);
    let mut segments = Countdown::new(console, "moving segments");
    while !deadline.is_past() {
        let Some(disk) = find_disk(client, request).await? else {
            return Err(not_drained(Exit::Failed, ENDED));
        };
        let problem = disk.problem.as_deref();
        match disk.state {
            DiskState::Drained => return Ok(()),
            DiskState::Draining => {
                segments.at(disk.segments.unwrap_or(0), &printable(problem.unwrap_or_default()));
            }
            _ => return Err(not_drained(Exit::Failed, problem.unwrap_or(ENDED))),
        }
        sleep(POLL_EVERY).await;
    }
    Err(not_drained(Exit::Running, "the time is over; the drain goes on"))
}

/// The state of the disk that is being drained. `None` if its node does not have it any more.
async fn find_disk(client: &Client, request: &DiskRequest) -> Result<Option<NodeDisk>, Failure> {
    let list: DiskList = client.get(ROUTE).await?;
    let Some(node) = list.items.into_iter().find(|node| node.node == request.node) else {
        return Ok(None);
    };
    if let Some(why) = &node.silent {
        return Err(not_drained(Exit::Unreachable, why));
    }
    // As paths, `/mnt/disk3/` and `/mnt/disk3` are equal.
    Ok(node.disks.into_iter().find(|disk| Path::new(&disk.path) == Path::new(&request.path)))
}

fn not_drained(exit: Exit, why: &str) -> Failure {
    Failure::new(exit, "the disk is not drained", why).next("walrusctl disk list")
}

/// A table of the disks, and a paragraph for each problem.
fn list_text(list: &DiskList) -> String {
    let head = [
        ("NODE", Left),
        ("PATH", Left),
        ("STATE", Left),
        ("FREE", Right),
        ("SIZE", Right),
        ("SEGMENTS", Right),
        ("WRITTEN", Right),
    ];
    let mut rows = Vec::new();
    let mut problems = Vec::new();
    for of_node in &list.items {
        let node = of_node.node;
        if let Some(why) = &of_node.silent {
            problems.push(format!("the disks of {node} are not known: {why}"));
        }
        for disk in &of_node.disks {
            if let Some(why) = &disk.problem {
                problems.push(format!("{node} {}: {why}", disk.path));
            }
            rows.push(vec![
                node.to_string(),
                disk.path.clone(),
                disk.state.word().to_owned(),
                disk.free_bytes.map(bytes).unwrap_or_default(),
                disk.total_bytes.map(bytes).unwrap_or_default(),
                disk.segments.map(|count| count.to_string()).unwrap_or_default(),
                bytes(disk.written_bytes),
            ]);
        }
    }
    let mut text = table(&head, &rows);
    for problem in &problems {
        text += &format!("\n{}\n", printable(problem));
    }
    text
}
