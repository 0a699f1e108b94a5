//! Lets appends wait until the hot tail is below its budget.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use crate::store::{Store, shared::Shared};

/// Resolves when the hot tail and the WAL's queue have room, or the store has failed. Needs no async runtime.
#[must_use = "a future does nothing unless it is awaited"]
#[derive(Debug)]
pub struct Room<'a> {
    pub(in crate::store) store: &'a Store,
}

impl Future for Room<'_> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.store.shared().poll_room(context)
    }
}

impl Shared {
    pub(crate) fn poll_room(&self, context: &Context<'_>) -> Poll<()> {
        let ready = || self.budget.has_room() || self.failed().is_some();
        if ready() {
            return Poll::Ready(());
        }
        self.budget.waiting.lock().push(context.waker().clone());
        // The writer may have made room between the check and the push, without a waker to call.
        if ready() { Poll::Ready(()) } else { Poll::Pending }
    }
}
