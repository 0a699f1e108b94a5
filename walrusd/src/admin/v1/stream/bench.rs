//! One thread that builds the messages for all watchers, while there are any.
//!
//! A single thread reuses its own memory. On the pool of blocking threads, of which there may be
//! hundreds, each would keep some.

use std::{
    sync::mpsc::{SyncSender, sync_channel},
    thread,
};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use walrus_admin_api::{ApiError, Code};

/// Pending work, at most. It includes requests of watchers that left.
const WAITING_MAX: usize = 128;

type Work = Box<dyn FnOnce() + Send>;

/// Starts the thread when it is needed.
#[derive(Debug, Default)]
pub(super) struct Bench(Mutex<Option<SyncSender<Work>>>);

impl Bench {
    /// Runs `work` on the thread.
    ///
    /// # Errors
    /// The thread cannot be started, too much work is pending, or `work` panicked.
    pub(super) async fn make<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let (give, made) = oneshot::channel();
        // The caller may have left.
        let work: Work = Box::new(move || drop(give.send(work())));
        let failed = |why: &str| ApiError::new(Code::Internal, why).hint("try again in a moment");
        self.sender()
            .map_err(|why| failed(&format!("cannot start a thread: {why}")))?
            .try_send(work)
            .map_err(|_full_or_ended| failed("too many messages are pending"))?;
        made.await.map_err(|_ended| {
            // The thread ended with the work.
            self.rest();
            failed("building the message failed")
        })
    }

    fn sender(&self) -> std::io::Result<SyncSender<Work>> {
        let mut running = self.0.lock();
        if let Some(sender) = &*running {
            return Ok(sender.clone());
        }
        let (sender, work) = sync_channel::<Work>(WAITING_MAX);
        let run = move || {
            while let Ok(work) = work.recv() {
                work();
            }
        };
        drop(thread::Builder::new().name("watchers".to_owned()).spawn(run)?);
        *running = Some(sender.clone());
        Ok(sender)
    }

    /// Ends the thread after its pending work. New work starts another one.
    pub(super) fn rest(&self) {
        *self.0.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_thread_makes_all_until_it_rests() {
        let bench = Bench::default();
        let first = bench.make(|| thread::current().id()).await.unwrap();
        assert_eq!(bench.make(|| thread::current().id()).await.unwrap(), first);
        assert_ne!(first, thread::current().id());
        bench.rest();
        assert_ne!(bench.make(|| thread::current().id()).await.unwrap(), first);
        // A panic must not affect later work.
        let broken = bench.make(|| -> u32 { panic!("as the test wants") }).await;
        assert_eq!(broken.unwrap_err().code, Code::Internal);
        assert_eq!(bench.make(|| 7).await.unwrap(), 7);
    }
}
