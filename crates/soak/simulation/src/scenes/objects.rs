//! Objects that the bucket loses or damages.

use walrus_backup::names::{Area, Object};
use walrus_metadata::Metadata;
use walrus_types::{Offset, PartitionIndex, TopicPartition, chance::Chance};

use super::site::Site;
use crate::{
    checks,
    operator::target::wrapping,
    outcome::Failure,
    scenario::scenes::{Damage, Harm, ObjectKind},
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

/// Harms the first batch of a segment that no node has, checks a Fetch from there, and returns the
/// end of that segment.
pub(super) async fn harm_only_copy(
    site: &Site,
    harm: Harm,
    random: &mut Chance,
) -> Result<Offset, Failure> {
    let attempt = async || {
        let mut entries = entries(site, &*site.metadata().await?);
        entries.retain(|entry| !entry.is_on_nodes && !entry.object.name.is_manifest());
        entries.retain(|entry| entry.object.bytes > 0);
        if entries.is_empty() { Err("the nodes have all".to_owned()) } else { Ok(entries) }
    };
    let entries = site.until("a segment is only in the bucket", attempt).await?;
    let lost = &entries[random.index(entries.len())];
    inflict(site, &path_of(lost), harm, random.below(BATCH_BYTES_MIN));
    let base = lost.object.name.segment.base;
    checks::lost::fetch(&site.run, &site.cluster, &site.topic, base).await?;
    Ok(lost.object.end)
}
