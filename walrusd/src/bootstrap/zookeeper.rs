//! Lets nodes that replace Kafka's brokers find each other through the ZooKeeper of these brokers.
//!
//! The settings of such a broker do not name the others, and often do not even show that there are
//! any. So each node lists itself in ZooKeeper while it runs. For a node without data that list,
//! oldest first, takes the place of `cluster.peers`. A node with data needs no ZooKeeper.

mod session;

use std::{
    convert::Infallible,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};
use tokio::{sync::watch, time::timeout};
use tracing::{error, warn};
use walrus_broker::{
    peer::{GreetError, HelloRefusal, Peers},
    tasks::Tasks,
};
use walrus_config::{ClusterConfig, Config, HostPort};
use walrus_host::net::{TcpStream, lookup_host};
use walrus_raft::RaftPeer;

use self::session::{Mode, Session};
use super::{Bootstrapped, Folder, Patience};

/// The interval at which the list is read. That also keeps the session alive.
const LIST_EVERY: Duration = Duration::from_secs(1);
const CONNECT_AGAIN: Duration = Duration::from_millis(250);
/// The time limit of each step of a session.
const STEP_MAX: Duration = Duration::from_secs(2);
/// The time in which the container of ZooKeeper gets its name, if there is one.
const APPEAR_MAX: Duration = Duration::from_secs(2);
/// The time in which ZooKeeper starts, and forgets nodes that have ended.
const START_MAX: Duration = Duration::from_secs(30);
/// A node stops to list itself when ZooKeeper has been silent for this long.
const SILENCE_MAX: Duration = Duration::from_secs(300);

const SET_PEERS: &str = "set WALRUS_PEERS (cluster.peers) to the same list on all brokers, like \
                         kafka1:6001,kafka2:6001,kafka3:6001";

/// A node in the list.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Listed {
    is_me: bool,
    /// `None` if its peer port is closed to other machines.
    address: Option<HostPort>,
}

/// What is known about the list.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Listing {
    /// ZooKeeper has not responded yet.
    Silent { why: String, has_host: bool },
    /// The last list that was read.
    Nodes(Vec<Listed>),
}

impl Listing {
    /// Several servers count as existing, because the lookup of one absent name can take all of
    /// [`APPEAR_MAX`] while another server runs.
    fn before_contact(servers: &[HostPort]) -> Self {
        Self::Silent { why: "no response".into(), has_host: servers.len() > 1 }
    }
}

/// What a node without data does next.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Wait(String),
    /// It acts as with these `cluster.peers`. Without any it creates a cluster.
    Meet(Vec<HostPort>),
}

/// The list of this node's ZooKeeper.
#[derive(Debug)]
pub struct Meeting {
    zookeeper: String,
    is_required: bool,
    listing: watch::Receiver<Listing>,
    begun: Instant,
}

impl Meeting {
    /// Begins to list this node, if its settings name a ZooKeeper and no other nodes.
    pub fn open(config: &Config, me: &RaftPeer, peers: &Arc<Peers>, tasks: &Tasks) -> Option<Self> {
        let zookeeper = config.cluster.zookeeper.as_ref()?;
        if config.cluster.expects_others() {
            return None;
        }
        let address =
            config.raft.advertise_host.clone().map(|host| HostPort { host, port: me.port });
        let silent = Listing::before_contact(&zookeeper.servers);
        let (sender, listing) = watch::channel(silent);
        let lister = Lister {
            servers: zookeeper.servers.clone(),
            folder: format!("/walrus{}", zookeeper.chroot.replace('/', "-")),
            storage: peers.me().storage.to_string(),
            address: address.map(|address| address.to_string()).unwrap_or_default(),
            peers: Arc::clone(peers),
            listing: sender,
        };
        tasks.spawn("zookeeper", lister.run());
        Some(Self {
            zookeeper: zookeeper.to_string(),
            is_required: config.cluster.zookeeper_required,
            listing,
            begun: Instant::now(),
        })
    }

    /// As [`super::form`], with the listed nodes as the `peers` of `config`.
    ///
    /// # Errors
    /// Also if the node may have other nodes, and cannot reach them.
    pub async fn form(
        mut self,
        config: &mut ClusterConfig,
        peers: &Peers,
        me: &RaftPeer,
        folder: Folder,
        waiting: impl Fn(&str),
    ) -> Result<Bootstrapped> {
        let mut patience = Patience::default();
        loop {
            let listing = self.listing.borrow_and_update().clone();
            match self.step(&listing, self.begun.elapsed())? {
                Step::Meet(listed) => config.peers = listed,
                Step::Wait(why) => {
                    waiting(&why);
                    patience.wait(&why).await;
                    continue;
                }
            }
            tokio::select! {
                biased;
                formed = super::form(config, peers, me, folder, None, &waiting) => return Ok(formed?),
                Ok(()) = self.listing.changed() => {}
            }
        }
    }

