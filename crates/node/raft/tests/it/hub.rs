//! A network within one process: requests go from runtime to runtime, and tests can cut links.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::runtime::Handle as Runtime;
use uuid::Uuid;
use walrus_raft::{
    CallError, Destination, Identity, Lane, Quorum as Handle, RaftConfig, RaftId, RaftPeer, Start,
    Transport,
};
use walrus_storage::disk::{Disk, SimDisk};
use walrus_types::{NodeId, StorageId};

use crate::world::{CLUSTER, Life, start_with};

/// How long anything that must happen may take.
pub(crate) const SOON: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
struct Wires {
    running: BTreeMap<RaftId, (Handle, Runtime)>,
    /// From whom to whom nothing comes through.
    cut: BTreeSet<(RaftId, RaftId)>,
    /// These members respond, but their own requests are lost.
    muted: BTreeSet<RaftId>,
    /// Answers take so long.
    distance: Duration,
    /// The length of the longest request.
    longest: usize,
}

/// The network of all members.
#[derive(Debug, Default, Clone)]
pub(crate) struct Hub(Arc<Mutex<Wires>>);

impl Hub {
    fn is_cut(&self, from: RaftId, to: RaftId) -> bool {
        self.0.lock().unwrap().cut.contains(&(from, to))
    }
}

/// One member's connection to it.
#[derive(Debug)]
struct Port {
    from: RaftId,
    hub: Hub,
}

impl Transport for Port {
    fn call(
        &self,
        to: Destination,
        _lane: Lane,
        request: Bytes,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, CallError>> {
        let mut wires = self.hub.0.lock().unwrap();
        wires.longest = wires.longest.max(request.len());
        let cut = wires.cut.contains(&(self.from, to.member));
        let answer_cut = wires.cut.contains(&(to.member, self.from));
        let is_muted = wires.muted.contains(&self.from);
        let target = wires.running.get(&to.member).filter(|_running| !is_muted).cloned();
        let distance = wires.distance;
        drop(wires);
        let hub = self.hub.clone();
        let from = self.from;
        Box::pin(async move {
            let Some((service, runtime)) = target else {
                return Err(CallError::NotSent(format!("{to} is down")));
            };
            if cut {
                // As with dropped packets, the sender gets no error before its time is up. It does not
                // wait on once packets arrive again: a snapshot has a minute.
                let began = Instant::now();
                while began.elapsed() < limit && hub.is_cut(from, to.member) {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                return Err(CallError::NoAnswer("dropped".into()));
            }
            let answering = runtime.spawn(async move {
                let answer = service.handle(&request).await;
                tokio::time::sleep(distance).await;
                answer
            });
            match tokio::time::timeout(limit, answering).await {
                Ok(Ok(answer)) if !answer_cut => Ok(answer),
                _ => Err(CallError::NoAnswer("no answer came".into())),
            }
        })
    }
}

/// A metadata quorum whose members have their own disks and runtimes.
pub(crate) struct Quorum {
    pub(crate) hub: Hub,
    disks: BTreeMap<u32, Arc<dyn Disk>>,
    pub(crate) lives: BTreeMap<u32, Life>,
    config: RaftConfig,
}

pub(crate) fn storage(number: u32) -> StorageId {
    StorageId(Uuid::from_u128(0x50 + u128::from(number)))
}

pub(crate) fn id(number: u32) -> RaftId {
    storage(number).into()
}

pub(crate) fn peer(number: u32) -> RaftPeer {
    let node = NodeId(i32::try_from(number).unwrap());
    RaftPeer { node, host: "localhost".into(), port: 6000 }
}

impl Quorum {
    /// A founder, and others that were taken in and vote.
    pub(crate) fn of(members: u32, config: RaftConfig) -> Self {
        let mut group =
            Self { hub: Hub::default(), disks: BTreeMap::new(), lives: BTreeMap::new(), config };
        group.start(1);
        for number in 2..=members {
            group.start(number);
            group.admit(number);
            group.promote(number);
        }
        group
    }

    /// Starts a member, for the first time or again.
    pub(crate) fn start(&mut self, number: u32) {
        let disk = self.disks.entry(number).or_insert_with(|| {
            let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(number.into()));
            disk
        });
        let begin = if number == 1 { Start::Bootstrap(peer(1)) } else { Start::Join };
        let port = Port { from: id(number), hub: self.hub.clone() };
        let identity = Identity { storage: storage(number), cluster: CLUSTER };
        let dir = PathBuf::from("/node/raft_meta");
        let life = start_with(
            Arc::clone(disk),
            &dir,
            identity,
            begin,
            Arc::new(port) as Arc<dyn Transport>,
            self.config.clone(),
        )
        .unwrap();
        let line = (life.node.quorum(), life.runtime.handle().clone());
        self.hub.0.lock().unwrap().running.insert(id(number), line);
        self.lives.insert(number, life);
    }

    /// Kills a member, as `kill -9` does.
    pub(crate) fn kill(&mut self, number: u32) {
        self.hub.0.lock().unwrap().running.remove(&id(number));
        self.lives.remove(&number).unwrap().kill();
    }

    /// Nothing goes between `number` and the others, in both directions.
    pub(crate) fn isolate(&self, number: u32) {
        let mut wires = self.hub.0.lock().unwrap();
        for other in self.disks.keys().filter(|other| **other != number) {
            wires.cut.insert((id(number), id(*other)));
            wires.cut.insert((id(*other), id(number)));
        }
    }

    /// `number` still responds, but reaches nobody with its own requests.
    pub(crate) fn mute(&self, number: u32) {
        self.hub.0.lock().unwrap().muted.insert(id(number));
    }

    /// Answers take so long from now on.
    pub(crate) fn stretch(&self, distance: Duration) {
        self.hub.0.lock().unwrap().distance = distance;
    }

    /// The length of the longest request since the last call.
    pub(crate) fn longest_request(&self) -> usize {
        std::mem::take(&mut self.hub.0.lock().unwrap().longest)
    }

    /// All links work again.
    pub(crate) fn heal(&self) {
        self.hub.0.lock().unwrap().cut.clear();
    }

    pub(crate) fn life(&self, number: u32) -> &Life {
        &self.lives[&number]
    }

    pub(crate) fn admit(&self, number: u32) {
        let life = self.lives.values().next().unwrap();
        let member = life.node.quorum();
        life.runtime.block_on(member.add_learner(id(number), peer(number))).unwrap();
    }

    pub(crate) fn promote(&self, number: u32) {
        self.eventually("a vote", |group| {
            let Some(leader) = group.leader() else { return false };
            let life = group.life(leader);
            life.runtime.block_on(life.node.quorum().promote(id(number))).is_ok()
        });
    }

    /// Who leads in its own eyes, and in those of a majority.
    pub(crate) fn leader(&self) -> Option<u32> {
        self.lives
            .iter()
            .find(|(_, life)| life.node.quorum().is_leader())
            .map(|(number, _)| *number)
    }

    /// Waits for what must come.
    #[track_caller]
    pub(crate) fn eventually(&self, what: &str, mut is_there: impl FnMut(&Self) -> bool) {
        let began = Instant::now();
        while !is_there(self) {
            assert!(began.elapsed() < SOON, "{what} did not come");
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}
