//! Findings that only the node itself can see.

use walrus_types::NodeId;

use walrus_admin_api::{
    bucket::UnreadableSegment,
    disk::{DiskState, NodeDisk},
    finding::{Finding, FindingCode, critical, warning},
    topic::listed,
};

/// `why` ends with the next step.
pub fn certificate_refused(id: NodeId, why: &str) -> Finding {
    let (why, next) = why.split_once("; next: ").unwrap_or((why, "replace it"));
    warning(
        FindingCode::CertificateRefused,
        id,
        format!("{id} uses a certificate that others refuse: {why}"),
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

/// The worst first.
pub fn unreadable(id: NodeId, all: &[UnreadableSegment]) -> Option<Finding> {
    const CODE: FindingCode = FindingCode::BucketSegmentUnreadable;
    let first = all.first()?;
    let more = if all.len() > 1 { format!(" (and {} more)", all.len() - 1) } else { String::new() };
    let what = format!("{first}{more}");
    Some(if first.has_replica {
        warning(CODE, id, what).next("it is uploaded again; find the cause: walrusctl bucket check")
    } else {
        critical(CODE, id, what).next(format!(
            "consumers wait there: make the object readable again in the store; if it is lost for \
             good: walrusctl bucket skip {}/{}",
            first.topic, first.partition
        ))
    })
}

/// What is wrong with one of a node's disks. A node whose disks are all full has `disk_full`.
pub fn disk(id: NodeId, disk: &NodeDisk) -> Option<Finding> {
    let path = &disk.path;
    let why = disk.problem.as_deref();
    Some(match (disk.state, why) {
        (DiskState::Failed, why) => warning(
            FindingCode::DiskFailed,
            id,
            format!("{id} runs without its disk {path}: {}", why.unwrap_or("it has failed")),
        )
        .next(format!(
            "if it works again: walrusctl disk add {id} PATH; else: walrusctl disk remove {id} PATH"
        )),
        (DiskState::Draining, Some(why)) => warning(
            FindingCode::DiskDrainStuck,
            id,
            format!("{id} cannot empty its disk {path}: {why}"),
        )
        .next(format!("add a disk or make room; to end the drain: walrusctl disk add {id} PATH")),
        (DiskState::Full, _) => warning(
            FindingCode::OneDiskFull,
            id,
            format!("the disk {path} of {id} is full; its other disks take the new segments"),
        )
        .next(format!("make room there, or move segments: walrusctl disk drain {id} PATH")),
        _ => return None,
    })
}

/// Partitions with records that only a failed or removed disk of `id` had.
pub fn records_on_lost_disk(id: NodeId, partitions: &[String]) -> Option<Finding> {
    let what = format!(
        "records of {} cannot be read: only a lost disk of {id} had them",
        listed(partitions.iter().cloned(), "")
    );
    let next = "bring the disk back with walrusctl disk add; if it is lost for good: walrusctl disk remove \
                --accept-data-loss. Consumers then pass the gap, from feature level 4 on";
    (!partitions.is_empty()).then(|| critical(FindingCode::RecordsOnLostDisk, id, what).next(next))
}

/// The settings of `id` name folders that it does not use.
pub fn disks_unused(id: NodeId) -> Finding {
    let what = format!(
        "{id} does not use storage.more-data-dirs and storage.wal-dir: they need feature level 3 at its start"
    );
    warning(FindingCode::DisksUnused, id, what)
        .next("walrusctl cluster upgrade finish, then restart the node")
}

pub fn invalid_records(topic: &str, client: &str, why: &str) -> Finding {
    let what = format!("records of {client} fail the schema validation of {topic}: {why}");
    walrus_admin_api::finding::note(FindingCode::InvalidRecords, topic, what)
        .next(format!("walrusctl topic describe {topic} counts them by client"))
}
