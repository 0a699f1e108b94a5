//! The feature level of the cluster: follows it, shows it, and raises it at the end of an upgrade.
//! [`walrus_metadata::features`] explains the levels and how to add a feature to one.

use std::{future::pending, sync::Arc};

use tokio::task::block_in_place;
use tracing::{info, warn};
use walrus_admin_api::{
    ApiError, Code,
    features::{ClusterFeatures, FinishRequest, NodeFeatures},
};
use walrus_metadata::{
    Command, ConfigResource, Feature, FeatureLevel, Metadata, Node, NodeState, Reply, SetConfigs,
    features::CONFIG,
};
use walrus_operator::{
    Operator, node_stats,
    operations::refusal::{not_proposed, unexpected},
};
use walrus_raft::MetadataNode;
use walrus_storage::store::DirectWrites;
use walrus_types::{NodeId, StorageId};

use crate::data_dir::DataDir;

/// Sets the feature level of a new cluster to the one that its first node saved in the data
/// directory. If that node was killed before, it does this at its next start, unless the cluster
/// has grown.
pub async fn begin(raft: &MetadataNode, founded: bool, level: FeatureLevel) {
    let founds = founded || raft.quorum().members().len() == 1;
    if !founds || level <= raft.state().features().level() {
        return;
    }
    if let Err(why) = raise(raft, level).await {
        warn!(%why, "the new cluster has an older feature level; to raise it: walrusctl cluster upgrade finish");
    }
}

/// Follows the feature level of the cluster: saves it in the data directory, so that older versions
/// do not open it, and rejects connections of nodes that do not support it. Ends with an error.
pub async fn follow(operator: &Operator, data_dir: &mut DataDir) -> String {
    let mut views = operator.broker.raft.watch();
    loop {
        let level = views.borrow_and_update().features().level();
        operator.broker.peers.require(level);
        // Blocks only once per upgrade.
        if let Err(why) = block_in_place(|| data_dir.require(level)) {
            return format!("cannot save feature level {level} in the data directory: {why}");
        }
        if level.knows(Feature::DirectWrites) && operator.broker.config.storage.direct_writes {
            operator.broker.store.set_direct_writes(DirectWrites::WhenCheaper);
        }
        if views.wait_for(|view| view.features().level() > level).await.is_err() {
            // The metadata log has failed. Another task reports this.
            return pending().await;
        }
        info!(from = %level, "the feature level of the cluster was raised");
    }
}

async fn raise(raft: &MetadataNode, level: FeatureLevel) -> Result<(), ApiError> {
    let changes = vec![(CONFIG.to_owned(), Some(level.to_string()))];
    let set = SetConfigs { resource: ConfigResource::Cluster, changes };
    match raft.propose(&Command::SetConfigs(vec![set])).await {
        Ok(Reply::ConfigsSet(each)) => match each.into_iter().find_map(Result::err) {
            None => Ok(()),
            Some(why) => Err(ApiError::new(Code::Changed, why.to_string())),
        },
        Ok(other) => Err(unexpected(&other)),
        Err(why) => Err(not_proposed(&why)),
    }
}

/// The feature levels of the cluster and of all nodes that respond.
pub async fn look(operator: &Arc<Operator>) -> ClusterFeatures {
    look_without(operator, &[]).await
}

async fn look_without(operator: &Arc<Operator>, without: &[NodeId]) -> ClusterFeatures {
    node_stats::others::gather(operator, node_stats::others::PATIENCE).await;
    let metadata = operator.broker.metadata();
    let me = operator.broker.identity.node;
    let known = |id: NodeId, node: &Node| {
        if id == me {
            return (Some(env!("CARGO_PKG_VERSION").to_owned()), Some(FeatureLevel::NEWEST));
        }
        let stats = operator.node_stats.of(id).stats;
        (stats.map(|(stats, _)| stats.version.clone()), operator.broker.peers.level_of(id, node))
    };
    let members = operator.broker.raft.quorum().members();
    let members: Vec<_> =
        members.iter().map(|member| (member.peer.node, member.id.into())).collect();
    judge(&metadata, me, &members, without, known)
}

/// The version of a node's walrusd, and the newest feature level that it supports.
type Known = (Option<String>, Option<FeatureLevel>);

/// Pure. `members` are those of the metadata quorum: a new node receives the metadata log before it
/// has registered. The nodes of `without` do not count while they are fenced.
fn judge(
    metadata: &Metadata,
    me: NodeId,
    members: &[(NodeId, StorageId)],
    without: &[NodeId],
    known: impl Fn(NodeId, &Node) -> Known,
) -> ClusterFeatures {
    let here = metadata.nodes().iter().filter(|(id, node)| {
        let is_left_out = without.contains(id) && !node.state.serves();
        node.state != NodeState::Removed && !is_left_out
    });
    let nodes: Vec<NodeFeatures> = here
        .map(|(id, node)| {
            let (version, level) = known(*id, node);
            NodeFeatures { node: *id, version, level: level.map(|level| level.0) }
        })
        .collect();
    let finalized = metadata.features().level().0;
    let newest = nodes.iter().filter_map(|node| node.level).fold(finalized, u16::max);
    let joins = members.iter().filter(|(_, storage)| {
        metadata.node_of(*storage).is_none() && metadata.spent(*storage).is_none()
    });
    let joins = joins.map(|(id, _)| format!("{id} is joining the cluster"));
    let missing = nodes.iter().filter_map(|node| lacks(node, newest)).chain(joins);
    let missing = if newest > finalized { missing.collect() } else { Vec::new() };
    let metadata_version = metadata.applied();
    ClusterFeatures { answered_by: me, metadata_version, finalized, newest, missing, nodes }
}

