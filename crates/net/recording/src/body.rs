//! The body of a record: JSON like the documents of the admin API, compressed with zstd. Unknown
//! fields of later versions are ignored.

use std::{
    borrow::Cow,
    io::{self, Read as _, Write},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use thiserror::Error;
use walrus_admin_api::{
    connection::ClientList,
    definition::{Definition, SettingList},
    event::Event,
    finding::Object,
    follow::Followed,
    group::{GroupList, GroupStatus},
    impact::NodeImpact,
    instance::InstanceList,
    partition::Chain,
    playbook::PlaybookList,
    rejection::RejectionList,
    security::UserList,
    snapshot::Snapshot,
    timeline::Timeline,
    topic::{TopicList, TopicStatus},
    why::Why,
};
use walrus_types::{NodeId, UptimeMs};
use zstd::zstd_safe::{CCtx, CParameter, ResetDirective, get_error_name};

use crate::data::{PartitionName, RecordName, Trace, TraceName, Update};

/// Maximum size of a compressed body.
pub const BODY_MAX: usize = 16 << 20;
/// Maximum size of an uncompressed body.
pub const PLAIN_MAX: usize = 64 << 20;
/// Maximum window size of zstd, as a power of two. Enough for [`LEVEL`].
const WINDOW_LOG_MAX: u32 = 23;
/// Compression level: the fastest, because a record is written every second.
const LEVEL: i32 = 1;

/// Why a message cannot be recorded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EncodeError {
    #[error("the data exceeds the limit of {} MiB per record", PLAIN_MAX >> 20)]
    TooLarge,
    /// Encoding failed.
    #[error("the data cannot be encoded: {0}")]
    Failed(String),
}

/// Why a record cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The bytes are not a valid body.
    #[error("a record is damaged: {0}")]
    Damaged(String),
    /// The uncompressed body exceeds [`PLAIN_MAX`].
    #[error("a record exceeds the limit of {} MiB", PLAIN_MAX >> 20)]
    TooLarge,
    /// The previous snapshot is missing.
    #[error("a record depends on a snapshot that is missing")]
    Alone,
}

/// A message in the file. The names of variants and fields are part of the file format.
///
/// A reader reports a variant that it does not know as damage. So a node must not write a new one
/// to its history while it can still go back to the version before.
#[derive(Debug, Serialize, Deserialize)]
enum RecordedUpdate<'a> {
    /// A full snapshot, or a delta to the previous one.
    Snapshot(Cow<'a, Snapshot>),
    Events(Option<Cow<'a, [Event]>>),
    Chain {
        name: Cow<'a, PartitionName>,
        chain: Result<Cow<'a, Chain>, Cow<'a, str>>,
    },
    Groups(Result<Cow<'a, GroupList>, Cow<'a, str>>),
    Clients(Result<Cow<'a, ClientList>, Cow<'a, str>>),
    Playbooks(Result<Cow<'a, PlaybookList>, Cow<'a, str>>),
    Users(Result<Cow<'a, UserList>, Cow<'a, str>>),
    Group {
        name: Cow<'a, str>,
        group: Result<Cow<'a, GroupStatus>, Cow<'a, str>>,
    },
    Topics(Result<Cow<'a, TopicList>, Cow<'a, str>>),
    Topic(String, Result<Cow<'a, TopicStatus>, Cow<'a, str>>),
    Why(Object, Result<Cow<'a, Why>, Cow<'a, str>>),
    Definition(Result<Cow<'a, Definition>, Cow<'a, str>>),
    Settings(Result<Cow<'a, SettingList>, Cow<'a, str>>),
    Rejections(Result<Cow<'a, RejectionList>, Cow<'a, str>>),
    Impact(NodeId, Result<Cow<'a, NodeImpact>, Cow<'a, str>>),
    Timeline(Option<Object>, Result<Cow<'a, Timeline>, Cow<'a, str>>),
    Instances(Option<Object>, Result<Cow<'a, InstanceList>, Cow<'a, str>>),
    Journeys(Result<Cow<'a, InstanceList>, Cow<'a, str>>),
    Followed(RecordName, Result<Cow<'a, Followed>, Cow<'a, str>>),
    Trace(TraceName, Result<Cow<'a, Trace>, Cow<'a, str>>),
    Lost {
        why: Cow<'a, str>,
        next_at_ms: u64,
    },
    /// A message about the recording itself. Never written.
    Nothing,
}

/// Encodes bodies. It is reused, because the state of zstd is larger than most bodies.
#[derive(Default)]
pub(super) struct Packer(CCtx<'static>);

impl std::fmt::Debug for Packer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Packer")
    }
}

