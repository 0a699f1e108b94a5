//! Requests that wait for an offset to be durable or committed.

use std::collections::VecDeque;

use walrus_replication::AppendFailure;
use walrus_types::Offset;

use super::{outcome::Appended, receipts::Answer};

/// A producer's request that waits for the end of its batch.
#[derive(Debug)]
pub(super) struct Ack {
    pub(super) end: Offset,
    pub(super) appended: Appended,
    pub(super) answer: Answer,
}

/// Requests that wait for the same mark (flushed here, or committed), by offset.
#[derive(Debug, Default)]
pub(super) struct AckQueue {
    waiting: VecDeque<Ack>,
}

impl AckQueue {
    /// Usually the greatest offset; a retry of an uncommitted batch may have a lower one.
    pub(super) fn push(&mut self, ack: Ack) {
        let at = self.waiting.partition_point(|other| other.end <= ack.end);
        self.waiting.insert(at, ack);
    }

    /// Completes all requests at or below `mark`.
    pub(super) fn reached(&mut self, mark: Offset) {
        while self.waiting.front().is_some_and(|ack| ack.end <= mark) {
            if let Some(Ack { appended, answer, .. }) = self.waiting.pop_front() {
                answer.send(Ok(appended));
            }
        }
    }

    /// Notes the time in the requests at or below `mark`: from now on they wait for followers.
    pub(super) fn flushed(&mut self, mark: Offset) {
        let end = self.waiting.partition_point(|ack| ack.end <= mark);
        let times = self.waiting.range_mut(..end).rev().map(|ack| &mut ack.appended.flushed_at);
        for at in times.take_while(|at| at.is_none()) {
            *at = Some(tokio::time::Instant::now());
        }
    }

    pub(super) fn fail(&mut self, failure: &AppendFailure) {
        for ack in self.waiting.drain(..) {
            ack.answer.send(Err(failure.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::Receipt;

    #[test]
    fn acks_are_answered_in_the_order_of_their_offsets_and_not_before() {
        let mut acks = AckQueue::default();
        let mut answers = Vec::new();
        for end in [5, 9, 7] {
            let (answer, receipt) = Receipt::single();
            acks.push(Ack { end: Offset(end), appended: Appended::at(Offset(end - 1)), answer });
            answers.push((end, receipt));
        }
        acks.reached(Offset(7));
        for (end, receipt) in &answers {
            assert_eq!(receipt.known().is_some(), *end <= 7, "end {end}");
        }
    }
}
