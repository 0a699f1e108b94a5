//! Frames of the peer port. `peer/mod.rs` shows the format.

use std::{
    future::poll_fn,
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::{Buf as _, BufMut as _, Bytes};
use tokio::io::AsyncReadExt as _;
use tokio::{
    io::{AsyncWrite as _, AsyncWriteExt as _},
    sync::mpsc,
};
use walrus_host::net::TcpStream;
use walrus_raft::Lane;
use walrus_tls::{ReadHalf, WriteHalf};
use walrus_types::limits::BATCH_BYTES_MAX;
use walrus_wire::frame::{LENGTH_BYTES, Measure};

use crate::frames::{Frame, FrameError, FrameReader};
use crate::pool::{Charge, Holder, Pool};

/// The largest frame: a snapshot of the largest metadata.
pub(crate) const FRAME_BYTES_MAX: usize = 256 << 20;
/// The largest frame before the handshake is complete.
pub(crate) const GREETING_BYTES_MAX: usize = 4 << 10;
/// The largest frame on the append lane: the largest batch with its header.
pub(crate) const APPEND_FRAME_BYTES_MAX: usize = BATCH_BYTES_MAX + (4 << 10);
/// Memory for all received frames until they are handled.
pub(crate) const INCOMING_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;
/// Kind, number and subject.
const HEAD_BYTES: usize = 1 + 8 + 1;
/// Length, kind, number and subject.
pub(super) const PREFIX_BYTES: usize = LENGTH_BYTES + HEAD_BYTES;
/// The largest header of a push, before its body.
pub(crate) const PUSH_HEAD_BYTES_MAX: usize = 80;
/// An idle connection is closed after this time and reopened when needed. A failed host is detected
/// much earlier: see [`prepare`].
const SILENCE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Interval of TCP keepalive probes on an idle connection.
const PROBE_AFTER: Duration = Duration::from_secs(2);
/// A host that acknowledges nothing for this time is gone. Longer than a lease, so that a pause
/// that costs no lease costs no connection; short, because TCP retries at ever longer intervals
/// after a network partition.
const UNCONFIRMED_MAX: Duration = Duration::from_secs(4);
/// A peer that reads nothing for this time is gone.
const WRITE_STALL_MAX: Duration = Duration::from_secs(30);
/// Frames that wait to be written on one connection.
pub(crate) const QUEUE_MAX: usize = 1024;
/// Frames that are written together.
pub(crate) const TOGETHER_MAX: usize = 256;
/// Buffers per system call; Linux allows 1024.
const PIECES_MAX: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The first frame, with the identity of the sender.
    Hello,
    /// The response to [`Kind::Hello`]: accepted or refused.
    Welcome,
    Request,
    /// The response to a request.
    Answer,
    /// A message without a response. Pushes of one connection arrive in order.
    Push,
}

impl Kind {
    const ALL: [(u8, Self); 5] = [
        (1, Self::Hello),
        (2, Self::Welcome),
        (3, Self::Request),
        (4, Self::Answer),
        (5, Self::Push),
    ];

    fn code(self) -> u8 {
        let found = Self::ALL.iter().find(|(_, kind)| *kind == self);
        found.expect("every kind has a code").0
    }

    fn from_code(code: u8) -> Option<Self> {
        Self::ALL.iter().find(|(known, _)| *known == code).map(|(_, kind)| *kind)
    }
}

/// The part of the broker that handles a request or push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// Messages of the metadata quorum.
    Raft,
    /// A new broker asks to join, or whether there is a cluster.
    Join,
    /// A heartbeat to the controller.
    Heartbeat,
    /// The controller fences a broker epoch and asks for the end of its segments.
    Fence,
    /// The controller asks a replica to copy missing records.
    Copy,
    /// Reads batches of a segment.
    Read,
    /// Push: a batch from the leader to a follower. See [`append`](super::append).
    Append,
    /// Push: a follower's answer to [`Subject::Append`].
    Position,
    /// The controller asks a leader to roll segments.
    Roll,
    /// See [`rpc`](crate::rpc).
    Rpc,
    /// The controller asks for a copy of a sealed segment.
    Repair,
    /// Two nodes compare their marks: see [`history`](crate::history). Since feature level 5.
    History,
    /// Push: several appends in one frame. See [`joined`](super::joined). Since feature level 5.
    Appends,
}

