//! `walrusctl disk`.

use std::{path::Path, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState, NodeDisk},
    printable,
};
use walrus_admin_client::Client;

use crate::{
    cli::{Disk, OneDisk},
    consent::confirm,
    failure::{Exit, Failure},
    out::{Console, Flush, bytes, table},
    progress::Progress,
};

const ROUTE: &str = "/v1/disks";
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// # Errors
/// The node refuses or does not respond, or the user declined.
pub(super) async fn run(client: &Client, console: &Console, verb: Disk) -> Result<(), Failure> {
    let (disk, change, accept_data_loss, follow) = match verb {
        Disk::List => return console.show(&client.get::<DiskList>(ROUTE).await?, list_text),
        Disk::Add(disk) => (disk, DiskChange::Add, false, None),
        Disk::Drain { disk, follow } => (disk, DiskChange::Drain, false, Some(follow)),
        Disk::Remove { disk, accept_data_loss } => {
            (disk, DiskChange::Remove, accept_data_loss, None)
        }
    };
    let OneDisk { node, path, consent } = disk;
    let mut request = DiskRequest { node, path, change, accept_data_loss, dry_run: true };
    let plan: DiskChanged = client.send(ROUTE, &request).await?;
    for cut in &plan.cuts {
        let offsets = match cut.to {
            Some(to) => format!("{} to {}", cut.from, to.plus(-1)),
            None => format!("from {} on", cut.from),
        };
        let topic = printable(&cut.topic);
        console.note(format_args!("Offsets {offsets} of {topic}/{} are given up.", cut.partition));
    }
    for sentence in walrus_admin_api::cut::sentences(&plan.cuts) {
        console.note(sentence);
    }
    if consent.dry_run {
        return console.show(&plan, |plan| format!("plan: {}\n", printable(&plan.effect)));
    }
    confirm(console, consent.yes, format_args!("{}. Continue?", printable(&plan.effect)))?;
    request.dry_run = false;
    let mut done: DiskChanged = client.send(ROUTE, &request).await?;
    if let Some(follow) = follow.filter(|it| it.wait) {
        drained(client, console, &request, follow.timeout).await?;
        done.effect = format!("{} of {node} is drained", request.path);
    }
    console.show(&done, |done| format!("{}\n", printable(&done.effect)))
}

async fn drained(
    client: &Client,
    console: &Console,
    request: &DiskRequest,
    limit: Duration,
) -> Result<(), Failure> {
    let began = Instant::now();
    let mut shown = None;
    let not_drained = |exit, why: &str| {
        Failure::new(exit, "the disk is not drained", why).next("walrusctl disk list")
    };
    while began.elapsed() < limit {
        let list: DiskList = client.get(ROUTE).await?;
        let node = list.items.into_iter().find(|one| one.node == request.node);
        let (disks, silent) = node.map(|node| (node.disks, node.silent)).unwrap_or_default();
        match (
            disks.into_iter().find(|one| Path::new(&one.path) == Path::new(&request.path)),
            silent,
        ) {
            (_, Some(why)) => return Err(not_drained(Exit::Unreachable, &why)),
            (Some(NodeDisk { state: DiskState::Drained, .. }), _) => return Ok(()),
            (Some(NodeDisk { state: DiskState::Draining, segments, problem, .. }), _) => {
                let left = segments.unwrap_or(0);
                let (progress, all) = shown
                    .get_or_insert_with(|| (Progress::new(console, "moving segments", left), left));
                progress.at(all.saturating_sub(left), &printable(&problem.unwrap_or_default()));
            }
            (other, _) => {
                let why = other.and_then(|disk| disk.problem);
                return Err(not_drained(
                    Exit::Failed,
                    why.as_deref().unwrap_or("its drain was ended"),
                ));
            }
        }
        sleep(LOOK_EVERY).await;
    }
    Err(not_drained(Exit::Running, "the time is over; the drain goes on"))
}

fn list_text(list: &DiskList) -> String {
    let left = |name| (name, Flush::Left);
    let right = |name| (name, Flush::Right);
    let head = [
        left("NODE"),
        left("PATH"),
        left("STATE"),
        right("FREE"),
        right("SIZE"),
        right("SEGMENTS"),
        right("WRITTEN"),
    ];
    let mut rows = Vec::new();
    let mut notes = Vec::new();
    for one in &list.items {
        let node = one.node;
        notes.extend(
            one.silent.iter().map(|why| format!("the disks of {node} are not known: {why}")),
        );
        for disk in &one.disks {
            notes.extend(disk.problem.iter().map(|why| format!("{node} {}: {why}", disk.path)));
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
    notes.iter().fold(table(&head, &rows), |text, note| format!("{text}\n{}\n", printable(note)))
}
