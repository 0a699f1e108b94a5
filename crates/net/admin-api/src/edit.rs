//! Edits of the [definition](crate::definition), and plans that say what they do to records and
//! clients. An edit names the wanted state, so that it can be repeated.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{NodeId, Offset, PartitionIndex};

use crate::{
    ApiError,
    definition::{QuotaEntity, TopicDefinition, UserDefinition},
    in_shell, kind,
    plan::Danger,
    security::Rule,
};

/// New values by their names; `None` removes one.
pub type Values = BTreeMap<String, Option<String>>;

/// New values by their names. Null removes one, and those that are not named stay.
#[derive(Debug, ToSchema)]
pub struct NewValues(pub BTreeMap<String, Option<String>>);

// Generators of clients fail at a map without a name in a union.
/// Values by their names.
#[derive(Debug, ToSchema)]
pub struct NamedValues(pub BTreeMap<String, String>);

/// One change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "verb", rename_all = "snake_case", deny_unknown_fields)]
pub enum Edit {
    /// Of one node, or of the cluster.
    Settings {
        node: Option<NodeId>,
        #[schema(value_type = NewValues)]
        values: Values,
    },
    GroupConfigs {
        group: String,
        #[schema(value_type = NewValues)]
        values: Values,
    },
    CreateTopic {
        topic: String,
        definition: TopicDefinition,
    },
    TopicConfigs {
        topic: String,
        #[schema(value_type = NewValues)]
        values: Values,
    },
    Partitions {
        topic: String,
        to: i32,
    },
    ReplicationFactor {
        topic: String,
        to: i16,
    },
    /// A plan adds `id`, so that no later topic of this name is deleted.
    DeleteTopic {
        topic: String,
        id: Option<String>,
    },
    /// Only for plans: Kafka's DeleteRecords carries it out.
    DeleteRecords {
        topic: String,
        before: Vec<LogStart>,
    },
    AddAcl {
        rule: Rule,
    },
    RemoveAcl {
        rule: Rule,
    },
    Quotas {
        entity: QuotaEntity,
        #[schema(value_type = NewValues)]
        values: Values,
    },
    User {
        user: String,
        definition: UserDefinition,
    },
    DeleteUser {
        user: String,
    },
    /// Creates a link, or replaces its settings.
    Link {
        link: String,
        #[schema(value_type = NamedValues)]
        settings: BTreeMap<String, String>,
    },
    DeleteLink {
        link: String,
    },
    /// Adds a version to a subject.
    Schema {
        subject: String,
        version: crate::schema::SchemaVersion,
    },
    /// Replaces the config and the mode of a subject.
    SchemaConfig {
        subject: String,
        #[schema(value_type = NamedValues)]
        config: BTreeMap<String, String>,
    },
    /// A soft deletion: its ids stay valid.
    DeleteSubject {
        subject: String,
    },
    /// New schemas get greater ids.
    SkipSchemaIds {
        to: i32,
    },
}

/// The first offset that stays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogStart {
    pub partition: PartitionIndex,
    pub offset: Offset,
}