impl Packer {
    /// Encodes a snapshot.
    pub(super) fn snapshot(&mut self, snapshot: &Snapshot) -> Result<Vec<u8>, EncodeError> {
        self.pack(&RecordedUpdate::Snapshot(Cow::Borrowed(snapshot)))
    }

    /// Encodes any other message.
    pub(super) fn plain(&mut self, told: &Update) -> Result<Vec<u8>, EncodeError> {
        self.pack(&plain(told))
    }

    fn pack(&mut self, kept: &RecordedUpdate<'_>) -> Result<Vec<u8>, EncodeError> {
        let failed = |why: io::Error| match why.kind() {
            io::ErrorKind::FileTooLarge => EncodeError::TooLarge,
            _ => EncodeError::Failed(why.to_string()),
        };
        let refused = |code| EncodeError::Failed(get_error_name(code).to_owned());
        // The previous encoding may have been aborted.
        self.0.reset(ResetDirective::SessionOnly).map_err(refused)?;
        self.0.set_parameter(CParameter::CompressionLevel(LEVEL)).map_err(refused)?;
        let out = Capped { inner: Vec::new(), room: BODY_MAX };
        let encoder = zstd::stream::write::Encoder::with_context(out, &mut self.0);
        // The JSON encoder writes small pieces.
        let mut plain =
            io::BufWriter::with_capacity(16 << 10, Capped { inner: encoder, room: PLAIN_MAX });
        serde_json::to_writer(&mut plain, kept).map_err(|why| failed(why.into()))?;
        let encoder = plain.into_inner().map_err(|why| failed(why.into_error()))?.inner;
        let mut body = encoder.finish().map_err(failed)?.inner;
        body.shrink_to_fit();
        Ok(body)
    }
}

fn plain(told: &Update) -> RecordedUpdate<'_> {
    fn lent<T: Clone>(told: &Result<Arc<T>, String>) -> Result<Cow<'_, T>, Cow<'_, str>> {
        match told {
            Ok(told) => Ok(Cow::Borrowed(&**told)),
            Err(why) => Err(Cow::Borrowed(why)),
        }
    }
    match told {
        Update::Snapshot(snapshot) => RecordedUpdate::Snapshot(Cow::Borrowed(&**snapshot)),
        Update::Chain { name, chain } => {
            RecordedUpdate::Chain { name: Cow::Borrowed(name), chain: lent(chain) }
        }
        Update::Events(events) => RecordedUpdate::Events(events.as_deref().map(Cow::Borrowed)),
        Update::Groups(groups) => RecordedUpdate::Groups(lent(groups)),
        Update::Clients(clients) => RecordedUpdate::Clients(lent(clients)),
        Update::Playbooks(runs) => RecordedUpdate::Playbooks(lent(runs)),
        Update::Topics(topics) => RecordedUpdate::Topics(lent(topics)),
        Update::Topic(name, topic) => RecordedUpdate::Topic(name.clone(), lent(topic)),
        Update::Why(object, why) => RecordedUpdate::Why(object.clone(), lent(why)),
        Update::Definition(definition) => RecordedUpdate::Definition(lent(definition)),
        Update::Settings(settings) => RecordedUpdate::Settings(lent(settings)),
        Update::Rejections(rejections) => RecordedUpdate::Rejections(lent(rejections)),
        Update::Impact(node, impact) => RecordedUpdate::Impact(*node, lent(impact)),
        Update::Timeline(of, timeline) => RecordedUpdate::Timeline(of.clone(), lent(timeline)),
        Update::Instances(of, list) => RecordedUpdate::Instances(of.clone(), lent(list)),
        Update::Journeys(list) => RecordedUpdate::Journeys(lent(list)),
        Update::Followed(record, followed) => {
            RecordedUpdate::Followed(record.clone(), lent(followed))
        }
        Update::Trace(name, trace) => RecordedUpdate::Trace(name.clone(), lent(trace)),
        Update::Users(users) => RecordedUpdate::Users(lent(users)),
        Update::Group { name, group } => {
            RecordedUpdate::Group { name: Cow::Borrowed(name), group: lent(group) }
        }
        Update::Lost { why, next_at } => {
            RecordedUpdate::Lost { why: Cow::Borrowed(why), next_at_ms: next_at.0 }
        }
        Update::Earlier(_)
        | Update::Whoami(_)
        | Update::Charts(..)
        | Update::Moment(..)
        | Update::Collected(_)
        | Update::Kept(_)
        | Update::Ended(_) => RecordedUpdate::Nothing,
    }
}

