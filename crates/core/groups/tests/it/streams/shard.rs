//! A coordinator whose appends have their outcome at once.

use walrus_groups::{
    Answer, At, Commit, Coordinator, Effect, GroupError, GroupLimits, Loader, NewOffset, Outcome,
    Tasked, TopicShape, Topics, Waiter, records::Record,
};
use walrus_types::{TimestampMs, TopicId, UptimeMs};
use walrus_wire::streams::{HeartbeatRequest, InternalTopic, Subtopology, Topology};

/// A topic exists if its name ends in a digit, which is its number of partitions.
#[derive(Debug)]
struct ByName;

impl Topics for ByName {
    fn find(&self, name: &str) -> Option<TopicShape> {
        Some(TopicShape {
            id: TopicId::from_bytes([name.as_bytes()[0]; 16]),
            partitions: name[name.len() - 1..].parse().ok()?,
        })
    }
}

pub(crate) struct Shard {
    pub coordinator: Coordinator,
    pub log: Vec<Record>,
    pub at: At,
    pub outcome: Outcome,
}

impl Shard {
    pub(crate) fn new() -> Self {
        Self::load(Vec::new(), At { now: UptimeMs(0), wall: TimestampMs(0) })
    }

    fn load(log: Vec<Record>, at: At) -> Self {
        let mut loader = Loader::default();
        for (key, value) in log.iter().map(Record::encode) {
            loader.replay(Record::decode(&key, value.as_deref()).unwrap().unwrap());
        }
        let limits = GroupLimits { standbys: 1, streams_delay_ms: 0, ..GroupLimits::default() };
        Self {
            coordinator: loader.finish_with(Box::new(ByName), limits, at, &mut Vec::new()),
            log,
            at,
            outcome: Outcome::Committed,
        }
    }

    /// Another node loads the log, or the snapshot that a rewrite of the log leaves.
    pub(crate) fn fail_over(&mut self, after_rewrite: bool) {
        let log =
            if after_rewrite { self.coordinator.snapshot().collect() } else { self.log.clone() };
        *self = Self::load(log, self.at);
    }

    /// Runs an event and carries out its effects. Returns the last response.
    pub(crate) fn ask(
        &mut self,
        event: impl FnOnce(&mut Coordinator, Waiter, At, &mut Vec<Effect>),
    ) -> Option<Answer> {
        let mut out = Vec::new();
        let mut last = None;
        self.coordinator.tick(self.at, &mut out);
        event(&mut self.coordinator, Waiter(0), self.at, &mut out);
        while !out.is_empty() {
            match out.remove(0) {
                Effect::Answer { answer, .. } => last = Some(answer),
                Effect::Append { id, records } => {
                    if self.outcome == Outcome::Committed {
                        self.log.extend(records);
                    }
                    self.coordinator.appended(id, self.outcome, self.at, &mut out);
                }
            }
        }
        self.coordinator.check();
        last
    }

    pub(crate) fn beat(&mut self, request: &HeartbeatRequest) -> Result<Box<Tasked>, GroupError> {
        match self.ask(|coordinator, waiter, at, out| {
            coordinator.streams_heartbeat(request, Default::default(), waiter, at, out);
        }) {
            Some(Answer::Streams(result)) => result,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn commit(
        &mut self,
        member: &str,
        generation: i32,
        topic: &str,
        partition: i32,
    ) -> Result<(), GroupError> {
        let offsets = vec![NewOffset {
            topic: topic.into(),
            partition,
            offset: 1,
            leader_epoch: -1,
            metadata: String::new(),
        }];
        let commit = Commit {
            group: "g".into(),
            member: member.into(),
            instance: None,
            generation,
            retention_ms: None,
            offsets,
        };
        match self.ask(|coordinator, waiter, at, out| coordinator.commit(commit, waiter, at, out)) {
            Some(Answer::Commit(result)) => result.map(drop),
            other => panic!("{other:?}"),
        }
    }
}

/// `topology` has subtopologies with commas between them, each named after its first topic. `>` marks a
/// sink, `<` a repartition source and `+` a changelog. `=` joins its inputs.
pub(crate) fn join(member: &str, topology: &str) -> HeartbeatRequest {
    let parts = topology.split(", ").map(|words| {
        let mut part = Subtopology::default();
        for word in words.split(' ') {
            let topic = InternalTopic { name: word[1..].into(), ..InternalTopic::default() };
            match &word[..1] {
                ">" => part.repartition_sinks.push(topic.name),
                "<" => part.repartition_sources.push(topic),
                "+" => part.changelogs.push(topic),
                "=" => part.copartitioned.push(walrus_wire::streams::Copartitioned {
                    sources: (0..).take(part.sources.len()).collect(),
                    repartition_sources: (0..).take(part.repartition_sources.len()).collect(),
                    source_patterns: Vec::new(),
                }),
                _ => part.sources.push(word.into()),
            }
        }
        let id = part.inputs().next().cloned().unwrap_or_default();
        Subtopology { id, ..part }
    });
    let none = || Some(Vec::new());
    HeartbeatRequest {
        group: "g".into(),
        member: member.into(),
        process: Some(member[..1].into()),
        rebalance_timeout_ms: 600_000,
        topology: Some(Topology { epoch: 0, subtopologies: parts.collect() }),
        active: none(),
        standby: none(),
        warmup: none(),
        ..HeartbeatRequest::default()
    }
}
