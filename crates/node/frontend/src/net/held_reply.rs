//! Holds back a response that the client does not wait for, while the client sends with acks=0.
//!
//! A producer with acks=0 closes its socket as soon as its last batch is in the send buffer. If a
//! response arrives then, the client's kernel resets the connection and discards that buffer.
//! Clients ask for their telemetry subscription between their first batches, and only a broker
//! that advertises the key gets this request. So its response waits until the batches end.

use std::time::Duration;

use tokio::time::Instant;

use super::replies::{Frames, Reply};

/// A producer with acks=0 that sends nothing for this long gets the response. It may allow only one
/// request in flight, so this is short.
const QUIET: Duration = Duration::from_millis(200);
/// The longest that a response is held, far below the request timeouts of clients.
const HELD_MAX: Duration = Duration::from_secs(5);

/// The response that a connection holds back, if there is one.
#[derive(Default)]
pub(crate) struct HeldReply {
    held: Option<(Frames, Instant)>,
    has_acks_zero: bool,
}

impl HeldReply {
    /// How long the held response waits for the first byte of another request. `None`: no response
    /// is held.
    pub(crate) fn wait(&self) -> Option<Duration> {
        self.held.as_ref().map(|_| if self.has_acks_zero { QUIET } else { Duration::ZERO })
    }

    /// Ends the holding.
    pub(crate) fn release(&mut self) -> Option<Reply> {
        self.held.take().map(|(frames, _)| Reply::Ready(frames))
    }

    /// Takes the reply to the next request, and returns the replies to queue now, in order.
    pub(crate) fn pass(&mut self, reply: Reply) -> impl Iterator<Item = Reply> + use<> {
        let is_silent = matches!(reply, Reply::Silent);
        self.has_acks_zero |= is_silent;
        let stays = self.held.as_ref().is_some_and(|(_, end)| is_silent && Instant::now() < *end);
        let before = if stays { None } else { self.release() };
        let reply = match reply {
            Reply::Unawaited(frames) => {
                self.held = Some((frames, Instant::now() + HELD_MAX));
                None
            }
            reply => Some(reply),
        };
        before.into_iter().chain(reply)
    }
}
