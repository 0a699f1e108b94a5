//! What a Walrus cluster tells the links of other clusters, beyond Kafka's protocol.
//!
//! Each document is JSON, and is the value of a config of the cluster that DescribeConfigs returns
//! only when it is the single key of the request. So a link needs no other port and no other login.
//! A later version may add fields, and must not remove any.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use walrus_metadata::{
    Metadata, Topic,
    link::{LinkedTopic, SiteRole},
};

use crate::settings::Settings;

/// The documents that a cluster serves from feature level 5 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Document {
    /// A list of [`LinkReport`].
    Links,
    /// A [`Summary`](crate::schemas::Summary).
    Schemas,
    /// An [`Access`](crate::access::Access) without the keys of passwords.
    Access,
    AccessWithKeys,
}

/// One link of a cluster, as its source needs to know it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkReport {
    pub name: String,
    /// The cluster id of its source.
    pub source: Option<String>,
    pub role: Option<SiteRole>,
    /// Whether its role matters: see [`Settings::has_role`].
    pub has_role: bool,
    pub is_paused: bool,
    /// Whether it has the setting `keep`.
    pub keeps: bool,
    /// The patterns of the subjects that it copies, if it has a registry.
    pub subjects: Option<String>,
    /// The topics that have kept their retention at their last demotion.
    pub own_retention: BTreeSet<String>,
    /// The demoted topics that have not handed their configs over yet.
    pub own_configs: BTreeSet<String>,
    /// The mirrors that cannot be promoted, each with the reason.
    pub blocked: BTreeMap<String, String>,
    /// Why its last round has failed on the node that reports.
    pub problem: Option<String>,
}

impl Document {
    const ALL: [Self; 4] = [Self::Links, Self::Schemas, Self::Access, Self::AccessWithKeys];

    /// The name of its config.
    pub const fn config(self) -> &'static str {
        match self {
            Self::Links => "walrus.site.links",
            Self::Schemas => "walrus.site.schemas",
            Self::Access => "walrus.site.access",
            Self::AccessWithKeys => "walrus.site.access.keys",
        }
    }

    pub fn named(config: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|document| document.config() == config)
    }
}

impl LinkReport {
    /// The reports of all links. They name only the topics that the client `sees`.
    pub fn all(metadata: &Metadata, sees: impl Fn(&str) -> bool) -> Vec<Self> {
        let mut reports = Vec::new();
        for (name, link) in &metadata.links().by_name {
            let settings = Settings::of(&link.settings);
            let mut report = Self {
                name: name.clone(),
                source: link.cluster.clone(),
                role: link.role,
                has_role: settings.has_role(),
                is_paused: settings.is_paused,
                keeps: settings.keeps,
                subjects: settings.registry.is_some().then_some(settings.subjects.0),
                ..Self::default()
            };
            for (topic, linked) in metadata.topics_of_link(name) {
                if sees(&topic.name) {
                    report.add(topic, linked);
                }
            }
            reports.push(report);
        }
        reports
    }

    /// The link of `reports` that leads back to `cluster`. Of several, it is one whose role matters.
    pub fn back_to(cluster: &str, mut reports: Vec<Self>) -> Option<Self> {
        reports.retain(|report| report.source.as_deref() == Some(cluster));
        reports.sort_by_key(|report| !report.has_role);
        let mut reports = reports.into_iter();
        let mut first = reports.next()?;
        for other in reports {
            first.own_retention.extend(other.own_retention);
            first.own_configs.extend(other.own_configs);
            first.blocked.extend(other.blocked);
            first.keeps |= other.keeps;
            first.problem = first.problem.or(other.problem);
        }
        Some(first)
    }

    fn add(&mut self, topic: &Topic, linked: &LinkedTopic) {
        let name = topic.name.to_string();
        if linked.demotion.keeps_retention {
            self.own_retention.insert(name.clone());
        }
        if linked.demotion.owns_configs {
            self.own_configs.insert(name.clone());
        }
        if topic.mirrored_by().is_some()
            && let Some(why) = obstacle(topic, linked)
        {
            self.blocked.insert(name, why);
        }
    }
}

/// Why a mirror cannot be promoted until an operator acts.
fn obstacle(topic: &Topic, linked: &LinkedTopic) -> Option<String> {
    if linked.verified.is_some_and(|(_, is_equal)| !is_equal) {
        return Some("walrusctl link verify has found that it differs".to_owned());
    }
    for (index, chain) in topic.partitions() {
        let Some(partition) = chain.linked() else { continue };
        if let Some(stop) = &partition.stop {
            return Some(format!("partition {index} has stopped ({stop})"));
        }
        if partition.is_stale {
            return Some(format!("partition {index} is stale"));
        }
    }
    None
}
