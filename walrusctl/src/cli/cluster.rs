//! The command line of `walrusctl cluster`.

use clap::Subcommand;
use walrus_admin_api::Endpoint;
use walrus_types::NodeId;

use super::{
    bucket::Restore,
    node::Remove,
    order::{Consent, Follow},
    restart::Restart,
};

/// `walrusctl cluster`.
#[derive(Debug, Subcommand)]
pub enum Cluster {
    /// Start a new cluster on a node that waits (walrusd --await-bootstrap)
    ///
    /// The node is the one at the first endpoint. A node that is already in a cluster is not
    /// changed.
    #[command(after_help = "\
Example:
  walrusctl --endpoint node1:7071 cluster bootstrap --yes --wait")]
    Bootstrap(Found),
    /// Join a node that waits (walrusd --await-bootstrap) to a cluster
    ///
    /// The node that joins is the one at the first endpoint.
    #[command(after_help = "\
Example:
  walrusctl --endpoint node2:7071 cluster join node1:6001 --yes --wait")]
    Join(Join),
    /// The same as node remove
    #[command(after_help = "\
Example:
  walrusctl cluster remove 1 --confirm=1 --wait")]
    Remove(Remove),
    /// Remove the nodes whose IDs are N or more, as before a StatefulSet shrinks to N pods
    ///
    /// Does nothing if there are none. Otherwise --remove has to name them all. Their removals are
    /// judged together, and carried out one after the other. It is safe to repeat.
    #[command(after_help = "\
Examples:
  walrusctl cluster resize 3 --remove 3,4 --dry-run
  walrusctl cluster resize 3 --remove 3,4 --yes --wait --timeout 1h")]
    Resize(Resize),
    /// Restart or upgrade one node after the other, the controller last
    ///
    /// Each node waits until it is safe to stop it, and takes the stop lock. The command ends at the
    /// first trouble, and names the nodes that are left.
    #[command(after_help = "\
Examples:
  walrusctl cluster restart --exec 'ssh {host} sudo systemctl restart walrusd'
  walrusctl cluster restart --exec 'kubectl delete pod walrus-{node}' --yes")]
    Restart(Restart),
    /// Get topics, groups, users and rules back from a bucket, into a cluster without topics
    ///
    /// Shows the plan first. Offsets stay the same, and no segment is downloaded. Start the new nodes
    /// with walrusd --await-restore, so that clients wait until the restore is complete.
    #[command(after_help = "\
Examples:
  walrusctl cluster restore s3://backups/walrus --plan
  walrusctl cluster restore s3://backups/walrus --take-over --yes
  walrusctl cluster restore file:///mnt/backup --at 2026-01-31T08:00:00Z")]
    Restore(Restore),
    /// Show nodes, partitions, replicas and the metadata quorum
    #[command(after_help = "\
Examples:
  walrusctl cluster status
  walrusctl cluster status -o json | jq .segments")]
    #[command(visible_aliases = ["get", "describe"])]
    Status,
    /// Show which feature level the cluster uses and which levels its nodes know
    ///
    /// A new version of walrusd may bring a new feature level. The cluster uses it after
    /// walrusctl cluster upgrade finish; until then each node can return to its old version.
    #[command(after_help = "\
Examples:
  walrusctl cluster features
  walrusctl cluster features -o json | jq -r '.missing[]'")]
    Features,
    /// Upgrade the cluster to a newer version of walrusd
    Upgrade {
        /// The step of the upgrade.
        #[command(subcommand)]
        verb: Upgrade,
    },
    /// Check cluster health (queries every node)
    ///
    /// Exit status 0 if the cluster is healthy, 7 if it is degraded or failed.
    #[command(after_help = "\
Examples:
  walrusctl cluster health
  walrusctl cluster health --wait --timeout 2m
  walrusctl cluster health --wait --nodes 3      # right after starting a cluster of three
  walrusctl cluster health -o json | jq -r .verdict")]
    Health(Health),
}

/// Arguments of `walrusctl cluster resize`.
#[derive(Debug, clap::Args)]
pub struct Resize {
    /// The nodes with lower IDs stay
    #[arg(value_name = "N")]
    pub size: u16,
    /// The nodes that may be removed, separated by commas; naming other nodes removes nothing
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    pub remove: Vec<NodeId>,
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
    /// Whether to wait for the last removal too.
    #[command(flatten)]
    pub follow: Follow,
}

/// Flags of `walrusctl cluster health`.
#[derive(Debug, clap::Args)]
pub struct Health {
    /// Smallest number of nodes; with fewer the cluster counts as degraded
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub nodes: usize,
    /// Whether to wait for the end.
    #[command(flatten)]
    pub follow: Follow,
}

/// `walrusctl cluster upgrade`.
#[derive(Debug, Subcommand)]
pub enum Upgrade {
    /// Use the newest feature level; after that no node can return to its old version
    ///
    /// Refused while a node does not know that level, with the names of these nodes. Nothing is
    /// restarted.
    #[command(after_help = "\
Examples:
  walrusctl cluster upgrade finish --dry-run
  walrusctl cluster upgrade finish --yes
  walrusctl cluster upgrade finish --without 3")]
    Finish {
        /// A fenced node that need not know the level; it can return only with the new version
        #[arg(long, value_name = "NODE")]
        without: Vec<NodeId>,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
}

/// Arguments of `bootstrap`.
#[derive(Debug, clap::Args)]
pub struct Found {
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
    /// Whether to wait for the end.
    #[command(flatten)]
    pub follow: Follow,
}

/// Arguments of `join`.
#[derive(Debug, clap::Args)]
pub struct Join {
    /// Peer port of any node of the cluster
    #[arg(value_name = "HOST:PEERPORT")]
    pub peer: Endpoint,
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
    /// Whether to wait for the end.
    #[command(flatten)]
    pub follow: Follow,
}
