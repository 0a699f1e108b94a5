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
        if chain.compaction_run() != *run {
            return Err(CompactRefusal::OtherRun);
        }
        let next = run.checked_add(1).ok_or(CompactRefusal::OtherRun)?;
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
    if *bytes == 0 {
        return Err(CompactRefusal::Invalid);
    }
    let first = inputs.first().ok_or(CompactRefusal::Invalid)?;
    let mut end = first.base;
    for key in inputs {
        let input = chain.sealed.get(key).ok_or(CompactRefusal::OtherSegments)?;
        if input.is_folded() {
            return Err(CompactRefusal::Invalid);
        }
        if key.base != end || key.revision >= run {
            return Err(CompactRefusal::OtherSegments);
        }
        end = input.end;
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
