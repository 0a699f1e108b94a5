//! Findings that only the node itself can see.

use std::time::Duration;

use walrus_admin_api::{
    bucket::{Exposed, UnreadableSegment},
    disk::{DiskState, NodeDisk},
    finding::{Finding, FindingCode, count, critical, note, warning},
    in_shell,
    topic::listed,
};
use walrus_types::{NodeId, time::short_span};

pub fn certificate_refused(id: NodeId, why: &str, next: &str) -> Finding {
    warning(
        FindingCode::CertificateRefused,
        id,
        format!("{id} uses a certificate that others reject: {why}"),
    )
    .next(next)
}

/// Nodes in service to which `id` cannot open a connection, each with the cause.
pub fn peers_unreachable(id: NodeId, others: &[(NodeId, &str)]) -> Option<Finding> {
    let (_, why) = others.first()?;
    let names: Vec<_> = others.iter().map(|(node, _)| node.to_string()).collect();
    let what = format!("{id} cannot connect to {}: {why}", names.join(", "));
    let next = "restart no node before this is solved; check the network between the peer ports, \
                and peer.pem and node-ca.pem of these nodes";
    Some(warning(FindingCode::PeerUnreachable, id, what).next(next))
}

/// A node to which most others cannot open a connection, with the partitions that it leads.
pub fn unreachable(id: NodeId, address: &str, leads: u32) -> Finding {
    const CODE: FindingCode = FindingCode::PeerUnreachable;
    let what = format!("most nodes cannot connect to {id} at {address}");
    let next = format!(
        "check that {address} reaches this node, and check the firewall and peer.pem of {id}; it \
         leads partitions again about 30 s after connections work"
    );
    if leads == 0 {
        return warning(CODE, id, format!("{what}, so other nodes lead in its place")).next(next);
    }
    critical(CODE, id, format!("{what}, and it still leads {}", count(leads, "partition")))
        .next(next)
}

/// The uploads of `id` do not keep up. `oldest` is the topic that is furthest behind.
pub fn backup_behind(id: NodeId, oldest: &Exposed) -> Finding {
    let age = short_span(Duration::from_secs(oldest.age_ms / 1_000));
    let topic = &oldest.topic;
    let what = format!("the backup of {id} is behind: a restore would lose up to {age} of {topic}");
    warning(FindingCode::BackupBehind, id, what)
        .next("see whether it catches up: walrusctl bucket status")
}

/// Segments that cannot be read from the bucket. `all` has the worst one first.
pub fn unreadable(id: NodeId, all: &[UnreadableSegment]) -> Option<Finding> {
    const CODE: FindingCode = FindingCode::BucketSegmentUnreadable;
    let first = all.first()?;
    let what = format!("{first}{}", and_more(all));
    if first.has_replica {
        let next = "it is uploaded again; find the cause: walrusctl bucket check";
        return Some(warning(CODE, id, what).next(next));
    }
    let next = "consumers wait there: make the object readable again in the store";
    let partition = format!("{}/{}", first.topic, first.partition);
    Some(critical(CODE, id, what).next(next).last_resort(
        format!("if the object is lost for good: walrusctl bucket skip {partition}"),
        format!("this segment and all earlier records of {partition}"),
    ))
}

/// The kept `files` of version 0.4.0 that a node could not migrate have records of these `partitions`.
pub fn kept_files_left(id: NodeId, files: &[String], partitions: &[String]) -> Option<Finding> {
    let first = files.first()?;
    let what = format!(
        "{id} has {} of version 0.4.0 with records that are in no segment file, of {}: {first}{}",
        count(files.len(), "kept file"),
        listed(partitions.iter().cloned(), "unknown partitions"),
        and_more(files)
    );
    let next = "put missing segment files or directories back, and restart the node, which then \
                tries again";
    let finding = warning(FindingCode::KeptFileLeft, id, what).next(next);
    Some(finding.last_resort("delete these files", "their records that have no other copy"))
}

