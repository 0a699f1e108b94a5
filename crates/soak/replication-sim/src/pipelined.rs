//! Producers that behave like librdkafka: five batches are on the wire, and each gets its own
//! response.
//!
//! The handling of errors follows its source (`rd_kafka_handle_Produce_error`). The producer waits
//! for the responses to all batches on the wire, then sends all batches without an acknowledgement
//! again, in order and with the same sequences. After OUT_OF_ORDER_SEQUENCE_NUMBER for a batch that
//! is not the first, it assumes that none of them is stored, starts the next producer epoch and
//! gives all of them new sequences. An application does the same if it learns that its records are
//! not stored and sends them again.

mod pipeline;

use std::collections::BTreeSet;

use walrus_replication::{AppendFailure, Writer};
use walrus_types::{Sequence, batch::BatchHeader};

pub(crate) use self::pipeline::Pipeline;
use crate::{
    clients::IN_FLIGHT_MAX,
    message::{key, number},
    world::{Event, World},
};

impl World {
    /// A producer sends to the leader at `at`, if it may send something.
    pub(crate) fn pipelines(&mut self, client: usize, at: usize) {
        let part = self.clients[client].part;
        let Some(lead) = self.nodes[at].memory.leads.get(&part) else {
            return;
        };
        // A leader that does not know about its successor lacks the batches that the successor has
        // acknowledged, so the next batch would be out of order. The client does not return to it: it
        // ignores metadata with an older leader epoch (`rd_kafka_toppar_leader_update`).
        let epoch = lead.leader.epoch();
        if epoch < self.clients[client].pipeline.leader_epoch {
            return;
        }
        self.clients[client].pipeline.leader_epoch = epoch;
        let writer = Some(self.nodes[at].memory.writer);
        let timed_out = self.rng.one_in(if self.healing { 5 } else { 50 });
        let gives_up = !self.healing && self.rng.one_in(10);
        let state = &mut self.clients[client];
        if state.sent_to != writer || timed_out {
            state.pipeline.connection_ended();
            state.sent_to = writer;
        }
        if state.pipeline.drains {
            if state.pipeline.awaited.is_empty() {
                self.send_again(client, at, gives_up);
            }
        } else if !self.healing && state.in_flight.len() < IN_FLIGHT_MAX {
            // Several batches may be sent before the first response.
            let first = state.in_flight.len();
            for _ in 0..=self.rng.index(IN_FLIGHT_MAX - first) {
                self.next_batch(client);
            }
            self.on_the_wire(client, at, first);
        }
    }

    /// Sends all batches without an acknowledgement again, in order, after every response has
    /// arrived.
    fn send_again(&mut self, client: usize, at: usize, gives_up: bool) {
        let state = &mut self.clients[client];
        let pipeline = &mut state.pipeline;
        pipeline.drains = false;
        let in_doubt = |batch: &BatchHeader| pipeline.in_doubt.contains(&number(batch));
        let is_refused = !state.in_flight.iter().any(in_doubt);
        if std::mem::take(&mut pipeline.next_epoch) || (gives_up && is_refused) {
            self.counts.producer_epochs += 1;
            pipeline.epoch.0 += 1;
            pipeline.base = state.in_flight.front().map_or(state.next, number);
            for batch in &mut state.in_flight {
                batch.producer_epoch = pipeline.epoch;
                batch.base_sequence = Sequence(number(batch).0 - pipeline.base.0);
            }
        }
        self.on_the_wire(client, at, 0);
    }

    /// Sends the batches in flight from index `first` on.
    fn on_the_wire(&mut self, client: usize, at: usize, first: usize) {
        let state = &mut self.clients[client];
        let part = state.part;
        let mut batches = Vec::new();
        for batch in state.in_flight.iter_mut().skip(first) {
            batch.crc = state.pipeline.connection;
            state.pipeline.awaited.insert(number(batch));
            batches.push(*batch);
        }
        for batch in batches {
            self.note(|| {
                let number = number(&batch);
                let BatchHeader { producer_id, producer_epoch, .. } = batch;
                let sequence = batch.base_sequence;
                format!("{producer_id} sends {number} to {at}: {producer_epoch}, {sequence}")
            });
            if self.nodes[at].memory.leads.contains_key(&part) {
                self.request(at, part, batch);
            }
        }
    }

    /// A producer receives an error for a batch. Responses on a closed connection are lost.
    pub(crate) fn client_refused(&mut self, batch: &BatchHeader, why: &AppendFailure) {
        self.note(|| format!("{} is refused {}: {why}", batch.producer_id, number(batch)));
        for client in self.clients.iter_mut().filter(|client| client.id == batch.producer_id) {
            let first = client.in_flight.front().map_or(client.next, number);
            let pipeline = &mut client.pipeline;
            if pipeline.connection == batch.crc && pipeline.awaited.remove(&number(batch)) {
                client.pipeline.refused(number(batch), first, why);
            }
        }
    }

    /// A leader stops and responds to all waiting clients. `stored` is the error for batches that
    /// it has passed to its log.
    pub(crate) fn refuse_waiting(
        &mut self,
        at: usize,
        part: Option<usize>,
        stored: &AppendFailure,
    ) {
        let memory = &self.nodes[at].memory;
        let writer = Some(memory.writer);
        let logged: BTreeSet<_> = memory.waiting.iter().map(|waiting| waiting.key).collect();
        let waits = self.clients.iter().filter(|client| {
            client.sent_to == writer && part.is_none_or(|part| part == client.part)
        });
        let waiting: Vec<BatchHeader> =
            waits.flat_map(|client| client.in_flight.iter().copied()).collect();
        for batch in waiting {
            let is_logged = logged.contains(&key(&batch));
            self.client_refused(&batch, if is_logged { stored } else { &AppendFailure::NotLeader });
        }
    }

    /// Closes the connections to a process that has ended.
    pub(crate) fn connections_ended(&mut self, writer: Writer) {
        for client in self.clients.iter_mut().filter(|client| client.sent_to == Some(writer)) {
            client.pipeline.connection_ended();
            client.sent_to = None;
        }
    }

    /// A flush of a node fails. Nothing is written any more; soon after, all waiting clients get an
    /// error and the process ends.
    pub(crate) fn fail_log(&mut self, at: usize) {
        if !self.nodes[at].is_up() {
            return;
        }
        self.note(|| format!("the log of {at} fails"));
        self.counts.failed_logs += 1;
        let ms = self.rng.between(1, 200);
        let node = &mut self.nodes[at];
        node.memory.log_failed = true;
        if let Some(engine) = &node.disk.engine {
            engine.fail();
        }
        node.disk_stuck = Some(self.now + ms + 1);
        let writer = node.memory.writer;
        self.after(ms, Event::LogGone(at, writer));
    }

    /// Ends a process whose log failed. Batches that were being written then may or may not be on
    /// disk.
    pub(crate) fn log_gone(&mut self, at: usize, writer: Writer) {
        if self.nodes[at].memory.writer != writer || !self.nodes[at].is_up() {
            return;
        }
        self.refuse_waiting(at, None, &AppendFailure::Storage("a flush failed".into()));
        let memory = &mut self.nodes[at].memory;
        memory.leads.clear();
        memory.replicas.clear();
        let written = self.rng.index(self.nodes[at].disk.unflushed() + 1);
        for _ in 0..written {
            self.flush_one(at);
        }
        self.crash(at);
    }
}
