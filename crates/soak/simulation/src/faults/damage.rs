//! Flips a bit in a file of a sealed segment, and waits until its node has repaired the file.

use std::rc::Rc;

use walrus_metadata::{Metadata, Sealed, SegmentKey};
use walrus_types::{SegmentId, chance::Chance};

use super::redundancy::{self, File, Files, intact_bytes};
use crate::{
    node::Node,
    operator::{
        act::{Act, eventually, metadata, sleep_ms},
        configs, nodes,
        target::wrapping,
    },
    outcome::{Failure, Rule},
    run::Run,
    scenario::{faults::FileKind, operations::Target},
};

const SCRUB_PERIOD: &str = "scrub.period-ms";
const SCRUB_PERIOD_MS: &str = "2000";

/// A file with a flipped bit.
struct Damage {
    node: Rc<Node>,
    segment: SegmentId,
    kind: FileKind,
    intact: Vec<u8>,
    damaged: Vec<u8>,
}

pub(super) async fn flip_bit(
    act: &Act<'_>,
    target: &Target,
    kind: FileKind,
    mut random: Chance,
    for_ms: u64,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let node = target.node(&run.cluster).await;
    let metadata = redundancy::complete(run).await?;
    let Some(damage) = Damage::inflict(run, &metadata, &node, kind, &mut random) else {
        act.skip("the node has no such file that it could repair");
        return Ok(());
    };
    act.took_effect_on(&node);
    sleep_ms(for_ms).await;
    if damage.check_repaired(run).await.is_ok() {
        run.count("damaged files that needed no scrub", 1);
    } else {
        let wanted = format!("{} has repaired the {kind:?} file of {}", node.id, damage.segment);
        scrub_until(run, &wanted, async || damage.check_repaired(run).await).await?;
    }
    if kind == FileKind::State && damage.segment.revision > 0 {
        // Without another copy, health shows `producer_state_lost` for an hour or until a restart.
        drop(nodes::stop(&node).await?);
    }
    Ok(())
}

/// Shortens the period of the scrub from a week to seconds, until the damage is healed.
pub(super) async fn scrub_until(
    run: &Run,
    wanted: &str,
    is_healed: impl AsyncFn() -> Result<(), String>,
) -> Result<(), Failure> {
    let attempt = async || {
        if is_healed().await.is_err() {
            // Another event may have reset the setting.
            configs::try_set(run, SCRUB_PERIOD, Some(SCRUB_PERIOD_MS)).await?;
            sleep_ms(1000).await;
        }
        is_healed().await
    };
    eventually(run, Rule::Healing, wanted, attempt).await?;
    configs::set(run, SCRUB_PERIOD, None).await
}

impl Damage {
    fn inflict(
        run: &Run,
        metadata: &Metadata,
        node: &Rc<Node>,
        kind: FileKind,
        random: &mut Chance,
    ) -> Option<Self> {
        let files = Files::of(node);
        let mut candidates = Vec::new();
        for (partition, chain) in metadata.partitions() {
            for (key, sealed) in chain.sealed() {
                let id = key.of(partition);
                let is_written =
                    files.get(id, FileKind::Log).is_some_and(|log| log.bytes == sealed.bytes)
                        && files.get(id, kind).is_some_and(|file| file.bytes > 0);
                if is_written && sealed.bytes > 0 && is_replica(sealed, node) {
                    candidates.push(id);
                }
            }
        }
        // Compacted segments are few, and are repaired in other ways than the rest.
        if random.one_in(2) && candidates.iter().any(|id| id.revision > 0) {
            candidates.retain(|id| id.revision > 0);
        }
        let segment = *wrapping(&candidates, random.index(candidates.len()))?;
        let file = files.get(segment, kind)?;
        let intact = file.content()?;
        if kind == FileKind::Log && !has_other_copy(run, metadata, node, segment, &intact) {
            return None;
        }
        let at = random.below(file.bytes);
        let mask = 1_u8 << random.below(8);
        let path = &file.path;
        file.drive.flip(path, at, mask).ok()?;
        tracing::info!(node = node.name(), path = %path.display(), at, mask, %segment, "a bit is flipped");
        let damaged = file.content()?;
        Some(Self { node: Rc::clone(node), segment, kind, intact, damaged })
    }

    /// A segment that has left the node needs no repair.
    async fn check_repaired(&self, run: &Run) -> Result<(), String> {
        let metadata = metadata(run).await?;
        if !sealed(&metadata, self.segment).is_some_and(|sealed| is_replica(sealed, &self.node)) {
            return Ok(());
        }
        let content = Files::of(&self.node).get(self.segment, self.kind).and_then(File::content);
        let content = content.ok_or("the file is missing")?;
        let is_repaired = match self.kind {
            FileKind::Log => content == self.intact,
            // These are written again, and need not get the same bytes.
            FileKind::Index | FileKind::State => !content.starts_with(&self.damaged),
        };
        if is_repaired { Ok(()) } else { Err("the file is still damaged".to_owned()) }
    }
}

fn has_other_copy(
    run: &Run,
    metadata: &Metadata,
    node: &Node,
    segment: SegmentId,
    intact: &[u8],
) -> bool {
    if intact_bytes(intact) < intact.len() {
        return false;
    }
    let Some(sealed) = sealed(metadata, segment) else { return false };
    for other in run.cluster.nodes() {
        if other.id != node.id && is_replica(sealed, &other) {
            let copy = Files::of(&other).get(segment, FileKind::Log).and_then(File::content);
            if copy.as_deref() == Some(intact) {
                return true;
            }
        }
    }
    false
}

pub(super) fn sealed(metadata: &Metadata, id: SegmentId) -> Option<&Sealed> {
    metadata.partition(id.partition)?.sealed().get(&SegmentKey::from(id))
}

pub(super) fn is_replica(sealed: &Sealed, node: &Node) -> bool {
    sealed.replicas.iter().any(|replica| replica.node == node.id)
}
