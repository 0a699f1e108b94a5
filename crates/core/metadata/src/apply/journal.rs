//! Writes to the journal what a command has changed. A refused command leaves no entry.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_quotas::Quotas;
use walrus_security::{Revoked, Security};
use walrus_types::{NodeId, TopicPartition, time::Utc};

use crate::{
    diff::Difference,
    journal::{Author, Change, Entry, NodeFacts, REPLICATION_FACTOR, Subject, Value},
    metadata::Metadata,
    node::{Leader, SETTINGS_CONFIG},
    partition::Chain,
    schemas::{Schemas, Version},
    topic::Topic,
};

type Values = BTreeMap<String, String>;

impl Metadata {
    /// Adds `notes`, and all that differs from `old`.
    pub(super) fn write_journal(&mut self, old: &Self, author: &Author, notes: &[Value]) {
        let changes = self.changes(old).into_iter();
        for change in changes.chain(notes.iter().cloned().map(Change::Value)) {
            self.journal.push(Entry { version: self.applied, author: author.clone(), change });
        }
    }

    pub fn node_facts(&self, id: NodeId) -> Option<NodeFacts> {
        let node = self.node(id)?;
        let leader = Leader { node: id, broker_epoch: node.broker_epoch };
        Some(NodeFacts {
            state: node.state,
            drains: node.drains,
            broker_epoch: node.broker_epoch,
            fenced_at: (node.fences.count > 0).then_some(node.fences.last),
            leads: self.leases.get(&leader).copied().unwrap_or(0),
        })
    }

    fn changes(&self, old: &Self) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut values = Vec::new();
        let mut topics = BTreeSet::new();
        for difference in self.diff(old) {
            match difference {
                Difference::Node(id) => {
                    let was = old.node_facts(id);
                    let is = self.node_facts(id);
                    changes.extend((was != is).then_some(Change::Node { id, old: was, new: is }));
                    if let (Some(was), Some(is)) = (old.node(id), self.node(id)) {
                        let of = Subject::NodeConfig(id);
                        values.extend(Value::between(
                            of,
                            &id.to_string(),
                            &was.configs,
                            &is.configs,
                        ));
                    }
                }
                Difference::ClusterConfigs => {
                    let was = old.cluster_configs();
                    let is = self.cluster_configs();
                    values.extend(Value::between(Subject::ClusterConfig, "cluster", was, is));
                }
                Difference::Security => values.extend(of_security(&old.security, &self.security)),
                // They have their authors and times themselves.
                Difference::Operation(_) => {}
                Difference::TopicAdded(id) | Difference::TopicConfigs(id) => topics.extend([id]),
                Difference::TopicRemoved(gone) => topics.extend([gone.id]),
                Difference::Partition(id) => {
                    topics.insert(id.topic);
                    values.extend(self.of_partition(old, id).into_iter().flatten());
                }
            }
        }
        for id in topics {
            let was = old.topic(id);
            let is = self.topic(id);
            let Some(name) = was.or(is).map(|topic| topic.name.to_string()) else { continue };
            // The first configs of an internal topic are always the same.
            if let Some(is) = is.filter(|_| was.is_some() || !name.starts_with("__")) {
                let was = was.map(|was| Arc::clone(&was.configs)).unwrap_or_default();
                values.extend(Value::between(Subject::TopicConfig, &name, &was, is.configs()));
            }
            if let (Some(was), Some(is)) = (was, is) {
                values.extend(Value::between(Subject::Topic, &name, &of_topic(was), &of_topic(is)));
            }
            let count = |topic: &Arc<Topic>| topic.partitions().len();
            let old = was.map(count);
            let new = is.map(count);
            changes.extend((old != new).then_some(Change::Topic { id, name, old, new }));
        }
        if !Arc::ptr_eq(&old.quotas, &self.quotas) {
            values.extend(by_name(Subject::Quota, &quotas(&old.quotas), &quotas(&self.quotas)));
        }
        values.extend(self.of_groups(old));
        values.extend(of_schemas(&old.schemas, &self.schemas));
        if !Arc::ptr_eq(&old.links, &self.links) {
            values.extend(by_name(Subject::Link, &links(old), &links(self)));
        }
        // Every node sets it at its first start.
        values.retain(|value| value.key != SETTINGS_CONFIG || value.old.is_some());
        changes.extend(values.into_iter().map(Change::Value));
        changes
    }

    fn of_groups(&self, old: &Self) -> Vec<Value> {
        let mut values = Vec::new();
        let none = Values::new();
        self.group_configs.diff(&old.group_configs, Values::eq, &mut |group, _| {
            let [was, is] = [old, self].map(|of| of.group_configs.get(group).unwrap_or(&none));
            values.extend(Value::between(Subject::GroupConfig, group, was, is));
        });
        values
    }

    fn of_partition(&self, old: &Self, id: TopicPartition) -> Option<Vec<Value>> {
        let index = id.partition;
        let values = |chain: &Chain| -> Values {
            let start =
                (format!("log start offset of partition {index}"), chain.log_start().to_string());
            let assigned = chain.assignment().map(|assigned| {
                let to: Vec<String> = assigned.to.iter().map(NodeId::to_string).collect();
                (format!("reassignment of partition {index}"), to.join(","))
            });
            let linked = chain.linked().cloned().unwrap_or_default();
            let stop =
                linked.stop.map(|why| (format!("stop of partition {index}"), why.to_string()));
            let rewound = linked
                .rewound
                .map(|to| (format!("rewind of partition {index}"), to.offset.to_string()));
            assigned.into_iter().chain([start]).chain(stop).chain(rewound).collect()
        };
        let was = values(old.partition(id)?);
        let is = values(self.partition(id)?);
        Some(Value::between(Subject::Topic, &self.topic(id.topic)?.name, &was, &is))
    }
}

