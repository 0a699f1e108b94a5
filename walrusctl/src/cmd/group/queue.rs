//! `walrusctl group release`: ends the locks and delays of unfinished records in a share group.

use walrus_admin_api::{escape, finding::count, plan::Danger, preview::Preview, queue::Redelivery};
use walrus_admin_client::Client;
use walrus_types::{Offset, PartitionIndex};

use crate::{
    cli::{Consent, PartitionSelector},
    consent::{Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, list},
};

/// Makes the records at `offsets` available to the members of `group` at once.
pub(in crate::cmd) async fn release(
    client: &Client,
    console: &Console,
    group: &str,
    PartitionSelector { topic, partition }: PartitionSelector,
    offsets: Vec<i64>,
    consent: &Consent,
) -> Result<(), Failure> {
    let Some(partition) = partition else {
        let why = format!("write it like {topic}/0");
        return Err(Failure::new(Exit::Usage, "the partition is missing", why));
    };
    let change =
        format!("release offsets {} of {topic}/{partition} in group {group}", list(&offsets));
    let preview = Preview::new(Danger::Low, change)
        .unknown("whether the group exists, and has locked or delayed these records");
    let request = Redelivery {
        topic,
        partition: PartitionIndex(partition),
        offsets: offsets.into_iter().map(Offset).collect(),
        ..Redelivery::default()
    };
    let proposal = Proposal::new(consent, Journal::Note(client), preview).prompt(Prompt::Nothing);
    let send = async || redeliver(client, group, &request).await;
    let Some(released) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&released, |released| {
        format!("released {}\n", count(released.offsets.len(), "record"))
    })
}

pub(super) async fn redeliver(
    client: &Client,
    group: &str,
    request: &Redelivery,
) -> Result<Redelivery, Failure> {
    Ok(client.send(&format!("/v1/groups/{}/redeliver", escape(group)), request).await?)
}
