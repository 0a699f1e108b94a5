//! The metadata quorum as this node sees it.

use serde_json::Value;
use walrus_admin_api::raft::{RaftMember, RaftStatus};
use walrus_metadata::Address;
use walrus_types::StorageId;

use super::nodes::shown;
use crate::operator::Operator;

pub fn group(operator: &Operator) -> RaftStatus {
    let metrics = operator.broker.raft.metrics();
    let group = operator.broker.raft.quorum();
    let members: Vec<RaftMember> = group
        .members()
        .into_iter()
        .map(|member| RaftMember {
            node: member.peer.node,
            storage: StorageId::from(member.id),
            peer: shown(&Address { host: member.peer.host, port: member.peer.port }),
            votes: member.votes,
            lag_entries: member.lag_entries,
        })
        .collect();
    let voters = members.iter().filter(|member| member.votes).count();
    let voters = u64::try_from(voters).unwrap_or(u64::MAX);
    let number = |value: &Value| value.as_u64().unwrap_or(0);
    RaftStatus {
        answered_by: operator.broker.identity.node,
        state: metrics["state"].as_str().unwrap_or("unknown").to_lowercase(),
        term: number(&metrics["current_term"]),
        leader: operator.controller(),
        silent_ms: operator.silent_ms(),
        committed: number(&metrics["cluster_committed"]["index"]),
        last_log: number(&metrics["last_log_index"]),
        applied: operator.broker.metadata().applied(),
        snapshot: number(&metrics["snapshot"]["index"]),
        purged: number(&metrics["purged"]["index"]),
        voters,
        quorum: voters / 2 + 1,
        members,
    }
}
