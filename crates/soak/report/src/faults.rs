//! The faults of a run with their effects, and a summary by kind.

use std::collections::BTreeMap;

use serde::Serialize;
use walrus_types::NodeId;

use crate::words::span;

/// Faults in a report. A run of 8 hours has about a thousand.
const MOST: usize = 10_000;

/// A fault or another action. Times are in milliseconds since the run began.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Fault {
    pub id: u32,
    /// `kill`, `isolate`.
    pub kind: String,
    /// Its description: `kill n2, the leader of orders/0`.
    pub what: String,
    /// The affected nodes.
    pub nodes: Vec<NodeId>,
    pub phase: Option<String>,
    pub began_ms: u64,
    /// When its effect was observed. A fault without this proves nothing.
    pub took_effect_ms: Option<u64>,
    /// The observed effect.
    pub proof: Option<String>,
    pub ended_ms: Option<u64>,
    pub recovered_ms: Option<u64>,
    /// Time from its end until the cluster was healthy.
    pub healthy_after_ms: Option<u64>,
    /// Why it could not be injected or undone.
    pub failed: Option<String>,
}

impl Fault {
    /// Whether it was in progress between these times, or the cluster was not healthy after it yet.
    pub(crate) fn was_felt(&self, from: u64, to: u64) -> bool {
        let end = self.recovered_ms.or(self.ended_ms).unwrap_or(u64::MAX);
        self.failed.is_none() && self.began_ms <= to && from <= end
    }

    /// Describes its observed effect.
    pub(crate) fn seen(&self) -> String {
        match (&self.failed, &self.proof) {
            (Some(why), _) => format!("failed: {why}"),
            (None, Some(proof)) => proof.clone(),
            (None, None) => "no observed effect".to_owned(),
        }
    }

    /// Describes the recovery of the cluster.
    pub(crate) fn recovery(&self) -> String {
        match (self.healthy_after_ms, self.ended_ms) {
            (Some(ms), _) => format!("healthy after {}", span(ms)),
            (None, Some(_)) => "not healthy again".to_owned(),
            (None, None) => "not ended".to_owned(),
        }
    }
}

/// All faults of a kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Kind {
    /// `kill`, `isolate`.
    pub kind: String,
    pub faults: u64,
    /// Faults with an observed effect.
    pub took_effect: u64,
    /// Faults that could not be injected or undone.
    pub failed: u64,
    /// Median time from the end of a fault until the cluster was healthy.
    pub median_healthy_after_ms: Option<u64>,
    pub longest_healthy_after_ms: Option<u64>,
}

/// Collects the faults of a run log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Faults {
    all: Vec<Fault>,
    places: BTreeMap<u32, usize>,
    /// Faults beyond [`MOST`].
    pub left_out: u64,
}

impl Faults {
    pub(crate) fn begin(&mut self, fault: Fault) {
        if self.all.len() < MOST {
            self.places.insert(fault.id, self.all.len());
            self.all.push(fault);
        } else {
            self.left_out += 1;
        }
    }

    pub(crate) fn get(&mut self, id: u32) -> Option<&mut Fault> {
        self.all.get_mut(*self.places.get(&id)?)
    }

    pub(crate) fn finish(mut self) -> Vec<Fault> {
        for fault in &mut self.all {
            let end = fault.ended_ms.unwrap_or(fault.began_ms);
            fault.healthy_after_ms = fault.recovered_ms.map(|at| at.saturating_sub(end));
        }
        self.all
    }
}

/// The faults by their kinds, the most frequent first.
pub(crate) fn kinds(faults: &[Fault]) -> Vec<Kind> {
    let mut by_kind: BTreeMap<&str, (Kind, Vec<u64>)> = BTreeMap::new();
    for fault in faults {
        let (kind, recoveries) = by_kind.entry(&fault.kind).or_default();
        kind.faults += 1;
        kind.took_effect += u64::from(fault.took_effect_ms.is_some());
        kind.failed += u64::from(fault.failed.is_some());
        recoveries.extend(fault.healthy_after_ms);
    }
    let mut kinds: Vec<Kind> = by_kind
        .into_iter()
        .map(|(name, (kind, mut recoveries))| {
            recoveries.sort_unstable();
            Kind {
                kind: name.to_owned(),
                median_healthy_after_ms: recoveries.get(recoveries.len() / 2).copied(),
                longest_healthy_after_ms: recoveries.last().copied(),
                ..kind
            }
        })
        .collect();
    kinds.sort_by_key(|kind| std::cmp::Reverse(kind.faults));
    kinds
}
