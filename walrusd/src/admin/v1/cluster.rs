//! The state of the cluster and of this node; creating and joining a cluster.

use std::sync::Arc;

use axum::{extract::State as Extract, http::Uri};
use tokio::task::spawn_blocking;
use walrus_admin_api::{
    ApiError, Code,
    cluster::{
        BootstrapRequest, ClusterStatus, FormAnswer, Identity, JoinRequest, MetadataQuorum,
        SelfStatus,
    },
    features::{ClusterFeatures, FinishRequest},
    health::{ClusterHealth, NodeCheck, judge},
};
use walrus_broker::gc;
use walrus_config::HostPort;
use walrus_metadata::FeatureLevel;
use walrus_operator::{
    Operator,
    operations::{census_of, refusal::broken_off},
    transactions::held,
    views::{nodes, nodes::admin_address, raft},
};

use super::answer::{Answer, Live, Reply, Sent, live, parameters};
use crate::{
    admin::{bootstrap, sources::Sources},
    features,
};

pub(super) async fn myself(Extract(sources): Extract<Sources>) -> Answer<SelfStatus> {
    Ok(Reply(of_self(&sources, live(&sources).ok().as_deref())))
}

fn of_self(sources: &Sources, operator: Option<&Operator>) -> SelfStatus {
    let state = sources.health.state();
    SelfStatus {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        state: state.name().to_owned(),
        reason: state.reason(),
        awaits_bootstrap: sources.bootstrap.is_awaited(),
        identity: operator.map(|operator| Identity {
            node: operator.broker.identity.node,
            storage: operator.broker.identity.storage,
            cluster: operator.broker.identity.cluster.to_string(),
            incarnation: operator.broker.identity.broker_epoch,
        }),
        disk_full: operator.is_some_and(|operator| operator.broker.store.stats().disk_full),
        feature_level: FeatureLevel::NEWEST.0,
        retention_pause: operator.and_then(|operator| gc::pause(&operator.broker)),
        certificate_days: operator.and_then(|operator| operator.certificate_days()),
        certificate_problem: operator.and_then(|operator| operator.certificate_problem()),
        hanging: operator.map(held::hanging).unwrap_or_default(),
        damaged: operator.map(|operator| operator.broker.scrubs.damaged()).unwrap_or_default(),
        failing: operator.map(|operator| operator.broker.failing_partitions()).unwrap_or_default(),
        compaction_problem: operator.and_then(|operator| operator.broker.compactions.problem()),
        erasure_problem: operator.and_then(|operator| operator.broker.store.wal_erasure().problem),
        bucket_problem: operator.and_then(|operator| operator.broker.bucket.problem()),
        key_set_problem: operator.and_then(|operator| operator.frontend.provider.problem()),
        awaits_restore: operator
            .is_some_and(|operator| operator.frontend.awaits_restore(&operator.broker.metadata())),
    }
}

pub(super) async fn status(Live(operator): Live) -> Answer<ClusterStatus> {
    Ok(Reply(look(operator).await?))
}

/// Health as this node knows it: the other nodes are judged by the metadata. `walrusctl cluster
/// health` asks every node.
pub(super) async fn health(
    Extract(sources): Extract<Sources>,
    Live(operator): Live,
) -> Answer<ClusterHealth> {
    let me = operator.broker.identity.node;
    let myself = NodeCheck {
        node: me,
        admin: admin_address(&operator, &operator.broker.metadata(), me),
        answer: Some(of_self(&sources, Some(&operator))),
        error: None,
        relayed: None,
    };
    let status = look(operator).await?;
    Ok(Reply(judge(&status, vec![myself])))
}

/// Runs on a thread of its own, because large clusters have many segments to count.
async fn look(operator: Arc<Operator>) -> Result<ClusterStatus, ApiError> {
    let counted = spawn_blocking(move || of_cluster(&operator)).await;
    counted.map_err(|why| broken_off(&why))
}

fn of_cluster(operator: &Operator) -> ClusterStatus {
    let metadata = operator.broker.metadata();
    let group = raft::group(operator);
    let census = census_of(operator, &metadata);
    let size = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    ClusterStatus {
        cluster: operator.broker.identity.cluster.to_string(),
        answered_by: operator.broker.identity.node,
        metadata_version: metadata.applied(),
        topics: size(metadata.topics_total()),
        partitions: size(metadata.partitions_total()),
        segments: census.segments,
        affected: census.affected.clone(),
        nodes: nodes::all(operator, &metadata, &census),
        group: MetadataQuorum {
            leader: group.leader,
            term: group.term,
            voters: group.voters,
            quorum: group.quorum,
        },
        feature_level: metadata.features().level().0,
    }
}

pub(super) async fn features(Live(operator): Live, uri: Uri) -> Answer<ClusterFeatures> {
    parameters(&uri, &[])?;
    Ok(Reply(features::look(&operator).await))
}

pub(super) async fn finish_upgrade(
    Live(operator): Live,
    Sent(FinishRequest { dry_run }): Sent<FinishRequest>,
) -> Answer<ClusterFeatures> {
    Ok(Reply(features::finish(&operator, None, dry_run).await?))
}

pub(super) async fn bootstrap(
    Extract(sources): Extract<Sources>,
    Sent(BootstrapRequest {}): Sent<BootstrapRequest>,
) -> Answer<FormAnswer> {
    if let Ok(operator) = live(&sources) {
        let cluster = Some(operator.broker.identity.cluster.to_string());
        return Ok(Reply(FormAnswer { told: false, cluster }));
    }
    choose(&sources, bootstrap::BootstrapChoice::Found)
}

pub(super) async fn join(
    Extract(sources): Extract<Sources>,
    Sent(JoinRequest { peer }): Sent<JoinRequest>,
) -> Answer<FormAnswer> {
    let at: HostPort = peer.parse().map_err(|why| {
        ApiError::new(Code::BadRequest, format!("{peer:?}: {why}"))
            .hint("give the peer port of a node of the cluster, like node1:6001")
    })?;
    if let Ok(operator) = live(&sources) {
        let (node, cluster) = (operator.broker.identity.node, operator.broker.identity.cluster);
        let what = format!("{node} already belongs to cluster {cluster}");
        let next = format!(
            "to join another cluster, start it with an empty data directory: walrusd --data-dir DIR --join {at}"
        );
        return Err(ApiError::new(Code::InCluster, what).hint(next).into());
    }
    choose(&sources, bootstrap::BootstrapChoice::Join(at))
}

fn choose(sources: &Sources, choice: bootstrap::BootstrapChoice) -> Answer<FormAnswer> {
    if sources.bootstrap.choose(choice) {
        return Ok(Reply(FormAnswer { told: true, cluster: None }));
    }
    let reason = sources.health.state().reason().unwrap_or_else(|| "the node is starting".into());
    let error =
        ApiError::new(Code::Starting, format!("the node does not wait for this command: {reason}"));
    Err(error
        .hint("only a node that was started with --await-bootstrap does; see GET /v1/self")
        .into())
}