impl Subject {
    const ALL: [(u8, Self); 13] = [
        (1, Self::Raft),
        (2, Self::Join),
        (3, Self::Heartbeat),
        (4, Self::Fence),
        (5, Self::Copy),
        (6, Self::Read),
        (7, Self::Append),
        (8, Self::Position),
        (9, Self::Roll),
        (10, Self::Repair),
        (11, Self::Rpc),
        (12, Self::History),
        (13, Self::Appends),
    ];

    pub fn code(self) -> u8 {
        let found = Self::ALL.iter().find(|(_, subject)| *subject == self);
        found.expect("every subject has a code").0
    }

    /// `None` for a subject of a later version.
    pub fn from_code(code: u8) -> Option<Self> {
        Self::ALL.iter().find(|(known, _)| *known == code).map(|(_, subject)| *subject)
    }
}

/// A received frame.
#[derive(Debug)]
pub(crate) struct Incoming {
    pub kind: Kind,
    /// The number of the request; a response repeats it.
    pub number: u64,
    /// Not decoded: a later version may have subjects that this one does not know.
    pub subject: u8,
    pub body: Bytes,
    /// The frame's share of [`INCOMING_BYTES_MAX`], held as long as the body.
    pub charge: Option<Charge>,
}

/// A frame to send. The header is encoded in place, the body is shared.
#[derive(Debug, Clone)]
pub struct Outgoing {
    start: [u8; PREFIX_BYTES + PUSH_HEAD_BYTES_MAX],
    start_bytes: usize,
    body: Bytes,
}

impl Outgoing {
    /// For all kinds except pushes.
    pub fn new(kind: Kind, number: u64, subject: Option<Subject>, body: Bytes) -> Self {
        Self::with_head(kind, number, subject, &[], body)
    }

    /// A push whose body begins with `head`.
    ///
    /// # Panics
    /// When `head` is longer than [`PUSH_HEAD_BYTES_MAX`].
    pub fn push(subject: Subject, head: &[u8], body: Bytes) -> Self {
        Self::with_head(Kind::Push, 0, Some(subject), head, body)
    }

    /// The beginning of a push. Its `body_bytes` must follow as [`Outgoing::piece`]s.
    pub(super) fn begin_push(subject: Subject, body_bytes: usize) -> Self {
        let mut begun = Self::push(subject, &[], Bytes::new());
        let length = u32::try_from(HEAD_BYTES + body_bytes).unwrap_or(u32::MAX);
        begun.start[..LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        begun
    }

    /// A part of the body of the push that was begun last.
    pub(super) const fn piece(body: Bytes) -> Self {
        Self { start: [0; PREFIX_BYTES + PUSH_HEAD_BYTES_MAX], start_bytes: 0, body }
    }

    fn with_head(
        kind: Kind,
        number: u64,
        subject: Option<Subject>,
        head: &[u8],
        body: Bytes,
    ) -> Self {
        let mut start = [0; PREFIX_BYTES + PUSH_HEAD_BYTES_MAX];
        let start_bytes = PREFIX_BYTES + head.len();
        // A frame that is too long for this field is refused by `check`.
        let length = u32::try_from(HEAD_BYTES + head.len() + body.len()).unwrap_or(u32::MAX);
        let mut out = &mut start[..start_bytes];
        out.put_u32(length);
        out.put_u8(kind.code());
        out.put_u64(number);
        out.put_u8(subject.map_or(0, Subject::code));
        out.put_slice(head);
        Self { start, start_bytes, body }
    }

    /// The body without the parts that are encoded in place.
    pub fn body(&self) -> &Bytes {
        &self.body
    }

    /// Size on the wire.
    pub fn bytes(&self) -> usize {
        self.start_bytes + self.body.len()
    }

    fn pieces(&self) -> [&[u8]; 2] {
        [&self.start[..self.start_bytes], &self.body]
    }

    fn check(&self) -> io::Result<()> {
        if self.bytes() <= LENGTH_BYTES + FRAME_BYTES_MAX {
            return Ok(());
        }
        Err(io::Error::new(io::ErrorKind::InvalidInput, "frame too long"))
    }
}

/// Configures a connection between brokers: no delay for small writes, and quick detection of a
/// failed host.
pub(crate) fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    stream.give_up_after(UNCONFIRMED_MAX, PROBE_AFTER)
}

