//! Passes the requests of other brokers on, and encodes the answers.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    Replicas,
    messages::{Wanted, decode, encode_found, encode_reply},
};
use crate::peer::Subject;

impl Replicas {
    /// Handles a request of another broker.
    pub async fn answer(self: Arc<Self>, subject: Subject, body: Bytes) -> Bytes {
        match subject {
            Subject::Fence => encode_reply(match decode(&body) {
                Ok(request) => self.fence(request).await,
                Err(why) => Err(why),
            }),
            Subject::Copy => encode_reply(match decode(&body) {
                Ok(order) => self.copy(order).await,
                Err(why) => Err(why),
            }),
            Subject::Repair => encode_reply(match decode(&body) {
                Ok(order) => self.repair(order).await,
                Err(why) => Err(why),
            }),
            Subject::Read => encode_found(&match decode(&body) {
                Ok(Wanted::Batches(request)) => self.read(request).await,
                Ok(Wanted::Producers(request)) => self.read_producers(request).await,
                Err(why) => Err(why),
            }),
            Subject::Raft
            | Subject::Join
            | Subject::Heartbeat
            | Subject::Append
            | Subject::Appends
            | Subject::Position
            | Subject::Roll
            | Subject::History
            | Subject::Rpc => Bytes::new(),
        }
    }
}
