//! The verdict of the cluster as lines. The console adds only whether it knows that verdict now.

use std::sync::Arc;

use walrus_admin_api::{
    cluster::{Affected, ClusterStatus, Segments},
    finding::count,
    health::{ClusterHealth, Finding, Severity},
    snapshot::{NodeEntry, Snapshot},
};
use walrus_diagnosis::health;
use walrus_types::UptimeMs;

use super::{Link, Model, change::Level, figures::Figures};

/// A line of the verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    pub level: Level,
    pub text: String,
    pub finding: Option<Finding>,
}

impl Fact {
    /// Its text, with the why and the since of its finding.
    pub fn one_line(&self) -> String {
        self.finding.as_ref().map_or_else(|| self.text.clone(), Finding::one_line)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthSummary {
    /// The worst of the cluster and of its clients.
    pub level: Level,
    /// That of the cluster, or `UNKNOWN`.
    word: String,
    /// Whether the nodes and the partitions are in order, whatever their clients do.
    is_healthy: bool,
    /// The findings, then the troubles. Never empty.
    pub facts: Vec<Fact>,
    troubles: usize,
}

const UNKNOWN: &str = "UNKNOWN";

impl HealthSummary {
    /// Whether it rests on current data.
    pub fn is_known(&self) -> bool {
        self.word != UNKNOWN
    }

    /// One or two words for a header. They say OK only if no client is in trouble either.
    pub fn headline(&self) -> String {
        if self.is_healthy && self.troubles > 0 {
            count(self.troubles, "problem")
        } else {
            self.word.clone()
        }
    }

    /// The title above the facts.
    pub fn title(&self) -> String {
        let problems = count(self.troubles, "problem");
        match self.troubles {
            0 => self.word.clone(),
            _ if self.is_healthy => format!("{problems} to look at; the cluster is {}", self.word),
            _ => format!("{}, with {problems} to look at", self.word),
        }
    }
}

pub const fn level(severity: Severity) -> Level {
    match severity {
        Severity::Note => Level::Info,
        Severity::Warning => Level::Warn,
        Severity::Critical => Level::Error,
    }
}

pub fn verdict(model: &Model, now: UptimeMs) -> HealthSummary {
    let unknown = |level, text: String| HealthSummary {
        level,
        word: UNKNOWN.to_owned(),
        is_healthy: false,
        facts: vec![Fact { level, text, finding: None }],
        troubles: 0,
    };
    let snapshot = match (&model.link, model.seen()) {
        (Link::Lost { why, .. }, Some(Snapshot { observed: Some(_), .. })) => {
            return unknown(Level::Error, format!("the brokers cannot be asked: {why}"));
        }
        (Link::Lost { why, .. }, _) => {
            return unknown(Level::Error, format!("no node responds: {why}"));
        }
        (_, None) => return unknown(Level::Warn, "no response yet".to_owned()),
        _ if model.is_stale(now) => return unknown(Level::Warn, "the data is stale".to_owned()),
        (_, Some(Snapshot { observed: Some(_), health: None, .. })) => {
            return unknown(Level::Warn, "the first round of requests is under way".to_owned());
        }
        (_, Some(snapshot)) => snapshot,
    };
    let health =
        snapshot.health.clone().unwrap_or_else(|| Arc::new(judged(snapshot, &model.figures)));
    let fact = |reported: &Finding| Fact {
        level: level(reported.severity),
        text: reported.message.clone(),
        finding: Some(reported.clone()),
    };
    let mut facts: Vec<Fact> = health.findings.iter().map(fact).collect();
    let level = facts.iter().map(|fact| fact.level).max().unwrap_or(Level::Info);
    if facts.is_empty() {
        let text = match snapshot.observed {
            Some(_) => "all brokers run, all visible partitions have leaders and are in sync",
            None => "all nodes run, all partitions have leaders and replicas",
        };
        facts.push(Fact { level, text: text.to_owned(), finding: None });
    }
    facts.extend(health.troubles.iter().map(fact));
    // A note is among the troubles only if somebody waits or falls behind, which is never green.
    let troubles = health.troubles.iter().map(|trouble| self::level(trouble.severity));
    HealthSummary {
        level: troubles.fold(level, |worst, own| worst.max(own).max(Level::Warn)),
        word: health.verdict.to_string(),
        is_healthy: level == Level::Info,
        facts,
        troubles: health.troubles.len(),
    }
}

/// The same rules, for nodes and recordings of versions that send no verdict, and for the demo.
pub fn judged(snapshot: &Snapshot, figures: &Figures) -> ClusterHealth {
    let status = ClusterStatus {
        cluster: snapshot.cluster.clone(),
        name: snapshot.name.clone(),
        answered_by: snapshot.answered_by,
        metadata_version: snapshot.metadata_version,
        group: snapshot.group.clone(),
        topics: snapshot.topics.len() as u64,
        partitions: figures.partitions,
        segments: Segments {
            leaderless: figures.leaderless,
            below_target: figures.narrow,
            ..Segments::default()
        },
        affected: Affected::default(),
        nodes: snapshot.nodes.iter().map(|entry| entry.node.clone()).collect(),
        feature_level: u16::MAX,
    };
    health::judge(&status, snapshot.nodes.iter().filter_map(NodeEntry::check).collect())
}
