//! Cluster health: checks every node directly, and asks the nodes that respond about those that do
//! not.
//!
//! An admin address may be valid only in the network of the nodes, such as a container network. So
//! a node that this program cannot reach may still run.

use std::time::Duration;

use hyper::Method;
use walrus_admin_api::{
    Endpoint,
    cluster::{ClusterStatus, SelfStatus},
    health::{ClusterHealth, NodeCheck, Relayed},
    snapshot::{NodeEntry, Snapshot},
};
use walrus_diagnosis::health::judge_with_minimum;
use walrus_types::NodeId;

use super::{CHECK_MAX, Client, ClientError, Credentials, ask, ask_self, join_all};

/// An older report does not show that a node runs now.
const FRESH_MS: u64 = 2_000;
/// Nodes report others after up to 2 s, so they are asked several times.
const LOOKS_MAX: u32 = 4;
const LOOK_AGAIN: Duration = Duration::from_millis(700);

impl Client {
    /// Cluster health from the metadata of one node, the responses of all nodes, and what these
    /// report about nodes that do not respond.
    ///
    /// # Errors
    /// [`ClientError`], if no node responds.
    pub async fn health(&self) -> Result<ClusterHealth, ClientError> {
        self.health_with_minimum(0).await
    }

    /// The same, for a cluster that should have at least `nodes_min` nodes.
    ///
    /// # Errors
    /// [`ClientError`], if no node responds.
    pub async fn health_with_minimum(
        &self,
        nodes_min: usize,
    ) -> Result<ClusterHealth, ClientError> {
        if self.observer.is_some() {
            return self.get(&format!("/v1/cluster/health?nodes={nodes_min}")).await;
        }
        self.meet().await;
        let mut status: ClusterStatus = self.get("/v1/cluster").await?;
        let members: Vec<(NodeId, String)> =
            status.members().map(|node| (node.node, node.addresses.admin.clone())).collect();
        let asking = members.into_iter().map(|(node, admin)| {
            let at = self.address(node, &admin);
            check(self.credentials.clone(), node, admin, at)
        });
        let mut checks = join_all(asking).await;
        // A node that is cut off from the others cannot speak for them.
        let is_ready = |check: &&NodeCheck| check.answer.as_ref().is_some_and(SelfStatus::is_ready);
        if status.group.silent_ms.is_some()
            && let Some(at) =
                checks.iter().find(is_ready).and_then(|check| check.admin.parse().ok())
        {
            status = self.get_at(&at, "/v1/cluster").await?;
        }
        relay(&self.credentials, &status, &mut checks).await;
        Ok(judge_with_minimum(&status, checks, nodes_min))
    }
}

async fn check(
    credentials: Credentials,
    node: NodeId,
    registered: String,
    at: Option<Endpoint>,
) -> NodeCheck {
    let admin = at.as_ref().map_or(registered, ToString::to_string);
    let answered = match &at {
        Some(at) => ask_self(&credentials, at).await,
        None => {
            let error = Some("its registered address cannot be used from here".to_owned());
            return NodeCheck { node, admin, answer: None, error, relayed: None };
        }
    };
    let (answer, error) = match answered {
        Ok(told) if told.identity.as_ref().is_none_or(|who| who.node == node) => (Some(told), None),
        Ok(_) => (None, Some("another node responds there".to_owned())),
        Err(ClientError::Unreachable { why, .. } | ClientError::NoAnswer { why, .. }) => {
            (None, Some(why))
        }
        Err(other) => (None, Some(other.to_string())),
    };
    NodeCheck { node, admin, answer, error, relayed: None }
}

