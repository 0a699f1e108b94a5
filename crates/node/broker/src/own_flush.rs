//! Lets the task of a connection flush its own batches: see [`Caller`].

use std::{future::poll_fn, pin::Pin};

use tokio::runtime::Handle;
use walrus_host::PerProcess;
use walrus_storage::wal::{Caller, WriteTurn};
use walrus_types::wakes;

/// One worker of the runtime at most waits for a flush.
static TURN: PerProcess<WriteTurn> = PerProcess::new(WriteTurn::default);

/// Runs `reading`. Whenever it has to wait, the batches that it has appended go to the disk together,
/// and to each follower in one message.
pub async fn with_own_flush<F: Future>(mut reading: Pin<&mut F>) -> F::Output {
    let runtime = Handle::current();
    let has_others = runtime.metrics().num_workers() > 1;
    // The other workers may sleep while nobody watches sockets and timers. A task wakes one for that.
    let caller = Caller::with_turn(&TURN, move || drop(runtime.spawn(async {})));
    poll_fn(|context| {
        caller.run(|| {
            if !has_others {
                Caller::must_not_block();
            }
            wakes::together(|| reading.as_mut().poll(context))
        })
    })
    .await
}
