//! Brings the outcomes of appends back to their request. All batches of a request share one
//! allocation for that.

use std::{
    future::poll_fn,
    mem,
    sync::Arc,
    task::{Poll, Waker},
};

use parking_lot::Mutex;
use tokio::time::Instant;
use walrus_replication::AppendFailure;
use walrus_types::planted;

use super::outcome::Outcome;

#[derive(Debug)]
enum Slot {
    /// Has the task that waits for the outcome, if one does.
    Open(Option<Waker>),
    Known(Outcome),
}

type Slots = Arc<[Mutex<Slot>]>;

/// Issues the receipts of one request.
#[derive(Debug)]
pub struct Receipts {
    slots: Slots,
    issued: usize,
}

/// Returns the outcome of an append, at once or later.
#[derive(Debug)]
pub struct Receipt {
    slots: Slots,
    index: usize,
}

/// The partition's end of a [`Receipt`]. If it is dropped, the outcome is unknown.
#[derive(Debug)]
pub struct Answer {
    /// `None` once the outcome is sent.
    slots: Option<Slots>,
    index: usize,
}

impl Receipts {
    pub fn for_batches(count: usize) -> Self {
        Self { slots: (0..count).map(|_| Mutex::new(Slot::Open(None))).collect(), issued: 0 }
    }

    /// The two ends for the next batch.
    ///
    /// # Panics
    /// When all batches have theirs.
    pub fn issue(&mut self) -> (Answer, Receipt) {
        let index = if planted::is("receipt-shared") { 0 } else { self.issued };
        assert!(index < self.slots.len(), "a request has more batches than receipts");
        self.issued += 1;
        let answer = Answer { slots: Some(Arc::clone(&self.slots)), index };
        (answer, Receipt { slots: Arc::clone(&self.slots), index })
    }
}

impl Answer {
    /// The client may have disconnected; the batch stays in the log.
    pub(super) fn send(mut self, outcome: Outcome) {
        self.fill(outcome);
    }

    fn fill(&mut self, outcome: Outcome) {
        let Some(slots) = self.slots.take() else { return };
        let before = mem::replace(&mut *slots[self.index].lock(), Slot::Known(outcome));
        if let Slot::Open(Some(waiting)) = before {
            waiting.wake();
        }
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        self.fill(Err(AppendFailure::Unknown));
    }
}

impl Receipt {
    /// The two ends for a batch that is appended alone.
    pub(super) fn single() -> (Answer, Self) {
        Receipts::for_batches(1).issue()
    }

    /// Waits for the outcome until `deadline`.
    ///
    /// # Errors
    /// [`AppendFailure::Unknown`] after the deadline: the batch may still be committed.
    pub async fn wait(self, deadline: Instant) -> Outcome {
        // Most batches of a request have their outcome by now, and need no timer.
        if let Some(outcome) = self.known() {
            return outcome;
        }
        let in_time = tokio::time::timeout_at(deadline, self.outcome()).await;
        in_time.unwrap_or(Err(AppendFailure::Unknown))
    }

    /// Waits for the outcome without a deadline.
    ///
    /// # Errors
    /// [`AppendFailure::Unknown`] when the partition was dropped.
    pub async fn outcome(self) -> Outcome {
        poll_fn(|context| match &mut *self.slots[self.index].lock() {
            Slot::Known(outcome) => Poll::Ready(outcome.clone()),
            Slot::Open(waiting) => {
                *waiting = Some(context.waker().clone());
                Poll::Pending
            }
        })
        .await
    }

    pub(super) fn known(&self) -> Option<Outcome> {
        match &*self.slots[self.index].lock() {
            Slot::Known(outcome) => Some(outcome.clone()),
            Slot::Open(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::Offset;

    use super::*;
    use crate::partition::Appended;

    #[tokio::test]
    async fn each_batch_gets_its_own_outcome_and_a_forgotten_one_is_unknown() {
        let mut receipts = Receipts::for_batches(3);
        let (forgotten, of_forgotten) = receipts.issue();
        let (stored, of_stored) = receipts.issue();
        let (_late, of_late) = receipts.issue();
        let appended = Appended::at(Offset(7));
        let answering = async {
            stored.send(Ok(appended));
            drop(forgotten);
        };
        let (first, second, ()) =
            tokio::join!(biased; of_forgotten.outcome(), of_stored.outcome(), answering);
        assert_eq!(first, Err(AppendFailure::Unknown));
        assert_eq!(second, Ok(appended));
        assert_eq!(of_late.wait(Instant::now()).await, Err(AppendFailure::Unknown));
    }
}
