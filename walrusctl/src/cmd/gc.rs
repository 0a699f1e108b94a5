//! `walrusctl gc`.

use walrus_admin_api::{
    LastResort,
    gc::{
        DueSegment, GcStatus, HeldSegment, NextSegment, NodeGc, ResumeRequest, Resumed,
        RetentionPause,
    },
    plan::Danger,
    preview::Preview,
};
use walrus_admin_client::Client;
use walrus_types::{
    NodeId, TimestampMs,
    time::{Span, Utc},
};

use super::addresses::addresses;
use crate::{
    cli::Consent,
    consent::{Proposal, show_unchanged},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, age, bytes, list, table},
};

/// Shows deleted segments and pending deletions of each node, and what blocks them.
///
/// # Errors
/// No node responds.
pub(super) async fn status(client: &Client, console: &Console) -> Result<(), Failure> {
    let status: GcStatus = client.get("/v1/gc").await?;
    console.show(&status, status_text)?;
    for node in &status.items {
        if let Some(why) = &node.silent {
            let old = node.age_ms.map_or_else(|| "never".to_owned(), |ms| age(ms) + " ago");
            console
                .note(format_args!("{} does not respond ({why}); last report: {old}", node.node));
        }
    }
    Ok(())
}

/// Resumes deletion by age on the nodes that paused it.
///
/// # Errors
/// The user declined, or a node does not respond.
pub(super) async fn resume(
    client: &Client,
    console: &Console,
    node: Option<NodeId>,
    consent: &Consent,
) -> Result<(), Failure> {
    let status: GcStatus = client.get("/v1/gc").await?;
    let asked = |report: &&NodeGc| node.is_none_or(|node| report.node == node);
    let paused: Vec<(NodeId, RetentionPause)> = status
        .items
        .iter()
        .filter(asked)
        .filter_map(|report| Some((report.node, report.gc.as_ref()?.pause?)))
        .collect();
    if paused.is_empty() {
        return show_unchanged(console, &status, "nothing to do: deletion by age is not paused\n");
    }
    let nodes: Vec<NodeId> = paused.iter().map(|(node, _)| *node).collect();
    let names = nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
    let mut preview = Preview::new(Danger::Severe, format!("resume deletion by age on {names}"))
        .unknown("how many records are too old by these clocks");
    for (node, pause) in &paused {
        preview.warnings.push(paused_text(*node, pause));
    }
    let proposal = Proposal::new(consent, Journal::Note(client), preview).question(
        "Are these clocks correct? Records that are too old by these clocks will be deleted.",
    );
    if proposal.carry_out(console, async || resume_each(client, &nodes).await).await?.is_none() {
        return Ok(());
    }
    let status: GcStatus = client.get("/v1/gc").await?;
    console.show(&status, |_| format!("deletion by age has resumed: {names}\n"))
}

async fn resume_each(client: &Client, nodes: &[NodeId]) -> Result<(), Failure> {
    let addresses = addresses(client).await?;
    for &node in nodes {
        let Some((_, at)) = addresses.iter().find(|(known, _)| *known == node) else {
            let why = "its admin address cannot be reached from here";
            return Err(Failure::new(Exit::Unreachable, format_args!("{node}"), why).last_resort(
                format!("walrusctl --endpoint ADMIN_ADDRESS_OF_{node} gc resume"),
                LastResort::resume_retention().loses,
            ));
        };
        let _resumed: Resumed = client.send_at(at, "/v1/gc/resume", &ResumeRequest {}).await?;
    }
    Ok(())
}

fn paused_text(node: NodeId, pause: &RetentionPause) -> String {
    let RetentionPause { clock_ms, expected_ms, .. } = pause;
    let ahead = u64::try_from(clock_ms.0.saturating_sub(expected_ms.0)).unwrap_or(0);
    format!(
        "{node} has paused deletion by age: its clock jumped ahead by {} to {}",
        Span(ahead),
        Utc::from(*clock_ms)
    )
}

