//! `walrusctl segment`.

use walrus_admin_api::finding::ObjectKind;
use walrus_admin_api::partition::Chain;
use walrus_admin_client::Client;

use super::addresses::addresses;
use super::why;
use crate::{
    cli::PartitionSelector,
    failure::{Exit, Failure},
    out::{Console, Flush, Table, bytes, list},
};

/// Splits the argument of a verb that takes exactly one partition.
///
/// # Errors
/// The argument names a whole topic.
pub(super) fn one<'a>(place: &'a PartitionSelector, verb: &str) -> Result<(&'a str, i32), Failure> {
    let PartitionSelector { topic, partition } = place;
    partition.map(|partition| (topic.as_str(), partition)).ok_or_else(|| {
        let why = format!("{topic} is a whole topic, and this command takes one partition");
        Failure::new(Exit::Usage, "no partition", why).next(format!("walrusctl {verb} {topic}/0"))
    })
}

/// Shows the segments of a partition.
///
/// # Errors
/// The partition does not exist, or no node responds.
pub(super) async fn chain(
    client: &Client,
    console: &Console,
    place: &PartitionSelector,
    limit: u16,
) -> Result<(), Failure> {
    let (topic, partition) = one(place, "segment chain")?;
    let path = format!("/v1/topics/{topic}/partitions/{partition}/segments?limit={limit}");
    let mut chain: Chain = client.get(&path).await?;
    let open = chain.items.last().filter(|last| last.open);
    // Only the leader knows where the open segment ends.
    if let Some(open) = open.filter(|open| open.end.is_none())
        && let Ok(known) = addresses(client).await
        && let Some((_, at)) = known.iter().find(|(node, _)| *node == open.leader)
        && let Ok(there) = client.get_at(at, &path).await
    {
        chain = there;
    }
    let object = ObjectKind::Partition.named(format!("{topic}/{partition}"));
    let trouble = why::trouble_lines(&object, client, console).await;
    console.list(&chain, |chain| chain_table(chain).footer(&trouble))?;
    let shown = u64::try_from(chain.items.len()).unwrap_or(u64::MAX);
    if shown < chain.segments {
        console.note(format_args!(
            "these are the newest {shown} of {} segments; --limit shows more",
            chain.segments
        ));
    }
    Ok(())
}

fn chain_table(chain: &Chain) -> Table {
    let head = [
        ("EPOCH", Flush::Right),
        ("STATE", Flush::Left),
        ("BASE", Flush::Right),
        ("END", Flush::Right),
        ("BYTES", Flush::Right),
        ("LEADER", Flush::Left),
        ("REPLICAS", Flush::Left),
        ("OPENED BECAUSE", Flush::Left),
    ];
    let rows: Vec<Vec<String>> = chain
        .items
        .iter()
        .map(|segment| {
            let mut copies: Vec<String> = segment.members.iter().map(ToString::to_string).collect();
            copies.extend(segment.unconfirmed.iter().map(|node| format!("({node})")));
            if segment.in_bucket {
                copies.push("bucket".to_owned());
            }
            vec![
                segment.epoch.to_string(),
                if segment.open { "open" } else { "sealed" }.to_owned(),
                segment.base.to_string(),
                segment.end.map_or_else(String::new, |end| end.to_string()),
                segment.bytes.map_or_else(String::new, bytes),
                segment.leader.to_string(),
                list(copies),
                segment.reason.clone(),
            ]
        })
        .collect();
    Table::new(&head, rows).footer(&remarks(chain))
}

/// The lines below the table: pins, losses, and what its signs mean.
fn remarks(chain: &Chain) -> String {
    let mut text = String::new();
    if !chain.pinned.is_empty() {
        text += &format!("the partition is pinned to {}\n", list(&chain.pinned));
    }
    for loss in &chain.losses {
        let walrus_admin_api::partition::Loss { epoch, from, seen } = loss;
        text += &if seen > from {
            format!(
                "records from offset {from} to {seen} may be lost: epoch {epoch} was sealed \
                 without them\n"
            )
        } else {
            format!(
                "records from offset {from} on may be lost: epoch {epoch} was sealed without them\n"
            )
        };
    }
    for gap in &chain.gaps {
        text += &format!(
            "offsets {} to {} were given up: consumers skip them\n",
            gap.from,
            gap.to.plus(-1)
        );
    }
    if chain.items.iter().any(|segment| !segment.unconfirmed.is_empty()) {
        text += "a node in brackets was absent at the seal, and counts when its copy is complete\n";
    }
    text
}