/// Why a node does not support a feature level, if it does not.
fn lacks(node: &NodeFeatures, level: u16) -> Option<String> {
    let NodeFeatures { node, version, level: known } = node;
    match known {
        Some(known) if *known >= level => None,
        Some(known) => {
            let program =
                version.as_ref().map_or_else(String::new, |version| format!(" {version}"));
            Some(format!(
                "{node} runs walrusd{program}, which supports feature levels up to {known}"
            ))
        }
        None => Some(format!(
            "{node} has not responded since its last start, so its version is unknown"
        )),
    }
}

/// Raises the cluster to `level`, or to the newest one that all nodes support. Repeating it has no
/// effect.
///
/// # Errors
/// A node does not support the level, or the metadata quorum does not respond.
pub async fn finish(
    operator: &Arc<Operator>,
    level: Option<u16>,
    FinishRequest { dry_run, without }: FinishRequest,
) -> Result<ClusterFeatures, ApiError> {
    let found = look_without(operator, &without).await;
    let level = level.unwrap_or(found.newest);
    if level <= found.finalized {
        return Ok(found);
    }
    let missing: Vec<String> = if level == found.newest {
        found.missing.clone()
    } else {
        found.nodes.iter().filter_map(|node| lacks(node, level)).collect()
    };
    if !missing.is_empty() {
        let what = format!("the upgrade to feature level {level} cannot be finished: ");
        return Err(ApiError::new(Code::OlderNodes, what + &missing.join("; ")).hint(
            "upgrade these nodes, or remove those that are lost for good: walrusctl node remove \
             NODE; if a fenced node cannot be removed yet: walrusctl cluster upgrade finish --without NODE",
        ));
    }
    if dry_run {
        return Ok(found);
    }
    raise(&operator.broker.raft, FeatureLevel(level)).await?;
    info!(level, "the upgrade is finished");
    Ok(look(operator).await)
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{NodeChange, SetNodeState};
    use walrus_testing::metadata as fake;

    use super::*;

    #[test]
    fn an_upgrade_can_be_finished_when_every_node_that_was_not_removed_knows_the_level() {
        let metadata = fake::cluster(3, 1);
        let members = |count: i32| -> Vec<(NodeId, StorageId)> {
            (1..=count).map(|id| (NodeId(id), fake::member(id).storage)).collect()
        };
        for (levels, joining, newest, missing) in [
            ([Some(1), Some(1), Some(1)], 0, 1, &[][..]),
            ([Some(2), Some(2), Some(2)], 0, 2, &[]),
            ([Some(2), Some(1), Some(2)], 0, 2, &["n2 runs walrusd 0.1, which supports"]),
            ([Some(2), Some(2), None], 0, 2, &["n3 has not responded"]),
            ([Some(3), Some(2), None], 0, 3, &["n2 runs", "n3 has not"]),
            ([Some(2), Some(2), Some(2)], 1, 2, &["n4 is joining"]),
        ] {
            let known = |id: NodeId, _: &Node| {
                let level = levels[usize::try_from(id.0).unwrap() - 1];
                (level.map(|_| "0.1".to_owned()), level.map(FeatureLevel))
            };
            let found = judge(&metadata, NodeId(1), &members(3 + joining), &[], known);
            assert_eq!((found.finalized, found.newest), (1, newest), "{levels:?}");
            assert_eq!(found.missing.len(), missing.len(), "{found:?}");
            let names = |(found, words): (&String, &&str)| found.contains(words);
            assert!(found.missing.iter().zip(missing).all(names), "{found:?}");
        }
    }

    #[test]
    fn only_a_fenced_node_can_be_left_out() {
        let mut metadata = fake::cluster(3, 1);
        fake::apply(&mut metadata, &fake::fence(3, 1));
        let known = |id: NodeId, _: &Node| (None, (id.0 == 1).then_some(FeatureLevel(2)));
        let found = judge(&metadata, NodeId(1), &[], &[NodeId(2), NodeId(3)], known);
        assert_eq!(found.missing.len(), 1, "{found:?}");
        assert!(found.missing[0].starts_with("n2 "), "{found:?}");
    }

    #[test]
    fn a_removed_node_stands_in_nobodys_way() {
        let mut metadata = fake::cluster(3, 1);
        fake::apply(&mut metadata, &fake::register(4, 1));
        for change in [NodeChange::Drain, NodeChange::Remove] {
            let set = SetNodeState { node: NodeId(4), expected: None, change };
            fake::apply(&mut metadata, &Command::SetNodeState(set));
        }
        let known = |id: NodeId, _: &Node| (None, (id.0 < 4).then_some(FeatureLevel(2)));
        let members: Vec<_> = (1..=4).map(|id| (NodeId(id), fake::member(id).storage)).collect();
        let found = judge(&metadata, NodeId(1), &members, &[], known);
        assert_eq!((found.nodes.len(), found.missing), (3, vec![]));
    }
}
