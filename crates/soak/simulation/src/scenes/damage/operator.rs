//! An operator who does nothing but read health and the last words of nodes, and run what they name.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::time::sleep;
use walrus_admin_api::health::{Finding, Severity};
use walrus_metadata::Cut;

use super::{judge::Shown, remedies::Remedy, strikes::Striker};
use crate::{
    census,
    operator::{act::eventually, quarantine},
    outcome::{Failure, Rule},
    scenes::site::is_ready,
};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Walrus gets this time to do without a command that it names.
const PATIENCE: Duration = Duration::from_secs(20);
/// A trouble that lasts this long after the last strike or command is a dead end.
const TROUBLE_MAX: Duration = Duration::from_secs(75);
/// More commands than this lead in a circle.
const COMMANDS_MAX: u32 = 12;
/// These findings tell of the past, and stay when all is well again.
const LASTING: [&str; 4] = ["loss", "records_lost", "producer_state_lost", QUARANTINED];
const QUARANTINED: &str = "records_quarantined";
/// These findings report that records are lost, or can be read nowhere.
const OF_LOSS: [&str; 3] = ["loss", "records_lost", "segment_damaged"];

pub(super) struct Operator<'a> {
    striker: &'a Striker<'a>,
    /// The strikes have ended, so the operator may act.
    has_begun: Cell<bool>,
    may_lack_topic: Cell<bool>,
    seen: RefCell<Seen>,
}

#[derive(Default)]
struct Seen {
    /// What is wrong now, one line each.
    troubles: Vec<String>,
    /// The findings of the last look.
    findings: Vec<Finding>,
    /// The codes of all looks.
    codes: BTreeSet<String>,
    cuts: Vec<(i32, Cut)>,
    with_cuts: BTreeSet<String>,
    compacted_to: BTreeMap<i32, i64>,
    commands: Vec<String>,
    is_recovered: bool,
    /// A finding has named `segment give-up` for the scene's topic, so it has reported that loss.
    has_given_up: bool,
    sealed_by_force: BTreeSet<String>,
    was_impatient: bool,
}

impl<'a> Operator<'a> {
    pub(super) fn new(striker: &'a Striker<'a>) -> Self {
        Self {
            striker,
            has_begun: Cell::new(false),
            may_lack_topic: Cell::new(false),
            seen: RefCell::default(),
        }
    }

    pub(super) fn begin(&self) {
        self.has_begun.set(true);
    }

    /// Returns only if a rule is broken.
    pub(super) async fn watch(&self) -> Failure {
        let run = &self.striker.site.run;
        let mut named_since: BTreeMap<Remedy, Duration> = BTreeMap::new();
        let mut well_at = run.now();
        let mut commands = 0;
        loop {
            sleep(LOOK_EVERY).await;
            let named = Box::pin(self.look()).await;
            let now = run.now();
            if !self.has_begun.get() || self.seen.borrow().troubles.is_empty() {
                well_at = now;
                named_since.clear();
            }
            named_since.retain(|remedy, _| named.contains(remedy));
            for remedy in named {
                named_since.entry(remedy).or_insert(now);
            }
            let mut due = named_since.iter().filter(|(_, since)| now >= **since + PATIENCE);
            let Some(remedy) = due.next().map(|(remedy, _)| remedy.clone()) else {
                if now >= well_at + TROUBLE_MAX {
                    let what =
                        format!("for {TROUBLE_MAX:?} nothing has healed, and no command helps");
                    return self.explain(Rule::Healing.broken(what));
                }
                continue;
            };
            commands += 1;
            if commands > COMMANDS_MAX {
                return self
                    .explain(Rule::Healing.broken("the commands of the findings do not help"));
            }
            if let Err(failure) = Box::pin(self.apply(&remedy)).await {
                return self.explain(failure);
            }
            named_since.remove(&remedy);
            well_at = run.now();
        }
    }

