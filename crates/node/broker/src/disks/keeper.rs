//! Keeps segments on the right disks of this node: gives each open one a disk, has those rolled that
//! are on a disk which drains, fills or is lost, and moves sealed ones from a disk that drains.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use tracing::warn;
use walrus_host::spawn_blocking;
use walrus_metadata::{Feature, Segment as Link};
use walrus_replication::RollReason;
use walrus_storage::{
    segment::Segment,
    store::{Member, MoveError, Moved, QuarantineError},
};
use walrus_types::{NodeId, ReplicaId, SegmentId};

use super::{cordoned, lost::link};
use crate::{
    Broker,
    deletion::{Occasion, is_upcoming},
    rpc::{self, NodeRequest},
};

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Rolls that one look asks of one leader.
const ROLLS_MAX: usize = 500;
const ASK_MAX: Duration = Duration::from_secs(5);
/// The pause of a move that waits for a flush or for readers.
const MOVE_PAUSE: Duration = Duration::from_millis(1);

/// A replica asks a leader to roll segments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leave {
    replica: ReplicaId,
    /// Each with whether the replica can still store its batches.
    segments: Vec<(SegmentId, bool)>,
}

/// The open segments with their leaders. Placement counts only segments whose handle is held.
type Open = BTreeMap<SegmentId, (NodeId, Option<Arc<Segment>>)>;

/// Runs until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    tokio::select! {
        () = keep_open(&broker) => {}
        () = keep_draining(&broker) => {}
        () = broker.draining() => {}
    }
}

/// `None` when the runtime stops. A panic is resumed here, so that the node does not run without
/// this task.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    match spawn_blocking(work).await {
        Err(why) if why.is_panic() => std::panic::resume_unwind(why.into_panic()),
        done => done.ok(),
    }
}