/// ` (and 2 more)` for a message that names only the first of `all`; nothing if there is only one.
pub(super) fn and_more<T>(all: &[T]) -> String {
    if all.len() > 1 { format!(" (and {} more)", all.len() - 1) } else { String::new() }
}

/// What is wrong with one of a node's disks. A node whose disks are all full has `disk_full`.
pub fn disk(id: NodeId, disk: &NodeDisk) -> Option<Finding> {
    let path = &disk.path;
    let word = in_shell(path);
    let problem = disk.problem.as_deref();
    match disk.state {
        DiskState::Failed => {
            // The error of a file begins with the path of its disk, which the sentence has already.
            let why = problem.unwrap_or("it has failed").replace(&format!("{path}/"), "");
            let what = format!("{id} runs without its disk {path}: {why}");
            let next = format!(
                "if it works again: walrusctl disk add {id} {word}; else: walrusctl disk remove {id} \
                 {word}"
            );
            Some(warning(FindingCode::DiskFailed, id, what).next(next))
        }
        DiskState::Draining => {
            // A drain without a problem is no finding.
            let why = problem?;
            let what = format!("{id} cannot empty its disk {path}: {why}");
            let next = format!(
                "add a disk or make room; to end the drain: walrusctl disk add {id} {word}"
            );
            Some(warning(FindingCode::DiskDrainStuck, id, what).next(next))
        }
        DiskState::Full => {
            let what =
                format!("the disk {path} of {id} is full; its other disks take the new segments");
            let next =
                format!("make room there, or move segments: walrusctl disk drain {id} {word}");
            Some(warning(FindingCode::OneDiskFull, id, what).next(next))
        }
        DiskState::Online | DiskState::Drained => None,
    }
}

/// Partitions with records that only a failed or removed disk of `id` had.
pub fn records_on_lost_disk(id: NodeId, partitions: &[String]) -> Option<Finding> {
    if partitions.is_empty() {
        return None;
    }
    let partitions = listed(partitions.iter().cloned(), "");
    let what = format!("records of {partitions} cannot be read: only a lost disk of {id} had them");
    let next = "bring the disk back with walrusctl disk add";
    Some(critical(FindingCode::RecordsOnLostDisk, id, what).next(next).last_resort(
        "if the disk is lost for good: walrusctl disk remove --accept-data-loss. Consumers then \
         skip the gap, from feature level 4 on",
        format!("the records of {partitions} that only this disk has"),
    ))
}

/// Records that `id` has given up by itself, oldest first, each with the time since then.
pub fn records_lost(id: NodeId, losses: &[(&str, u64)]) -> Option<Finding> {
    const WARNING_FOR_MS: u64 = 3_600_000;
    const NOTE_FOR_MS: u64 = 7 * 24 * WARNING_FOR_MS;
    let mut recent = losses.to_vec();
    recent.retain(|(_, age_ms)| *age_ms < NOTE_FOR_MS);
    let (newest, age_ms) = recent.last()?;
    let what = format!("records are lost: {newest}{}", and_more(&recent));
    let next = format!(
        "check the disk of {id} (smartctl, dmesg), and send the lost records again; walrusctl op \
         list --all shows the latest ones; this finding becomes a note after an hour, and ends after a week"
    );
    let found = if *age_ms < WARNING_FOR_MS {
        warning(FindingCode::RecordsLost, id, what)
    } else {
        note(FindingCode::RecordsLost, id, what)
    };
    Some(found.next(next))
}

/// The settings of `id` name directories that it does not use.
pub fn disks_unused(id: NodeId) -> Finding {
    let what = format!(
        "{id} does not use storage.more-data-dirs and storage.wal-dir: they need feature level 3 at its start"
    );
    warning(FindingCode::DisksUnused, id, what)
        .next("walrusctl cluster upgrade finish, then restart the node")
}

pub fn invalid_records(topic: &str, client: &str, why: &str) -> Finding {
    let what = format!("records of {client} fail the schema validation of {topic}: {why}");
    note(FindingCode::InvalidRecords, topic, what)
        .next(format!("walrusctl topic describe {topic} counts them by client"))
}