    fn step(&self, listing: &Listing, waited: Duration) -> Result<Step> {
        match listing {
            Listing::Silent { why, has_host } => self.without_list(why, *has_host, waited),
            Listing::Nodes(nodes) => self.with_list(nodes, waited),
        }
    }

    fn without_list(&self, why: &str, has_host: bool, waited: Duration) -> Result<Step> {
        let zookeeper = &self.zookeeper;
        let wait_max = if has_host || self.is_required { START_MAX } else { APPEAR_MAX };
        if waited < wait_max {
            return Ok(Step::Wait(format!("ZooKeeper at {zookeeper}: {why}")));
        }
        if self.is_required {
            bail!(
                "the settings are those of one of several brokers, which find each other through \
                 ZooKeeper at {zookeeper}, and that does not respond: {why}\n  next: start \
                 ZooKeeper, or {SET_PEERS}; for a single broker, remove zookeeper.connect"
            );
        }
        warn!(
            zookeeper,
            why,
            "ZooKeeper does not respond, so this node is a cluster of its own; if there are \
             several brokers, {SET_PEERS}"
        );
        Ok(Step::Meet(Vec::new()))
    }

    fn with_list(&self, nodes: &[Listed], waited: Duration) -> Result<Step> {
        let addresses: Option<Vec<_>> = nodes.iter().map(|node| node.address.clone()).collect();
        let is_first = nodes.first().is_some_and(|first| first.is_me);
        let why = format!(
            "other brokers use ZooKeeper at {} too, and brokers with security settings do not \
             open their peer ports by themselves",
            self.zookeeper
        );
        match addresses {
            Some(addresses) if addresses.len() > 1 => Ok(Step::Meet(addresses)),
            _ if is_first => Ok(Step::Meet(Vec::new())),
            // The other entry may be that of a container which this one replaces.
            _ if waited < START_MAX => Ok(Step::Wait(why)),
            _ => bail!("{why}\n  next: {SET_PEERS}"),
        }
    }
}

/// Keeps this node in the list, and reads the list.
struct Lister {
    servers: Vec<HostPort>,
    /// The path under which the nodes are listed.
    folder: String,
    storage: String,
    /// Empty if the peer port is closed to other machines.
    address: String,
    peers: Arc<Peers>,
    listing: watch::Sender<Listing>,
}

impl Lister {
    async fn run(self) {
        let mut heard_at = Instant::now();
        let mut has_host = matches!(*self.listing.borrow(), Listing::Silent { has_host: true, .. });
        for server in self.servers.iter().cycle() {
            let Err(why) = self.attend(server, &mut has_host, &mut heard_at).await;
            if matches!(*self.listing.borrow(), Listing::Nodes(_)) {
                tracing::debug!(%server, %why, "the session with ZooKeeper has ended");
            } else {
                self.listing.send_replace(Listing::Silent { why: why.to_string(), has_host });
            }
            if heard_at.elapsed() >= SILENCE_MAX {
                warn!(%server, %why, "ZooKeeper is not asked again: new brokers cannot find this one");
                return;
            }
            tokio::time::sleep(CONNECT_AGAIN).await;
        }
    }

    /// One session. Sets `has_host` if the server is another machine that exists.
    async fn attend(
        &self,
        server: &HostPort,
        has_host: &mut bool,
        heard_at: &mut Instant,
    ) -> io::Result<Infallible> {
        let at = (server.host.as_str(), server.port);
        let mut found = timeout(STEP_MAX, lookup_host(at)).await??;
        *has_host |= found.any(|address| !address.ip().is_loopback());
        let stream = timeout(STEP_MAX, TcpStream::connect(at)).await??;
        let mut session = timeout(STEP_MAX, Session::begin(stream)).await??;
        let Self { folder, storage, address, .. } = self;
        timeout(STEP_MAX, session.create(folder, Mode::Persistent)).await??;
        let entry = format!("{folder}/{storage}@{address}@");
        timeout(STEP_MAX, session.create(&entry, Mode::EphemeralSequential)).await??;
        loop {
            let names = timeout(STEP_MAX, session.children(folder)).await??;
            *heard_at = Instant::now();
            let nodes = listed(&names, storage);
            let listing = Listing::Nodes(nodes.clone());
            if *self.listing.borrow() != listing {
                self.listing.send_replace(listing);
                // The greetings must not let the session expire.
                drop(timeout(STEP_MAX, self.report_other_clusters(&nodes)).await);
            }
            tokio::time::sleep(LIST_EVERY).await;
        }
    }

