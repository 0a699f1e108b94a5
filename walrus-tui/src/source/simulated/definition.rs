//! What operators have configured in the simulated cluster.

use std::collections::BTreeMap;

use walrus_admin_api::{
    acl,
    definition::{Definition, Quota, QuotaEntity, SettingList, SettingValue, TopicDefinition},
    impact::NodeImpact,
    schema::{SchemaVersion, SubjectDefinition},
};
use walrus_types::NodeId;

use super::{Simulated, node_id};

/// Each setting with its name in Kafka and its default.
const SETTINGS: [(&str, &str, &str); 4] = [
    ("topics.auto-create", "auto.create.topics.enable", "true"),
    ("topics.partitions", "num.partitions", "1"),
    ("topics.retention-bytes", "log.retention.bytes", "-1"),
    ("topics.retention-ms", "log.retention.ms", "604800000"),
];
const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"order","type":"long"},{"name":"customer","type":"long"},{"name":"total","type":"double"}]}"#;

pub(super) fn at_start() -> Definition {
    let acls = [
        ("orders", "write,describe", "topic:orders"),
        ("billing", "read", "topic:orders"),
        ("billing", "read", "group:billing"),
    ];
    let rules =
        |(user, operations, resource)| acl::rules("allow", user, operations, &[resource], "*");
    let quota = Quota {
        entity: QuotaEntity { client_id: Some("clickstream".to_owned()), ..QuotaEntity::default() },
        limits: one("producer_byte_rate", "10485760"),
    };
    let version = SchemaVersion {
        version: 1,
        id: Some(1),
        format: "AVRO".to_owned(),
        schema: ORDER.to_owned(),
        ..SchemaVersion::default()
    };
    let subject = SubjectDefinition { config: BTreeMap::new(), versions: vec![version] };
    Definition {
        settings: one("topics.retention-ms", "7200000"),
        acls: acls.into_iter().flat_map(rules).flatten().collect(),
        quotas: vec![quota],
        schemas: [("orders-value".to_owned(), subject)].into(),
        ..Definition::default()
    }
}

fn one(key: &str, value: &str) -> BTreeMap<String, String> {
    [(key.to_owned(), value.to_owned())].into()
}

impl Simulated {
    pub(super) fn definition(&self) -> Definition {
        let mut definition = self.configured.clone();
        for topic in &self.topics {
            let defined = TopicDefinition {
                partitions: i32::try_from(topic.partitions.len()).ok(),
                replication_factor: Some(topic.replicas_target.into()),
                config: self.topic_configs(&topic.topic),
            };
            definition.topics.insert(topic.topic.clone(), defined);
        }
        definition
    }

    pub(super) fn topic_configs(&self, topic: &str) -> BTreeMap<String, String> {
        match self.configured.topics.get(topic) {
            Some(changed) => changed.config.clone(),
            None => one("min.insync.replicas", "2"),
        }
    }

    pub(super) fn settings(&self) -> SettingList {
        let mut items = Vec::new();
        for (key, kafka_name, default) in SETTINGS {
            let set = self.configured.settings.get(key);
            items.push(SettingValue {
                key: key.to_owned(),
                kafka_name: Some(kafka_name.to_owned()),
                value: set.map_or(default, String::as_str).to_owned(),
                source: if set.is_some() { "cluster" } else { "default" }.to_owned(),
                is_dynamic: true,
                after_restart: None,
                nodes: (0..self.nodes.len()).map(node_id).collect(),
            });
        }
        SettingList { items, missing: Vec::new() }
    }

    /// Only the metadata quorum is judged.
    pub(super) fn impact(&self, node: NodeId) -> NodeImpact {
        let stays = |at: &usize| node_id(*at) != node && self.nodes[*at].back_at_ms.is_none();
        let staying = (0..self.nodes.len()).filter(stays).count() as u64;
        let safe = staying > self.voters() / 2;
        let mut impact = NodeImpact { nodes: vec![node], safe, ..NodeImpact::default() };
        if safe {
            impact.notes.push(format!("the partitions that {node} leads continue at other nodes"));
        } else {
            impact.stops.push("the metadata quorum would have no majority".to_owned());
        }
        impact
    }
}
