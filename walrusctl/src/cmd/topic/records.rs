//! `walrusctl topic delete-records`.

use walrus_admin_api::{
    edit::{Edit, LogStart},
    finding::count,
};
use walrus_admin_client::Client;
use walrus_types::{Offset, PartitionIndex};

use super::show::{self, Change};
use crate::{
    cli::{Bootstrap, Consent, Place, Position},
    cmd::{edit, group::chosen, kafka::connect},
    consent::confirm,
    failure::{Exit, Failure},
    out::Console,
};

pub(super) async fn delete(
    (client, bootstrap): (&Client, &Bootstrap),
    console: &Console,
    place: Place,
    position: Position,
    consent: Consent,
) -> Result<(), Failure> {
    let refuse = |why: String| Failure::new(Exit::Usage, "nothing was deleted", why);
    let kafka = connect(client, bootstrap).await?;
    let topic = place.topic.clone();
    if kafka.topic(&topic).await?.is_internal {
        return Err(refuse(format!("the cluster manages {topic} itself")));
    }
    let partitions: Vec<i32> =
        chosen(&kafka, &[], &[place]).await?.into_values().flatten().collect();
    let mut before = Vec::new();
    let mut records = 0;
    for (index, bounds) in kafka.bounds(&topic, &partitions, &[], position).await? {
        // A digit too many must not empty the partition.
        if matches!(position, Position::Offset(offset) if offset > bounds.end) {
            return Err(refuse(format!("{topic}/{index} ends at offset {}", bounds.end))
                .next("to delete all records: --before end"));
        }
        let offset = bounds
            .target(position)
            .ok_or_else(|| refuse("give an offset without a sign".into()))?;
        if offset > bounds.begin {
            console.note(format_args!(
                "  {topic}/{index}: log start offset: {} -> {offset}",
                bounds.begin
            ));
            records += offset - bounds.begin;
            before.push(LogStart { partition: PartitionIndex(index), offset: Offset(offset) });
        }
    }
    if before.is_empty() {
        return console
            .show(&Change::new(&topic, "has no such records", consent.dry_run), show::change);
    }
    let what = if consent.dry_run { "records can be deleted" } else { "records deleted" };
    let mut change = Change::new(&topic, what, consent.dry_run);
    let records = count(records, "record");
    let edit = Edit::DeleteRecords { topic: topic.clone(), before: before.clone() };
    change.plan = edit::advise(client, console, bootstrap, vec![edit]).await;
    if !consent.dry_run {
        confirm(console, consent.yes, format_args!("Delete {records} of {topic}?"))?;
        console.goes_on("the records of some partitions may be deleted");
        for LogStart { partition, offset } in before {
            kafka.delete_records(&topic, partition.0, offset.0).await?;
        }
    }
    change.detail = Some(records);
    console.show(&change, show::change)
}
