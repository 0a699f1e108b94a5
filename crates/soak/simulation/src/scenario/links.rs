//! The scene of links as a scenario names it. This is only data.

use serde::{Deserialize, Serialize};

use super::application::Application;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct LinkPlan {
    /// The size of the second cluster.
    pub(crate) nodes: u8,
    pub(crate) story: Story,
    /// They happen one after the other, for as long as the story lasts.
    pub(crate) troubles: Vec<Trouble>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Story {
    /// The second cluster mirrors the scenario's topics. They are compared after each pause.
    Mirror {
        pauses_ms: Vec<u64>,
    },
    Journey(Journey),
    Application(Application),
}

/// A topic of the scene goes from one cluster to the other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Journey {
    pub(crate) starts_at: Side,
    pub(crate) partitions: i32,
    pub(crate) out: Trip,
    /// Whether the first cluster has a link too, and follows the other one after the trip.
    pub(crate) links_back: bool,
    /// It needs the link back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) home: Option<Trip>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Side {
    Main,
    Second,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Trip {
    Promotion,
    /// The clients of the source go on writing after the clusters were cut apart.
    FailoverWhileCutOff,
    /// The source loses its power. The main cluster is only cut off, because other events need it.
    FailoverWhileDown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Trouble {
    /// Since the end of the trouble before it.
    pub(crate) after_ms: u64,
    pub(crate) for_ms: u64,
    #[serde(flatten)]
    pub(crate) harm: Harm,
}

/// A `position` names a node of the second cluster, and wraps around. None means all its nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Harm {
    Kill {
        position: Option<usize>,
    },
    PowerCut {
        position: Option<usize>,
    },
    /// No packet passes between the clusters.
    Cut,
    Slow {
        delay_ms: u64,
    },
    /// Resets the connections between the clusters.
    Reset,
}
