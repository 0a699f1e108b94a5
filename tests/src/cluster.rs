//! Several `walrusd` that form one cluster on loopback.

use std::{fmt, path::Path};

use anyhow::{Context as _, Result, ensure};
use walrus_load::client;
use walrus_testing::wait::eventually;
use walrus_types::limits::VOTERS_MAX;
use walrus_wire::kafka_protocol::{
    messages::{
        DescribeClusterRequest, MetadataRequest, TopicName, metadata_request::MetadataRequestTopic,
        metadata_response::MetadataResponsePartition,
    },
    protocol::StrBytes,
};

use crate::{
    NodeSettings,
    lab::{Host, Lab},
    node::{Addresses, Node},
    raw::RawClient,
};

/// The nodes, numbered from 1.
#[derive(Debug)]
pub struct Cluster {
    nodes: Vec<Node>,
}

/// Where a cluster's data lies. It stays there after the test when `WALRUS_KEEP_DATA` is set.
///
/// # Errors
/// When there is no place for it.
pub fn folder() -> Result<tempfile::TempDir> {
    let keeps = std::env::var_os("WALRUS_KEEP_DATA").is_some();
    let folder = tempfile::Builder::new().disable_cleanup(keeps).tempdir()?;
    if keeps {
        println!("data in {}", folder.path().display());
    }
    Ok(folder)
}

/// A node does not know the partition, or not yet.
#[derive(Debug)]
struct UnknownPartition(i16);

impl fmt::Display for UnknownPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the node knows of no such partition: code {}", self.0)
    }
}

/// The cluster as one of its nodes shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shown {
    pub id: String,
    /// Who leads the metadata.
    pub controller: i32,
    /// Each node that serves, with its client address.
    pub nodes: Vec<(i32, String)>,
}

impl Cluster {
    /// Starts so many nodes on empty directories, each with the list of all, and waits until they
    /// serve and every one of them shows all.
    ///
    /// # Errors
    /// When one of them does not serve; its log is in the error.
    pub fn start(folder: &Path, nodes: usize, settings: &NodeSettings) -> Result<Self> {
        let places = Addresses::free(nodes)?.into_iter().map(|addresses| (None, addresses));
        Self::begin(folder, places.collect(), |_| settings.clone())
    }