    async fn apply(&self, remedy: &Remedy) -> Result<(), Failure> {
        let site = self.striker.site;
        if self.striker.lacks_a_node.get() {
            self.seen.borrow_mut().was_impatient = true;
        } else if let Some(why) = self.why_needless(remedy) {
            return Err(Rule::Healing.broken(format!("{why}, but health asks for {remedy:?}")));
        }
        tracing::info!(?remedy, "the operator runs what a finding names");
        // A judgement may see the cut before the command has returned.
        let sealed_before = self.seen.borrow().sealed_by_force.clone();
        if let Remedy::UnsafeSeal { topic, partition } = remedy {
            self.seen.borrow_mut().sealed_by_force.insert(format!("{topic}/{partition}"));
        }
        if matches!(remedy, Remedy::GiveUp { topic, .. } if *topic == site.topic.name) {
            self.seen.borrow_mut().has_given_up = true;
        }
        let result = remedy.apply(site).await;
        if result.is_err() {
            self.seen.borrow_mut().sealed_by_force = sealed_before;
        }
        let line = format!("{remedy:?}: {result:?}");
        if result.is_err() && self.seen.borrow().commands.last() == Some(&line) {
            return Err(Rule::Healing.broken("the command that a finding names is rejected twice"));
        }
        if *remedy == Remedy::Recover && result.is_ok() {
            self.seen.borrow_mut().is_recovered = true;
            self.may_lack_topic.set(true);
        }
        site.run.count(&format!("damage: commands `{}`", remedy.name()), 1);
        self.seen.borrow_mut().commands.push(line);
        Ok(())
    }

