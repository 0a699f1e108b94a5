//! One link, and the requests that `walrusctl link` sends for it.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use walrus_admin_api::{
    Code,
    link::{LinkAction, LinkList, LinkPartition, LinkPlan, LinkRequest},
};
use walrus_admin_client::{Client, ClientError};
use walrus_types::Offset;

use super::site::{Offsets, Site};
use crate::{
    node::{CLIENT_PORT, Node},
    operator::act::eventually,
    outcome::{Failure, Rule},
    scenario::{Topic, workloads::Isolation},
};

const ROUTE: &str = "/v1/links";

pub(super) struct Link {
    pub(super) name: String,
    /// The cluster that has the link.
    pub(super) here: Site,
    pub(super) source: Site,
    /// The nodes in its setting `source`.
    brokers: RefCell<Vec<Rc<Node>>>,
}

impl Link {
    /// A link of the first site that copies these topics of the second one, with all groups.
    pub(super) async fn create(sites: [&Site; 2], topics: &[Topic]) -> Result<Self, Failure> {
        let [here, source] = sites.map(Site::clone);
        let brokers = source.cluster.nodes();
        let names: Vec<_> = topics.iter().map(|topic| topic.name.as_str()).collect();
        let mut settings = source_setting(&brokers);
        settings.insert("topics".to_owned(), names.join(","));
        let name = format!("from-{}", source.name);
        let link = Self { name, here, source, brokers: RefCell::new(brokers) };
        let action = LinkAction::Create { settings };
        link.until("it is created", async || link.attempt(&action, None).await).await?;
        Ok(link)
    }

    /// Deletes the link, and its topics in the cluster that has it.
    pub(super) async fn remove(&self, topics: &[Topic]) -> Result<(), Failure> {
        let attempt = async || {
            let Err(why) = self.send(&LinkAction::Delete, None).await else { return Ok(()) };
            if why.refusal().is_some_and(|error| error.code == Code::NotFound) {
                return Ok(());
            }
            // A link cannot be deleted while it has a mirror.
            for topic in topics {
                self.here.cluster.try_delete(&topic.name).await?;
            }
            Err(why.to_string())
        };
        self.until("it is deleted", attempt).await?;
        for topic in topics {
            self.here.delete(topic).await?;
        }
        Ok(())
    }

    /// Repeats a request for a topic until the cluster has carried it out. Returns its plan.
    pub(super) async fn change(
        &self,
        action: &LinkAction,
        topic: &Topic,
    ) -> Result<LinkPlan, Failure> {
        let wanted = format!("it accepts {action:?} for {}", topic.name);
        self.until(&wanted, async || self.attempt(action, Some(topic)).await).await
    }

    /// Makes a topic a mirror, and waits until all its partitions are.
    pub(super) async fn demote(&self, topic: &Topic) -> Result<(), Failure> {
        self.change(&LinkAction::Demote, topic).await?;
        let attempt = async || {
            let partitions = self.partitions(topic).await?;
            match partitions.iter().find(|partition| !partition.is_mirror) {
                Some(partition) => Err(describe_partition(&topic.name, partition)),
                None => Ok(()),
            }
        };
        self.until(&format!("{} is demoted", topic.name), attempt).await
    }

    /// Waits until clients write all partitions here, and returns where their records begin.
    pub(super) async fn cuts(&self, topic: &Topic) -> Result<Offsets, Failure> {
        let attempt = async || {
            let mut cuts = Offsets::new();
            for partition in self.partitions(topic).await? {
                let Some(cut) = partition.cut else {
                    return Err(describe_partition(&topic.name, &partition));
                };
                cuts.insert(partition.partition, cut.0);
            }
            Ok(cuts)
        };
        self.until(&format!("clients write {}", topic.name), attempt).await
    }

    /// Removes the records of each partition from its offset in `equal_ends` on.
    pub(super) async fn rewind(&self, topic: &Topic, equal_ends: &Offsets) -> Result<(), Failure> {
        for (partition, equal_end) in equal_ends {
            let attempt = async || {
                let ends = self.here.ends(topic, Isolation::Uncommitted).await;
                let end = ends.map_err(|failure| failure.what)?[partition];
                if end > *equal_end {
                    let offset = Offset(*equal_end);
                    let action =
                        LinkAction::Rewind { partition: *partition, offset, end: Offset(end) };
                    self.attempt(&action, Some(topic)).await?;
                    self.here.run.happened("links: rewind");
                }
                Ok(())
            };
            self.until(&format!("{}/{partition} is rewound", topic.name), attempt).await?;
        }
        Ok(())
    }

