//! `walrusctl rollover`: seals open segments and opens their successors, at a rate.

use walrus_admin_api::plan::{self, Wanted, Which};
use walrus_admin_client::Client;
use walrus_types::PartitionIndex;

use super::operation::Asked;
use crate::{
    cli::{PartitionSelector, Rollover},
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
    Asked::new(request(&wanted), wanted.how).run(client, console).await
}

/// What the controller is asked to plan.
pub(crate) fn request(args: &Rollover) -> Wanted {
    let partitions = args.partitions.clone();
    let place = |PartitionSelector { topic, partition }: PartitionSelector| {
        plan::TopicOrPartition { topic, partition: partition.map(PartitionIndex) }
    };
    let which = match args.node {
        Some(node) => Which::LedBy(node),
        None if partitions.is_empty() => Which::All,
        None => Which::These(partitions.into_iter().map(place).collect()),
    };
    Wanted::Rollover { which, per_minute: args.rate.per_minute() }
}
