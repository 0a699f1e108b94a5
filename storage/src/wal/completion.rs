//! The callback of an entry, as the log's queues hold it.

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
