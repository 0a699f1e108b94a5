//! Derived state is a function of the log.
//!
//! Each comparison asks a node first, and then lets the observer read to the high watermark. So the
//! reference has every batch on which the response can depend. A node may refuse any request here,
//! because other rules demand responses.

mod judge;

use std::{convert::Infallible, time::Duration};

use tokio::time::sleep;
use walrus_kafka_client::Isolation;
use walrus_metadata::Segment;
use walrus_types::{Offset, TimestampMs, chance::Chance};

use self::judge::Memory;
use super::{
    ask::{Asker, Reading},
    observer::Observer,
    partition::View,
    probe::patiently,
    reference::State,
    stored::{Files, Stored},
};
use crate::{
    node::Node,
    outcome::{Failure, Rule},
    run::Run,
};

/// This is shorter than `segments.check-ms`, so that compaction seldom comes first.
const FOLLOW_EVERY: Duration = Duration::from_millis(400);
/// The mean number of those steps between two comparisons.
const COMPARE_EVERY: u64 = 5;
/// During the run, a comparison of files takes this many sealed segments in a row.
const SEGMENTS_AT_ONCE: usize = 3;
/// At the end, each replica and each lookup is tried this often.
const LAST_ROUNDS: usize = 3;
const CATCH_UP_MAX: Duration = Duration::from_secs(10);
/// A node forgets a producer whose last timestamp is a day older than another in the log.
const REMEMBERED_MS: u64 = 86_400_000;

/// Lets the observer follow its partition, and compares at drawn moments.
pub(super) async fn watch(run: &Run, observer: &Observer) -> Result<Infallible, Failure> {
    let mut comparer = Comparer::new(run, observer);
    loop {
        sleep(FOLLOW_EVERY).await;
        let Ok(view) = observer.catch_up(run, &mut comparer.asker).await else { continue };
        if comparer.random.one_in(COMPARE_EVERY) {
            Box::pin(comparer.compare_something(&view)).await?;
        }
    }
}

/// Compares the responses of every replica, and all sealed segments.
pub(super) async fn compare_all(run: &Run, observer: &Observer) -> Result<(), Failure> {
    let mut comparer = Comparer::new(run, observer);
    for round in 1..=LAST_ROUNDS {
        let asker = &mut comparer.asker;
        let current = patiently(CATCH_UP_MAX, async || observer.catch_up(run, asker).await);
        let Ok(view) = Box::pin(current).await else {
            run.count("derived state: partitions skipped at the end", 1);
            return Ok(());
        };
        if round == LAST_ROUNDS {
            comparer.segments(&view, &view.chain.chain().collect::<Vec<_>>())?;
            Box::pin(comparer.producers(&view)).await?;
        }
        for replica in view.chain.open().replicas.iter() {
            if let Some(node) = run.cluster.node(replica.node) {
                Box::pin(comparer.fetch(&view, &node)).await?;
            }
        }
        Box::pin(comparer.lookup(&view)).await?;
    }
    Ok(())
}

/// Each `view` that its methods take is one that the observer has returned.
struct Comparer<'a> {
    run: &'a Run,
    observer: &'a Observer,
    asker: Asker,
    random: Chance,
}

impl<'a> Comparer<'a> {
    fn new(run: &'a Run, observer: &'a Observer) -> Self {
        Self { run, observer, asker: Asker::new(), random: run.world.new_random() }
    }

    async fn compare_something(&mut self, view: &View) -> Result<(), Failure> {
        match self.random.below(6) {
            0 => self.producers(view).await,
            1 => self.lookup(view).await,
            2 => {
                let segments: Vec<_> = view.chain.chain().collect();
                let end = 1 + self.draw_place(segments.len());
                self.segments(view, &segments[end.saturating_sub(SEGMENTS_AT_ONCE)..end])
            }
            _ => {
                let replicas = &view.chain.open().replicas;
                let drawn = replicas[self.random.index(replicas.len())].node;
                let Some(node) = self.run.cluster.node(drawn) else { return Ok(()) };
                self.fetch(view, &node).await
            }
        }
    }