    /// Waits until the mirror has all that the source has now. Returns false if a partition is
    /// `excused` from that first.
    pub(super) async fn catch_up(
        &self,
        topic: &Topic,
        excused: Option<fn(&LinkPartition) -> bool>,
    ) -> Result<bool, Failure> {
        for isolation in [Isolation::Uncommitted, Isolation::Committed] {
            let ends = self.source.ends(topic, isolation).await?;
            let attempt = async || {
                let Err(why) = self.here.has_reached(topic, isolation, &ends).await else {
                    return Ok(true);
                };
                if let Some(excused) = excused
                    && self.partitions(topic).await?.iter().any(excused)
                {
                    return Ok(false);
                }
                Err(why)
            };
            if !self.until(&format!("it has copied {}", topic.name), attempt).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Repeats an attempt until it succeeds. A failure includes the status of the link.
    pub(super) async fn until<T>(
        &self,
        wanted: &str,
        mut attempt: impl AsyncFnMut() -> Result<T, String>,
    ) -> Result<T, Failure> {
        let wanted = format!("{wanted} (link {})", self.name);
        let attempt = async || {
            let result = attempt().await;
            if result.is_err() {
                Box::pin(self.follow_source()).await?;
            }
            result
        };
        let waiting = eventually(&self.here.run, Rule::OperationsEnd, &wanted, attempt);
        let failure = match Box::pin(waiting).await {
            Ok(result) => return Ok(result),
            Err(failure) => failure,
        };
        let status = match self.list().await {
            Ok(list) => describe(&list),
            Err(why) => format!("the status is not known: {why}"),
        };
        Err(failure.rule.broken(format!("{}\n{status}", failure.what)))
    }

    /// Alters the link if all the brokers that it names were replaced.
    async fn follow_source(&self) -> Result<(), String> {
        if self.brokers.borrow().iter().any(|node| !node.is_retired()) {
            return Ok(());
        }
        let brokers = self.source.cluster.nodes();
        self.attempt(&LinkAction::Alter { settings: source_setting(&brokers) }, None).await?;
        self.brokers.replace(brokers);
        Ok(())
    }

    async fn partitions(&self, topic: &Topic) -> Result<Vec<LinkPartition>, String> {
        let links = self.list().await?.items;
        let link = links.into_iter().find(|link| link.link == self.name);
        let topics = link.ok_or("the status does not have the link")?.topics;
        let linked = topics.into_iter().find(|linked| linked.sum.topic == topic.name);
        let partitions = linked.ok_or("the status does not have the topic")?.partitions;
        if i32::try_from(partitions.len()) != Ok(topic.partitions) {
            return Err(format!("the status has {} partitions", partitions.len()));
        }
        Ok(partitions)
    }

    async fn list(&self) -> Result<LinkList, String> {
        Box::pin(self.client().get(ROUTE)).await.map_err(|why| why.to_string())
    }

    async fn attempt(
        &self,
        action: &LinkAction,
        topic: Option<&Topic>,
    ) -> Result<LinkPlan, String> {
        let plan = self.send(action, topic).await.map_err(|why| why.to_string())?;
        if plan.is_done { Ok(plan) } else { Err(plan.waits_for.join("; ")) }
    }

    async fn send(
        &self,
        action: &LinkAction,
        topic: Option<&Topic>,
    ) -> Result<LinkPlan, ClientError> {
        let topics = topic.map(|topic| topic.name.clone()).into_iter().collect();
        let request = LinkRequest::new(self.name.clone(), action.clone(), topics);
        Box::pin(self.client().send(ROUTE, &request)).await
    }

    /// Each request begins at another node, so that one which is cut off cannot answer them all.
    fn client(&self) -> Client {
        let usual = self.here.cluster.admin();
        let mut endpoints = usual.endpoints().to_vec();
        let first = self.here.run.world.new_random().index(endpoints.len());
        endpoints.rotate_left(first);
        Client::new(endpoints, usual.answer_max())
    }
}

fn source_setting(brokers: &[Rc<Node>]) -> BTreeMap<String, String> {
    let address = |node: &Rc<Node>| format!("{}:{CLIENT_PORT}", node.machine.address());
    let addresses: Vec<_> = brokers.iter().map(address).collect();
    BTreeMap::from([("source".to_owned(), addresses.join(","))])
}

/// One line for each partition, each group whose offsets are not current, and each finding.
fn describe(list: &LinkList) -> String {
    let mut lines = Vec::new();
    for link in &list.items {
        lines.push(format!("the status of link {}:", link.link));
        for topic in &link.topics {
            for partition in &topic.partitions {
                lines.push(describe_partition(&topic.sum.topic, partition));
            }
        }
        for group in link.groups.iter().filter(|group| !group.is_current) {
            let problem = group.problem.as_deref().unwrap_or("no problem");
            lines.push(format!(
                "group {} is not current, with {} differing offsets: {problem}",
                group.group, group.differing
            ));
        }
        lines.extend(link.findings.iter().map(|finding| finding.message.clone()));
    }
    if list.items.is_empty() {
        lines.push("the status has no link".to_owned());
    }
    if !list.missing.is_empty() {
        lines.push(format!("nodes that have not reported: {}", list.missing.len()));
    }
    lines.join("\n")
}

fn describe_partition(topic: &str, partition: &LinkPartition) -> String {
    let show =
        |end: Option<Offset>| end.map_or_else(|| "unknown".to_owned(), |end| end.to_string());
    let line = format!(
        "{topic}/{} is {} (end {}, at the source {})",
        partition.partition,
        partition.state.word(),
        show(partition.end),
        show(partition.source_end)
    );
    match &partition.problem {
        Some(problem) => format!("{line} for {} s: {problem}", partition.failing_ms / 1000),
        None => line,
    }
}
