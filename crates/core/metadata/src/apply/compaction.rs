//! The steps of a compaction. Each one compares the number of the run, and a replacement its inputs.

use std::sync::Arc;

use crate::{
    compaction::{Compact, CompactStep, Compaction, Replace},
    limits::TOMBSTONE_RANGES_MAX,
    metadata::Metadata,
    partition::Chain,
    reply::CompactRefusal,
    segment::{Sealed, SegmentKey},
};

impl Metadata {
    pub(super) fn compact(&mut self, compact: &Compact) -> Result<(), CompactRefusal> {
        let Compact { partition: id, run, step } = compact;
        let chain = self.partition(*id).ok_or(CompactRefusal::UnknownPartition)?;
        let next = run.checked_add(1).filter(|_| chain.compaction_run() == *run);
        let next = next.ok_or(CompactRefusal::OtherRun)?;
        let (by, cleaned) = match step {
            CompactStep::Begin(by) => (Some(*by), chain.cleaned().clone()),
            CompactStep::Finish(cleaned) => {
                let is_inside = (chain.cleaned().to..=chain.open.key.base).contains(&cleaned.to);
                if !is_inside || cleaned.tombstones.len() > TOMBSTONE_RANGES_MAX {
                    return Err(CompactRefusal::Invalid);
                }
                (None, cleaned.clone())
            }
            CompactStep::Replace(replace) => {
                self.judge_replicas(&replace.replicas)?;
                let (key, sealed) = joined(chain, replace, *run)?;
                let chain = self.partition_mut(*id).expect("it was looked up above");
                for input in &replace.inputs {
                    chain.sealed.remove(input);
                }
                chain.sealed.insert(key, sealed);
                chain.forget_outdated();
                return Ok(());
            }
        };
        let chain = self.partition_mut(*id).expect("it was looked up above");
        chain.compaction = Some(Arc::new(Compaction { run: next, by, cleaned }));
        Ok(())
    }
}

/// The segment that replaces the inputs, if they follow each other in the chain.
fn joined(
    chain: &Chain,
    replace: &Replace,
    run: u32,
) -> Result<(SegmentKey, Sealed), CompactRefusal> {
    let Replace { inputs, bytes, max_timestamp, digest, replicas } = replace;
    let first = inputs.first().filter(|_| *bytes > 0).ok_or(CompactRefusal::Invalid)?;
    let mut end = first.base;
    for key in inputs {
        if chain.sealed.get(key).is_some_and(Sealed::is_folded) {
            return Err(CompactRefusal::Invalid);
        }
        let follows = chain.sealed.get(key).filter(|_| key.base == end && key.revision < run);
        end = follows.ok_or(CompactRefusal::OtherSegments)?.end;
    }
    let Sealed { leader, reason, .. } =
        *chain.sealed.get(first).ok_or(CompactRefusal::OtherSegments)?;
    let open = &chain.open.replicas;
    let replicas = if **open == **replicas { Arc::clone(open) } else { replicas.as_slice().into() };
    let bytes = *bytes;
    let max_timestamp = *max_timestamp;
    let digest = Some(*digest);
    Ok((
        SegmentKey { revision: run, ..*first },
        Sealed { end, bytes, max_timestamp, replicas, leader, reason, digest, folder: 0 },
    ))
}
