//! The screens, with the names that keys, the command line and the header use.

use clap::ValueEnum;

/// A screen of the cluster as a whole. A single partition has one of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Screen {
    /// Cluster health, traffic, nodes and events
    Overview,
    /// State, load and disk of each node
    Nodes,
    /// Topics with sizes, rates, writers and readers
    Topics,
    /// Partition leaders, and the load of each node
    Leases,
    /// The metadata quorum (Raft)
    Raft,
    /// Write-ahead logs, flush times and disks
    Storage,
    /// Consumer groups and their lag
    Groups,
    /// Changes of the cluster
    Events,
    /// Playbook runs
    Playbooks,
    /// Drains, removals and rollovers
    Operations,
    /// Deleted segments and pending deletions
    Gc,
    /// Client connections
    Clients,
    /// Certificates, refused logins and requests, users
    Security,
    /// Mirrors of other clusters, with their lag
    Links,
}

impl Screen {
    /// The name in the header.
    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::Overview => "Overview",
            Self::Nodes => "Nodes",
            Self::Topics => "Topics",
            Self::Leases => "Leases",
            Self::Raft => "Raft",
            Self::Storage => "Storage",
            Self::Groups => "Groups",
            Self::Events => "Events",
            Self::Playbooks => "Playbooks",
            Self::Operations => "Operations",
            Self::Gc => "GC",
            Self::Clients => "Clients",
            Self::Security => "Security",
            Self::Links => "Links",
        }
    }
}
