//! `walrusctl rollover`: seals open segments and opens their successors, at a rate.

use walrus_admin_api::plan::{self, Wanted, Which};
use walrus_admin_client::Client;
use walrus_types::PartitionIndex;

use super::operation::Asked;
use crate::{
    cli::{Place, Rollover},
    failure::Failure,
    out::Console,
};

/// Rolls over the selected partitions.
///
/// # Errors
/// A partition does not exist, or the operation failed.
pub(super) async fn run(
    wanted: Rollover,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let Rollover { partitions, node, all: _, rate, how } = wanted;
    let place = |Place { topic, partition }: Place| plan::TopicOrPartition {
        topic,
        partition: partition.map(PartitionIndex),
    };
    let which = match node {
        Some(node) => Which::LedBy(node),
        None if partitions.is_empty() => Which::All,
        None => Which::These(partitions.into_iter().map(place).collect()),
    };
    let wanted = Wanted::Rollover { which, per_minute: rate.per_minute() };
    Asked::new(wanted, how).run(client, console).await
}