/// Asks the nodes that respond about the others.
async fn relay(credentials: &Credentials, status: &ClusterStatus, checks: &mut [NodeCheck]) {
    let serves = |node| status.node(node).is_some_and(|node| node.state.serves());
    let is_silent = |check: &&mut NodeCheck| check.answer.is_none() && serves(check.node);
    let there = checks.iter().filter(|check| check.answer.is_some());
    let there: Vec<Endpoint> = there.filter_map(|check| check.admin.parse().ok()).collect();
    // With `since` the response leaves out unchanged topics.
    let path = format!("/v1/snapshot?since={}", status.metadata_version);
    for look in 1..=LOOKS_MAX {
        let mut open = checks.iter_mut().filter(is_silent).peekable();
        if open.peek().is_none() || there.is_empty() {
            return;
        }
        let asking = there.iter().cloned().map(|at| {
            let path = path.clone();
            let credentials = credentials.clone();
            async move {
                let at = crate::AdminPort { at: &at, credentials: &credentials };
                ask::<Snapshot>(at, Method::GET, &path, None, CHECK_MAX).await.ok()
            }
        });
        let views: Vec<Snapshot> = join_all(asking).await.into_iter().flatten().collect();
        let mut is_decided = true;
        for check in open {
            check.relayed = best(check.node, &views);
            is_decided &= check.relayed.is_some();
        }
        if is_decided || look == LOOKS_MAX {
            return;
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

/// The report of a node that reaches `node`, else of one that does not. `None` if no node knows
/// yet.
fn best(node: NodeId, views: &[Snapshot]) -> Option<Relayed> {
    let entries = views.iter().filter_map(|view| {
        let entry = view.nodes.iter().find(|entry| entry.node.node == node)?;
        relayed(view.answered_by, entry)
    });
    entries.min_by_key(|relayed| relayed.error.is_some())
}

fn relayed(by: NodeId, entry: &NodeEntry) -> Option<Relayed> {
    let nothing =
        Relayed { by, error: None, disk_full: false, retention_pause: None, status: None };
    if let Some(why) = &entry.silent {
        return Some(Relayed { error: Some(why.clone()), ..nothing });
    }
    let vitals = entry.vitals.as_ref()?;
    let is_fresh = entry.vitals_age_ms.is_some_and(|age| age <= FRESH_MS);
    let retention_pause = vitals.gc.as_ref().and_then(|gc| gc.pause);
    is_fresh.then_some(Relayed {
        disk_full: vitals.store.disk_full,
        retention_pause,
        status: vitals.status.clone(),
        ..nothing
    })
}

#[cfg(test)]
mod tests {
    use walrus_types::TimestampMs;

    use super::*;
    use walrus_admin_api::cluster::MetadataQuorum;

    /// What `by` reports of n3: `silent` is why n3 does not answer it, `age` how old its last
    /// answer is.
    fn view(by: i32, silent: Option<&str>, age: Option<u64>) -> Snapshot {
        let mut n3 = serde_json::json!({
            "node": 3, "state": "active", "drains": false,
            "storage": "00000000-0000-0000-0000-000000000000", "incarnation": 1,
            "addresses": { "client": "h:1", "peer": "h:2", "admin": "h:3" },
            "holding": { "leads": 0, "open": 0, "sealed": 0, "sole": 0 }, "fences": 0,
            "silent": silent, "vitals_age_ms": age,
        });
        if age.is_some() {
            n3["vitals"] = serde_json::json!({
                "version": "0", "at_ms": 0, "uptime_ms": 1, "metadata_version": 1,
                "raft": { "term": 1, "last": 1, "applied": 1 },
                "leases": { "loaded": 0, "rolling": 0, "without_lease": 0, "silent_ms": 0 },
                "traffic": { "records_in": 0, "bytes_in": 0, "bytes_out": 0, "requests": 0,
                             "connections": 0 },
                "wal": { "ring_bytes": 0, "used_bytes": 0, "flushes": 0, "flush_p50_us": 0,
                         "flush_p99_us": 0, "hot_tail_bytes": 0, "hot_tail_max_bytes": 0 },
                "store": { "open_files": 0, "disk_full": true, "pruned_held": 0,
                           "pruned_holders": 0 },
            });
        }
        Snapshot {
            cluster: "c".into(),
            name: None,
            answered_by: NodeId(by),
            metadata_version: 1,
            since: None,
            gone: vec![],
            at_ms: TimestampMs(0),
            group: MetadataQuorum {
                leader: None,
                term: 1,
                voters: 3,
                voters_wanted: None,
                quorum: 2,
                silent_ms: None,
            },
            nodes: vec![serde_json::from_value(n3).unwrap()],
            topics: vec![],
            operations: None,
            every_ms: None,
            observed: None,
            health: None,
        }
    }

    #[test]
    fn a_node_runs_when_any_other_has_a_fresh_answer_of_it() {
        let seen = view(1, None, Some(500));
        let gone = view(2, Some("refused"), Some(500));
        let stale = view(1, None, Some(60_000));
        let unknown = view(1, None, None);
        for (views, expected) in [
            (vec![seen.clone()], Some((1, None))),
            (vec![gone.clone(), seen], Some((1, None))),
            (vec![gone, stale.clone()], Some((2, Some("refused")))),
            (vec![stale, unknown], None),
            (vec![], None),
        ] {
            let found = best(NodeId(3), &views);
            let told = found.as_ref().map(|found| (found.by.0, found.error.as_deref()));
            assert_eq!(told, expected);
            let is_seen = matches!(expected, Some((_, None)));
            assert_eq!(found.is_some_and(|found| found.disk_full), is_seen);
        }
    }
}