    /// Why Walrus has to do without this command.
    fn why_needless(&self, remedy: &Remedy) -> Option<&'static str> {
        let model = self.striker.model.borrow();
        match remedy {
            // A disk without an identity is a new one, and only an operator can say whose place it takes.
            Remedy::ReplaceNode(_) => None,
            // The lists may have had evidence of a loss, so a node does not drop them by itself.
            Remedy::RemoveDiskLists(_) => None,
            Remedy::UnsafeSeal { .. } if model.may_lack_votes() => None,
            _ if model.must_heal_itself() => Some("an intact replica is left"),
            Remedy::GiveUp { topic, .. } if *topic != self.striker.site.topic.name => {
                model.is_only_in_place().then_some("a node gives up damage in an internal topic")
            }
            _ => None,
        }
    }

    /// Notes what the cluster shows, and returns the commands that it names.
    async fn look(&self) -> BTreeSet<Remedy> {
        let site = self.striker.site;
        let mut troubles = Vec::new();
        let mut named = BTreeSet::new();
        let mut findings = Vec::new();
        match site.cluster.admin().health().await {
            Ok(health) => findings = health.findings,
            Err(why) => {
                named.extend(Remedy::named_in(&why.to_string()));
                troubles.push(format!("health: {why}"));
            }
        }
        let has_quorum = troubles.is_empty();
        findings.retain(|finding| finding.severity > Severity::Note);
        for finding in findings.iter().filter(|finding| !LASTING.contains(&finding.code.as_str())) {
            let text = serde_json::to_string(finding).expect("a finding is plain data");
            named.extend(Remedy::named_in(&text));
            troubles.push(text);
        }
        for node in site.cluster.nodes() {
            if !is_ready(&node).await {
                let error = node.last_error().unwrap_or_default();
                named.extend(Remedy::for_node(node.id, &error, has_quorum));
                troubles.push(format!("{} does not serve: {error}", node.id));
            }
        }
        // The runbook gives up the records that only a lost node had before it removes that node.
        if named
            .iter()
            .any(|remedy| matches!(remedy, Remedy::GiveUp { .. } | Remedy::UnsafeSeal { .. }))
        {
            named.retain(|remedy| !matches!(remedy, Remedy::ReplaceNode(_)));
        }
        self.note_cuts().await;
        if self.may_lack_topic.get() && troubles.is_empty() {
            // A recovery may have lost the topic, and its application needs one. The bucket may be lost too.
            let mut topic = site.topic.clone();
            topic
                .config
                .retain(|name, _| name != "remote.storage.enable" && !name.starts_with("local."));
            let created = Box::pin(site.cluster.try_create(&topic)).await;
            self.may_lack_topic.set(created.is_err());
        }
        let mut seen = self.seen.borrow_mut();
        if seen.troubles != troubles {
            tracing::info!(?troubles, "the operator sees a change");
        }
        seen.codes.extend(findings.iter().map(|finding| finding.code.clone()));
        seen.findings = findings;
        seen.troubles = troubles;
        named
    }

    /// Compaction removes a cut from the chain.
    async fn note_cuts(&self) {
        let site = self.striker.site;
        let Ok(metadata) = site.metadata().await else { return };
        let mut seen = self.seen.borrow_mut();
        for topic in metadata.topics() {
            for (index, chain) in topic.partitions() {
                let cuts = chain.cuts();
                if !cuts.is_empty() {
                    seen.with_cuts.insert(format!("{}/{index}", topic.name));
                }
                if *topic.name != *site.topic.name {
                    continue;
                }
                seen.compacted_to.insert(index.0, chain.cleaned().to.0);
                for cut in cuts.into_iter().map(|cut| (index.0, cut)) {
                    if !seen.cuts.contains(&cut) {
                        seen.cuts.push(cut);
                    }
                }
            }
        }
        self.striker.metadata.replace(metadata);
    }

    pub(super) async fn all_serve(&self) -> Result<(), String> {
        for node in self.striker.site.cluster.nodes() {
            if !is_ready(&node).await {
                return Err(format!("{} does not", node.id));
            }
        }
        Ok(())
    }

    /// Waits until health has only findings about the past. Returns all that it has reported.
    pub(super) async fn settled(&self) -> Result<Shown, Failure> {
        let site = self.striker.site;
        let attempt = async || {
            self.look().await;
            self.seen.borrow().troubles.first().cloned().map_or(Ok(()), Err)?;
            self.quarantined().await
        };
        let quarantined =
            eventually(&site.run, Rule::Healing, "health has no current trouble", attempt).await?;
        let seen = self.seen.borrow();
        let has_finding =
            seen.has_given_up || OF_LOSS.iter().any(|code| seen.codes.contains(*code));
        Ok(Shown {
            quarantined,
            cuts: seen.cuts.clone(),
            with_cuts: seen.with_cuts.clone(),
            compacted_to: seen.compacted_to.clone(),
            was_impatient: seen.was_impatient,
            has_finding,
            is_recovered: seen.is_recovered,
            sealed_by_force: seen.sealed_by_force.clone(),
            topic: site.topic.name.clone(),
            ..Shown::default()
        })
    }

    /// The records in the entries that the quarantine lists. Health has to name their nodes.
    async fn quarantined(&self) -> Result<BTreeSet<(i64, u32)>, String> {
        let cluster = &self.striker.site.cluster;
        let mut records = BTreeSet::new();
        for (id, entry) in quarantine::entries(cluster).await? {
            let is_about_it = |finding: &Finding| {
                finding.code == QUARANTINED && finding.subject == id.to_string()
            };
            if !self.seen.borrow().findings.iter().any(is_about_it) {
                return Err(format!("health does not name the quarantine of {id}"));
            }
            let Some(node) = cluster.node(id) else { continue };
            for found in census::in_files(&node, |path| path.ends_with(&entry.file)) {
                records.extend(found.marks.iter().map(|mark| (mark.offset, mark.value_crc)));
            }
        }
        Ok(records)
    }

    /// Adds what the operator knows to the message of a failure.
    pub(super) fn explain(&self, failure: Failure) -> Failure {
        let seen = self.seen.borrow();
        let mut lines = vec![failure.what];
        lines.extend(seen.troubles.iter().map(|trouble| format!("  trouble: {trouble}")));
        lines.extend(seen.commands.iter().map(|command| format!("  command: {command}")));
        failure.rule.broken(lines.join("\n"))
    }
}