fn of_topic(topic: &Topic) -> Values {
    let linked =
        topic.linked().map(|it| (format!("state in link {}", it.link), it.word().to_owned()));
    linked
        .into_iter()
        .chain([(REPLICATION_FACTOR.into(), topic.replicas_target.to_string())])
        .collect()
}

fn links(metadata: &Metadata) -> BTreeMap<String, Values> {
    metadata
        .links
        .by_name
        .iter()
        .map(|(name, link)| (name.clone(), link.settings.clone()))
        .collect()
}

fn by_name(
    of: Subject,
    old: &BTreeMap<String, Values>,
    new: &BTreeMap<String, Values>,
) -> Vec<Value> {
    let names = old.keys().chain(new.keys()).collect::<BTreeSet<_>>();
    let none = Values::new();
    let values = |name: &String| {
        Value::between(of, name, old.get(name).unwrap_or(&none), new.get(name).unwrap_or(&none))
    };
    names.into_iter().flat_map(values).collect()
}

fn quotas(quotas: &Quotas) -> BTreeMap<String, Values> {
    let each = quotas.iter().map(|(entity, rates)| {
        let rates =
            rates.iter().map(|(kind, rate)| (kind.name().to_owned(), rate.get().to_string()));
        (entity.to_string(), rates.collect())
    });
    each.collect()
}

fn of_security(old: &Security, new: &Security) -> Vec<Value> {
    // What `of` has and `other` lacks. A password that is there twice was replaced.
    let logins = |of: &Security, other: &Security, is_new: bool| {
        let mut all = BTreeMap::<String, Values>::new();
        for (name, user) in
            of.users().iter().filter(|(name, it)| other.users().get(*name) != Some(it))
        {
            let values = all.entry(name.clone()).or_default();
            values.extend(user.role.map(|role| ("role".to_owned(), role.to_string())));
            for (mechanism, credential) in &user.credentials {
                let is_replaced =
                    other.credential(name, *mechanism).is_some_and(|it| it != credential);
                let value = if is_replaced && is_new { "a new one" } else { "" };
                values.insert(format!("password for {mechanism}"), value.to_owned());
            }
        }
        for (name, token) in
            of.tokens().iter().filter(|(name, it)| other.tokens().get(*name) != Some(it))
        {
            let value = format!("{} until {}", token.role, Utc::from(token.expires_at));
            all.entry(name.clone()).or_default().insert("token".to_owned(), value);
        }
        all
    };
    let mut values = by_name(Subject::User, &logins(old, new, false), &logins(new, old, true));
    values.extend(old.rules().symmetric_difference(new.rules()).map(|rule| {
        Value::presence(
            Subject::Acl,
            &rule.principal,
            format!("ACL \"{rule}\""),
            new.rules().contains(rule),
        )
    }));
    values.extend(old.revoked().symmetric_difference(new.revoked()).map(|one| {
        let (name, what) = match one {
            Revoked::Serial(serial) => (serial, "revocation of this serial number"),
            Revoked::Role(subject) => (subject, "revocation of the role in its certificate"),
        };
        Value::presence(Subject::User, name, what.to_owned(), new.revoked().contains(one))
    }));
    values
}

fn of_schemas(old: &Schemas, new: &Schemas) -> Vec<Value> {
    let mut values = Vec::new();
    let of = Subject::Schema;
    new.versions().diff(old.versions(), Version::eq, &mut |place, _| {
        let shown =
            |it: &Version| format!("id {}{}", it.id, if it.is_deleted { ", deleted" } else { "" });
        let [old, new] = [old, new].map(|all| all.versions().get(place).map(shown));
        let name = place.0.to_string();
        let key = format!("schema version {}", place.1);
        values.extend((old != new).then_some(Value { of, name, key, old, new }));
    });
    new.settings().diff(old.settings(), Arc::eq, &mut |scope, _| {
        let [was, is] =
            [old, new].map(|all| all.settings().get(scope).cloned().unwrap_or_default());
        values.extend(Value::between(
            of,
            if scope.is_empty() { "registry" } else { scope },
            &was,
            &is,
        ));
    });
    values
}