/// The receiving side of a connection.
#[derive(Debug)]
pub(crate) struct PeerReader {
    frames: FrameReader,
    bytes_max: usize,
}

impl PeerReader {
    /// Starts with the limit for handshake frames. All connections share `budget`: see
    /// [`INCOMING_BYTES_MAX`].
    pub(crate) fn new(half: impl Into<ReadHalf>, budget: &Arc<Pool>) -> Self {
        // Brokers take their turns as one client.
        let frames = FrameReader::new(half, Holder::new(budget, 0), SILENCE_MAX);
        Self { frames, bytes_max: GREETING_BYTES_MAX }
    }

    /// The handshake is complete: frames may now be as long as the lane needs.
    pub(crate) fn greeted(&mut self, lane: Lane) {
        self.bytes_max = match lane {
            Lane::Control | Lane::Bulk | Lane::Copy | Lane::Request | Lane::Operator => {
                FRAME_BYTES_MAX
            }
            Lane::Append => APPEND_FRAME_BYTES_MAX,
        };
    }

    /// The next frame; `None` when the peer closed the connection between two frames.
    ///
    /// # Errors
    /// [`FrameError`]: the connection must be closed.
    pub(crate) async fn next(&mut self) -> Result<Option<Incoming>, FrameError> {
        let bytes_max = self.bytes_max;
        let next = self.frames.next(|bytes| measure(bytes, bytes_max)).await?;
        let Some(Frame { bytes: mut body, charge }) = next else { return Ok(None) };
        let kind = body.get_u8();
        let kind = Kind::from_code(kind)
            .ok_or_else(|| FrameError::Refused(format!("unknown frame type {kind}")))?;
        let number = body.get_u64();
        let subject = body.get_u8();
        Ok(Some(Incoming { kind, number, subject, body, charge }))
    }
}

/// The body of the first frame, if that is a hello. No byte behind it is read.
pub(crate) async fn read_hello(stream: &mut walrus_tls::Stream) -> Option<Bytes> {
    let mut length = [0; LENGTH_BYTES];
    stream.read_exact(&mut length).await.ok()?;
    let Ok(Measure::Frame(bytes)) = measure(&length, GREETING_BYTES_MAX) else { return None };
    let mut frame = vec![0; bytes - LENGTH_BYTES];
    stream.read_exact(&mut frame).await.ok()?;
    (Kind::from_code(frame[0]) == Some(Kind::Hello)).then(|| Bytes::from(frame).slice(HEAD_BYTES..))
}

fn measure(bytes: &[u8], bytes_max: usize) -> Result<Measure, FrameError> {
    let Some(length) = bytes.first_chunk::<LENGTH_BYTES>() else {
        return Ok(Measure::Need(LENGTH_BYTES));
    };
    let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
    if !(HEAD_BYTES..=bytes_max).contains(&length) {
        let why = format!("invalid frame length {length}: must be {HEAD_BYTES} to {bytes_max}");
        return Err(FrameError::Refused(why));
    }
    Ok(Measure::Frame(LENGTH_BYTES + length))
}

/// Writes frames until the queue or the connection is closed.
///
/// # Errors
/// The socket failed, or `TimedOut` when the peer reads nothing.
pub(crate) async fn write_all(
    mut half: WriteHalf,
    mut queue: mpsc::Receiver<Outgoing>,
) -> io::Result<()> {
    let mut frames = Vec::new();
    while queue.recv_many(&mut frames, TOGETHER_MAX).await > 0 {
        write_frames(&mut half, &mut frames, |_bytes| {}).await?;
    }
    half.shutdown().await
}

/// Writes `frames` with as few system calls as possible, and calls `left` with the size of each
/// written frame. Nothing is copied except into the socket.
///
/// # Errors
/// Like [`write_all`]. After an error or a cancellation the connection must be closed.
pub(crate) async fn write_frames(
    half: &mut WriteHalf,
    frames: &mut Vec<Outgoing>,
    mut left: impl FnMut(usize),
) -> io::Result<()> {
    frames.iter().try_for_each(Outgoing::check)?;
    let mut first = 0;
    let mut skip = 0;
    while first < frames.len() {
        let rest = &frames[first..];
        match in_time(poll_fn(|context| write_some(half, context, rest, skip))).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => skip += written,
        }
        while let Some(frame) = frames.get_mut(first)
            && skip >= frame.bytes()
        {
            skip -= frame.bytes();
            left(frame.bytes());
            frame.body = Bytes::new();
            first += 1;
        }
    }
    in_time(half.flush()).await?;
    frames.clear();
    frames.shrink_to(TOGETHER_MAX);
    Ok(())
}

