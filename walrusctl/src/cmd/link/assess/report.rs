//! What the facts of a cluster mean for a move. No I/O.

use std::{collections::BTreeSet, time::Duration};

use serde::Serialize;
use walrus_admin_api::{Kind, definition::Definition, finding::count, printable, topic::listed};
use walrus_config::topic::{
    self,
    copied::{Copied, is_copied},
};
use walrus_kafka_client::{Config, Error, Topic};
use walrus_types::limits::{BATCH_BYTES_MAX, PARTITIONS_MAX, TOPIC_PARTITIONS_MAX};

use crate::{
    failure::{Exit, Failure},
    out::{age, bytes, sections},
};

#[derive(Debug, Default, Serialize)]
pub(super) struct Assessment {
    pub cluster: String,
    pub topics: Vec<Size>,
    pub groups: Vec<String>,
    pub findings: Vec<Finding>,
    /// Topics that groups or transactions join.
    pub together: Vec<BTreeSet<String>>,
    /// Bytes per second.
    pub rate: u64,
    /// Missing if a size is not known, or producers write more than `rate`.
    pub copy_ms: Option<u64>,
}

impl Kind for Assessment {
    const KIND: &'static str = "LinkAssessment";
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Class {
    Blocks,
    Changes,
    NotSeen,
}

#[derive(Debug, Serialize)]
pub(super) struct Finding {
    class: Class,
    subjects: Vec<String>,
    message: String,
    remedy: String,
}

#[derive(Debug, Serialize)]
pub(super) struct Size {
    topic: String,
    partitions: usize,
    replicas: usize,
    /// Of one replica.
    bytes: Option<u64>,
    bytes_per_s: u64,
    retention_ms: Option<u64>,
}

impl Size {
    pub(super) fn new(
        topic: &Topic,
        bytes: Option<u64>,
        offsets: u64,
        (grown, within): (u64, Duration),
    ) -> Self {
        let written =
            u128::from(bytes.unwrap_or(0)) * u128::from(grown) / u128::from(offsets.max(1));
        Self {
            topic: topic.name.clone(),
            partitions: topic.partitions.len(),
            replicas: topic.partitions.first().map_or(1, |it| it.replicas.len()),
            bytes,
            bytes_per_s: (written.saturating_mul(1_000) / within.as_millis().max(1))
                .try_into()
                .unwrap_or(u64::MAX),
            retention_ms: None,
        }
    }
}

impl Assessment {
    pub(super) fn add(&mut self, class: Class, subject: &str, message: &str, remedy: &str) {
        match self.findings.iter_mut().find(|it| it.message == message) {
            Some(same) => same.subjects.push(subject.to_owned()),
            None => self.findings.push(Finding {
                class,
                subjects: vec![subject.to_owned()],
                message: message.to_owned(),
                remedy: remedy.to_owned(),
            }),
        }
    }

    /// The answer, or a finding that there was none.
    pub(super) fn seen<T>(
        &mut self,
        subject: &str,
        right: &str,
        answer: Result<T, Error>,
    ) -> Option<T> {
        answer
            .map_err(|why| {
                self.add(Class::NotSeen, subject, &why.to_string(), &format!("this takes {right}"));
            })
            .ok()
    }

    pub(super) fn topic(&mut self, mut size: Size, configs: &[Config]) {
        let name = size.topic.clone();
        let each = || configs.iter().filter_map(Config::parts);
        if i32::try_from(size.partitions).is_ok_and(|it| it > TOPIC_PARTITIONS_MAX) {
            self.add(
                Class::Blocks,
                &name,
                &format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most"),
                "leave it out",
            );
        }
        let mut changes =
            |message: &str, remedy: &str| self.add(Class::Changes, &name, message, remedy);
        Copied::of(each())
            .refused
            .iter()
            .for_each(|why| changes(why, "the mirror does without this config"));
        for (key, value, is_set) in each() {
            let says = |what| format!("{key}={value} {what}");
            match key {
                "retention.ms"
                    if each()
                        .any(|(key, it, _)| key == "cleanup.policy" && it.contains("delete")) =>
                {
                    size.retention_ms = value.parse().ok();
                }
                "compression.type" if value != "producer" => {
                    changes(&says("has no effect"), "set compression.type in the producers");
                }
                "max.message.bytes"
                    if value.parse().is_ok_and(|it: usize| it > BATCH_BYTES_MAX) =>
                {
                    changes(&says("is above 32 MiB"), "a larger batch stops its mirror");
                }
                "remote.storage.enable" if value == "true" => changes(
                    "it is tiered, and only its local size was counted",
                    "add a bucket, and set this config on the mirror",
                ),
                "min.insync.replicas" if value != "1" => {
                    changes(&says("is not copied"), "set it on the mirror, or for the cluster");
                }
                _ if is_set && !is_copied(key) => {
                    changes(&says("is not copied"), "see docs/topic-configs.md");
                }
                _ if is_set && topic::entry(key).is_some_and(topic::Entry::is_kept) => {
                    changes(&says("has no effect"), "see docs/topic-configs.md");
                }
                _ => {}
            }
        }
        if name == "_schemas" {
            changes(
                "a schema registry writes it",
                "copy its schemas with --registry URL; or promote it, and point the registry at Walrus",
            );
        }
        self.topics.push(size);
    }

