//! Requests and responses between the members of the metadata quorum, and their encoding.
//!
//! ```text
//!  0  u8   version (1)
//!  1  …    postcard of [`Request`] or [`Response`]
//! ```
//!
//! Postcard encodes an enum's variant by its position, so new variants go to the end. The encoding
//! of openraft's types is part of the protocol too: where openraft has changed one, the type here
//! keeps the form that released nodes read.

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use walrus_metadata::{Malformed, Reply};

use crate::types::{
    LogId, Proposal, QuorumStatus, RaftId, RaftPeer, SnapshotMeta, TypeConfig, Vote, as_bytes,
};

/// The only version that is written and read.
const VERSION: u8 = 1;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// AppendEntries of Raft; without entries it is a heartbeat.
    Append(AppendEntriesRequest<TypeConfig>),
    /// RequestVote of Raft.
    Vote(Candidacy),
    /// Asks whether the member would grant its vote.
    PreVote(Candidacy),
    /// The whole state, for a member whose next entries are purged from the leader's log.
    Snapshot(SnapshotRequest),
    /// The receiver becomes the leader.
    Transfer(TransferLeaderRequest<TypeConfig>),
    /// A command for the leader to propose.
    Propose(Proposal),
    /// A learner for the leader to add.
    AddLearner(RaftId, RaftPeer),
    /// The replication status of all members. Only the leader knows it.
    QuorumStatus,
    /// As `Snapshot`, in several requests.
    SnapshotPiece(SnapshotPiece),
    /// The index up to which a reader has to apply the log. Since feature level 3.
    ReadIndex,
}

impl Request {
    /// The vote of the leader, in a request with which it replicates its log.
    pub(crate) const fn vote_of_leader(&self) -> Option<Vote> {
        match self {
            Self::Append(append) => Some(append.vote),
            Self::Snapshot(whole) => Some(whole.vote),
            Self::SnapshotPiece(piece) => Some(piece.part.vote),
            Self::Vote(_)
            | Self::PreVote(_)
            | Self::Transfer(_)
            | Self::Propose(_)
            | Self::AddLearner(..)
            | Self::QuorumStatus
            | Self::ReadIndex => None,
        }
    }
}

/// What a candidate asks a voter for.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Candidacy {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    /// Whether the leader has chosen the candidate as its successor.
    pub(crate) is_transfer: bool,
}

impl From<VoteRequest<TypeConfig>> for Candidacy {
    fn from(request: VoteRequest<TypeConfig>) -> Self {
        let is_transfer = request.leadership_transfer_from.is_some();
        Self { vote: request.vote, last_log_id: request.last_log_id, is_transfer }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SnapshotPiece {
    /// The position of `part.state` in the whole state.
    pub(crate) at: usize,
    /// The length of the whole state.
    pub(crate) of: usize,
    pub(crate) part: SnapshotRequest,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SnapshotRequest {
    pub(crate) vote: Vote,
    pub(crate) meta: SnapshotMeta,
    #[serde(with = "as_bytes")]
    pub(crate) state: Bytes,
}

/// The response to a [`Request`]. The names correspond.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Append(Appended),
    /// Also the response to `PreVote`.
    Vote(VoteResponse<TypeConfig>),
    Snapshot(SnapshotResponse<TypeConfig>),
    Transfer(TransferLeaderResponse<TypeConfig>),
    Proposed(Result<Proposed, NotProposed>),
    /// The index of the log entry that added the learner.
    LearnerAdded(Result<u64, NotProposed>),
    /// The request of any kind failed; the text is for people.
    Failed(String),
    /// `None` if the member is not the leader.
    QuorumStatus(Option<QuorumStatus>),
    /// The position of the next piece. The response to the last one is `Snapshot`.
    SnapshotWanted(usize),
    ReadIndex(u64),
}

/// What a member did with the entries of a request.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Appended {
    All,
    /// No node sends this. It only holds the position that the later variants are counted from.
    Part(Option<LogId>),
    /// Its log does not have the entry before them.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<TypeConfig>> for Appended {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_last) => Self::All,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

/// An applied command.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Proposed {
    /// Its index in the log.
    pub(crate) index: u64,
    pub(crate) reply: Reply,
}

/// Why a member did not apply a proposal or a change of the membership.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum NotProposed {
    TooLarge {
        bytes: u64,
        limit: u64,
    },
    NotLeader,
    /// The log has no room now, or another change is in progress.
    Full,
    /// It may have been applied.
    Unknown,
    /// It is invalid for the current membership.
    Refused(String),
}

