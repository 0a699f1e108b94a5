//! Finds the entries that a command names, and reads their batches.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Serialize;
use walrus_admin_api::quarantine::{
    BatchPlace, QuarantineBatches, QuarantineEntry, QuarantineList, QuarantinedRecords,
};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use crate::{
    cli::Entries,
    failure::{Exit, Failure},
};

/// An entry with its node.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Located {
    pub(super) node: NodeId,
    #[serde(flatten)]
    pub(super) entry: QuarantineEntry,
}

/// The entries of a command.
#[derive(Debug)]
pub(super) struct Chosen {
    /// In the order of their partitions and offsets.
    pub(super) entries: Vec<Located>,
    /// What is not known, because nodes have not responded.
    pub(super) silent: Vec<String>,
}

/// Whether the name of a topic also stands for the uncommitted tails of ordinary failovers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiring {
    Included,
    /// Their producers have usually sent them again.
    OnlyById,
}

impl Chosen {
    pub(super) fn all_of(list: QuarantineList) -> Self {
        let mut chosen = Self { entries: Vec::new(), silent: Vec::new() };
        for of_node in list.items {
            let node = of_node.node;
            chosen.silent.extend(of_node.silent.map(|why| format!("the entries of {node}: {why}")));
            chosen.entries.extend(of_node.entries.into_iter().map(|entry| Located { node, entry }));
        }
        chosen.entries.sort_by_cached_key(|located| {
            let records = located.entry.records.as_ref();
            records.map(|of| (of.topic_name().to_owned(), of.partition, of.epoch, of.from))
        });
        chosen
    }
}

/// All pages of the list.
pub(super) async fn list(client: &Client, node: Option<NodeId>) -> Result<QuarantineList, Failure> {
    let query = node.map(|node| format!("?node={}", node.0)).unwrap_or_default();
    let mut list: QuarantineList = client.get(&format!("/v1/quarantine{query}")).await?;
    for of_node in &mut list.items {
        while let Some(after) = of_node.next.take() {
            let path = format!("/v1/quarantine?node={}&after={after}", of_node.node.0);
            for page in client.get::<QuarantineList>(&path).await?.items {
                of_node.entries.extend(page.entries);
                of_node.next = page.next;
                of_node.silent = page.silent;
            }
        }
    }
    Ok(list)
}

/// # Errors
/// A name stands for no entry.
pub(super) async fn choose(
    client: &Client,
    which: &Entries,
    expiring: Expiring,
) -> Result<Chosen, Failure> {
    let mut chosen = Chosen::all_of(list(client, which.node).await?);
    let is_named = |name: &String, entry: &QuarantineEntry| {
        let is_of_topic = entry.records.as_ref().is_some_and(|records| {
            [records.topic_name(), &records.topic_id, &partition_name(records)]
                .contains(&name.as_str())
        });
        entry.id == *name || (is_of_topic && (expiring == Expiring::Included || !entry.expires))
    };
    for name in &which.names {
        if chosen.entries.iter().any(|located| is_named(name, &located.entry)) {
            continue;
        }
        let (exit, why) = match chosen.silent.first() {
            Some(unknown) => (Exit::Unreachable, format!("not known are {unknown}")),
            None => (Exit::NotFound, "no entry has that id, topic or partition".to_owned()),
        };
        let what = format!("{name} was not found in the quarantine");
        return Err(Failure::new(exit, what, why).next("walrusctl quarantine list"));
    }
    chosen.entries.retain(|Located { entry, .. }| {
        let is_one_of_all = which.all && (expiring == Expiring::Included || !entry.expires);
        is_one_of_all || which.names.iter().any(|name| is_named(name, entry))
    });
    Ok(chosen)
}

/// `orders/2`, or the same with the topic's id.
pub(super) fn partition_name(records: &QuarantinedRecords) -> String {
    format!("{}/{}", records.topic_name(), records.partition)
}

/// Reads the intact batches of an entry.
#[derive(Debug)]
pub(super) struct Pages<'a> {
    client: &'a Client,
    located: &'a Located,
    /// The query of the next page; `None` after the last one.
    next: Option<String>,
    /// The bytes so far in which no batch is intact.
    pub(super) damaged_bytes: u64,
}

impl<'a> Pages<'a> {
    pub(super) const fn new(client: &'a Client, located: &'a Located) -> Self {
        Self { client, located, next: Some(String::new()), damaged_bytes: 0 }
    }

    /// Some batches, back to back; `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        let Some(from) = self.next.take() else { return Ok(None) };
        let Located { node, entry } = self.located;
        let path = format!("/v1/quarantine/batches?node={}&entry={}{from}", node.0, entry.id);
        let page: QuarantineBatches = self.client.get(&path).await?;
        self.damaged_bytes += page.damaged_bytes;
        self.next = page.next.map(|BatchPlace { position, offset }| {
            format!("&position={position}&offset={}", offset.0)
        });
        let batches = STANDARD.decode(page.batches).map_err(|why| {
            Failure::new(Exit::Failed, format!("entry {} of {node} cannot be read", entry.id), why)
        })?;
        Ok(Some(batches))
    }
}