/// The result of a write, which fails if the peer reads nothing for too long.
async fn in_time<T>(write: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(WRITE_STALL_MAX, write).await.map_err(|_elapsed| {
        io::Error::new(io::ErrorKind::TimedOut, "the peer did not read for too long")
    })?
}

/// Writes as much as the socket accepts, without the first `skip` bytes.
fn write_some(
    half: &mut WriteHalf,
    context: &mut Context<'_>,
    frames: &[Outgoing],
    mut skip: usize,
) -> Poll<io::Result<usize>> {
    let mut pieces = [IoSlice::new(&[]); PIECES_MAX];
    let mut count = 0;
    for piece in frames.iter().flat_map(Outgoing::pieces) {
        let rest = piece.get(skip..).unwrap_or_default();
        skip = skip.saturating_sub(piece.len());
        if rest.is_empty() {
            continue;
        }
        if count == PIECES_MAX {
            break;
        }
        pieces[count] = IoSlice::new(rest);
        count += 1;
    }
    Pin::new(half).poll_write_vectored(context, &pieces[..count])
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
    use walrus_host::net::TcpListener;

    use super::*;

    async fn pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (connected, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        let here = connected.unwrap();
        let there = accepted.unwrap().0;
        prepare(&here).unwrap();
        (here, there)
    }

    #[tokio::test]
    async fn frames_of_all_sizes_leave_whole_and_in_order_through_a_socket_that_takes_little() {
        let seed = walrus_testing::seeds::one();
        let random = &mut StdRng::seed_from_u64(seed);
        let (here, mut there) = pair().await;
        here.set_send_buffer_size(4 << 10).unwrap();
        let (_read, half) = here.into_split();
        let mut half = half.into();
        let mut frames = Vec::new();
        let mut expected = Vec::new();
        for number in 0..600_u32 {
            let sizes = if number % 100 == 7 { 0..300_000 } else { 0..200 };
            let body: Vec<u8> = (0..random.random_range(sizes)).map(|_| random.random()).collect();
            let head = &body[..random.random_range(0..=body.len().min(PUSH_HEAD_BYTES_MAX))];
            let length = u32::try_from(HEAD_BYTES + head.len() + body.len()).unwrap();
            expected.extend(length.to_be_bytes());
            expected.extend([5, 0, 0, 0, 0, 0, 0, 0, 0, 7]);
            expected.extend([head, &body].concat());
            frames.push(Outgoing::push(Subject::Append, head, Bytes::from(body.clone())));
        }
        let sent: usize = frames.iter().map(Outgoing::bytes).sum();
        let writing = async move {
            let mut left = 0;
            write_frames(&mut half, &mut frames, |bytes| left += bytes).await.unwrap();
            assert!(frames.is_empty());
            left
        };
        let reading = async {
            let mut came = Vec::new();
            there.read_to_end(&mut came).await.unwrap();
            came
        };
        let (left, came) = tokio::join!(writing, reading);
        assert_eq!(left, sent, "seed {seed}");
        assert!(came == expected, "seed {seed}");
    }

    #[tokio::test]
    async fn a_frame_that_the_other_end_would_refuse_is_not_begun() {
        let (here, _there) = pair().await;
        let (_read, half) = here.into_split();
        let body = Bytes::from(vec![0; FRAME_BYTES_MAX]);
        let mut frames = vec![Outgoing::push(Subject::Append, &[], body)];
        let refused = write_frames(&mut half.into(), &mut frames, |_bytes| {}).await;
        assert_eq!(refused.map_err(|error| error.kind()), Err(io::ErrorKind::InvalidInput));
    }

    #[test]
    fn a_frame_that_cannot_be_is_refused_before_its_body_is_read() {
        let of = |length: u32| measure(&length.to_be_bytes(), FRAME_BYTES_MAX);
        assert_eq!(measure(&[0, 0], FRAME_BYTES_MAX).unwrap(), Measure::Need(LENGTH_BYTES));
        assert_eq!(of(10).unwrap(), Measure::Frame(14));
        assert!(of(9).is_err() && of(0).is_err());
        assert!(of(u32::MAX).is_err() && of((256 << 20) + 1).is_err());
    }
}
