//! Random sequences of switches, failovers, failbacks, resets and deletions at two real sites.
//!
//! After each step both sites have the same records, exactly one accepts new ones, and health has no
//! finding about topics. Between the steps a group works at either site: it skips no record, and
//! repeats none without a warning.

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{seeds, wait::eventually};
use walrus_tests::Node;
use walrus_types::chance::Chance;

use super::{
    PROMOTE, alarms,
    group::{Group, until_status_is_true},
    pair, until_values, write,
};
use crate::tool::{World, done, expect, say, until_said};

/// Each sequence has these steps, in an order that the seed chooses.
const STEPS: [Step; 8] = [
    Step::Switch,
    Step::Switch,
    Step::FailoverAndFailback,
    Step::FailoverAndFailback,
    Step::Outage,
    Step::Reset,
    Step::GroupDeletion,
    Step::TopicDeletion,
];
/// A group config that the queue `q` must find wherever the topic is written.
const QUEUE_CONFIG: &str = "share.delivery.count.limit";

#[derive(Debug, Clone, Copy)]
enum Step {
    Switch,
    FailoverAndFailback,
    /// One site is down for a moment.
    Outage,
    Reset,
    GroupDeletion,
    TopicDeletion,
}

/// Two sites, and what they must have.
struct Drill {
    chance: Chance,
    sites: [World; 2],
    /// The index of the site that writes the topic `t`.
    writer: usize,
    /// The values of `t`. The offset of each is its index.
    log: Vec<String>,
    /// The values that failovers have left behind, which failbacks must save.
    saved: Vec<String>,
    group: Group,
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn two_sites_survive_any_sequence_of_the_documented_commands() {
    seeds::each(2, |seed| play(seed).unwrap());
}

fn play(seed: u64) -> Result<()> {
    let mut drill = Drill {
        chance: Chance::seeded(seed),
        sites: pair()?,
        writer: 0,
        log: vec!["first".to_owned()],
        saved: Vec::new(),
        group: Group::default(),
    };
    done(drill.writer(), "config set --group q --yes share.auto.offset.reset=earliest")?;
    drill.work()?;
    let mut left = STEPS.to_vec();
    let mut played = Vec::new();
    while !left.is_empty() {
        let step = left.swap_remove(drill.chance.index(left.len()));
        played.push(step);
        drill.take(step).with_context(|| format!("in the last of {played:?}"))?;
        drill.check().with_context(|| format!("after {played:?}"))?;
        for _ in 0..drill.chance.between(1, 2) {
            drill.work().with_context(|| format!("the group, after {played:?}"))?;
        }
    }
    until_status_is_true(drill.nodes())
}

impl Drill {
    fn nodes(&self) -> [&Node; 2] {
        self.sites.each_ref().map(|site| &site.node)
    }

    fn writer(&self) -> &Node {
        &self.sites[self.writer].node
    }

    fn standby(&self) -> &Node {
        &self.sites[1 - self.writer].node
    }

    /// The link of the standby.
    fn link(&self) -> &'static str {
        ["from-a", "from-b"][self.writer]
    }

    fn end(&self) -> i64 {
        self.log.len().try_into().expect("the log is short")
    }

    fn append(&mut self) -> Result<()> {
        let value = format!("record {}", self.log.len());
        write(self.writer(), "t", &value)?;
        self.log.push(value);
        Ok(())
    }

    /// The group reads new records at a site that the seed chooses.
    fn work(&mut self) -> Result<()> {
        self.append()?;
        self.append()?;
        let at = self.chance.index(2);
        let end = self.end();
        self.group.work(self.sites.each_ref().map(|site| &site.node), at, end)
    }

    fn take(&mut self, step: Step) -> Result<()> {
        let nodes = self.sites.each_ref().map(|site| &site.node);
        match step {
            Step::Switch => self.switch(),
            Step::FailoverAndFailback => self.fail_over_and_back(),
            Step::Outage => self.outage(),
            Step::Reset => self.group.reset(nodes[self.chance.index(2)]),
            Step::GroupDeletion => self.group.delete([nodes[self.writer], nodes[1 - self.writer]]),
            Step::TopicDeletion => self.delete_topic(),
        }
    }

