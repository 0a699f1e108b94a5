//! `walrusctl cluster features` and `walrusctl cluster upgrade`.

use walrus_admin_api::{
    features::{ClusterFeatures, FinishRequest},
    plan::Danger,
    preview::Preview,
};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use crate::{
    cli::Consent,
    consent::{Proposal, show_unchanged},
    failure::Failure,
    journal::Journal,
    out::{Console, Flush, table},
};

/// Shows the feature level of the cluster, and the newest level that each node supports.
///
/// # Errors
/// No node responds.
pub(super) async fn show(client: &Client, console: &Console) -> Result<(), Failure> {
    let found: ClusterFeatures = client.get("/v1/cluster/features").await?;
    console.show(&found, text)
}

/// Raises the cluster to the newest feature level.
///
/// # Errors
/// A node does not support this level, or the user declined.
pub(super) async fn finish(
    client: &Client,
    console: &Console,
    consent: &Consent,
    without: Vec<NodeId>,
) -> Result<(), Failure> {
    let path = "/v1/cluster/upgrade/finish";
    let request = |dry_run| FinishRequest { dry_run, without: without.clone() };
    let found: ClusterFeatures = client.send(path, &request(true)).await?;
    let ClusterFeatures { finalized, newest, .. } = found;
    if finalized == newest {
        let text = format!("nothing to do: the cluster already uses feature level {finalized}\n");
        return show_unchanged(console, &found, &text);
    }
    let change = format!("the cluster will use feature level {newest} instead of {finalized}");
    let preview = Preview::new(Danger::Severe, change)
        .warning("after this no node can return to its old version");
    let finish = request(false);
    let send = async || client.send::<ClusterFeatures>(path, &finish).await.map_err(Failure::from);
    let proposal = Proposal::new(consent, Journal::Automatic(client), preview).document(&found);
    let Some(done) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&done, |done| {
        format!("the upgrade is finished: the cluster uses feature level {}\n", done.finalized)
    })
}

fn text(found: &ClusterFeatures) -> String {
    let ClusterFeatures { finalized, newest, missing, nodes, .. } = found;
    let mut text = format!("feature level  {finalized}\n");
    if newest > finalized {
        text += &format!("upgrade        to level {newest}, not finished\n");
    }
    for why in missing {
        text += &format!("missing        {why}\n");
    }
    if newest > finalized && missing.is_empty() {
        text += "next           walrusctl cluster upgrade finish\n";
    }
    let unknown = || "unknown".to_owned();
    let row = |node: &walrus_admin_api::features::NodeFeatures| {
        let version = node.version.clone().unwrap_or_else(unknown);
        vec![node.node.to_string(), version, node.level.map_or_else(unknown, |l| l.to_string())]
    };
    let head = [("NODE", Flush::Left), ("VERSION", Flush::Left), ("NEWEST LEVEL", Flush::Right)];
    text + "\n" + &table(&head, &nodes.iter().map(row).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::features::NodeFeatures;

    use super::*;

    #[test]
    fn what_is_missing_is_named_and_only_then_is_finishing_not_the_next_step() {
        let node = |id, level: Option<u16>| NodeFeatures {
            node: NodeId(id),
            version: level.map(|_| "0.1.0".into()),
            level,
        };
        for (finalized, missing, expected) in [
            (1, vec!["n2 runs an old one".to_owned()], "missing        n2 runs an old one\n"),
            (1, vec![], "next           walrusctl cluster upgrade finish\n"),
            (2, vec![], "feature level  2\n\nNODE"),
        ] {
            let next = missing.is_empty() && finalized < 2;
            let shown = text(&ClusterFeatures {
                answered_by: NodeId(1),
                metadata_version: 7,
                finalized,
                newest: 2,
                missing,
                nodes: vec![node(1, Some(2)), node(2, None)],
            });
            assert!(shown.contains(expected), "{shown}");
            assert_eq!(shown.contains("upgrade finish"), next, "{shown}");
            assert!(shown.contains("unknown"), "{shown}");
        }
    }
}