    /// A number below `length`. Half are among the last ten, where the recent faults have acted.
    fn draw_place(&mut self, length: usize) -> usize {
        let among = if self.random.one_in(2) { length.min(10) } else { length };
        length.saturating_sub(1 + self.random.index(among))
    }

    async fn fetch(&mut self, view: &View, node: &Node) -> Result<(), Failure> {
        let observer = self.observer;
        let is_leader = node.id == view.chain.open().leader.node;
        // A follower serves only the consumers of its rack.
        if !node.is_running() || (!is_leader && node.rack.is_none()) {
            return Ok(());
        }
        let place = self.draw_place(observer.log().batches().len());
        let Some(header) = observer.log().batches().get(place).map(|batch| batch.header) else {
            return Ok(());
        };
        let within = self.random.below(header.end().since(header.base_offset));
        let from = header.base_offset.plus(within.cast_signed());
        let bytes_max = [1, 1 << 10, 64 << 10][self.random.index(3)];
        let rack = node.rack.as_deref().unwrap_or_default();
        let reading = Reading { from, isolation: Isolation::Committed, bytes_max, rack };
        let Ok(fetched) = self.asker.fetch(node, &observer.partition, reading).await else {
            return Ok(());
        };
        let end = fetched.high_watermark;
        let Some(after) = self.catch_up_to(view, end).await else { return Ok(()) };
        // A follower serves up to the end of a sealed segment before it counts its markers.
        let settled = match after.chain.segment_at(end.plus(-1)) {
            Some(segment) if segment.leader() != node.id => segment.key().base,
            Some(_) | None => end,
        };
        let log = observer.log();
        if from.min(end) < log.since() {
            return Ok(());
        }
        let role = if is_leader { "leaders" } else { "followers" };
        self.run.count(&format!("derived state: fetches from {role}"), 1);
        self.run.count("derived state: aborted transactions listed", fetched.aborted.len() as u64);
        let what = format!("a Fetch from {} at offset {from}", node.name());
        self.blame(&what, judge::fetch(&log, from, settled, &fetched))
    }

    async fn lookup(&mut self, view: &View) -> Result<(), Failure> {
        let observer = self.observer;
        let Ok(leader) = view.leader(&self.run.cluster) else { return Ok(()) };
        let place = self.draw_place(observer.log().records().count());
        let Some(drawn) = observer.log().records().nth(place).map(|record| record.timestamp) else {
            return Ok(());
        };
        let time = TimestampMs(drawn.0 + i64::from(self.random.one_in(2)));
        // Without a match among the known records, the result depends on the moment.
        if time.0 < 0 || observer.log().first_at(time).is_none() {
            return Ok(());
        }
        let Ok(found) = self.asker.offset_at(&leader, &observer.partition, time).await else {
            return Ok(());
        };
        let Some(after) = self.catch_up_to(view, Offset::ZERO).await else { return Ok(()) };
        let log = observer.log();
        let is_whole = log.since() == Offset::ZERO
            && after.chain.log_start() == Offset::ZERO
            && after.chain.chain().all(|segment| after.is_original(segment.key()));
        if !is_whole {
            return Ok(());
        }
        self.run.count("derived state: lookups by time", 1);
        self.blame(&format!("ListOffsets of {}", leader.name()), judge::lookup(&log, time, found))
    }