    fn switch(&mut self) -> Result<()> {
        let limit = self.chance.between(2, 99);
        done(self.writer(), &format!("config set --group q --yes {QUEUE_CONFIG}={limit}"))?;
        done(self.writer(), "consume t --queue q")?;
        until_said(self.standby(), "link status -o json", "\"group\": \"q\"")?;
        done(self.writer(), "link demote * --yes")?;
        done(self.standby(), PROMOTE)?;
        self.writer = 1 - self.writer;
        expect(self.writer(), "export", 0, &format!("{QUEUE_CONFIG}: {limit}"))
    }

    fn fail_over_and_back(&mut self) -> Result<()> {
        let old = self.writer;
        let link = self.link();
        let cut = self.end();
        // The pause stands for the lag of the link at the moment of the failure.
        done(self.standby(), &format!("link pause {link}"))?;
        until_said(self.standby(), "link status", "is paused")?;
        self.group.pause();
        let lost = format!("lost {}", self.saved.len());
        write(self.writer(), "t", &lost)?;
        self.saved.push(lost);
        if self.chance.one_in(2) {
            self.group.work(self.sites.each_ref().map(|site| &site.node), old, cut + 1)?;
        }
        self.sites[old].node.kill()?;

        done(self.standby(), &format!("link resume {link}"))?;
        expect(self.standby(), "link failover * --yes", 0, "read again")?;
        self.writer = 1 - old;
        self.group.fail_over(cut);
        self.append()?;

        self.sites[old].node.restart()?;
        eventually("the finding about two writers", || {
            let codes = [alarms(self.writer())?, alarms(self.standby())?].concat();
            ensure!(codes.iter().any(|code| code == "link_two_writers"), "there are {codes:?}");
            Ok(())
        })?;
        done(self.standby(), "link demote * --yes")?;
        done(self.standby(), "link rewind * --yes").map(drop)
    }

    fn outage(&mut self) -> Result<()> {
        let down = self.chance.index(2);
        self.sites[down].node.kill()?;
        if down != self.writer {
            self.append()?;
        }
        self.sites[down].node.restart()
    }

    /// A topic that is deleted at the writer does not come back from its mirror.
    fn delete_topic(&self) -> Result<()> {
        done(self.writer(), "topic create u --partitions 1")?;
        write(self.writer(), "u", "only")?;
        until_values(self.standby(), "u", &["only"])?;
        done(self.writer(), "topic delete u --yes")?;
        until_said(
            self.writer(),
            "link status",
            "u, which was deleted here and is a mirror there",
        )?;
        until_said(self.standby(), "link status", "source_gone")?;
        done(self.standby(), "topic delete u --yes")?;
        ensure!(say(self.writer(), "topic describe u", "")?.status != 0, "u has come back");
        Ok(())
    }

    fn check(&mut self) -> Result<()> {
        self.append()?;
        expect_rejection(self.standby())?;
        for node in self.nodes() {
            until_values(node, "t", &self.log)?;
            if !self.saved.is_empty() {
                until_values(node, "t.diverged", &self.saved)?;
            }
        }
        eventually("the end of the findings about topics", || {
            let mut codes = [alarms(self.writer())?, alarms(self.standby())?].concat();
            codes.retain(|code| code != "link_offsets_differ");
            ensure!(codes.is_empty(), "there are {codes:?}");
            Ok(())
        })?;
        // Half of the time the group continues before the links have compared it.
        if self.chance.one_in(2) { until_status_is_true(self.nodes()) } else { Ok(()) }
    }
}

fn expect_rejection(standby: &Node) -> Result<()> {
    let ran = say(standby, "produce t/0", "stray\n")?;
    ensure!(ran.status != 0 && ran.err.contains("mirror of link"), "the standby answers {ran:?}");
    Ok(())
}
