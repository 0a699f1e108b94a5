//! A share group that reads `events`, and continues at each site where it has stopped at the other.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::link::LinkAction;
use walrus_kafka_client::{AcknowledgeType, Error, Worker};
use walrus_metadata::Metadata;

use super::configs::on_each_node;
use crate::{
    clients::Record,
    outcome::{Failure, Rule},
    scenario::Topic,
    scenes::links::{
        link::Link,
        site::{Offsets, Site, covers},
    },
};

const GROUP: &str = "workers";
/// With these, each committed record is delivered, and no aborted one.
const CONFIGS: [(&str, &str); 3] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "100"),
    ("share.isolation.level", "read_committed"),
];
const RECORDS_MAX: i32 = 50;
/// A worker leaves after so many fetches, so that the time limit of its caller applies.
const FETCHES_MAX: u32 = 20;

#[derive(Debug, Clone)]
pub(super) struct Queue {
    /// All records before these offsets are accepted.
    pub(super) finished: Offsets,
    /// Only the old site of a failover has accepted the records before these offsets. The link may
    /// copy that progress or not.
    finished_at_old_site: Offsets,
    /// Whether the link may hold the group back, because it has not seen it leave the other site.
    pub(super) may_be_held: bool,
}

/// The partition and the offset of a record.
type PartitionOffset = (i32, i64);

impl Queue {
    pub(super) async fn create(site: &Site) -> Result<Self, Failure> {
        let configs = CONFIGS.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let configs = BTreeMap::from(configs);
        let attempt = async || {
            let kafka = site.cluster.kafka();
            let set = Box::pin(kafka.set_group_configs(GROUP, &configs)).await;
            set.map_err(|why| why.to_string())?;
            on_each_node(site, has_configs).await
        };
        site.until(&format!("has the configs of {GROUP}"), attempt).await?;
        Ok(Self {
            finished: Offsets::new(),
            finished_at_old_site: Offsets::new(),
            may_be_held: false,
        })
    }

    /// Notes what the old site of a failover has finished. From the `cuts` on, it had other records.
    pub(super) fn take_over(&mut self, left_behind: &Self, cuts: &Offsets) {
        for (partition, finished) in &left_behind.finished {
            let known = self.finished_at_old_site.entry(*partition).or_default();
            *known = cuts[partition].min(*finished).max(*known);
        }
    }

    /// Accepts all that the site delivers. That must be exactly those of its committed `records`
    /// which are not finished.
    pub(super) async fn work(
        &mut self,
        site: &Site,
        link: Option<&Link>,
        topic: &Topic,
        records: &[Record],
    ) -> Result<(), Failure> {
        let mut due = BTreeSet::new();
        let mut ends = self.finished.clone();
        for record in records {
            if Some(&record.offset) >= self.finished.get(&record.partition) {
                due.insert((record.partition, record.offset));
                ends.insert(record.partition, record.offset + 1);
            }
        }
        let mut delivered = BTreeSet::new();
        let attempt = async || {
            if let Some(link) = link.filter(|_| self.may_be_held) {
                let release = LinkAction::Release { groups: vec![GROUP.to_owned()] };
                // The request fails if the link does not know the group, and then it holds none.
                if let Err(why) = link.send(&release, &[]).await {
                    tracing::debug!(%why, "the queue is not released");
                }
            }
            let starts = Box::pin(accept(site, topic, &ends, &mut delivered)).await;
            let starts = starts.map_err(|why| why.to_string())?;
            if covers(&starts, &ends) { Ok(()) } else { Err(format!("it starts at {starts:?}")) }
        };
        site.until(&format!("has let {GROUP} finish {ends:?}"), attempt).await?;

        let broken = |what: &str, (partition, offset): &PartitionOffset| {
            let record = format!("offset {offset} of {}/{partition}", topic.name);
            Rule::History.broken(format!("at {}, {GROUP} {what}: {record}", site.name))
        };
        let is_undone = |(partition, offset): &&PartitionOffset| {
            Some(offset) >= self.finished_at_old_site.get(partition)
        };
        if let Some(place) = due.difference(&delivered).find(is_undone) {
            return Err(broken("skips a record", place));
        }
        if let Some(place) = delivered.difference(&due).next() {
            return Err(broken("gets a record that is finished or aborted", place));
        }
        site.run.count("links: records accepted by the queue", delivered.len() as u64);
        self.finished = ends;
        Ok(())
    }

    /// Waits until a standby has the configs and the start offsets of the group.
    pub(super) async fn await_copy(&mut self, standby: &Link) -> Result<(), Failure> {
        let attempt = async || {
            has_configs(&*standby.here.metadata().await?)?;
            let copied = starts(&standby.here).await.map_err(|why| why.to_string())?;
            let original = starts(&standby.source).await.map_err(|why| why.to_string())?;
            if copied == original && covers(&copied, &self.finished) {
                return Ok(());
            }
            Err(format!("it starts at {copied:?}, and at the source at {original:?}"))
        };
        standby.until(&format!("it has copied {GROUP}"), attempt).await?;
        self.may_be_held = false;
        Ok(())
    }
}

/// One worker accepts records until the group has reached `ends`. Returns the start offsets.
async fn accept(
    site: &Site,
    topic: &Topic,
    ends: &Offsets,
    delivered: &mut BTreeSet<PartitionOffset>,
) -> Result<Offsets, Error> {
    let mut worker = Worker::join(&site.cluster.kafka(), GROUP, &topic.name).await?;
    let mut reached = Offsets::new();
    for _ in 0..FETCHES_MAX {
        let deliveries = worker.fetch(RECORDS_MAX).await?;
        for delivery in &deliveries {
            delivery.page.visit(|record, _outcome| {
                let partition = delivery.page.partition;
                delivered.insert((partition, Record::of(partition, record).offset));
                true
            })?;
            worker.acknowledge(delivery, AcknowledgeType::Accept).await?;
        }
        if deliveries.is_empty() {
            reached = starts(site).await?;
            if covers(&reached, ends) {
                break;
            }
        }
    }
    worker.leave().await?;
    Ok(reached)
}

async fn starts(site: &Site) -> Result<Offsets, Error> {
    let found = Box::pin(site.cluster.kafka().group_offsets(GROUP)).await?;
    let known = found.iter().filter(|start| start.offset >= 0);
    Ok(known.map(|start| (start.partition, start.offset)).collect())
}

fn has_configs(metadata: &Metadata) -> Result<(), String> {
    let stored = metadata.group_configs().get(GROUP);
    for (name, value) in CONFIGS {
        if stored.and_then(|stored| stored.get(name)).is_none_or(|stored| stored != value) {
            return Err(format!("{GROUP} lacks {name}={value}"));
        }
    }
    Ok(())
}
