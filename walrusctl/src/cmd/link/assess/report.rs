//! The result of `link assess`: its findings, the estimate of the copy, and its text. No I/O.

use std::{collections::BTreeSet, time::Duration};

use serde::Serialize;
use walrus_admin_api::{
    Kind, definition::Definition, finding::count, link::SiteComparison, printable, topic::listed,
};
use walrus_kafka_client::{Config, Error, Topic};
use walrus_types::limits::PARTITIONS_MAX;

use super::advice::{self, Advice, Class};
use crate::{
    cmd::link::compare,
    failure::{Exit, Failure},
    out::{age, bytes, sections},
};

/// What a move from a cluster takes.
#[derive(Debug, Default, Serialize)]
pub(super) struct Assessment {
    /// The id of the source.
    cluster: String,
    topics: Vec<TopicSize>,
    groups: Vec<String>,
    /// No two findings have the same message.
    findings: Vec<Finding>,
    /// Sets of topics that have to move at the same time, because groups or transactions join them.
    /// No topic is in two sets.
    together: Vec<BTreeSet<String>>,
    /// The bytes per second that the link would copy.
    rate: u64,
    /// The time to copy all topics. `None` if a size is not known, or producers write more than
    /// `rate`.
    copy_ms: Option<u64>,
    /// How a Walrus cluster differs from the source, with `--compare`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comparison: Option<SiteComparison>,
}

impl Kind for Assessment {
    const KIND: &'static str = "LinkAssessment";
}

/// One advice, and all that it applies to.
#[derive(Debug, Serialize)]
struct Finding {
    class: Class,
    /// The names of topics, groups or configs. There is at least one.
    subjects: Vec<String>,
    message: String,
    remedy: String,
}

/// How large a topic is, and how fast it grows.
#[derive(Debug, Serialize)]
pub(super) struct TopicSize {
    topic: String,
    partitions: usize,
    replicas: usize,
    /// The bytes of one replica of each partition. `None` if the source has not shown them. For a
    /// tiered topic they are an estimate.
    bytes: Option<u64>,
    bytes_per_s: u64,
    /// Otherwise `bytes_per_s` is 0, and means nothing.
    #[serde(skip)]
    is_rate_known: bool,
    /// `None` if the topic does not delete records by their age.
    retention_ms: Option<u64>,
}

/// The offsets that a topic has got while it was watched, as sums over its partitions.
#[derive(Debug, Clone, Copy)]
pub(super) struct Growth {
    pub offsets_before: u64,
    pub offsets_added: u64,
    pub within: Duration,
}

impl TopicSize {
    pub(super) fn new(
        topic: &Topic,
        bytes: Option<u64>,
        growth: Option<Growth>,
        configs: &[Config],
    ) -> Self {
        // The rate is derived from the size, so it is known only if the size is.
        let bytes_per_s = growth.zip(bytes).map(|(growth, bytes)| growth.bytes_per_s(bytes));
        Self {
            topic: topic.name.clone(),
            partitions: topic.partitions.len(),
            replicas: topic.replication_factor().unwrap_or(1),
            bytes,
            bytes_per_s: bytes_per_s.unwrap_or(0),
            is_rate_known: bytes_per_s.is_some(),
            retention_ms: retention_ms(configs),
        }
    }

    fn bytes_of_all_replicas(&self) -> Option<u64> {
        Some(self.bytes?.saturating_mul(self.replicas as u64))
    }

    fn known_bytes_per_s(&self) -> Option<u64> {
        self.is_rate_known.then_some(self.bytes_per_s)
    }
}

impl Growth {
    /// Estimates the rate by taking new records to be as large as those in `bytes_before`.
    fn bytes_per_s(self, bytes_before: u64) -> u64 {
        let bytes_added = u128::from(bytes_before) * u128::from(self.offsets_added)
            / u128::from(self.offsets_before.max(1));
        let rate = bytes_added.saturating_mul(1_000) / self.within.as_millis().max(1);
        rate.try_into().unwrap_or(u64::MAX)
    }
}

