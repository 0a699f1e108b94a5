//! The handle on this node's part of the metadata quorum, and its handler for requests of other
//! nodes. Changes of the membership are in `membership.rs`.

use std::sync::Arc;

use bytes::Bytes;
use openraft::Raft;
use parking_lot::Mutex;
use tokio::time::timeout_at;
use walrus_metadata::{Feature, Metadata, limits::SNAPSHOT_BYTES_MAX};

use crate::{
    gate::Gate,
    machine::Machine,
    message::{self, NotProposed, Request, Response, SnapshotRequest},
    pieces::{Added, Pieces},
    propose::{ProposeError, Proposer},
    types::{Snapshot, TypeConfig},
};

/// A handle on this node's part of the metadata quorum. Cheap to clone; it does not keep the
/// node running.
#[derive(Debug, Clone)]
pub struct Quorum {
    pub(crate) raft: Raft<TypeConfig, Machine>,
    pub(crate) proposer: Proposer,
    pub(crate) gate: Arc<Gate>,
    pub(crate) pieces: Arc<Mutex<Pieces>>,
}

impl Quorum {
    /// The current metadata: an immutable view. Call again for a newer one.
    pub fn state(&self) -> Arc<Metadata> {
        self.proposer.state()
    }

    /// Handles the request of another node, whose identity the caller has checked. Returns the
    /// encoded response, which may be an error.
    pub async fn handle(&self, request: &[u8]) -> Bytes {
        let response = match message::decode(request) {
            Ok(request) => {
                let stopped = stopped(&request);
                self.proposer.stops.unless(self.respond(request)).await.unwrap_or(stopped)
            }
            Err(why) => Response::Failed(why.to_string()),
        };
        message::encode(&response)
    }

    /// The response to a request that Raft must not see.
    async fn refusal(&self, request: &Request) -> Option<Response> {
        if !self.gate.may_receive(request).await {
            return Some(Response::Failed("its disk is not proven".into()));
        }
        if let Request::Append(append) = request
            && self.state().features().allows(Feature::DiskHistory)
            && self.proposer.log.is_contradicted_by(append, self.gate.reached())
        {
            self.gate.set_forked();
            return Some(Response::Failed("it has committed entries that the leader lacks".into()));
        }
        None
    }

    async fn respond(&self, request: Request) -> Response {
        let failed = |error: &dyn std::fmt::Display| Response::Failed(error.to_string());
        if let Some(refusal) = self.refusal(&request).await {
            return refusal;
        }
        let elections = &self.proposer.elections;
        if let Some(vote) = request.vote_of_leader() {
            elections.leader_heard(vote).await;
        }
        if matches!(&request, Request::Append(append) if !append.entries.is_empty()) {
            // Another leader has the entries, so no more pieces follow.
            *self.pieces.lock() = Pieces::default();
            let room = timeout_at(self.proposer.deadline(), self.proposer.log.room_for_entries());
            if room.await.is_err() {
                return Response::Failed("its metadata log is full until it has caught up".into());
            }
        }
        match request {
            Request::Append(request) => match self.raft.append_entries(request).await {
                Ok(answer) => Response::Append(answer.into()),
                Err(error) => failed(&error),
            },
            Request::Vote(request) => elections.vote(request).await,
            Request::PreVote(request) => elections.pre_vote(&request),
            Request::Snapshot(whole) => self.install(whole).await,
            Request::SnapshotPiece(piece) => {
                let added = self.pieces.lock().add(piece);
                match added {
                    Added::Wanted(from) => Response::SnapshotWanted(from),
                    Added::Whole(whole) => self.install(*whole).await,
                    Added::TooLarge => Response::Failed(format!(
                        "the snapshot is longer than announced, or than {SNAPSHOT_BYTES_MAX} bytes"
                    )),
                }
            }
            Request::Transfer(request) => match self.raft.handle_transfer_leader(request).await {
                Ok(answer) => Response::Transfer(answer),
                Err(error) => failed(&error),
            },
            Request::Propose(proposal) => {
                let until = self.proposer.deadline();
                let proposed = self.proposer.propose_here(proposal, until).await;
                Response::Proposed(proposed.map_err(not_proposed))
            }
            Request::AddLearner(member, peer) => {
                let added = self.add_learner_here(member, peer).await;
                Response::LearnerAdded(added)
            }
            Request::QuorumStatus => Response::QuorumStatus(self.status_here()),
            Request::ReadIndex => self
                .read_index_here()
                .await
                .map_or_else(|| failed(&"it is not the leader of a majority"), Response::ReadIndex),
        }
    }

    async fn install(&self, SnapshotRequest { vote, meta, state }: SnapshotRequest) -> Response {
        match self.raft.install_full_snapshot(vote, Snapshot { meta, snapshot: state }).await {
            Ok(answer) => Response::Snapshot(answer),
            Err(error) => Response::Failed(error.to_string()),
        }
    }
}

/// The response when the node stops before a request is finished. A change may have been made.
fn stopped(request: &Request) -> Response {
    match request {
        Request::Propose(_) => Response::Proposed(Err(NotProposed::Unknown)),
        Request::AddLearner(..) => Response::LearnerAdded(Err(NotProposed::Unknown)),
        Request::Append(_)
        | Request::Vote(_)
        | Request::PreVote(_)
        | Request::Snapshot(_)
        | Request::SnapshotPiece(_)
        | Request::Transfer(_)
        | Request::ReadIndex
        | Request::QuorumStatus => Response::Failed("this node is shutting down".into()),
    }
}

fn not_proposed(error: ProposeError) -> NotProposed {
    match error {
        ProposeError::TooLarge { bytes, limit } => {
            NotProposed::TooLarge { bytes: bytes as u64, limit: limit as u64 }
        }
        ProposeError::NotLeader { .. } => NotProposed::NotLeader,
        ProposeError::Full => NotProposed::Full,
        // The proposing node has checked this already.
        why @ ProposeError::NotFinalised { .. } => NotProposed::Refused(why.to_string()),
        ProposeError::Unknown | ProposeError::Stopped(_) => NotProposed::Unknown,
    }
}