async fn keep_open(broker: &Arc<Broker>) {
    let mut open = Open::new();
    let mut seen = None;
    let mut has_failed = false;
    loop {
        let mib = broker.settings().config.storage.background_mib_per_second_min;
        broker.store.each().for_each(|store| store.set_background_rate_min(u64::from(mib) << 20));
        if broker.store.first().segment_count().is_some() {
            broker.store.cordon(&cordoned(&broker.metadata(), broker.identity.node));
            let applied = Some(broker.metadata().applied());
            let of = Arc::clone(broker);
            if std::mem::replace(&mut seen, applied) != applied {
                let Some(placed) = blocking(move || place(&of)).await else { return };
                open = placed;
            }
            let failure = ask_all(broker, to_roll(broker, &open), RollReason::Drain).await.err();
            if !has_failed && let Some(why) = &failure {
                warn!(%why, "cannot have open segments rolled away from a disk now; will retry");
            }
            has_failed = failure.is_some();
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Gives open segments a file. One without would count as lost with any disk.
fn place(broker: &Broker) -> Open {
    let metadata = broker.metadata();
    let me = broker.replica_id();
    let mut failure = None;
    let own = metadata.partitions().filter(|(_, chain)| chain.open().replicas.contains(&me));
    let placed = own.map(|(partition, chain)| {
        let id = chain.open().key.of(partition);
        let segment = broker.store.loss(id).is_none().then(|| broker.store.segment(id));
        // The handle is older than this look at the metadata, so a deletion finds it.
        let is_new = broker.store.holder(id).is_none()
            && matches!(link(&broker.metadata(), id), Some(Link::Open(_)));
        if let Some(segment) = &segment
            && is_new
            && !broker.is_draining()
            && let Err(why) = segment.create_file()
        {
            failure = Some((id, why));
        }
        (id, (chain.open().leader.node, segment))
    });
    let placed = placed.collect();
    if let Some((segment, why)) = failure {
        warn!(%segment, %why, "cannot create the file of a segment");
    }
    placed
}

fn to_roll(broker: &Broker, open: &Open) -> BTreeMap<NodeId, Leave> {
    let left = broker.store.to_leave();
    let mut all = BTreeMap::new();
    for (id, (leader, segment)) in open {
        let stores = match left.iter().find(|disk| disk.store.has(*id)) {
            Some(disk) => !disk.store.disk_full(),
            None if segment.is_none() => false,
            None => continue,
        };
        add(&mut all, broker, *leader, (*id, stores));
    }
    all
}

fn add(
    all: &mut BTreeMap<NodeId, Leave>,
    broker: &Broker,
    leader: NodeId,
    segment: (SegmentId, bool),
) {
    let replica = broker.replica_id();
    let leave = all.entry(leader).or_insert_with(|| Leave { replica, segments: Vec::new() });
    if leave.segments.len() < ROLLS_MAX {
        leave.segments.push(segment);
    }
}

/// Asks for rolls of open segments that are damaged on this node. Each comes with its leader.
pub(crate) async fn have_damaged_rolled(
    broker: &Arc<Broker>,
    damaged: &[(SegmentId, NodeId)],
) -> Result<(), rpc::RequestError> {
    let mut all = BTreeMap::new();
    for (id, leader) in damaged {
        add(&mut all, broker, *leader, (*id, !broker.replicas.is_unreadable(*id)));
    }
    // Older nodes know only the other reason, which has the same effect.
    let is_known = broker.metadata().features().allows(Feature::DamageRolls);
    ask_all(broker, all, if is_known { RollReason::Damage } else { RollReason::Drain }).await
}

/// Asks all leaders at once, and returns the first failure.
async fn ask_all(
    broker: &Arc<Broker>,
    all: BTreeMap<NodeId, Leave>,
    reason: RollReason,
) -> Result<(), rpc::RequestError> {
    let asking = all.into_iter().map(|(leader, leave)| ask(broker, leader, leave, reason));
    join_all(asking).await.into_iter().collect()
}

async fn ask(
    broker: &Arc<Broker>,
    leader: NodeId,
    leave: Leave,
    reason: RollReason,
) -> Result<(), rpc::RequestError> {
    if leader == broker.identity.node {
        roll_for(broker, leave, reason).await;
        return Ok(());
    }
    let request = if reason == RollReason::Damage {
        NodeRequest::Damaged(leave)
    } else {
        NodeRequest::Leave(leave)
    };
    rpc::ask(broker, leader, &request, &[], ASK_MAX).await.map(drop)
}

/// Answers [`NodeRequest::Leave`].
pub async fn roll(broker: &Arc<Broker>, leave: Leave) {
    roll_for(broker, leave, RollReason::Drain).await;
}

/// Answers [`NodeRequest::Damaged`].
pub async fn roll_damaged(broker: &Arc<Broker>, leave: Leave) {
    roll_for(broker, leave, RollReason::Damage).await;
}

/// Rolls those segments that this broker still leads. The replica asks until they are sealed.
async fn roll_for(broker: &Arc<Broker>, Leave { replica, segments }: Leave, reason: RollReason) {
    let roll_segment = |(id, stores): (SegmentId, bool)| async move {
        let topic = broker.topic_by_id(id.partition.topic)?;
        let partition = broker.partition(&topic, id.partition.partition.0).await.ok()?;
        let without = (!stores && replica != broker.replica_id()).then_some(replica);
        partition.begin_roll_without(id.epoch, reason, without, broker.clock.uptime());
        Some(())
    };
    join_all(segments.into_iter().take(ROLLS_MAX).map(roll_segment)).await;
}

async fn keep_draining(broker: &Arc<Broker>) {
    loop {
        sleep(LOOK_EVERY).await;
        for disk in broker.store.members() {
            let of = Arc::clone(broker);
            let path = disk.path.clone();
            let drained =
                if disk.drains { blocking(move || drain(&of, &disk)).await } else { Some(None) };
            let Some(problem) = drained else { return };
            broker.disks.set_problem(&path, problem);
        }
    }
}

/// One pass over the segments of a disk. Returns why one of them stays.
fn drain(broker: &Broker, disk: &Member) -> Option<String> {
    let goes_on = || {
        !broker.is_draining()
            && broker.store.members().iter().any(|member| member.drains && member.path == disk.path)
    };
    let has_room = broker.store.to_leave().iter().any(|member| member.path == disk.path);
    let mut problem = None;
    for id in disk.store.segments().into_iter().take_while(|_| goes_on()) {
        let moved = if has_room { take_away(broker, id, &goes_on) } else { Err(MoveError::NoRoom) };
        // A segment that was deleted meanwhile is no problem.
        if let Err(why) = moved
            && problem.is_none()
            && link(&broker.metadata(), id).is_some()
        {
            problem = Some(format!("segment {id} cannot be moved: {why}"));
            broker.disks.set_problem(&disk.path, problem.clone());
        }
    }
    problem.or_else(|| {
        let why = take_quarantine_away(broker, disk, &goes_on).err()?;
        Some(format!("its quarantine cannot be moved: {why}"))
    })
}

fn take_quarantine_away(
    broker: &Broker,
    disk: &Member,
    goes_on: &dyn Fn() -> bool,
) -> Result<(), QuarantineError> {
    for entry in disk.store.quarantined()?.iter().take_while(|_| goes_on()) {
        broker.store.move_quarantined(entry, disk)?;
    }
    Ok(())
}

fn take_away(broker: &Broker, id: SegmentId, goes_on: &dyn Fn() -> bool) -> Result<(), MoveError> {
    let metadata = broker.metadata();
    let chain = metadata.partition(id.partition);
    if chain.is_some_and(|chain| id.epoch >= chain.open().key.epoch) {
        return Ok(());
    }
    let moving = match (broker.store.begin_move(id), link(&metadata, id)) {
        (Err(MoveError::NotSealed), Some(link))
            if link.replicas().contains(&broker.replica_id()) =>
        {
            broker.replicas.finish_soon(id);
            return Ok(());
        }
        // The start of a copy that nobody continues with.
        (Err(MoveError::NotSealed), _) => {
            let is_needed = chain.is_some_and(|chain| is_upcoming(chain, id))
                || broker
                    .partitions()
                    .loaded(id.partition)
                    .is_some_and(|partition| partition.marks().epoch == id.epoch);
            if !is_needed {
                broker.replicas.remove_files(id, Occasion::Released, None);
            }
            return Ok(());
        }
        (begun, _) => begun?,
    };
    while goes_on() {
        std::thread::sleep(match moving.step()? {
            Moved::Bytes(bytes) => moving
                .segments()
                .map(|segments| segments.pause_after(bytes))
                .into_iter()
                .max()
                .unwrap_or_default(),
            Moved::Waits => MOVE_PAUSE,
            Moved::Done => break,
        });
    }
    Ok(())
}