fn retention_ms(configs: &[Config]) -> Option<u64> {
    let value_of = |name: &str| configs.iter().find(|config| config.name == name)?.value.as_deref();
    if !value_of("cleanup.policy")?.contains("delete") {
        return None;
    }
    // The value -1, which keeps records for ever, does not parse as unsigned.
    value_of("retention.ms")?.parse().ok()
}

impl Assessment {
    pub(super) fn new(cluster: String, rate: u64) -> Self {
        Self { cluster, rate, ..Self::default() }
    }

    /// Adds a finding. Subjects with the same message share one, so that the report stays short.
    pub(super) fn add(&mut self, subject: &str, advice: Advice) {
        let Advice { class, message, remedy } = advice;
        let subject = subject.to_owned();
        match self.findings.iter_mut().find(|finding| finding.message == message) {
            Some(finding) => finding.subjects.push(subject),
            None => self.findings.push(Finding { class, subjects: vec![subject], message, remedy }),
        }
    }

    /// Returns what the source has responded. An error becomes a finding, which after a denial
    /// names the `permission` that the request needs.
    pub(super) fn seen<T>(
        &mut self,
        subject: &str,
        permission: &str,
        response: Result<T, Error>,
    ) -> Option<T> {
        if let Err(why) = &response {
            self.add(subject, advice::on_failure(why, permission));
        }
        response.ok()
    }

    pub(super) fn add_topic(&mut self, size: TopicSize) {
        self.topics.push(size);
    }

    pub(super) fn add_group(&mut self, name: String) {
        self.groups.push(name);
    }

    /// Adds the findings for the ACLs, the quotas and the users of the source.
    pub(super) fn add_access(&mut self, access: &Definition) {
        for what in &access.left_out {
            self.add("not copied", Advice::changes(what, "see docs/security.md"));
        }
        for user in access.users.keys() {
            let message = "passwords cannot be read from Kafka";
            self.add(user, Advice::changes(message, "walrusctl user create"));
        }
        if !access.acls.is_empty() || !access.quotas.is_empty() {
            let acls = count(access.acls.len(), "ACL");
            let quotas = count(access.quotas.len(), "quota");
            let advice =
                Advice::changes("they are copied on request", "walrusctl link copy-access");
            self.add(&format!("{acls} and {quotas}"), advice);
        }
    }

    /// Notes that one group or one transactional producer uses all these topics. Sets that share a
    /// topic become one.
    pub(super) fn move_together(&mut self, mut topics: BTreeSet<String>) {
        if topics.len() < 2 {
            return;
        }
        let overlapping: Vec<_> =
            self.together.extract_if(.., |other| !other.is_disjoint(&topics)).collect();
        topics.extend(overlapping.into_iter().flatten());
        self.together.push(topics);
    }

    /// Adds what follows from all topics together. `log_directories` is the greatest number that a
    /// broker has.
    pub(super) fn finish(&mut self, log_directories: usize) {
        if self.topics.is_empty() {
            let remedy = "check --topics, and Describe on the topics";
            self.add("topics", Advice::not_seen("none was found", remedy));
        }
        let partitions: usize = self.topics.iter().map(|topic| topic.partitions).sum();
        if partitions > PARTITIONS_MAX {
            let message = format!("it can have {PARTITIONS_MAX} partitions at most");
            self.add("cluster", Advice::blocks(message, "use several clusters"));
        }
        if log_directories > 1 {
            let message = format!("they have up to {log_directories} log directories");
            self.add("brokers", Advice::changes(message, "see docs/disks.md"));
        }
        self.estimate_copy();
        self.check_retention();
    }

