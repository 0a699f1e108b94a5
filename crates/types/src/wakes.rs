//! Lets a thread finish work for many partitions before it wakes the tasks that send the results.
//!
//! A task that is woken for the first partition runs at once on another core. It then sends a message
//! for every few partitions, where one message would do.

use std::{cell::RefCell, task::Waker};

thread_local! {
    /// Inside of [`together`], the tasks to wake at its end.
    static DELAYED: RefCell<Option<Vec<Waker>>> = const { RefCell::new(None) };
}

/// Runs `work`, and delays each [`wake`] in it until it ends. It must not wait for those tasks.
pub fn together<T>(work: impl FnOnce() -> T) -> T {
    let _end = End { outer: DELAYED.replace(Some(Vec::new())) };
    work()
}

/// Wakes `task` now, or at the end of the current [`together`].
pub fn wake(task: Waker) {
    let undelayed = DELAYED.with_borrow_mut(|delayed| match delayed {
        Some(tasks) => {
            tasks.push(task);
            None
        }
        None => Some(task),
    });
    if let Some(task) = undelayed {
        task.wake();
    }
}

/// Wakes the delayed tasks, also after a panic.
struct End {
    outer: Option<Vec<Waker>>,
}

impl Drop for End {
    fn drop(&mut self) {
        for task in DELAYED.replace(self.outer.take()).into_iter().flatten() {
            task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        panic::{AssertUnwindSafe, catch_unwind},
        sync::{
            Arc,
            atomic::{AtomicU32, Ordering::Relaxed},
        },
        task::Wake,
    };

    use super::*;

    #[derive(Default)]
    struct Task(AtomicU32);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[test]
    fn a_task_is_woken_when_the_work_ends_or_panics_and_otherwise_at_once() {
        let task = Arc::new(Task::default());
        let wake_task = || {
            wake(Arc::clone(&task).into());
            task.0.load(Relaxed)
        };
        assert_eq!(together(wake_task), 0);
        assert_eq!(wake_task(), 2);
        let failing = || together(|| assert_eq!(wake_task(), 0, "this is meant to fail"));
        assert!(catch_unwind(AssertUnwindSafe(failing)).is_err());
        assert_eq!(wake_task(), 4);
    }
}
