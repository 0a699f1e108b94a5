//! Clients. Producers are idempotent, with five batches in flight, and send all of them again to a
//! new leader. In some worlds they behave like librdkafka, see `pipelined.rs`. Consumers read from
//! any node that they reach.

use walrus_replication::{AppendFailure, Writer};
use walrus_types::{
    Offset, ProducerId, Sequence, TimestampMs,
    batch::{BatchHeader, plain_header},
};

use crate::{
    client::{Client, Consumer},
    message::{Key, key},
    world::World,
};

pub(crate) const IN_FLIGHT_MAX: usize = 5;

impl World {
    /// A producer sends something to the leader, or to a node that considers itself the leader.
    pub(crate) fn client_acts(&mut self, client: usize) {
        if self.is_off(client) && !self.healing {
            return;
        }
        let part = self.clients[client].part;
        let known = self.slot_of(self.raft.open(part).writer.node);
        let known = known.filter(|at| self.nodes[*at].runs(self.now) && !self.rng.one_in(4));
        let Some(at) = known.or_else(|| self.some_leader(part)) else {
            return;
        };
        if !self.may_append(at, part) {
            return;
        }
        if self.rules.pipelines {
            self.pipelines(client, at);
        } else if self.healing || self.rng.one_in(8) {
            if self.clients[client].sent_to != Some(self.nodes[at].memory.writer) || !self.healing {
                self.resend(client, at);
            }
        } else {
            self.produce(client, at);
        }
    }

    /// A consumer reads the next batches from any node that it reaches.
    pub(crate) fn consume(&mut self) {
        if self.consumers.is_empty() {
            return;
        }
        let consumer = self.rng.index(self.consumers.len());
        let at = self.rng.index(self.nodes.len());
        if !self.nodes[at].runs(self.now) {
            return;
        }
        let Consumer { part, at: from, reader } = self.consumers[consumer];
        let read = self.nodes[at].readable(part, from);
        let Some(last) = read.last() else {
            return;
        };
        self.counts.reads += 1;
        self.consumers[consumer].at = last.end();
        self.truths[part].check_read(from, &read);
        self.saw_read(part, reader, &read);
    }

    /// A producer sends its next batch to a node that considers itself the leader.
    pub(crate) fn produce(&mut self, client: usize, at: usize) {
        let part = self.clients[client].part;
        if !self.nodes[at].memory.leads.contains_key(&part) {
            return;
        }
        let writer = self.nodes[at].memory.writer;
        if self.clients[client].in_flight.len() == IN_FLIGHT_MAX {
            // Keeps the sequence of random numbers the same as with a batch.
            self.rng.index(3);
            return;
        }
        let batch = self.next_batch(client);
        if self.clients[client].sent_to == Some(writer) {
            self.request(at, part, batch);
        } else {
            self.resend(client, at);
        }
    }

    /// Creates the next batch of a producer. It is in flight from now on.
    pub(crate) fn next_batch(&mut self, client: usize) -> BatchHeader {
        let records = i32::try_from(self.rng.index(3) + 1).unwrap();
        let Client { id, next, in_flight, pipeline, .. } = &mut self.clients[client];
        let batch = BatchHeader {
            producer_id: *id,
            producer_epoch: pipeline.epoch,
            base_sequence: Sequence(next.0 - pipeline.base.0),
            base_timestamp: TimestampMs(next.0.into()),
            max_timestamp: TimestampMs(i64::try_from(self.now).unwrap()),
            ..plain_header(records)
        };
        *next = next.plus(records);
        in_flight.push_back(batch);
        batch
    }

    /// Sends all batches in flight again, in order, until the leader refuses one.
    pub(crate) fn resend(&mut self, client: usize, at: usize) {
        let part = self.clients[client].part;
        if !self.nodes[at].memory.leads.contains_key(&part) {
            return;
        }
        let to = Some(self.nodes[at].memory.writer);
        self.clients[client].sent_to = to;
        for batch in self.clients[client].in_flight.clone() {
            if self.clients[client].sent_to == to {
                self.request(at, part, batch);
            }
        }
    }

    /// A client receives an acknowledgement. The one for an old duplicate has no offset.
    pub(crate) fn client_is_done(&mut self, with: Key, base: Option<Offset>) {
        let pipelines = self.rules.pipelines;
        if pipelines {
            self.note(|| format!("{} has an ack for {}", with.0, with.1));
        }
        let Some(client) = self.clients.iter_mut().find(|client| client.id == with.0) else {
            return;
        };
        // Responses on a closed connection are lost.
        if !pipelines || client.pipeline.awaited.remove(&with.1) {
            let at = client.in_flight.iter().position(|batch| key(batch) == with);
            if let Some(batch) = at.and_then(|at| client.in_flight.remove(at)) {
                let part = client.part;
                self.saw_ack(part, &batch, base);
            }
        }
    }

    /// Refuses a batch, and sends the reason to its client.
    pub(crate) fn refuse(
        &mut self,
        at: usize,
        part: usize,
        batch: &BatchHeader,
        why: &AppendFailure,
    ) {
        self.groups_refused(at, batch, why);
        if self.rules.pipelines {
            let now = self.clock(at);
            self.nodes[at].memory.gaps.refused(part, batch, why, now);
            self.client_refused(batch, why);
        } else {
            self.client_reconnects(batch.producer_id);
        }
    }

    pub(crate) fn client_reconnects(&mut self, id: ProducerId) {
        for client in self.clients.iter_mut().filter(|client| client.id == id) {
            client.sent_to = None;
        }
    }

    /// The node does not lead the partition any more, or none at all. It responds to all waiting
    /// clients.
    pub(crate) fn leader_stopped(&mut self, at: usize, part: Option<usize>) {
        if part.is_none_or(|part| self.offsets_part() == Some(part)) {
            self.resign_groups(at);
        }
        if self.rules.pipelines {
            self.refuse_waiting(at, part, &AppendFailure::Overtaken);
            return;
        }
        let writer = Some(self.nodes[at].memory.writer);
        for client in &mut self.clients {
            if client.sent_to == writer && part.is_none_or(|part| part == client.part) {
                client.sent_to = None;
            }
        }
    }

    pub(crate) fn client_lost_leader(&mut self, leader: Writer) {
        if self.rules.pipelines {
            return self.connections_ended(leader);
        }
        for client in &mut self.clients {
            client.sent_to = client.sent_to.filter(|to| *to != leader);
        }
    }
}
