//! Objects that the bucket loses or damages, and `walrusctl bucket skip`.

use std::rc::Rc;

use walrus_admin_api::bucket::TaskRequest;
use walrus_backup::names::{Area, Object};
use walrus_metadata::Metadata;
use walrus_types::{PartitionIndex, TopicPartition, chance::Chance};

use super::{
    site::{Site, plan_with_bucket},
    takeover,
    witness::Witness,
};
use crate::{
    checks,
    clients::{Session, bounds},
    operator::{act::Act, target::wrapping},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        scenes::{Damage, Harm, Keeping, ObjectKind, Script},
        workloads::Isolation,
    },
};

/// The path in the URL that `Cluster::set_up` gives a bucket.
pub(super) const PREFIX: &str = "walrus";
/// A batch has at least this many bytes.
const BATCH_BYTES_MIN: u64 = 61;

/// An object of the first partition.
struct Entry {
    object: Object,
    is_on_nodes: bool,
}

/// The entries of the first partition that are in the bucket, oldest first.
fn entries(site: &Site, metadata: &Metadata) -> Vec<Entry> {
    let mut entries = Vec::new();
    let Some(topic) = metadata.topic_named(&site.topic.name) else { return entries };
    let id = TopicPartition { topic: topic.id, partition: PartitionIndex(0) };
    let Some(chain) = metadata.partition(id) else { return entries };
    for (key, sealed) in chain.sealed() {
        if let Some(object) = Object::of(metadata, key.of(id)) {
            entries.push(Entry { object, is_on_nodes: !sealed.replicas.is_empty() });
        }
    }
    entries
}

fn path_of(entry: &Entry) -> String {
    format!("{PREFIX}/{}", entry.object.name)
}

/// Harms one object of the wanted kind, if there is any.
pub(super) fn damage(site: &Site, metadata: &Metadata, damage: Damage, random: &mut Chance) {
    let bucket = site.run.world.bucket(&site.cluster.bucket_name());
    let in_area = |area: Area| -> Vec<String> {
        let Some(cluster) = metadata.cluster() else { return Vec::new() };
        let start = format!("{PREFIX}/{}/", area.of(cluster));
        let names = bucket.objects().into_iter().map(|(name, _bytes)| name);
        names.filter(|name| name.starts_with(&start)).collect()
    };
    let entries = entries(site, metadata);
    let is_manifest = |entry: &&Entry| entry.object.name.is_manifest();
    let mut names: Vec<String> = match damage.object {
        ObjectKind::Segment => {
            entries.iter().filter(|entry| !is_manifest(entry)).map(path_of).collect()
        }
        ObjectKind::Manifest => entries.iter().filter(is_manifest).map(path_of).collect(),
        ObjectKind::Tail => in_area(Area::Tails),
        ObjectKind::Snapshot => in_area(Area::Snapshots).pop().into_iter().collect(),
    };
    // A restore changes its way of reading at the end of a manifest.
    let last_manifest = entries.iter().rposition(|entry| entry.object.name.is_manifest());
    if damage.object == ObjectKind::Segment
        && let Some(next) = last_manifest.and_then(|at| entries.get(at + 1))
        && random.one_in(2)
    {
        names = vec![path_of(next)];
    }
    match wrapping(&names, random.index(names.len())) {
        Some(name) => {
            let bytes = bucket.content(name).map_or(0, |content| content.len() as u64);
            inflict(site, name, damage.harm, random.below(bytes));
        }
        None => site.run.count(&format!("skipped damage of a {:?}", damage.object), 1),
    }
}

/// `at` is the position of the byte with the flipped bit.
fn inflict(site: &Site, name: &str, harm: Harm, at: u64) {
    let bucket = site.run.world.bucket(&site.cluster.bucket_name());
    let has_hit = match harm {
        Harm::Lost => bucket.remove(name),
        Harm::FlippedBit => bucket.flip(name, at, 1),
    };
    tracing::info!(name, ?harm, at, has_hit, "an object is harmed");
    site.run.count("harmed objects", has_hit.into());
}

pub(super) async fn skip(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    harm: Harm,
) -> Result<(), Failure> {
    if !matches!(script.keeping, Keeping::Tiered | Keeping::Folded) {
        act.skip("the topic is not tiered");
        return Ok(());
    }
    let site = Site::own(run, plan_with_bucket(run, script), script).await?;
    let mut witness = Witness::start(&site, script).await?;
    witness.prepare(script).await?;
    if script.keeping == Keeping::Folded {
        Box::pin(witness.fold()).await?;
    }
    // The newest sealed segment stays on the nodes.
    for _ in 0..2 {
        witness.write(0).await?;
        site.roll(Some(0)).await?;
    }
    let attempt = async || {
        let mut entries = entries(&site, &*site.metadata().await?);
        entries.retain(|entry| !entry.is_on_nodes && !entry.object.name.is_manifest());
        entries.retain(|entry| entry.object.bytes > 0);
        if entries.is_empty() { Err("the nodes have all".to_owned()) } else { Ok(entries) }
    };
    let entries = site.until("a segment is only in the bucket", attempt).await?;
    let lost = &entries[witness.random.index(entries.len())];
    inflict(&site, &path_of(lost), harm, witness.random.below(BATCH_BYTES_MIN));
    checks::lost::fetch(run, &site.cluster, &site.topic, lost.object.name.segment.base).await?;
    let to = lost.object.end;
    let topic = &site.topic.name;
    let request = |to| TaskRequest::Skip { topic: topic.clone(), partition: PartitionIndex(0), to };
    let planned = site.until("a skip is planned", async || site.task(&request(None)).await).await?;
    if planned.skip_to != Some(to) {
        let what = format!("{topic} has lost an object that ends at {to}, but {planned:?}");
        return Err(Rule::OperationsEnd.broken(what));
    }
    site.until("the object is skipped", async || site.task(&request(Some(to))).await).await?;
    let has_moved = async || {
        let mut session = Session::new(run, &site.cluster, topic);
        let offsets = bounds(&mut session, topic, 0, Isolation::Uncommitted).await;
        let start = offsets.map_err(|why| why.to_string())?.start;
        if start == to.0 { Ok(()) } else { Err(format!("it starts at {start}")) }
    };
    site.until(&format!("it starts at {to}"), has_moved).await?;
    act.took_effect(&[]);
    witness.ledger.give_up(0, &(0..to.0));
    Box::pin(witness.finish()).await?;
    Box::pin(takeover::close(&mut witness, PREFIX)).await
}
