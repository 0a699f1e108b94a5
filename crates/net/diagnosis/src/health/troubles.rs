//! Trouble of clients, and what will become trouble. The node that can see it reports it. That of
//! groups is found by [`crate::why`].

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use walrus_types::NodeId;

use walrus_admin_api::{
    finding::{Finding, FindingCode, Object, ObjectKind, Severity, lasting, note, warning},
    in_shell,
    topic::listed,
    transaction::Hold,
};

/// Troubles that are listed; of further ones only the number is.
const TROUBLES_MAX: usize = 50;
/// Younger transactions are at work.
pub const HOLD_MS_MIN: u64 = 10_000;
/// A loss or a full disk is trouble if it comes sooner.
pub const SOON_MS: u64 = 3_600_000;

/// Each trouble once, the worst first.
pub fn merged(mut all: Vec<Finding>) -> Vec<Finding> {
    let mut seen = BTreeSet::new();
    all.retain(|one| seen.insert((one.code.clone(), one.subject.clone())));
    all.sort_by_key(|one| Reverse(one.severity));
    if all.len() > TROUBLES_MAX {
        let more = format!("and at least {} more", all.split_off(TROUBLES_MAX).len());
        all.push(
            note(FindingCode::More, "cluster", more)
                .next("walrusctl group list, client list and txn list"),
        );
    }
    all
}

pub fn throttled(client: &str, quota: &str) -> Finding {
    let what = format!("is throttled by its quota {quota}");
    let found = ObjectKind::Client.named(client).says(
        Severity::Warning,
        FindingCode::ClientThrottled,
        what,
    );
    found.next("slow the client down, or raise the quota: walrusctl quota list")
}

/// `applies` is the value that all nodes use meanwhile, if there is one.
pub fn settings_differ(
    key: &str,
    values: &BTreeMap<String, BTreeSet<NodeId>>,
    applies: Option<&str>,
) -> Finding {
    let each = values.iter().map(|(value, nodes)| {
        format!("{value} on {}", listed(nodes.iter().map(NodeId::to_string), ""))
    });
    let effect = applies.map_or_else(
        || "each node uses its own value".to_owned(),
        |value| format!("all nodes use {value}, which deletes least"),
    );
    let what = format!("{key} is {}: {effect}", each.collect::<Vec<_>>().join(" and "));
    warning(FindingCode::SettingsDiffer, key, what)
        .next(format!("give the cluster one value: walrusctl config set {key}=VALUE"))
}

pub fn disk_filling(node: NodeId, full_in_ms: u64) -> Option<Finding> {
    let what = format!("the disk of {node} will be full in {} at this rate", lasting(full_in_ms));
    let next = "give it more space, or shorten a retention: walrusctl topic list shows the sizes";
    (full_in_ms < SOON_MS).then(|| {
        warning(FindingCode::DiskFilling, node, what).about(Some(Object::node(node))).next(next)
    })
}

pub fn no_history(node: NodeId, why: &str) -> Finding {
    note(FindingCode::HistoryFailing, node, format!("{node} cannot write its history: {why}"))
        .next("check the folder history in its data directory")
}

pub fn holding(hold: &Hold) -> Option<Finding> {
    let place = format!("{}/{}", hold.topic, hold.partition);
    let what = format!("read_committed consumers of {place} wait for {}", transaction(hold));
    let found = note(FindingCode::TransactionHolds, hold.id.as_ref().unwrap_or(&place), what)
        .next(ending(hold));
    (hold.for_ms >= HOLD_MS_MIN).then(|| found.about(Some(ObjectKind::Partition.named(place))))
}

pub(crate) fn transaction(hold: &Hold) -> String {
    let id = hold.id.as_ref().map(|id| format!("transaction {id}"));
    let id = id.unwrap_or_else(|| format!("a transaction of producer {}", hold.producer_id));
    let client = hold.client.as_ref().map(|client| format!(" of client {client}"));
    format!("{id}{}, open for {}", client.unwrap_or_default(), lasting(hold.for_ms))
}

pub(crate) fn ending(hold: &Hold) -> String {
    match &hold.id {
        Some(id) => {
            format!("let its producer end it; to see it: walrusctl txn describe {}", in_shell(id))
        }
        None => "walrusctl txn list".to_owned(),
    }
}