/// Decodes a body.
pub(super) fn told(body: &[u8], known: &mut Option<Arc<Snapshot>>) -> Result<Update, DecodeError> {
    fn owned<T: Clone>(told: Result<Cow<'_, T>, Cow<'_, str>>) -> Result<Arc<T>, String> {
        told.map(|told| Arc::new(told.into_owned())).map_err(Cow::into_owned)
    }
    Ok(match unpack(body)? {
        RecordedUpdate::Snapshot(snapshot) => {
            let snapshot = snapshot.into_owned();
            let whole = match (&snapshot.since, &known) {
                (_, Some(known)) => snapshot.onto(known),
                (None, None) => Some(snapshot),
                (Some(_), None) => None,
            };
            let whole = Arc::new(whole.ok_or(DecodeError::Alone)?);
            *known = Some(Arc::clone(&whole));
            Update::Snapshot(whole)
        }
        RecordedUpdate::Chain { name, chain } => {
            Update::Chain { name: name.into_owned(), chain: owned(chain) }
        }
        RecordedUpdate::Events(events) => Update::Events(events.map(Cow::into_owned)),
        RecordedUpdate::Groups(groups) => Update::Groups(owned(groups)),
        RecordedUpdate::Clients(clients) => Update::Clients(owned(clients)),
        RecordedUpdate::Playbooks(runs) => Update::Playbooks(owned(runs)),
        RecordedUpdate::Topics(topics) => Update::Topics(owned(topics)),
        RecordedUpdate::Topic(name, topic) => Update::Topic(name, owned(topic)),
        RecordedUpdate::Why(object, why) => Update::Why(object, owned(why)),
        RecordedUpdate::Definition(definition) => Update::Definition(owned(definition)),
        RecordedUpdate::Settings(settings) => Update::Settings(owned(settings)),
        RecordedUpdate::Rejections(rejections) => Update::Rejections(owned(rejections)),
        RecordedUpdate::Impact(node, impact) => Update::Impact(node, owned(impact)),
        RecordedUpdate::Timeline(of, timeline) => Update::Timeline(of, owned(timeline)),
        RecordedUpdate::Instances(of, list) => Update::Instances(of, owned(list)),
        RecordedUpdate::Journeys(list) => Update::Journeys(owned(list)),
        RecordedUpdate::Followed(record, followed) => Update::Followed(record, owned(followed)),
        RecordedUpdate::Trace(name, trace) => Update::Trace(name, owned(trace)),
        RecordedUpdate::Users(users) => Update::Users(owned(users)),
        RecordedUpdate::Group { name, group } => {
            Update::Group { name: name.into_owned(), group: owned(group) }
        }
        RecordedUpdate::Lost { why, next_at_ms } => {
            Update::Lost { why: why.into_owned(), next_at: UptimeMs(next_at_ms) }
        }
        RecordedUpdate::Nothing => {
            return Err(DecodeError::Damaged("the record is empty".to_owned()));
        }
    })
}

/// Fails after `room` bytes, because no reader would accept more.
struct Capped<W> {
    inner: W,
    room: usize,
}

impl<W: Write> Write for Capped<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.room = self.room.checked_sub(bytes.len()).ok_or(io::ErrorKind::FileTooLarge)?;
        self.inner.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

fn unpack(body: &[u8]) -> Result<RecordedUpdate<'static>, DecodeError> {
    let damaged = |why: &dyn std::fmt::Display| DecodeError::Damaged(why.to_string());
    let mut decoder =
        zstd::stream::read::Decoder::with_buffer(body).map_err(|why| damaged(&why))?;
    decoder.window_log_max(WINDOW_LOG_MAX).map_err(|why| damaged(&why))?;
    let mut plain = Vec::new();
    let one_more = u64::try_from(PLAIN_MAX).unwrap_or(u64::MAX).saturating_add(1);
    decoder.take(one_more).read_to_end(&mut plain).map_err(|why| damaged(&why))?;
    if plain.len() > PLAIN_MAX {
        return Err(DecodeError::TooLarge);
    }
    serde_json::from_slice(&plain).map_err(|why| damaged(&why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_unpacks_to_more_than_any_record_is_refused() {
        let bomb = zstd::stream::encode_all(&vec![b' '; PLAIN_MAX + 1][..], 1).unwrap();
        assert!(bomb.len() < 100_000, "{} bytes", bomb.len());
        assert_eq!(told(&bomb, &mut None).unwrap_err(), DecodeError::TooLarge);
    }

    #[test]
    fn a_body_that_is_none_is_damaged() {
        let nothing = zstd::stream::encode_all(&b"\"Nothing\""[..], 1).unwrap();
        for body in [&b""[..], b"{}", &nothing] {
            assert!(matches!(told(body, &mut None), Err(DecodeError::Damaged(_))), "{body:?}");
        }
    }
}
