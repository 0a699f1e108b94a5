//! A member of a group.

use std::collections::BTreeMap;

use bytes::Bytes;
use walrus_types::UptimeMs;

use crate::{
    effects::Waiter, limits::NEW_MEMBER_MS, protocol::Protocol, records::MemberValue,
    requests::Join,
};

/// Invariant: `joining` is set only in `Preparing`, or while a replacement is being written;
/// `syncing` only while the member waits for the leader's assignments.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) id: String,
    pub(crate) instance: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) session_timeout_ms: u32,
    pub(crate) rebalance_timeout_ms: u32,
    /// In the order of the member's preference; never empty.
    pub(crate) protocols: Vec<Protocol>,
    pub(crate) assignment: Bytes,
    /// Its JoinGroup that waits for a response.
    pub(crate) joining: Option<Waiter>,
    /// Its SyncGroup that waits for a response.
    pub(crate) syncing: Option<Waiter>,
    /// No generation has included it yet.
    pub(crate) is_new: bool,
    /// When the session ends without another request of the member.
    pub(crate) expires: UptimeMs,
}

impl Member {
    /// A member that has just joined.
    pub(crate) fn new(id: String, join: &Join, now: UptimeMs) -> Self {
        Self {
            id,
            instance: join.instance.clone(),
            client_id: join.client_id.clone(),
            client_host: join.client_host.clone(),
            session_timeout_ms: timeout_ms(join.session_timeout_ms),
            rebalance_timeout_ms: timeout_ms(join.rebalance_timeout_ms),
            protocols: join.protocols.clone(),
            assignment: Bytes::new(),
            joining: None,
            syncing: None,
            is_new: true,
            expires: UptimeMs(now.0.saturating_add(NEW_MEMBER_MS)),
        }
    }

    /// A member from the record of its group. Its session starts now.
    pub(crate) fn restored(value: &MemberValue, protocol: &str, now: UptimeMs) -> Self {
        let mut member = Self {
            id: value.member.clone(),
            instance: value.instance.clone(),
            client_id: value.client_id.clone(),
            client_host: value.client_host.clone(),
            session_timeout_ms: timeout_ms(value.session_timeout_ms),
            rebalance_timeout_ms: timeout_ms(value.rebalance_timeout_ms),
            protocols: vec![Protocol {
                name: protocol.to_owned(),
                metadata: value.subscription.clone(),
            }],
            assignment: value.assignment.clone(),
            joining: None,
            syncing: None,
            is_new: false,
            expires: now,
        };
        member.renew_session(now);
        member
    }

    /// Takes over the settings of another JoinGroup of the member.
    pub(crate) fn rejoin(&mut self, join: &Join) {
        self.session_timeout_ms = timeout_ms(join.session_timeout_ms);
        self.rebalance_timeout_ms = timeout_ms(join.rebalance_timeout_ms);
        self.client_id.clone_from(&join.client_id);
        self.client_host.clone_from(&join.client_host);
        self.protocols.clone_from(&join.protocols);
    }

    /// Starts the session again after a request of the member.
    pub(crate) fn renew_session(&mut self, now: UptimeMs) {
        self.expires = UptimeMs(now.0.saturating_add(u64::from(self.session_timeout_ms)));
    }

    /// When the session ends. While a request of the member waits here, only that of a new member
    /// can end.
    pub(crate) fn deadline(&self) -> Option<UptimeMs> {
        let is_waiting = self.joining.is_some() || self.syncing.is_some();
        (self.is_new || !is_waiting).then_some(self.expires)
    }

    /// The member's metadata for `protocol`.
    pub(crate) fn metadata(&self, protocol: &str) -> Bytes {
        let own = self.protocols.iter().find(|own| own.name == protocol);
        own.map(|own| own.metadata.clone()).unwrap_or_default()
    }

    /// The approximate size of the member in the group's record.
    pub(crate) fn bytes(&self) -> usize {
        bytes_of(&self.protocols) + self.assignment.len() + self.id.len() + 64
    }

    /// The member for the group's record.
    pub(crate) fn value(
        &self,
        protocol: &str,
        assignments: Option<&BTreeMap<String, Bytes>>,
    ) -> MemberValue {
        let assignment = match assignments {
            Some(all) => all.get(&self.id).cloned().unwrap_or_default(),
            None => self.assignment.clone(),
        };
        MemberValue {
            member: self.id.clone(),
            instance: self.instance.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: i32::try_from(self.rebalance_timeout_ms).unwrap_or(i32::MAX),
            session_timeout_ms: i32::try_from(self.session_timeout_ms).unwrap_or(i32::MAX),
            subscription: self.metadata(protocol),
            assignment,
        }
    }
}

/// The size of these protocols with their metadata.
pub(crate) fn bytes_of(protocols: &[Protocol]) -> usize {
    protocols.iter().map(|protocol| protocol.name.len() + protocol.metadata.len()).sum()
}

/// Clients do not send negative timeouts. One counts as 0.
fn timeout_ms(given: i32) -> u32 {
    u32::try_from(given).unwrap_or(0)
}