fn status_text(status: &GcStatus) -> String {
    let head = [
        ("NODE", Flush::Left),
        ("FREE", Flush::Right),
        ("DISK", Flush::Right),
        ("DELETED", Flush::Right),
        ("BYTES", Flush::Right),
        ("BYTES/S", Flush::Right),
        ("DUE", Flush::Right),
        ("BYTES", Flush::Right),
        ("IN USE", Flush::Right),
        ("BYTES", Flush::Right),
        ("FAILED", Flush::Right),
        ("KEPT", Flush::Right),
        ("BYTES", Flush::Right),
    ];
    let nodes: Vec<Vec<String>> = status.items.iter().map(node).collect();
    let mut text = table(&head, &nodes);
    let pauses =
        status.items.iter().filter_map(|report| Some((report.node, report.gc.as_ref()?.pause?)));
    for (node, pause) in pauses {
        text += &format!("\n{}\n", paused_text(node, &pause));
        text += &format!("next: correct the clock\n{}\n", LastResort::resume_retention());
    }
    let waiting: Vec<Vec<String>> = status.items.iter().flat_map(waiting).collect();
    if !waiting.is_empty() {
        let head = [
            ("NODE", Flush::Left),
            ("SEGMENT", Flush::Left),
            ("BYTES", Flush::Right),
            ("STATE", Flush::Left),
            ("REASON", Flush::Left),
        ];
        text += "\n";
        text += &table(&head, &waiting);
    }
    let next: Vec<Vec<String>> =
        status.items.iter().flat_map(|report| next(report, status.at_ms)).collect();
    if !next.is_empty() {
        let head = [
            ("NODE", Flush::Left),
            ("NEXT DELETION", Flush::Left),
            ("BYTES", Flush::Right),
            ("DUE IN", Flush::Right),
            ("OR AFTER", Flush::Left),
        ];
        text += "\n";
        text += &table(&head, &next);
    }
    text + &wal_files_text(status) + &compaction_text(status)
}

/// The files of write-ahead logs that are the home of batches. Empty if no node has any.
fn wal_files_text(status: &GcStatus) -> String {
    let mut rows = Vec::new();
    for report in &status.items {
        let Some(wal_files) = report.gc.as_ref().and_then(|gc| gc.wal_files) else { continue };
        rows.push(vec![
            report.node.to_string(),
            wal_files.files.to_string(),
            bytes(wal_files.bytes),
            bytes(wal_files.dead_bytes),
        ]);
    }
    if rows.is_empty() {
        return String::new();
    }
    let head = [
        ("NODE", Flush::Left),
        ("WAL FILES", Flush::Right),
        ("BYTES", Flush::Right),
        ("DEAD", Flush::Right),
    ];
    "\n".to_owned() + &table(&head, &rows)
}

/// What compaction has saved, and the partitions that are due. Empty if no node has either.
fn compaction_text(status: &GcStatus) -> String {
    let mut totals = Vec::new();
    let mut pending = Vec::new();
    for report in &status.items {
        let view = report.gc.as_ref().and_then(|gc| gc.compaction.as_ref());
        let Some(view) = view.filter(|view| view.runs + view.due > 0) else { continue };
        let node = report.node.to_string();
        let counts = [view.runs, view.failures, view.due];
        let [runs, failures, due] = counts.map(|count| count.to_string());
        totals.push(vec![
            node.clone(),
            runs,
            bytes(view.read_bytes),
            bytes(view.saved_bytes),
            failures,
            due,
        ]);
        pending.extend(view.pending.iter().map(|partition| {
            vec![
                node.clone(),
                format!("{}/{}", partition.topic, partition.partition),
                age(partition.for_ms),
                partition.state(),
            ]
        }));
    }
    let left = |name| (name, Flush::Left);
    let right = |name| (name, Flush::Right);
    let of_totals = [
        left("NODE"),
        right("COMPACTIONS"),
        right("READ"),
        right("SAVED"),
        right("FAILED"),
        right("DUE"),
    ];
    let of_pending = [left("NODE"), left("TO COMPACT"), right("DUE FOR"), left("STATE")];
    let tables = [(&of_totals[..], totals), (&of_pending[..], pending)];
    let filled = tables.iter().filter(|(_, rows)| !rows.is_empty());
    filled.map(|(head, rows)| "\n".to_owned() + &table(head, rows)).collect()
}

