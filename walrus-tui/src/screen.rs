//! The screens, with the names that keys, the command line and the header use.

use clap::ValueEnum;

/// A screen of the cluster as a whole. A single partition has one of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Screen {
    /// Cluster health, the flow of data, charts and nodes
    Overview,
    /// State, load and disk of each node
    #[value(alias = "brokers")]
    Nodes,
    /// Topics with sizes, rates, writers and readers
    Topics,
    /// Partition leaders, and the load of each node
    Leases,
    /// The metadata quorum (Raft)
    Raft,
    /// Write-ahead logs, flush times and disks
    #[value(alias = "disks")]
    Storage,
    /// Consumer groups and their lag
    Groups,
    /// Changes of the cluster
    #[value(alias = "journal")]
    Events,
    /// Playbook runs
    Playbooks,
    /// Drains, removals and rollovers
    Operations,
    /// Deleted segments and pending deletions
    Gc,
    /// Client connections
    Clients,
    /// Certificates, rejected logins and requests, users
    #[value(alias = "users")]
    Security,
    /// Mirrors of other clusters, with their lag
    Links,
    /// The chain of segments of each partition
    Segments,
    /// Subjects of the schema registry
    Schemas,
    /// Errors that clients received
    Rejections,
    /// Who may do what
    Acls,
    /// Limits of users and clients
    Quotas,
    /// Settings of all nodes, with their sources
    Settings,
    /// What has happened to groups, clients, topics and nodes
    Timeline,
    /// Client instances, with the settings that their requests reveal
    Instances,
    /// Your user, user groups, role and ACLs
    Whoami,
}

/// The screens of each tab, with what users work on first. The tab opens its first screen.
pub const TABS: [Tab; 8] = {
    use Screen::*;
    [
        Tab { title: "Overview", screens: &[Overview] },
        Tab { title: "Topics", screens: &[Topics] },
        Tab { title: "Groups", screens: &[Groups] },
        Tab { title: "Schemas", screens: &[Schemas] },
        Tab {
            title: "Clients",
            screens: &[Clients, Rejections, Instances, Security, Acls, Quotas, Whoami],
        },
        Tab { title: "Nodes", screens: &[Nodes, Storage, Settings] },
        Tab { title: "Cluster", screens: &[Events, Timeline, Operations, Links, Playbooks] },
        Tab { title: "Internals", screens: &[Segments, Leases, Gc, Raft] },
    ]
};

/// A group of screens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tab {
    pub title: &'static str,
    pub screens: &'static [Screen],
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
            Self::Storage => "Disks",
            Self::Groups => "Groups",
            Self::Events => "Journal",
            Self::Playbooks => "Playbooks",
            Self::Operations => "Operations",
            Self::Gc => "GC",
            Self::Clients => "Clients",
            Self::Security => "Users",
            Self::Links => "Links",
            Self::Segments => "Segments",
            Self::Schemas => "Schemas",
            Self::Rejections => "Rejections",
            Self::Acls => "ACLs",
            Self::Quotas => "Quotas",
            Self::Settings => "Settings",
            Self::Timeline => "Timeline",
            Self::Instances => "Instances",
            Self::Whoami => "Whoami",
        }
    }

    /// What it shows, as in `--help`.
    #[must_use]
    pub fn about(self) -> String {
        let value = self.to_possible_value();
        value.and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }
}