    /// The link has to copy new records too, so only the rest of its rate serves the old ones.
    fn estimate_copy(&mut self) {
        let written_per_s = self.sum(|topic| Some(topic.bytes_per_s)).unwrap_or(0);
        let spare_per_s = self.rate.saturating_sub(written_per_s);
        if spare_per_s == 0 {
            let message = "they write more than the link would copy";
            self.add("producers", Advice::blocks(message, "plan with a higher --rate"));
            return;
        }
        let bytes = self.sum(|topic| topic.bytes);
        self.copy_ms = bytes.map(|bytes| bytes.saturating_mul(1_000) / spare_per_s);
    }

    /// Finds the topics whose records the source may delete before they are copied.
    fn check_retention(&mut self) {
        let Some(copy_ms) = self.copy_ms else { return };
        let mut too_short = Vec::new();
        for topic in &self.topics {
            if topic.retention_ms.is_some_and(|retention_ms| retention_ms < copy_ms) {
                too_short.push(topic.topic.clone());
            }
        }
        for topic in too_short {
            let message = "retention is shorter than the time to copy";
            self.add(&topic, Advice::changes(message, "raise retention.ms, or copy it first"));
        }
    }

    /// The sum of a figure over all topics. `None` if it is not known for one of them.
    fn sum(&self, figure: impl Fn(&TopicSize) -> Option<u64>) -> Option<u64> {
        let mut sum = 0_u64;
        for topic in &self.topics {
            sum = sum.saturating_add(figure(topic)?);
        }
        Some(sum)
    }

    /// Fails with the first finding that blocks the move, or else with the first that was not seen.
    pub(super) fn verdict(&self) -> Result<(), Failure> {
        if let Some(finding) = self.findings_of(Class::Blocks).next() {
            return Err(finding.failure(Exit::Refused, "the move is blocked"));
        }
        if let Some(finding) = self.findings_of(Class::NotSeen).next() {
            return Err(finding.failure(Exit::NotProven, "not all was seen"));
        }
        Ok(())
    }

    pub(super) fn text(&self) -> String {
        let lines = |class| self.findings_of(class).map(Finding::line).collect::<Vec<_>>();
        let together: Vec<String> =
            self.together.iter().map(|topics| Vec::from_iter(topics.clone()).join(", ")).collect();
        let differences: Vec<String> = match &self.comparison {
            Some(comparison) => compare::text(comparison).lines().map(str::to_owned).collect(),
            None => Vec::new(),
        };
        let sections = sections(&[
            ("Blocks", &lines(Class::Blocks)),
            ("Changes", &lines(Class::Changes)),
            ("Not seen", &lines(Class::NotSeen)),
            ("Size", &self.size_lines()),
            ("Move together", &together),
            ("Differences", &differences),
        ]);
        format!(
            "cluster {}: {} and {} that this user may describe\n{sections}",
            printable(&self.cluster),
            count(self.topics.len(), "topic"),
            count(self.groups.len(), "group"),
        )
    }

    fn size_lines(&self) -> [String; 4] {
        let shown = |figure: Option<String>| figure.unwrap_or_else(|| "not known".to_owned());
        let records = shown(self.sum(|topic| topic.bytes).map(bytes));
        let disks = shown(self.sum(TopicSize::bytes_of_all_replicas).map(bytes));
        let written = shown(self.sum(TopicSize::known_bytes_per_s).map(bytes));
        let time = shown(self.copy_ms.map(age));
        [
            format!("records: {records}"),
            format!("disks, with as many replicas: {disks}"),
            format!("written per second: {written}"),
            format!("time to copy at {}/s: {time}", bytes(self.rate)),
        ]
    }

    fn findings_of(&self, class: Class) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(move |finding| finding.class == class)
    }
}

impl Finding {
    fn line(&self) -> String {
        let subjects = listed(self.subjects.iter().cloned(), "");
        format!("{subjects}: {}; {}", self.message, self.remedy)
    }

    fn failure(&self, exit: Exit, what: &str) -> Failure {
        let why = format!("{}: {}", self.subjects[0], self.message);
        Failure::new(exit, what, why).next(&self.remedy)
    }
}
