//! What only the nodes know, collected for one plan. What is missing is named.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use tokio::time::timeout;
use walrus_admin_api::{
    connection::{CLIENTS_PAGE_MAX, Client},
    group::{GroupStatus, Missing},
    topic::TopicList,
    usage::{CLIENTS_MAX, ClientUsage},
};
use walrus_broker::{
    GROUPS_TOPIC,
    ask::{self, Request},
};
use walrus_metadata::{Topic, security::UserGroups};
use walrus_types::{NodeId, Offset, PartitionIndex, TopicId};

use super::keys::{self, Sample, SampleKeys};
use crate::{
    Operator,
    lag::{self, MeasureGroups},
    memberships::{self, GetMemberships},
    node_stats::others,
    topics::{self, Depth},
    unavailable::Unavailable,
    usage,
};

const PATIENCE: Duration = Duration::from_secs(4);

/// The next offsets of each group in one topic.
pub(super) type Positions = BTreeMap<String, BTreeMap<PartitionIndex, Offset>>;

/// What the nodes have reported for one plan.
#[derive(Debug, Default)]
pub(super) struct Survey {
    pub topics: TopicList,
    pub groups: Vec<GroupStatus>,
    /// By topic.
    pub positions: BTreeMap<String, Positions>,
    pub samples: BTreeMap<TopicId, Sample>,
    pub connections: Vec<Client>,
    /// By node and number of the connection. Those without user groups are missing.
    pub user_groups: BTreeMap<(NodeId, u64), Arc<UserGroups>>,
    pub usage: Vec<ClientUsage>,
    /// One sentence for each thing that could not be found out.
    pub unknown: BTreeSet<String>,
}

impl Survey {
    /// Asks the nodes about the topics, about all groups and, if needed, about connected clients.
    pub(super) async fn take(
        operator: &Arc<Operator>,
        topics: &[&Arc<Topic>],
        needs_clients: bool,
    ) -> Self {
        let mut survey = Self::default();
        if !topics.is_empty() {
            survey.topics = topics::gather(operator, topics, Depth::Partitions).await;
            survey.note_missing("partitions and producers", survey.topics.missing.clone());
        }
        for groups in everywhere(operator, MeasureGroups, lag::measured_now(operator)).await {
            match groups {
                Ok(groups) => survey.groups.extend(groups),
                Err(why) => {
                    survey.unknown.insert(format!("some groups are missing: {why}"));
                }
            }
        }
        let metadata = operator.broker.metadata();
        if metadata.topic_named(GROUPS_TOPIC).is_some_and(|topic| {
            topic.partitions().iter().any(|(_, chain)| !metadata.is_led(chain))
        }) {
            survey.unknown.insert("some groups are missing: they have no coordinator now".into());
        }
        for status in &survey.groups {
            for lag in &status.items {
                let of_topic = survey.positions.entry(lag.topic.clone()).or_default();
                let next = lag.next().or(lag.committed).unwrap_or(Offset(0));
                of_topic.entry(status.group.group.clone()).or_default().insert(lag.partition, next);
            }
        }
        if needs_clients {
            survey.take_clients(operator).await;
        }
        survey
    }

    fn note_missing(&mut self, what: &str, missing: Vec<Missing>) {
        self.unknown.extend(
            missing.into_iter().map(|missing| {
                format!("{} did not report its {what}: {}", missing.node, missing.why)
            }),
        );
    }

    async fn take_clients(&mut self, operator: &Operator) {
        let (usage, mut missing) = usage::clients(operator, None).await;
        if usage.len() >= CLIENTS_MAX {
            self.unknown.insert(format!("only the {CLIENTS_MAX} busiest clients were looked at"));
        }
        self.usage = usage;
        let metadata = operator.broker.metadata();
        let serving = metadata.nodes().iter().filter(|(_, node)| node.state.serves());
        let asked: Vec<_> = serving.map(|(id, _)| connections(operator, *id)).collect();
        for found in join_all(asked).await {
            match found {
                Ok(found) => self.connections.extend(found),
                Err(why) => missing.push(why),
            }
        }
        self.note_missing("clients", missing);
        if operator.broker.config.oauth.groups_claim.is_some() {
            self.take_user_groups(operator).await;
        }
    }

    async fn take_user_groups(&mut self, operator: &Operator) {
        let mut of_nodes = ask::others(&operator.broker, GetMemberships, PATIENCE).await;
        of_nodes.received.push(memberships::here(operator));
        self.note_missing("clients' user groups", of_nodes.missing);
        for of_node in of_nodes.received {
            let node = of_node.node;
            if !of_node.is_complete {
                self.unknown.insert(format!("{node} has too many user groups to report them all"));
            }
            for set in of_node.sets {
                let user_groups = Arc::new(UserGroups::from_iter(set.user_groups));
                for number in set.connections {
                    self.user_groups.insert((node, number), Arc::clone(&user_groups));
                }
            }
        }
    }

    /// Counts the records without a key among the oldest ones of these topics.
    pub(super) async fn sample(&mut self, operator: &Operator, topics: Vec<TopicId>) {
        let asked: Vec<_> = topics
            .iter()
            .map(|id| everywhere(operator, SampleKeys(*id), keys::here(operator, *id)))
            .collect();
        for (parts, id) in join_all(asked).await.into_iter().zip(topics) {
            let sum = self.samples.entry(id).or_default();
            for part in parts {
                match part {
                    Ok(part) => {
                        sum.records += part.records;
                        sum.without_key += part.without_key;
                    }
                    Err(why) => {
                        self.unknown.insert(format!("some keys were not read: {why}"));
                    }
                }
            }
        }
    }
}

/// The answers of all nodes; `own` is that of this one.
async fn everywhere<T>(
    operator: &Operator,
    request: impl Request<Response = Result<T, Unavailable>>,
    own: impl Future<Output = Result<T, Unavailable>>,
) -> Vec<Result<T, Unavailable>> {
    let others = ask::others(&operator.broker, request, PATIENCE);
    let (own, others) = tokio::join!(timeout(PATIENCE, own), others);
    let mut all = others.received;
    all.push(own.unwrap_or_else(|_elapsed| Err(Unavailable::because("this node took too long"))));
    for Missing { node, why } in others.missing {
        all.push(Err(Unavailable::because(format_args!("{node}: {why}"))));
    }
    all
}

async fn connections(operator: &Operator, node: NodeId) -> Result<Vec<Client>, Missing> {
    let mut all: Vec<Client> = Vec::new();
    loop {
        let after = all.last().map(|last| last.connection);
        let page = others::clients_of(operator, node, after, CLIENTS_PAGE_MAX).await;
        let page = page.map_err(|why| Missing { node, why: why.into() })?;
        all.extend(page.items);
        if !page.more {
            all.retain(|connection| !connection.is_own());
            return Ok(all);
        }
    }
}