impl Edit {
    /// The `walrusctl` commands for the same change, if there are any.
    pub fn commands(&self) -> Vec<String> {
        let name = in_shell(&self.subject()).into_owned();
        let each = |before: &str, values: &Values, after: &str| -> Vec<String> {
            values
                .iter()
                .map(|(key, value)| {
                    format!("{before}{} {after}", set_or_unset(key, value.as_deref()))
                })
                .collect()
        };
        let all = match self {
            Self::Settings { node: None, values } => each("config ", values, ""),
            Self::Settings { node: Some(node), values } => {
                each("config ", values, &format!("--node {}", node.0))
            }
            Self::GroupConfigs { values, .. } => {
                each("config ", values, &format!("--group={name}"))
            }
            Self::TopicConfigs { values, .. } => {
                each(&format!("topic alter {name} --"), values, "")
            }
            Self::Quotas { entity, values } => each("quota ", values, &entity.flags()),
            Self::CreateTopic { definition, .. } => {
                let mut line = format!("topic create {name}");
                line.extend(definition.partitions.map(|it| format!(" --partitions {it}")));
                line.extend(
                    definition.replication_factor.map(|it| format!(" --replication-factor {it}")),
                );
                line.extend(
                    definition
                        .config
                        .iter()
                        .map(|(key, it)| format!(" --{}", set_or_unset(key, Some(it)))),
                );
                vec![line]
            }
            Self::Partitions { to, .. } => vec![format!("topic add-partitions {name} --to {to}")],
            Self::ReplicationFactor { to, .. } => {
                vec![format!("topic replication-factor {name} --to {to}")]
            }
            Self::DeleteTopic { .. } => vec![format!("topic delete {name}")],
            Self::AddAcl { rule } | Self::RemoveAcl { rule } => {
                let verb = match (self, rule.permission == "deny") {
                    (Self::AddAcl { .. }, true) => "deny",
                    (Self::AddAcl { .. }, false) => "allow",
                    (_, true) => "remove --deny",
                    (_, false) => "remove",
                };
                let resource = rule.shown_resource();
                let host = (rule.host != "*").then(|| format!("--host={}", in_shell(&rule.host)));
                vec![format!(
                    "acl {verb} {name} {} {} {}",
                    in_shell(&rule.operation),
                    in_shell(&resource),
                    host.unwrap_or_default()
                )]
            }
            _ => Vec::new(),
        };
        all.iter().map(|rest| format!("walrusctl {}", rest.trim_end())).collect()
    }

    /// What is changed.
    pub fn subject(&self) -> String {
        match self {
            Self::Settings { node, .. } => {
                node.map_or_else(|| "cluster".to_owned(), |it| it.to_string())
            }
            Self::GroupConfigs { group: name, .. }
            | Self::CreateTopic { topic: name, .. }
            | Self::TopicConfigs { topic: name, .. }
            | Self::Partitions { topic: name, .. }
            | Self::ReplicationFactor { topic: name, .. }
            | Self::DeleteTopic { topic: name, .. }
            | Self::DeleteRecords { topic: name, .. }
            | Self::User { user: name, .. }
            | Self::DeleteUser { user: name }
            | Self::Link { link: name, .. }
            | Self::Schema { subject: name, .. }
            | Self::SchemaConfig { subject: name, .. }
            | Self::DeleteSubject { subject: name }
            | Self::DeleteLink { link: name } => name.clone(),
            Self::SkipSchemaIds { .. } => "registry".to_owned(),
            Self::AddAcl { rule } | Self::RemoveAcl { rule } => rule.principal.clone(),
            Self::Quotas { entity: QuotaEntity { user, client_id, ip }, .. } => {
                user.as_ref().or(client_id.as_ref()).or(ip.as_ref()).cloned().unwrap_or_default()
            }
        }
    }
}

/// `KEY=VALUE` or `KEY` for a command line, with the verb for it.
fn set_or_unset(key: &str, value: Option<&str>) -> String {
    match value {
        Some(value) => format!("set {}", in_shell(&format!("{key}={value}"))),
        None => format!("unset {}", in_shell(key)),
    }
}

/// The body of `POST /v1/edits/plan` and `POST /v1/edits`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EditRequest {
    pub edits: Vec<Edit>,
}

/// What edits would do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EditPlan {
    /// Those that change something, in an order in which they can be sent in parts.
    pub edits: Vec<Edit>,
    /// Old and new values, one line each.
    pub changes: Vec<String>,
    /// What happens to records and clients, one sentence each.
    pub effects: Vec<String>,
    /// What could not be found out. The effects may be greater by that.
    pub unknown: Vec<String>,
    /// Why nothing can be carried out.
    pub refusals: Vec<ApiError>,
    /// Severe if records are deleted, or may be.
    pub danger: Danger,
    /// Each topic that is deleted or may lose records, with those that are deleted at once.
    pub losses: BTreeMap<String, RecordLoss>,
}

kind!(EditPlan, "EditPlan");

/// Deleted records of a topic. They are counted as offsets, with transaction markers and gaps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordLoss {
    pub records: u64,
    /// Of one replica; estimated for a part of a segment.
    pub bytes: u64,
    /// Those that each group has not read.
    pub unread: BTreeMap<String, u64>,
}

/// The edits were carried out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Edited {
    /// Empty if all was so already.
    pub changes: Vec<String>,
}

kind!(Edited, "Edited");