fn node(report: &NodeGc) -> Vec<String> {
    let disk = report.disk.filter(|disk| disk.total_bytes > 0);
    let percent =
        disk.map(|disk| u128::from(disk.used_bytes()) * 100 / u128::from(disk.total_bytes));
    let full = if report.disk_full { " FULL" } else { "" };
    let gc = report.gc.as_ref();
    let look = gc.and_then(|gc| gc.look.as_ref());
    let number = |number: Option<u64>| number.map_or_else(String::new, |number| number.to_string());
    let size = |number: Option<u64>| number.map_or_else(String::new, bytes);
    let count = |named: usize, more: u64| u64::try_from(named).unwrap_or(u64::MAX) + more;
    vec![
        report.node.to_string(),
        size(disk.map(|disk| disk.free_bytes)),
        percent.map_or_else(String::new, |percent| format!("{percent} %{full}")),
        number(gc.map(|gc| gc.freed_segments)),
        size(gc.map(|gc| gc.freed_bytes)),
        size(gc.and_then(|gc| gc.freed_bytes_per_s)),
        number(look.map(|look| look.due_segments)),
        size(look.map(|look| look.due_bytes)),
        number(gc.map(|gc| count(gc.held.len(), gc.held_more))),
        size(gc.map(|gc| gc.held_bytes)),
        number(gc.map(|gc| count(gc.leftovers.len(), gc.leftovers_more))),
        number(gc.and_then(|gc| gc.kept).map(|kept| kept.segments)),
        size(gc.and_then(|gc| gc.kept).map(|kept| kept.bytes)),
    ]
}

/// Segments that are deleted or due, and whose disk space is not free yet.
fn waiting(report: &NodeGc) -> Vec<Vec<String>> {
    let Some(gc) = &report.gc else { return Vec::new() };
    let node = || report.node.to_string();
    let held = gc.held.iter().map(|segment| {
        let HeldSegment { topic, partition, epoch, bytes: size, since_ms, on_disk, .. } = segment;
        let state = if *on_disk { "deleted, file still open" } else { "deleted, still in use" };
        vec![
            node(),
            format!("{topic}/{partition} epoch {epoch}"),
            size.map_or_else(String::new, bytes),
            format!("{state} for {}", age(*since_ms)),
            holders(segment),
        ]
    });
    let failed = gc.leftovers.iter().map(|leftover| {
        let state = format!("removal failing for {}", age(leftover.since_ms));
        vec![node(), leftover.what.clone(), String::new(), state, leftover.why.clone()]
    });
    let due = gc.look.iter().flat_map(|look| &look.due).map(|segment| {
        let DueSegment { topic, partition, epoch, bytes: size, why, waits_for } = segment;
        let name = format!("{topic}/{partition} epoch {epoch}");
        vec![node(), name, bytes(*size), format!("waiting for {waits_for}"), why.clone()]
    });
    held.chain(failed).chain(due).collect()
}

/// Formats the readers and writers that use a segment.
fn holders(segment: &HeldSegment) -> String {
    let named = segment.holders.iter().map(|holder| {
        let whose = holder.whose.as_ref().map_or_else(String::new, |whose| format!(" by {whose}"));
        let time = holder.for_ms.map_or_else(String::new, |ms| format!(" for {}", age(ms)));
        format!("{}{whose}{time}", holder.purpose.word())
    });
    let mut holders: Vec<String> = named.collect();
    if segment.unnamed > 0 {
        holders.push(format!("{} unnamed", segment.unnamed));
    }
    holders.join(", ")
}

