//! One member of a group with the consumer protocol, and its steps towards its target.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use walrus_types::{TopicPartition, UptimeMs, planted};

use crate::records::{AssignmentValue, ConsumerValue, Progress};

/// The member epoch of a static member that has left and will return.
pub(super) const AWAY: i32 = -2;

#[derive(Debug, Clone, Default)]
pub(super) struct Consumer {
    pub(super) value: ConsumerValue,
    pub(super) epoch: i32,
    /// A member that has missed a response still sends this one.
    pub(super) previous_epoch: i32,
    /// Its partitions, each with the member epoch that gave it (KIP-1251).
    pub(super) assigned: BTreeMap<TopicPartition, i32>,
    /// Those that it has to give up before it gets its next epoch.
    pub(super) revoking: BTreeMap<TopicPartition, i32>,
    pub(super) target: BTreeSet<TopicPartition>,
    expires: UptimeMs,
    /// When it has to have given up `revoking`.
    revoke_by: Option<UptimeMs>,
}

impl Consumer {
    pub(super) fn restore(&mut self, value: &AssignmentValue) {
        let given = |all: &BTreeSet<TopicPartition>| {
            all.iter().map(|partition| (*partition, value.epoch)).collect()
        };
        self.epoch = value.epoch;
        self.previous_epoch = value.previous_epoch;
        self.assigned = given(&value.assigned);
        self.revoking = given(&value.revoking);
        self.target = value.assigned.clone();
    }

    pub(super) fn assignment(&self) -> AssignmentValue {
        AssignmentValue {
            epoch: self.epoch,
            previous_epoch: self.previous_epoch,
            progress: self.progress(),
            assigned: self.assigned.keys().copied().collect(),
            revoking: self.revoking.keys().copied().collect(),
        }
    }

    pub(super) fn progress(&self) -> Progress {
        if !self.revoking.is_empty() {
            Progress::Revoking
        } else if self.assigned.len() < self.target.len() {
            Progress::Waiting
        } else {
            Progress::Stable
        }
    }

    /// The partitions that it may be reading.
    pub(super) fn owned(&self) -> impl Iterator<Item = TopicPartition> {
        self.assigned.keys().chain(self.revoking.keys()).copied()
    }

    pub(super) fn deadline(&self) -> UptimeMs {
        self.revoke_by.map_or(self.expires, |revoke_by| revoke_by.min(self.expires))
    }

    /// Starts the session again, and the time to give up partitions if that has just begun.
    pub(super) fn renew(&mut self, session_ms: u32, now: UptimeMs) {
        let after = |ms: i64| UptimeMs(now.0.saturating_add_signed(ms.max(0)));
        let own_ms = self.value.classic.as_ref().map(|classic| classic.session_timeout_ms);
        self.expires = after(own_ms.map_or(session_ms.into(), i64::from));
        let revoke_by = self.revoke_by.unwrap_or(after(self.value.rebalance_timeout_ms.into()));
        self.revoke_by = (!self.revoking.is_empty()).then_some(revoke_by);
    }

    /// Takes one step towards the target of `target_epoch`. `has` is what the member reads, if it
    /// has said so. `is_free` tells whether no other member has a partition.
    pub(super) fn reconcile(
        &mut self,
        target_epoch: i32,
        has: Option<&BTreeSet<TopicPartition>>,
        is_free: impl Fn(&TopicPartition) -> bool,
    ) {
        let may_read = |partition: &TopicPartition| {
            has.is_none_or(|has| has.contains(partition)) && !planted::is("revocation-assumed")
        };
        if self.revoking.keys().any(may_read) {
            return;
        }
        self.revoke_by = None;
        let assigned = mem::take(&mut self.assigned).into_iter();
        let (kept, revoked) = assigned.partition(|(partition, _)| self.target.contains(partition));
        self.assigned = kept;
        self.revoking = revoked;
        if self.revoking.keys().any(may_read) {
            return;
        }
        self.revoking.clear();
        if self.epoch != target_epoch {
            self.previous_epoch = self.epoch;
            self.epoch = target_epoch;
        }
        for partition in self.target.iter().filter(|partition| is_free(partition)) {
            self.assigned.entry(*partition).or_insert(target_epoch);
        }
    }
}
