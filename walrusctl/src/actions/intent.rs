//! What a command asks of the admin API, where that follows from its words alone.

use walrus_admin_api::{
    acl,
    definition::{QuotaEntity, TopicDefinition},
    edit::{Edit, Values},
    plan::Wanted,
};
use walrus_types::{OperationId, PartitionIndex};

use super::invocation::Invocation;
use crate::{
    cli::{
        Acl, Command, Config, Consent, Node, Op, PartitionSelector, Playbook, Quota, QuotaOf, Raft,
        Segment, SettingOf, Topic, Who,
    },
    cmd::{edit, rollover},
};

/// A change that the demo, which has no ports, can play.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Intent {
    Operation(Wanted),
    Edits(Vec<Edit>),
    Cancel(OperationId),
    /// Stop the playbook run with this number.
    Stop(u64),
}

impl Invocation {
    pub fn intent(&self) -> Option<Intent> {
        let command = self.command();
        match &command {
            Command::Op { verb: Op::Cancel { id, .. } } => Some(Intent::Cancel(*id)),
            Command::Playbook { verb: Playbook::Stop { run, .. } } => run.map(Intent::Stop),
            Command::Topic { verb } => Some(Intent::Edits(topic_edits(verb)?.0)),
            Command::Config { verb } => Some(Intent::Edits(vec![config_edit(verb)?])),
            Command::Quota { verb } => Some(Intent::Edits(vec![quota_edit(verb.as_ref()?)?])),
            Command::Acl { verb } => acl_edits(verb).map(Intent::Edits),
            other => operation(other).map(Intent::Operation),
        }
    }
}

/// `walrusctl` changes topics through the client port, so that an ACL is enough. A console needs
/// only the admin port for that, so that a token is enough.
pub(super) fn topic_edits(verb: &Topic) -> Option<(Vec<Edit>, &Consent)> {
    match verb {
        Topic::Create {
            topic,
            partitions,
            replication_factor,
            set,
            if_not_exists: false,
            consent,
            ..
        } => {
            let definition = TopicDefinition {
                partitions: *partitions,
                replication_factor: *replication_factor,
                config: set.iter().cloned().collect(),
            };
            Some((vec![Edit::CreateTopic { topic: topic.clone(), definition }], consent))
        }
        Topic::Alter { topic, configs, consent, .. } => {
            let mut values = edit::to_set(configs.set.clone());
            values.extend(edit::to_unset(configs.unset.clone()));
            Some((vec![Edit::TopicConfigs { topic: topic.clone(), values }], consent))
        }
        Topic::AddPartitions { topic, to, consent, .. } => {
            Some((vec![Edit::Partitions { topic: topic.clone(), to: *to }], consent))
        }
        Topic::Delete { topics, purge: false, consent, .. } => {
            let delete = |topic: &String| Edit::DeleteTopic { topic: topic.clone(), id: None };
            Some((topics.iter().map(delete).collect(), consent))
        }
        _ => None,
    }
}

fn config_edit(verb: &Config) -> Option<Edit> {
    let edit = |of: &SettingOf, values: Values| match of.group.clone() {
        Some(group) => Edit::GroupConfigs { group, values },
        None => Edit::Settings { node: of.node, values },
    };
    match verb {
        Config::Set { values, of, .. } => Some(edit(of, edit::to_set(values.clone()))),
        Config::Unset { keys, of, .. } => Some(edit(of, edit::to_unset(keys.clone()))),
        _ => None,
    }
}

fn quota_edit(verb: &Quota) -> Option<Edit> {
    let edit = |of: &QuotaOf, values: Values| {
        let entity = QuotaEntity {
            user: of.user.clone(),
            client_id: of.client_id.clone(),
            ip: of.ip.clone(),
        };
        Edit::Quotas { entity, values }
    };
    match verb {
        Quota::Set { values, of, .. } => Some(edit(of, edit::to_set(values.clone()))),
        Quota::Unset { keys, of, .. } => Some(edit(of, edit::to_unset(keys.clone()))),
        _ => None,
    }
}

fn acl_edits(verb: &Acl) -> Option<Vec<Edit>> {
    let edits = |who: &Who, permission: &str, edit: fn(_) -> Edit| {
        let host = who.host.map_or_else(|| "*".to_owned(), |host| host.to_string());
        let rules = acl::rules(permission, &who.user, &who.operations, &who.resources, &host);
        Some(rules.ok()?.into_iter().map(edit).collect())
    };
    match verb {
        Acl::Allow(who) => edits(who, "allow", |rule| Edit::AddAcl { rule }),
        Acl::Deny(who) => edits(who, "deny", |rule| Edit::AddAcl { rule }),
        Acl::Remove { who, deny } => {
            edits(who, if *deny { "deny" } else { "allow" }, |rule| Edit::RemoveAcl { rule })
        }
        _ => None,
    }
}

fn operation(command: &Command) -> Option<Wanted> {
    let one =
        |place: &PartitionSelector| Some((place.topic.clone(), PartitionIndex(place.partition?)));
    Some(match command {
        Command::Rollover(args) => rollover::request(args),
        Command::Node { verb: Node::Drain { change, leaders_only: false } } => {
            Wanted::Drain { node: change.node }
        }
        Command::Node { verb: Node::Drain { change, .. } } => {
            Wanted::DrainLeaders { node: change.node }
        }
        Command::Node { verb: Node::Undrain(change) } => Wanted::Undrain { node: change.node },
        Command::Node { verb: Node::Remove(remove) } => Wanted::Remove { node: remove.node },
        Command::Node { verb: Node::Relieve { node, bytes, .. } } => {
            Wanted::Relieve { node: *node, bytes: *bytes }
        }
        Command::Raft { verb: Raft::Transfer { node, .. } } => Wanted::TransferRaft { to: *node },
        Command::Raft { verb: Raft::Voters { nodes, .. } } => {
            Wanted::SetVoters { nodes: nodes.clone() }
        }
        Command::Segment { verb: Segment::MoveLeader { partition, to, .. } } => {
            let (topic, partition) = one(partition)?;
            Wanted::MoveLeader { topic, partition, to: *to }
        }
        Command::Segment { verb: Segment::UnsafeSeal { partition, .. } } => {
            let (topic, partition) = one(partition.as_ref()?)?;
            Wanted::UnsafeSeal { topic, partition }
        }
        Command::Segment { verb: Segment::GiveUp { partition, .. } } => {
            let (topic, partition) = one(partition)?;
            Wanted::GiveUpSegments { topic, partition }
        }
        _ => return None,
    })
}