    /// A leader describes its producers with the batches that are not committed yet.
    async fn producers(&mut self, view: &View) -> Result<(), Failure> {
        let observer = self.observer;
        let Ok(leader) = view.leader(&self.run.cluster) else { return Ok(()) };
        let least = observer.log().end();
        let Ok(found) = self.asker.producers(&leader, &observer.partition).await else {
            return Ok(());
        };
        let id = view.id;
        let log_end = leader.inspect(move |operator| async move {
            let partition = operator.broker.partitions().loaded(id)?;
            Some(partition.marks().log_end)
        });
        let Some(most) = log_end.await.flatten() else { return Ok(()) };
        sleep(FOLLOW_EVERY / 4).await;
        let Some(after) = self.catch_up_to(view, most).await else { return Ok(()) };
        let log = observer.log();
        // Only a roll takes back batches that the leader has appended.
        if after.chain.open().key != view.chain.open().key || least < log.since() {
            return Ok(());
        }
        self.run.count("derived state: producers described", found.len() as u64);
        let verdict = judge::described(&log, least..most, &found, self.memory(view));
        self.blame(&format!("DescribeProducers of {}", leader.name()), verdict)
    }

    /// Compares all copies of these successive segments.
    fn segments(&self, view: &View, segments: &[Segment<'_>]) -> Result<(), Failure> {
        let log = self.observer.log();
        let files = Files::on_all_drives(&self.run.cluster.nodes(), view);
        let memory = self.memory(view);
        let mut expected = State::default();
        for &segment in segments {
            let key = segment.key();
            let Some(end) = segment.end() else { continue };
            if view.chain.gaps().get(&key).is_some() {
                continue;
            }
            let mut copies = files.of(segment);
            copies.extend(Stored::in_bucket(self.run, view, segment));
            copies.sort_by_key(Stored::end);
            let Some(longest) = copies.last() else { continue };
            log.advance(&mut expected, end);
            let is_known = log.since() <= end && end <= log.end();
            let has_batches = is_known && log.since() <= key.base && key.revision == 0;
            for copy in &copies {
                let what = format!("{key:?} in {}", copy.holder);
                self.run.count("derived state: stored batches", copy.batches.len() as u64);
                let verdict = judge::same_batches(&copy.batches, &longest.batches);
                self.blame(&format!("{what} and in {}", longest.holder), verdict)?;
                if has_batches {
                    let verdict = judge::same_batches(&copy.batches, log.batches_from(key.base));
                    self.blame(&format!("{what} and in a Fetch"), verdict)?;
                }
                let Some(table) = &copy.state else { continue };
                // A compacted segment whose state is lost on all replicas gets an empty one.
                if !is_known || (key.revision > 0 && table.is_empty()) {
                    self.run.count("derived state: sealed states skipped", 1);
                    continue;
                }
                self.run.count("derived state: sealed states", 1);
                let what = format!("the state of {what}");
                self.blame(&what, judge::sealed_producers(&expected, table, memory))?;
                if has_batches {
                    self.blame(&what, judge::sealed_aborts(&expected, key.base, table, memory))?;
                }
            }
        }
        Ok(())
    }

    /// `None` if the observer does not get to `end` now, or the log was cut since `before`.
    async fn catch_up_to(&mut self, before: &View, end: Offset) -> Option<View> {
        let after = self.observer.catch_up(self.run, &mut self.asker).await.ok()?;
        let is_there = after.lineage() == before.lineage() && self.observer.log().end() >= end;
        if is_there { Some(after) } else { None }
    }

    fn memory(&self, view: &View) -> Memory {
        let log = self.observer.log();
        let times = || log.batches().iter().map(|batch| batch.header.max_timestamp.0);
        let span_ms = times().max().unwrap_or(0).abs_diff(times().min().unwrap_or(0));
        let may_forget = span_ms >= REMEMBERED_MS
            || self.observer.partition.topic.is_compacted()
            || view.lineage().has_cut();
        if may_forget || log.since() > Offset::ZERO { Memory::Partial } else { Memory::Complete }
    }

    fn blame(&self, what: &str, verdict: Result<(), String>) -> Result<(), Failure> {
        let partition = &self.observer.partition;
        verdict.map_err(|why| Rule::DerivedState.broken(format!("{partition}, {what}: {why}")))
    }
}
