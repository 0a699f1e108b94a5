//! The consumer group `g`, which reads the topic `t` at either of two sites, and what it must get.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use rdkafka::{
    ClientConfig, Message as _, Offset, TopicPartitionList,
    consumer::{BaseConsumer, CommitMode, Consumer as _},
};
use walrus_admin_api::link::{LinkGroup, LinkList};
use walrus_testing::wait::eventually;
use walrus_tests::{Node, offsets, raw::RawClient};

use crate::tool::{done, say};

/// What is true of the group, whatever the two clusters have stored.
#[derive(Debug, Default)]
pub(super) struct Group {
    /// The offset at which it should continue: that of its last commit, reset or deletion.
    position: i64,
    /// It has processed all records before this offset. A start past it would skip records.
    processed: i64,
    /// Whether a paused link or the plan of a failover has said that its offsets may be old.
    is_warned: bool,
}

impl Group {
    /// Joins at one of the sites, reads up to `end`, commits and leaves.
    pub(super) fn work(&mut self, sites: [&Node; 2], at: usize, end: i64) -> Result<()> {
        let mut member = join(sites[at])?;
        let mut first = next_offset(&member)?;
        if first != self.position && !self.is_warned {
            drop(member);
            until_difference_is_shown(sites).with_context(|| {
                format!("it starts at {first}, and should at {}", self.position)
            })?;
            member = join(sites[at])?;
            first = next_offset(&member)?;
        }
        ensure!(first <= self.processed, "it skips offsets {} to {}", self.processed, first - 1);
        let mut last = first;
        while last + 1 < end {
            last = next_offset(&member)?;
        }
        let mut commit = TopicPartitionList::new();
        commit.add_partition_offset("t", 0, Offset::Offset(last + 1))?;
        member.commit(&commit, CommitMode::Sync)?;
        self.position = last + 1;
        self.processed = self.processed.max(self.position);
        self.is_warned = false;
        Ok(())
    }

    /// An operator has the group read half of its records again.
    pub(super) fn reset(&mut self, site: &Node) -> Result<()> {
        self.position /= 2;
        done(site, &format!("group reset g --topic t --to {} --yes", self.position)).map(drop)
    }

    /// Deletes the group at both sites, as the manual asks. Either may lack it.
    pub(super) fn delete(&mut self, sites: [&Node; 2]) -> Result<()> {
        self.position = 0;
        eventually("the deletion at both sites", || {
            for site in sites {
                say(site, "group delete g --yes", "")?;
            }
            let left = [committed(sites[0])?, committed(sites[1])?];
            ensure!(left == [None, None], "the sites have the offsets {left:?}");
            Ok(())
        })
    }

    /// A paused link compares no offsets, and its status says so.
    pub(super) fn pause(&mut self) {
        self.is_warned = true;
    }

    /// A failover has given the offsets from `cut` on to other records.
    pub(super) fn fail_over(&mut self, cut: i64) {
        self.position = self.position.min(cut);
        self.processed = self.processed.min(cut);
        self.is_warned = true;
    }
}

/// Waits until no site calls the offsets copied while they differ.
pub(super) fn until_status_is_true(sites: [&Node; 2]) -> Result<()> {
    eventually("a true status of the group", || {
        let offsets = [committed(sites[0])?, committed(sites[1])?];
        for site in sites {
            let is_called_copied = status(site)?.is_some_and(|group| group.is_current);
            ensure!(offsets[0] == offsets[1] || !is_called_copied, "{offsets:?} are called copied");
        }
        Ok(())
    })
}

/// Waits until a site shows the offsets of both sites as a difference.
fn until_difference_is_shown(sites: [&Node; 2]) -> Result<()> {
    eventually("a warning about the offsets", || {
        let offsets = [committed(sites[0])?, committed(sites[1])?];
        for (here, source) in [(0, 1), (1, 0)] {
            for shown in status(sites[here])?.into_iter().flat_map(|group| group.differences) {
                let shown = [shown.here, shown.source].map(|side| side.map(|offset| offset.0));
                if shown == [offsets[here], offsets[source]] {
                    return Ok(());
                }
            }
        }
        bail!("no site shows that the offsets are {offsets:?}")
    })
}

fn status(site: &Node) -> Result<Option<LinkGroup>> {
    let links: LinkList = serde_json::from_str(&done(site, "link status -o json")?)?;
    Ok(links.items.into_iter().flat_map(|link| link.groups).find(|group| group.group == "g"))
}

fn committed(site: &Node) -> Result<Option<i64>> {
    let mut client = RawClient::connect(site.client_address())?;
    let (code, offset) = offsets::committed(&mut client, "g", "t", false)?;
    ensure!(code == 0, "OffsetFetch has failed with {code}");
    Ok((offset >= 0).then_some(offset))
}

fn join(site: &Node) -> Result<BaseConsumer> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", site.bootstrap()).set("group.id", "g");
    config.set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
    let member: BaseConsumer = config.set("fetch.wait.max.ms", "50").create()?;
    member.subscribe(&["t"])?;
    Ok(member)
}

fn next_offset(member: &BaseConsumer) -> Result<i64> {
    eventually("a record for the group", || {
        Ok(member.poll(Duration::from_millis(50)).context("none has come")??.offset())
    })
}
