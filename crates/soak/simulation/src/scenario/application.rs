//! The story `application` of the scene of links, as a scenario names it. This is only data.

use std::num::NonZeroU8;

use serde::{Deserialize, Serialize};

use super::links::Side;

/// The value of the setting `registry.port`, which the story needs.
pub(crate) const REGISTRY_PORT: u16 = 8081;

/// An application with schemas, transactions, a queue and users moves between the two clusters.
///
/// It has the topic `events`, which keeps its records for ever, and the compacted topic `prices`.
/// Both begin with records that are ten days old.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Application {
    pub(crate) starts_at: Side,
    pub(crate) partitions: NonZeroU8,
    pub(crate) standby: Standby,
    /// The time between the creation of the two links. Their rounds are this far apart.
    #[serde(default)]
    pub(crate) link_back_after_ms: u64,
    pub(crate) steps: Vec<Step>,
}

/// What the site that is the standby at first keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Standby {
    Full,
    /// Its link has `from`, so it never gets the old records.
    Late,
    /// Its link has `keep`, and it keeps `events` for one day.
    Small,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Step {
    Work {
        chores: Vec<Chore>,
    },
    /// Waits until the standby has everything, and judges both sites.
    Check,
    StopCompacting,
    StartCompacting,
    /// Deletes the records of `events` that the queue has finished.
    DeleteRecords,
    /// A demotion, and after the pause a promotion at the other site.
    Switch {
        pause_ms: u64,
    },
    /// A demotion, and after the pause a promotion at the same site.
    AbandonSwitch {
        pause_ms: u64,
    },
    Disaster(Disaster),
}

/// The sites are cut apart, the standby fails over, and at last the old site fails back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Disaster {
    pub(crate) outage: Outage,
    /// The schema of the last records before the outage, which the link has little time to copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last_schema: Option<u8>,
    pub(crate) at_new_site: Vec<Chore>,
    /// The clients that have not moved do these. The failback undoes them.
    pub(crate) at_old_site: Vec<Chore>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outage {
    CutOff,
    /// The old site also loses its power, unless it is the main cluster, which other events need.
    Down,
}

/// What the application or its operator does at one site. Schemas and users have numbers as names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Chore {
    /// Registers the current schema, as a serializer does, and writes to both topics.
    Write,
    /// The same with another schema, which stays the current one.
    WriteWith {
        schema: u8,
    },
    /// A worker of the queue accepts all records of `events`.
    WorkQueue,
    /// Gives a user a password, a quota, a permission and a denial.
    Grant {
        user: u8,
    },
    Revoke {
        user: u8,
    },
    /// Gives `max.message.bytes` of `events` a value that it has never had.
    ChangeConfig,
    Pause {
        for_ms: u64,
    },
}
