//! `walrusctl segment pins` and `walrusctl segment unpin`.

use std::collections::BTreeSet;

use walrus_admin_api::{
    edit::Edit,
    escape,
    partition::{Partition, PartitionList},
};
use walrus_admin_client::Client;
use walrus_types::PartitionIndex;

use super::edit;
use crate::{
    cli::{Consent, PartitionSelector},
    failure::Failure,
    out::{Console, Flush, Table, list},
};

/// Lists the pinned partitions.
pub(super) async fn show(
    client: &Client,
    console: &Console,
    topic: Option<&str>,
) -> Result<(), Failure> {
    console.list(&pinned(client, topic).await?, table)
}

/// Releases the pins of these topics and partitions, or all pins if none is named.
pub(super) async fn release(
    client: &Client,
    console: &Console,
    mut places: Vec<PartitionSelector>,
    consent: &Consent,
) -> Result<(), Failure> {
    if places.is_empty() {
        let all = pinned(client, None).await?.items.into_iter();
        let topics: BTreeSet<String> = all.map(|partition| partition.topic).collect();
        places.extend(topics.into_iter().map(|topic| PartitionSelector { topic, partition: None }));
    }
    let mut edits = Vec::new();
    for PartitionSelector { topic, partition } in places {
        let partitions = partition.map(PartitionIndex).into_iter().collect();
        edits.push(Edit::Unpin { topic, partitions });
    }
    edit::run(client, console, edits, consent).await
}

/// All pages of the list as one.
async fn pinned(client: &Client, topic: Option<&str>) -> Result<PartitionList, Failure> {
    let mut path = "/v1/partitions?pinned=true".to_owned();
    if let Some(topic) = topic {
        path += &format!("&topic={}", escape(topic));
    }
    let mut all: PartitionList = client.get(&path).await?;
    while let Some(after) = all.next.take() {
        let page: PartitionList = client.get(&format!("{path}&after={}", escape(&after))).await?;
        all.items.extend(page.items);
        all.next = page.next;
    }
    Ok(all)
}

fn table(pinned: &PartitionList) -> Table {
    let head = [
        ("PARTITION", Flush::Left),
        ("PINNED TO", Flush::Left),
        ("LEADER", Flush::Left),
        ("REPLICAS", Flush::Left),
    ];
    let row = |partition: &Partition| {
        vec![
            format!("{}/{}", partition.topic, partition.partition),
            list(&partition.pinned),
            partition.leader.to_string(),
            list(&partition.members),
        ]
    };
    let mut text = String::new();
    for node in &pinned.emptied {
        text += &format!("reassignments have emptied {node}, and the balance leaves it empty\n");
    }
    let table = Table::new(&head, pinned.items.iter().map(row).collect());
    if text.is_empty() { table.if_empty("no partition is pinned") } else { table.footer(&text) }
}
