//! Edits of the [definition](crate::definition), and plans that say what they do to records and
//! clients. An edit names the wanted state, so that it can be repeated.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_admin_parts::setting::Values;
use walrus_types::{NodeId, Offset, PartitionIndex};

use crate::{
    ApiError,
    definition::{QuotaEntity, TopicDefinition, UserDefinition},
    in_shell, kind,
    plan::Danger,
    security::Rule,
};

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
    /// Releases the pins of these partitions, or of all if none is named.
    Unpin {
        topic: String,
        #[serde(default)]
        partitions: Vec<PartitionIndex>,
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
        let all = match self {
            Self::Settings { node: None, values } => each_value("config ", values, ""),
            Self::Settings { node: Some(node), values } => {
                each_value("config ", values, &format!("--node {}", node.0))
            }
            Self::GroupConfigs { values, .. } => {
                each_value("config ", values, &format!("--group={name}"))
            }
            Self::TopicConfigs { values, .. } => {
                each_value(&format!("topic alter {name} --"), values, "")
            }
            Self::Quotas { entity, values } => each_value("quota ", values, &entity.flags()),
            Self::CreateTopic { definition, .. } => vec![create_topic(&name, definition)],
            Self::Partitions { to, .. } => vec![format!("topic add-partitions {name} --to {to}")],
            Self::ReplicationFactor { to, .. } => {
                vec![format!("topic replication-factor {name} --to {to}")]
            }
            Self::Unpin { partitions, .. } if partitions.is_empty() => {
                vec![format!("segment unpin {name}")]
            }
            Self::Unpin { partitions, .. } => {
                partitions.iter().map(|index| format!("segment unpin {name}/{index}")).collect()
            }
            Self::DeleteTopic { .. } => vec![format!("topic delete {name}")],
            Self::AddAcl { rule } => {
                let verb = if rule.permission == "deny" { "deny" } else { "allow" };
                vec![change_acl(verb, rule)]
            }
            Self::RemoveAcl { rule } => {
                let verb = if rule.permission == "deny" { "remove --deny" } else { "remove" };
                vec![change_acl(verb, rule)]
            }
            _ => Vec::new(),
        };
        all.iter().map(|rest| format!("walrusctl {}", rest.trim_end())).collect()
    }

    /// What is changed.
    pub fn subject(&self) -> String {
        match self {
            Self::Settings { node: None, .. } => "cluster".to_owned(),
            Self::Settings { node: Some(node), .. } => node.to_string(),
            Self::GroupConfigs { group: name, .. }
            | Self::CreateTopic { topic: name, .. }
            | Self::TopicConfigs { topic: name, .. }
            | Self::Partitions { topic: name, .. }
            | Self::ReplicationFactor { topic: name, .. }
            | Self::Unpin { topic: name, .. }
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

/// A command for each value, with `set KEY=VALUE` or `unset KEY` between `before` and `after`.
fn each_value(before: &str, values: &Values, after: &str) -> Vec<String> {
    let mut commands = Vec::new();
    for (key, value) in values {
        commands.push(format!("{before}{} {after}", set_or_unset(key, value.as_deref())));
    }
    commands
}

fn create_topic(name: &str, definition: &TopicDefinition) -> String {
    let mut command = format!("topic create {name}");
    if let Some(partitions) = definition.partitions {
        command += &format!(" --partitions {partitions}");
    }
    if let Some(factor) = definition.replication_factor {
        command += &format!(" --replication-factor {factor}");
    }
    for (key, value) in &definition.config {
        command += &format!(" --{}", set_or_unset(key, Some(value)));
    }
    command
}

fn change_acl(verb: &str, rule: &Rule) -> String {
    let mut command = format!(
        "acl {verb} {} {} {}",
        in_shell(&rule.principal),
        in_shell(&rule.operation),
        in_shell(&rule.shown_resource())
    );
    if rule.host != "*" {
        command += &format!(" --host={}", in_shell(&rule.host));
    }
    command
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
    /// What the operator should weigh before confirming, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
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

/// `GET /v1/undo`: the edits that take back entries of the journal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Undo {
    /// What is taken back.
    pub entries: Vec<crate::event::Event>,
    /// For `POST /v1/edits/plan` and `POST /v1/edits`.
    pub edits: Vec<Edit>,
    /// Whether the entries are all changes of one command, such as `apply`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub whole_command: bool,
    /// The changes of that command that no edit takes back, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
}

kind!(Undo, "Undo");