    /// As [`Cluster::start`], at addresses that somebody knows already.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn start_at(
        folder: &Path,
        addresses: Vec<Addresses>,
        settings: &NodeSettings,
    ) -> Result<Self> {
        let places = addresses.into_iter().map(|addresses| (None, addresses));
        Self::begin(folder, places.collect(), |_| settings.clone())
    }

    /// As [`Cluster::start`], with settings for each by its number.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn start_each(
        folder: &Path,
        nodes: usize,
        settings: impl Fn(i32) -> NodeSettings,
    ) -> Result<Self> {
        let places = Addresses::free(nodes)?.into_iter().map(|addresses| (None, addresses));
        Self::begin(folder, places.collect(), settings)
    }

    /// As [`Cluster::start`], with one node on each machine of a lab.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn across(lab: &Lab, folder: &Path, settings: &NodeSettings) -> Result<Self> {
        let place = |host: &Host| (Some(host.clone()), host.addresses());
        Self::begin(folder, lab.hosts().iter().map(place).collect(), |_| settings.clone())
    }

    /// As [`Cluster::start_at`], for nodes that serve no clients yet: waits until each is ready.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn spawn_at(
        folder: &Path,
        addresses: Vec<Addresses>,
        settings: &NodeSettings,
    ) -> Result<Self> {
        let places = addresses.into_iter().map(|addresses| (None, addresses));
        Self::spawn(folder, places.collect(), |_| settings.clone())
    }

    fn begin(
        folder: &Path,
        places: Vec<(Option<Host>, Addresses)>,
        settings: impl Fn(i32) -> NodeSettings,
    ) -> Result<Self> {
        let cluster = Self::spawn(folder, places, settings)?;
        cluster.wait_until_all_are_shown()?;
        cluster.wait_until_all_vote()?;
        Ok(cluster)
    }

    fn spawn(
        folder: &Path,
        places: Vec<(Option<Host>, Addresses)>,
        settings: impl Fn(i32) -> NodeSettings,
    ) -> Result<Self> {
        let list: Vec<String> = places.iter().map(|(_, at)| at.peer.to_string()).collect();
        let list = list.join(",");
        let nodes = (1..).zip(places).map(|(id, (host, addresses))| {
            let data_dir = folder.join(format!("n{id}"));
            let settings = settings(id).flag("--peers", &list);
            let node = Node::new(id, &data_dir, addresses, settings);
            match host {
                Some(host) => node.on(host),
                None => node,
            }
        });
        let mut cluster = Self { nodes: nodes.collect() };
        for node in &mut cluster.nodes {
            node.spawn()?;
        }
        for at in 0..cluster.nodes.len() {
            let ready = cluster.nodes[at].wait_ready();
            // One that waits for another does not know why that is not there.
            ready.map_err(|why| why.context(cluster.last_words()))?;
        }
        Ok(cluster)
    }

    /// Starts another node on an empty directory, which joins through node `through`.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn join(&mut self, folder: &Path, through: i32, settings: &NodeSettings) -> Result<i32> {
        let id = i32::try_from(self.nodes.len())? + 1;
        let addresses = Addresses::free(1)?.remove(0);
        let join = self.node(through).peer_address();
        let settings = settings.clone().flag("--join", join);
        let mut node = Node::new(id, &folder.join(format!("n{id}")), addresses, settings);
        node.restart()?;
        self.nodes.push(node);
        self.wait_until_all_are_shown()?;
        Ok(id)
    }

    /// A cluster of one node that runs already, to be joined.
    pub fn of(first: Node) -> Self {
        Self { nodes: vec![first] }
    }

    /// A node more, however it was started.
    pub fn add(&mut self, node: Node) {
        self.nodes.push(node);
        self.nodes.sort_by_key(Node::id);
    }

    /// A node that is no longer one of them.
    ///
    /// # Panics
    /// When there is none.
    pub fn take(&mut self, id: i32) -> Node {
        let at = self.nodes.iter().position(|node| node.id() == id).expect("the test made it");
        self.nodes.remove(at)
    }

    /// A node by its number.
    ///
    /// # Panics
    /// When there is none.
    pub fn node(&self, id: i32) -> &Node {
        self.nodes.iter().find(|node| node.id() == id).expect("the test made it")
    }

    /// A node by its number.
    ///
    /// # Panics
    /// When there is none.
    pub fn node_mut(&mut self, id: i32) -> &mut Node {
        self.nodes.iter_mut().find(|node| node.id() == id).expect("the test made it")
    }

    /// Kills these nodes, one right after the other.
    ///
    /// # Errors
    /// When one of them does not run.
    pub fn kill(&mut self, ids: impl IntoIterator<Item = i32>) -> Result<()> {
        ids.into_iter().try_for_each(|id| self.node_mut(id).kill())
    }

    /// Starts these nodes again and waits until they serve. All start before the wait, because none
    /// serves without a quorum.
    ///
    /// # Errors
    /// When one of them runs already, or does not serve.
    pub fn restart(&mut self, ids: impl IntoIterator<Item = i32>) -> Result<()> {
        let ids: Vec<i32> = ids.into_iter().collect();
        for id in &ids {
            self.node_mut(*id).spawn()?;
        }
        for id in ids {
            self.node_mut(id).wait_ready()?;
        }
        Ok(())
    }

    /// The first node that runs.
    ///
    /// # Errors
    /// When none does.
    pub fn running_node(&self) -> Result<&Node> {
        self.nodes.iter().find(|node| node.is_running()).context("no node runs")
    }

    /// All numbers.
    pub fn ids(&self) -> Vec<i32> {
        self.nodes.iter().map(Node::id).collect()
    }

    /// For clients, who are told of all nodes and so survive the end of each.
    pub fn client(&self) -> client::Cluster {
        let all: Vec<String> = self.nodes.iter().map(Node::bootstrap).collect();
        client::Cluster::at(all.join(","))
    }

    /// The cluster as that node shows it.
    ///
    /// # Errors
    /// When it does not answer.
    pub fn shown_by(&self, id: i32) -> Result<Shown> {
        let mut client = RawClient::connect(self.node(id).client_address())?;
        let answer = client.ask(0, &DescribeClusterRequest::default())?;
        ensure!(answer.error_code == 0, "{answer:?}");
        let mut nodes: Vec<(i32, String)> = Vec::new();
        for at in &answer.brokers {
            nodes.push((at.broker_id.0, format!("{}:{}", &*at.host, at.port)));
        }
        nodes.sort();
        let id = answer.cluster_id.to_string();
        let controller = answer.controller_id.0;
        Ok(Shown { id, controller, nodes })
    }

    /// The last lines that each node has logged, for whoever wonders why a test failed.
    pub fn last_words(&self) -> String {
        self.nodes.iter().map(Node::last_words).collect()
    }

    /// Who leads the metadata, as a node says that runs.
    ///
    /// # Errors
    /// When none answers.
    pub fn controller(&self) -> Result<i32> {
        let running = self.nodes.iter().filter(|node| node.is_running());
        let mut answers = running.map(|node| self.shown_by(node.id()));
        let answered = answers.find_map(Result::ok).context("no node answers")?;
        Ok(answered.controller)
    }

    /// A partition as node `id` shows it.
    ///
    /// # Errors
    /// When it does not answer, or knows of no such partition.
    pub fn partition_shown_by(
        &self,
        id: i32,
        topic: &str,
        index: i32,
    ) -> Result<MetadataResponsePartition> {
        let name = TopicName(StrBytes::from_string(topic.to_owned()));
        let asked = MetadataRequestTopic::default().with_name(Some(name));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![asked]))
            .with_allow_auto_topic_creation(false);
        let mut client = RawClient::connect(self.node(id).client_address())?;
        let topic = client.ask(9, &request)?.topics.into_iter().next().context("no topic")?;
        let partitions = topic.partitions.into_iter();
        let mut partitions = partitions.filter(|partition| partition.partition_index == index);
        partitions.next().with_context(|| UnknownPartition(topic.error_code))
    }

    /// Who leads a partition, as node `id` says. A topic that another node has just created is waited
    /// for.
    ///
    /// # Errors
    /// When it does not answer, or nobody leads.
    pub fn leader(&self, id: i32, topic: &str, index: i32) -> Result<i32> {
        // Only an unknown partition is worth a wait. Other errors are passed on at once.
        let shown =
            eventually("the partition", || match self.partition_shown_by(id, topic, index) {
                Err(why) if why.is::<UnknownPartition>() => Err(why),
                known => Ok(known),
            })??;
        let leader = shown.leader_id.0;
        ensure!(leader >= 0, "nobody leads");
        Ok(leader)
    }

    /// Runs `walrusctl` against the first node that runs.
    ///
    /// # Errors
    /// When it does not succeed.
    pub fn ctl(&self, words: &[&str]) -> Result<()> {
        self.ctl_output(words).map(drop)
    }

    /// As [`Cluster::ctl`], and returns the document that it shows.
    ///
    /// # Errors
    /// When it does not succeed.
    pub fn ctl_json(&self, words: &[&str]) -> Result<serde_json::Value> {
        Ok(serde_json::from_str(&self.ctl_output(&[&["-o", "json"], words].concat())?)?)
    }

    fn ctl_output(&self, words: &[&str]) -> Result<String> {
        let outcome = self.running_node()?.ctl(words)?;
        ensure!(outcome.status == 0, "walrusctl {words:?}: {outcome:?}");
        Ok(outcome.out)
    }

    /// Waits until all nodes vote, or as many of them as should.
    ///
    /// # Errors
    /// When that does not come.
    pub fn wait_until_all_vote(&self) -> Result<()> {
        let voters_max = u64::try_from(self.nodes.len().min(VOTERS_MAX))?;
        eventually("all voters", || {
            let cluster = self.nodes[0].admin().document("/v1/cluster")?;
            let known_nodes = cluster["nodes"].as_array().map_or(0, Vec::len);
            let wanted = match cluster["group"]["voters_wanted"].as_u64() {
                // The controller wants fewer voters as long as it knows fewer nodes.
                Some(wanted) if known_nodes >= self.nodes.len() => wanted.min(voters_max),
                _ => voters_max,
            };
            let voters = &cluster["group"]["voters"];
            ensure!(*voters == wanted, "{voters} vote, not {wanted}");
            Ok(())
        })
    }

    /// Waits until every node that runs shows all of them.
    ///
    /// # Errors
    /// When that does not come.
    pub fn wait_until_all_are_shown(&self) -> Result<()> {
        let running: Vec<i32> =
            self.nodes.iter().filter(|node| node.is_running()).map(Node::id).collect();
        let expected: Vec<(i32, String)> =
            running.iter().map(|id| (*id, self.node(*id).bootstrap())).collect();
        eventually(&format!("the nodes {expected:?}"), || {
            for id in &running {
                let shown = self.shown_by(*id)?;
                ensure!(shown.nodes == expected, "node {id} shows {shown:?}");
            }
            Ok(())
        })
    }
}
