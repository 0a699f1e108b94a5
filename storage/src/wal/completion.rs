//! The callback of an entry, as the log's queues hold it, and the report of a durable group.

use std::{cell::RefCell, task::Waker};

use smallbox::{SmallBox, smallbox};

use super::{Lsn, WalFailed};

/// Room for what the callback of a batch captures. A larger callback is allocated.
type Inline = [usize; 9];
type Callback = dyn FnMut(Result<Lsn, WalFailed>) + Send;

/// A [`Done`](super::Done) that needs no allocation.
pub(crate) struct Completion(SmallBox<Callback, Inline>);

impl Completion {
    pub(crate) fn new(done: impl FnOnce(Result<Lsn, WalFailed>) + Send + 'static) -> Self {
        // Only a real box can be consumed by a call.
        let mut done = Some(done);
        let once = move |result| done.take().expect("a completion is reported once")(result);
        Self(smallbox!(once))
    }

    pub(crate) fn report(mut self, result: Result<Lsn, WalFailed>) {
        (self.0)(result);
    }
}

thread_local! {
    /// While this thread reports a group, the tasks that it wakes afterwards.
    static TO_WAKE: RefCell<Option<Vec<Waker>>> = const { RefCell::new(None) };
}

/// Reports that the entries of group `lsn` are durable.
pub(super) fn report_group(completions: Vec<Completion>, lsn: Lsn) {
    let outer = TO_WAKE.replace(Some(Vec::new()));
    for completion in completions {
        completion.report(Ok(lsn));
    }
    for task in TO_WAKE.replace(outer).into_iter().flatten() {
        task.wake();
    }
}

/// Wakes `task`. In the [`Done`](super::Done) of an entry, this waits until all entries of its group
/// are reported, so that the task finds all their results and needs no second wake-up.
pub fn wake_after_group(task: Waker) {
    TO_WAKE.with_borrow_mut(|to_wake| match to_wake {
        Some(later) => later.push(task),
        None => task.wake(),
    });
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{Arc, mpsc},
        task::Wake,
    };

    use super::*;

    struct Task(mpsc::Sender<&'static str>);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.send("woken").unwrap();
        }
    }

    #[test]
    fn a_task_is_woken_after_the_last_entry_of_the_group_and_otherwise_at_once() {
        let (events, happened) = mpsc::channel();
        let task = Waker::from(Arc::new(Task(events.clone())));
        let of_first = task.clone();
        let first = Completion::new(move |_| wake_after_group(of_first));
        let last = Completion::new(move |_| events.send("last entry").unwrap());
        report_group(vec![first, last], Lsn(1));
        wake_after_group(task);
        assert_eq!(happened.try_iter().collect::<Vec<_>>(), ["last entry", "woken", "woken"]);
    }
}