fn next(report: &NodeGc, now: TimestampMs) -> Vec<Vec<String>> {
    let next = report.gc.iter().filter_map(|gc| gc.look.as_ref()).flat_map(|look| &look.next);
    let row = |segment: &NextSegment| {
        let NextSegment { topic, partition, epoch, bytes: size, at_ms, .. } = segment;
        let goes_in = at_ms.map(|at| age(u64::try_from(at.0.saturating_sub(now.0)).unwrap_or(0)));
        let more = segment.lacking_bytes.map(|lacking| format!("{} more", bytes(lacking)));
        let seals = segment.lacking_segments.map(|lacking| format!("{lacking} more sealed"));
        vec![
            report.node.to_string(),
            format!("{topic}/{partition} epoch {epoch}"),
            bytes(*size),
            goes_in.unwrap_or_default(),
            list(more.into_iter().chain(seals)),
        ]
    };
    next.map(row).collect()
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::gc::{
        GcView, Holder, Leftover, Purpose, RemovedSegments, RetentionLook, WalFiles,
    };
    use walrus_types::{Epoch, Offset, PartitionIndex};

    use super::*;

    const REMOVED: RemovedSegments =
        RemovedSegments { segments: 4, bytes: 5 << 20, oldest_ms: Some(9), keep_ms: 10 };

    /// A node with one entry in every list.
    fn node_with_everything() -> NodeGc {
        let holder = |purpose, whose: Option<&str>, for_ms| Holder {
            purpose,
            whose: whose.map(str::to_owned),
            for_ms,
        };
        let held = HeldSegment {
            topic: "orders".into(),
            partition: PartitionIndex(3),
            epoch: Epoch(7),
            base: Offset(10),
            bytes: Some(2 << 20),
            since_ms: 5_000,
            on_disk: true,
            holders: vec![
                holder(Purpose::Read, Some("client \"c\" at 10.0.0.1:5"), Some(6_000)),
                holder(Purpose::Write, None, None),
            ],
            unnamed: 2,
        };
        let due = DueSegment {
            topic: "orders".into(),
            partition: PartitionIndex(4),
            epoch: Epoch(1),
            bytes: 1 << 20,
            why: "its newest record is old".into(),
            waits_for: "its seal".into(),
        };
        let next = NextSegment {
            topic: "orders".into(),
            partition: PartitionIndex(5),
            epoch: Epoch(2),
            bytes: 1 << 10,
            at_ms: Some(TimestampMs(61_000)),
            lacking_bytes: Some(1 << 20),
            lacking_segments: None,
        };
        let look = RetentionLook {
            due_segments: 1,
            due_bytes: 1 << 20,
            due: vec![due],
            next: vec![next],
            ..RetentionLook::default()
        };
        let leftover =
            Leftover { what: "topic old".into(), since_ms: 60_000, why: "read-only".into() };
        let gc = GcView {
            freed_segments: 12,
            freed_bytes: 3 << 30,
            held: vec![held],
            held_bytes: 2 << 20,
            leftovers: vec![leftover],
            look: Some(look),
            pause: Some(RetentionPause {
                clock_ms: TimestampMs(1_767_268_800_000 + 400 * 86_400_000),
                expected_ms: TimestampMs(1_767_268_800_000),
                for_ms: 7,
            }),
            kept: Some(REMOVED),
            ..GcView::default()
        };
        NodeGc {
            node: NodeId(1),
            gc: Some(gc),
            disk: None,
            disk_full: false,
            age_ms: Some(0),
            silent: None,
        }
    }

    #[test]
    fn everything_that_stands_in_the_way_is_named_with_its_cause() {
        let told = node_with_everything();
        let silent = NodeGc { node: NodeId(2), gc: None, ..told.clone() };
        let status = GcStatus {
            answered_by: NodeId(1),
            at_ms: TimestampMs(1_000),
            items: vec![told, silent],
        };
        let text = status_text(&status);
        for line in [
            "n1       -     -       12  3.0 GiB        -    1  1.0 MiB       1  2.0 MiB       \
             1     4  5.0 MiB",
            "n2       -     -        -        -        -    -        -       -        -       \
             -     -        -",
            "n1 has paused deletion by age: its clock jumped ahead by 400 days to 2027-02-05 \
             12:00:00 UTC",
            "n1    orders/3 epoch 7  2.0 MiB  deleted, file still open for 5 s  read by client \
             \"c\" at 10.0.0.1:5 for 6 s, write, 2 unnamed",
            "n1    topic old               -  removal failing for 1 min         read-only",
            "n1    orders/4 epoch 1  1.0 MiB  waiting for its seal              its newest record \
             is old",
            "n1    orders/5 epoch 2  1.0 KiB   1 min  1.0 MiB more",
        ] {
            assert!(text.lines().any(|shown| shown == line), "{line}\n{text}");
        }
    }

    #[test]
    fn files_of_the_write_ahead_log_are_shown_only_if_a_node_has_some() {
        let text = |wal_files| {
            let report = NodeGc {
                gc: Some(GcView { wal_files, ..GcView::default() }),
                ..node_with_everything()
            };
            let at_ms = TimestampMs(1_000);
            status_text(&GcStatus { answered_by: NodeId(1), at_ms, items: vec![report] })
        };
        assert!(!text(None).contains("WAL FILES"));
        let shown = text(Some(WalFiles { files: 48, bytes: 3 << 30, dead_bytes: 5 << 20 }));
        let rows = "NODE  WAL FILES    BYTES     DEAD\nn1           48  3.0 GiB  5.0 MiB";
        assert!(shown.contains(rows), "{shown}");
    }
}