    pub(super) fn broker_config(&mut self, Config { name, value, .. }: &Config) {
        let value = value.as_deref().unwrap_or_default();
        let is_own = !value.is_empty()
            && !value.starts_with("org.apache.kafka.")
            && !value.starts_with("kafka.");
        if name.ends_with("sasl.enabled.mechanisms") && value.contains("GSSAPI") {
            self.add(
                Class::Blocks,
                name,
                "Walrus has no Kerberos",
                "move its clients to SCRAM, OAUTHBEARER or certificates",
            );
        } else if name.starts_with("delegation.token.") && name.ends_with(".key") {
            self.add(
                Class::Blocks,
                name,
                "Walrus has no delegation tokens",
                "move their clients to SCRAM or OAUTHBEARER",
            );
        } else if is_own && (name.ends_with(".class.name") || name.ends_with(".class")) {
            self.add(
                Class::Changes,
                name,
                "Walrus runs no Java classes",
                "use ACLs, quotas and the logins of docs/security.md",
            );
        }
    }

    pub(super) fn access(&mut self, theirs: &Definition) {
        theirs
            .left_out
            .iter()
            .for_each(|what| self.add(Class::Changes, "not copied", what, "see docs/security.md"));
        theirs.users.keys().for_each(|user| {
            self.add(
                Class::Changes,
                user,
                "passwords cannot be read from Kafka",
                "walrusctl user create",
            );
        });
        if !theirs.acls.is_empty() || !theirs.quotas.is_empty() {
            let both = format!(
                "{} and {}",
                count(theirs.acls.len(), "ACL"),
                count(theirs.quotas.len(), "quota")
            );
            self.add(
                Class::Changes,
                &both,
                "they are copied on request",
                "walrusctl link copy-access",
            );
        }
    }

    fn sum(&self, of: impl Fn(&Size) -> Option<u64>) -> Option<u64> {
        self.topics.iter().try_fold(0, |sum, it| Some(of(it)?.saturating_add(sum)))
    }

    /// `sets` has the topics of each group and transactional producer.
    pub(super) fn finish(&mut self, sets: Vec<BTreeSet<String>>, folders: usize) {
        for mut set in sets.into_iter().filter(|it| it.len() > 1) {
            let joined: Vec<_> =
                self.together.extract_if(.., |other| !other.is_disjoint(&set)).collect();
            set.extend(joined.into_iter().flatten());
            self.together.push(set);
        }
        if self.topics.is_empty() {
            self.add(
                Class::NotSeen,
                "topics",
                "none was found",
                "check --topics, and Describe on the topics",
            );
        }
        if self.topics.iter().map(|it| it.partitions).sum::<usize>() > PARTITIONS_MAX {
            self.add(
                Class::Blocks,
                "cluster",
                &format!("it can have {PARTITIONS_MAX} partitions at most"),
                "use several clusters",
            );
        }
        if folders > 1 {
            self.add(
                Class::Changes,
                "brokers",
                &format!("they have up to {folders} log folders"),
                "see docs/several-disks.md",
            );
        }
        let spare = self.rate.saturating_sub(self.sum(|it| Some(it.bytes_per_s)).unwrap_or(0));
        if spare == 0 {
            self.add(
                Class::Blocks,
                "producers",
                "they write more than the link would copy",
                "plan with a higher --rate",
            );
        }
        self.copy_ms =
            self.sum(|it| it.bytes).and_then(|all| all.saturating_mul(1_000).checked_div(spare));
        let short = self
            .topics
            .iter()
            .filter(|it| it.retention_ms.is_some() && it.retention_ms < self.copy_ms);
        for name in short.map(|it| it.topic.clone()).collect::<Vec<_>>() {
            self.add(
                Class::Changes,
                &name,
                "retention is shorter than the time to copy",
                "raise retention.ms, or copy it first",
            );
        }
    }

    pub(super) fn text(&self) -> String {
        let lines = |class| -> Vec<String> {
            let of_class = self.findings.iter().filter(|it| it.class == class);
            of_class
                .map(|it| {
                    format!(
                        "{}: {}; {}",
                        listed(it.subjects.iter().cloned(), ""),
                        it.message,
                        it.remedy
                    )
                })
                .collect()
        };
        let known = |it: Option<String>| it.unwrap_or_else(|| "not known".to_owned());
        let size = [
            format!("records: {}", known(self.sum(|it| it.bytes).map(bytes))),
            format!(
                "disks, with as many replicas: {}",
                known(self.sum(|it| Some(it.bytes?.saturating_mul(it.replicas as u64))).map(bytes))
            ),
            format!(
                "written per second: {}",
                known(self.sum(|it| it.bytes.and(Some(it.bytes_per_s))).map(bytes))
            ),
            format!("time to copy at {}/s: {}", bytes(self.rate), known(self.copy_ms.map(age))),
        ];
        let together: Vec<_> =
            self.together.iter().map(|set| Vec::from_iter(set.clone()).join(", ")).collect();
        format!(
            "cluster {}: {} and {} that this user may describe\n{}",
            printable(&self.cluster),
            count(self.topics.len(), "topic"),
            count(self.groups.len(), "group"),
            sections(&[
                ("Blocks", &lines(Class::Blocks)),
                ("Changes", &lines(Class::Changes)),
                ("Not seen", &lines(Class::NotSeen)),
                ("Size", &size),
                ("Move together", &together)
            ])
        )
    }

    pub(super) fn verdict(&self) -> Result<(), Failure> {
        for (class, exit, what) in [
            (Class::Blocks, Exit::Refused, "the move is blocked"),
            (Class::NotSeen, Exit::NotProven, "not all was seen"),
        ] {
            if let Some(first) = self.findings.iter().find(|it| it.class == class) {
                return Err(Failure::new(
                    exit,
                    what,
                    format!("{}: {}", first.subjects[0], first.message),
                )
                .next(&first.remedy));
            }
        }
        Ok(())
    }
}