    /// A new broker creates a cluster if all others are down. That shows when they return.
    async fn report_other_clusters(&self, nodes: &[Listed]) {
        let others = nodes.iter().filter(|node| !node.is_me);
        for at in others.filter_map(|node| node.address.as_ref()) {
            let greeted = self.peers.greet(at.host.as_str(), at.port).await;
            if let Err(GreetError::SentAway(HelloRefusal::OtherCluster { .. })) = greeted {
                error!(
                    %at,
                    "a broker with the same ZooKeeper belongs to another cluster; next: start the \
                     newer one with an empty data directory while the other runs"
                );
            }
        }
    }
}

/// The nodes of the entries `STORAGE@ADDRESS@NUMBER`, oldest first. A node has two entries for a
/// moment after it has lost a session.
fn listed(names: &[String], own_storage: &str) -> Vec<Listed> {
    let mut entries = Vec::new();
    for name in names {
        if let [storage, address, number] = name.split('@').collect::<Vec<_>>()[..] {
            entries.push((number, storage, address));
        }
    }
    // ZooKeeper pads the numbers with zeros.
    entries.sort_unstable();
    let mut seen = std::collections::BTreeSet::new();
    entries.retain(|(_, storage, _)| seen.insert(*storage));
    let node = |(_, storage, address): (&str, &str, &str)| Listed {
        is_me: storage == own_storage,
        address: address.parse().ok(),
    };
    entries.into_iter().map(node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meeting(is_required: bool) -> Meeting {
        let (_, listing) = watch::channel(Listing::Nodes(Vec::new()));
        Meeting { zookeeper: "zk:2181".into(), is_required, listing, begun: Instant::now() }
    }

    fn outcome(meeting: &Meeting, listing: &Listing, waited: Duration) -> String {
        match meeting.step(listing, waited) {
            Ok(Step::Wait(_)) => "waits".into(),
            Ok(Step::Meet(peers)) if peers.is_empty() => "creates".into(),
            Ok(Step::Meet(peers)) => {
                peers.iter().map(HostPort::to_string).collect::<Vec<_>>().join(" ")
            }
            Err(_) => "fails".into(),
        }
    }

    #[test]
    fn only_the_oldest_listed_node_creates_a_cluster() {
        for (names, at_once, later) in [
            ("me@a:1@01", "creates", "creates"),
            ("me@a:1@03 other@b:1@02 me@a:1@04 foreign", "b:1 a:1", "b:1 a:1"),
            ("me@@01 other@@02", "creates", "creates"),
            ("me@@02 other@@01", "waits", "fails"),
            ("me@a:1@02 other@@01", "waits", "fails"),
        ] {
            let names: Vec<String> = names.split(' ').map(str::to_owned).collect();
            let listing = Listing::Nodes(listed(&names, "me"));
            assert_eq!(outcome(&meeting(false), &listing, Duration::ZERO), at_once, "{names:?}");
            assert_eq!(outcome(&meeting(false), &listing, START_MAX), later, "{names:?}");
        }
    }

    #[test]
    fn one_absent_server_of_several_does_not_make_a_broker_start_alone() {
        let servers = ["zk1:2181", "zk2:2181"].map(|server| server.parse().unwrap());
        let listing = Listing::before_contact(&servers);
        assert_eq!(outcome(&meeting(false), &listing, APPEAR_MAX), "waits");
    }

    #[test]
    fn one_of_several_brokers_never_starts_without_zookeeper() {
        for (is_required, has_host, waited, expected) in [
            (false, false, Duration::ZERO, "waits"),
            (false, false, APPEAR_MAX, "creates"),
            (false, true, APPEAR_MAX, "waits"),
            (false, true, START_MAX, "creates"),
            (true, false, APPEAR_MAX, "waits"),
            (true, true, START_MAX, "fails"),
        ] {
            let listing = Listing::Silent { why: "refused".into(), has_host };
            assert_eq!(outcome(&meeting(is_required), &listing, waited), expected);
        }
    }
}