/// Why bytes are not a valid message.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MessageError {
    #[error("the message is empty")]
    Empty,
    #[error("the message has version {0}, but this node supports version {VERSION}")]
    Version(u8),
    #[error("the message is malformed: {0}")]
    Malformed(#[from] Malformed),
    #[error("the message has {0} trailing bytes")]
    TooLong(usize),
}

pub(crate) fn encode(message: &impl Serialize) -> Bytes {
    let mut bytes = vec![VERSION];
    postcard::to_extend(message, &mut bytes).expect("messages contain only plain data");
    Bytes::from(bytes)
}

/// Reads what [`encode`] wrote.
///
/// Lists grow as their elements are read, so a wrong length cannot cause a large allocation.
pub(crate) fn decode<T: for<'de> Deserialize<'de>>(bytes: &[u8]) -> Result<T, MessageError> {
    match bytes.split_first() {
        Some((&VERSION, body)) => {
            let (message, rest) = postcard::take_from_bytes(body).map_err(Malformed::from)?;
            if rest.is_empty() { Ok(message) } else { Err(MessageError::TooLong(rest.len())) }
        }
        Some((version, _)) => Err(MessageError::Version(*version)),
        None => Err(MessageError::Empty),
    }
}

#[cfg(test)]
mod tests {
    use openraft::{EntryPayload, Membership, entry::RaftEntry as _, vote::RaftLeaderId as _};
    use walrus_metadata::Command;

    use super::*;
    use crate::types::{Entry, LeaderId};

    fn some_requests() -> Vec<Request> {
        let vote = Vote::new_committed(3, RaftId::from(7));
        let log_id = |index| LogId::new(LeaderId::new(3, RaftId::from(7)), index);
        let command = Proposal(Command::ProducerIds.encode().into());
        let membership = Membership::new_with_defaults(vec![[RaftId::from(7)].into()], []);
        let entries = vec![
            Entry::new(log_id(5), EntryPayload::Normal(command.clone())),
            Entry::new(log_id(6), EntryPayload::Blank),
            Entry::new(log_id(7), EntryPayload::Membership(membership)),
        ];
        vec![
            Request::Append(AppendEntriesRequest {
                vote,
                prev_log_id: Some(log_id(4)),
                entries,
                leader_commit: None,
            }),
            Request::Vote(VoteRequest::new(vote, Some(log_id(7))).into()),
            Request::Snapshot(SnapshotRequest {
                vote,
                meta: SnapshotMeta::default(),
                state: Bytes::from_static(b"state"),
            }),
            Request::Propose(command),
            Request::AddLearner(RaftId::from(8), RaftPeer::default()),
            Request::QuorumStatus,
        ]
    }

    #[test]
    fn requests_come_back_as_they_went() {
        for request in some_requests() {
            let bytes = encode(&request);
            let back: Request = decode(&bytes).unwrap();
            assert_eq!(format!("{back:?}"), format!("{request:?}"));
        }
    }

    #[test]
    fn votes_and_acknowledgements_have_the_bytes_that_released_nodes_read() {
        let vote = Vote::new(3, RaftId::from(7));
        let released_vote = [&[3, 16][..], &7_u128.to_be_bytes(), &[0]].concat();
        let mut transfer = VoteRequest::new(vote, None);
        transfer.leadership_transfer_from = Some(Vote::new_committed(2, RaftId::from(8)));
        let released = [&[VERSION, 1][..], &released_vote, &[0, 1]].concat();
        assert_eq!(encode(&Request::Vote(transfer.into())), released);

        assert_eq!(encode(&Response::Append(Appended::All)), [VERSION, 0, 0][..]);
        assert_eq!(encode(&Response::Append(Appended::Conflict)), [VERSION, 0, 2][..]);
        let released = [&[VERSION, 0, 3][..], &released_vote].concat();
        assert_eq!(encode(&Response::Append(Appended::HigherVote(vote))), released);
    }

    #[test]
    fn every_cut_and_every_other_version_of_a_message_is_an_error() {
        for request in some_requests() {
            let bytes = encode(&request);
            for cut in 0..bytes.len() {
                assert!(decode::<Request>(&bytes[..cut]).is_err(), "{request:?} cut at {cut}");
            }
            let longer = [&bytes[..], &[0]].concat();
            assert!(matches!(decode::<Request>(&longer), Err(MessageError::TooLong(1))));
            let mut newer = bytes.to_vec();
            newer[0] = VERSION + 1;
            assert!(matches!(decode::<Request>(&newer), Err(MessageError::Version(_))));
        }
    }
}
