//! What operators have configured in a cluster, as `walrusctl export` writes it, and its settings.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

use crate::{group::Missing, in_shell, kind, security::Rule};

/// The name in a quota for each user, client id or address without a quota of its own.
pub const DEFAULT_NAME: &str = "<default>";

/// `GET /v1/definition`: what operators have configured. The names of fields are those of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Definition {
    /// Those that are set for the whole cluster.
    pub settings: BTreeMap<String, String>,
    /// Without internal topics.
    pub topics: BTreeMap<String, TopicDefinition>,
    /// Group configs.
    pub groups: BTreeMap<String, BTreeMap<String, String>>,
    pub users: BTreeMap<String, UserDefinition>,
    pub acls: BTreeSet<Rule>,
    pub quotas: Vec<Quota>,
    /// The settings of each link. Its mirrors are not among the topics.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub links: BTreeMap<String, BTreeMap<String, String>>,
    /// The schema registry, by subject.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub schemas: BTreeMap<String, crate::schema::SubjectDefinition>,
    /// What is configured and has no place in the file, one sentence each.
    #[serde(default, rename = "left-out", skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
}

kind!(Definition, "Definition");

/// A topic. A missing number is the default for a new topic, and stays as it is for another one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct TopicDefinition {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partitions: Option<i32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication_factor: Option<i16>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub config: BTreeMap<String, String>,
}

/// A user, without secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct UserDefinition {
    /// In the admin API: viewer, operator or admin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// A user who lacks a password gets one that nobody knows. None is ever replaced or removed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_password: bool,
}

/// Who has quotas: a user, a client id, both, or an address. A name may be `<default>`.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "kebab-case")]
pub struct QuotaEntity {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
}

impl QuotaEntity {
    /// The part with Kafka's name of an entity type.
    pub fn part_mut(&mut self, kind: &str) -> Option<&mut Option<String>> {
        match kind {
            "user" => Some(&mut self.user),
            "client-id" => Some(&mut self.client_id),
            "ip" => Some(&mut self.ip),
            _ => None,
        }
    }

    /// As flags of `walrusctl quota`.
    pub fn flags(&self) -> String {
        let mut flags = Vec::new();
        for (kind, name) in [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)]
        {
            if let Some(name) = name {
                flags.push(format!("--{kind}={}", in_shell(name)));
            }
        }
        flags.join(" ")
    }
}

/// The quotas of one entity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Quota {
    #[serde(flatten)]
    pub entity: QuotaEntity,
    /// By Kafka's names, such as `producer_byte_rate`.
    pub limits: BTreeMap<String, String>,
}

/// `GET /v1/settings`: the settings of all nodes, by key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SettingList {
    /// A setting has one item for each value and source.
    pub items: Vec<SettingValue>,
    /// Nodes that did not report their settings, or could not start with those that they have now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Missing>,
}

kind!(SettingList, "SettingList");

/// The value of a setting on some nodes.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
pub struct SettingValue {
    pub key: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kafka_name: Option<String>,
    /// The value that applies; empty if there is none.
    pub value: String,
    /// `node` or `cluster` (the metadata), `other-node`, `flag`, `env`, `file`, `memory-limit`, `machine` or `default`.
    pub source: String,
    /// Whether `walrusctl config set` changes it, without a restart.
    pub is_dynamic: bool,
    /// The value in the node's file, if that has changed and the node does not use it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after_restart: Option<String>,
    pub nodes: Vec<NodeId>,
}
