//! Creates topics: places their partitions and proposes them to the metadata quorum.

use std::collections::BTreeMap;

use uuid::Uuid;
use walrus_broker::{Broker, TopicView, topic_config};
use walrus_config::topic::TopicConfig;
use walrus_controller::placement::Nodes;
use walrus_host::random;
use walrus_metadata::{Command, CreateRefusal, NewTopic, Placement, Reply, TopicCreated};
use walrus_raft::ProposeError;
use walrus_types::{TimestampMs, TopicId, internal_topics::is_internal};
use walrus_wire::kafka_protocol::messages::TopicName;

use super::{
    place::{self, PLACEMENT_RETRIES_MAX, PartitionsToPlace},
    plan::{PlannedTopic, Planner, check_together},
    spec::{TopicSpec, unless_default},
};
use crate::{api::cluster::reassign, codes::Refusal};

/// Most topics in one metadata command.
const TOPICS_PER_COMMAND_MAX: usize = 100;
/// Most replicas in one metadata command, at about 20 bytes each, so that it stays below a
/// megabyte. A single topic may have more, and is rejected if its command is too large.
const MEMBERS_PER_COMMAND_MAX: usize = 40_000;

/// A topic that was created, or was only validated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Created {
    /// Nil if it was only validated.
    pub id: TopicId,
    pub planned: PlannedTopic,
    /// Replicas of its first segments.
    pub replicas: usize,
}

/// Creates topics with the cluster's defaults, for clients that use a missing topic. Returns
/// results in the order of `names`.
pub(crate) async fn create_with_defaults(
    broker: &Broker,
    names: &[TopicName],
) -> Vec<Result<TopicId, Refusal>> {
    let topics: Vec<TopicSpec> = names.iter().map(|name| TopicSpec::named(name.as_str())).collect();
    let author = walrus_raft::author().name_by_use();
    let made = walrus_raft::on_behalf_of(author, create(broker, &topics, false)).await;
    made.into_iter().map(|made| made.map(|made| made.id)).collect()
}

/// Returns the topic `name`, which it creates with the cluster's defaults if it does not exist.
///
/// # Errors
/// The topic could not be created.
pub(crate) async fn find_or_create(
    broker: &Broker,
    name: &str,
    partitions: i32,
    configs: &[(&str, &str)],
) -> Result<TopicView, Refusal> {
    let configs = configs.iter().map(|&(name, value)| (name.to_owned(), Some(value.to_owned())));
    let topic = TopicSpec {
        partitions: unless_default(partitions),
        configs: configs.collect(),
        ..TopicSpec::named(name)
    };
    let made = create(broker, &[topic], false).await.into_iter().next();
    if let Some(topic) = broker.topic_by_name(name) {
        return Ok(topic);
    }
    Err(match made {
        Some(Err(refusal)) => refusal,
        Some(Ok(_)) | None => Refusal::invalid("the topic was deleted right after its creation"),
    })
}

/// Checks the topics of a request and creates the valid ones. Returns results in the order of
/// `topics`.
pub(crate) async fn create(
    broker: &Broker,
    topics: &[TopicSpec],
    validate_only: bool,
) -> Vec<Result<Created, Refusal>> {
    let metadata = broker.metadata();
    let settings = broker.settings();
    let config = &settings.config.topics;
    let factor_of = |name: &str| u8::try_from(config.replication_factor_of(name)).unwrap_or(1);
    let target = u8::try_from(config.replication_factor).unwrap_or(1);
    let mut planner = Planner::new(&metadata, config.partitions, target);
    let mut creation = Creation::new(settings.topics.clone());
    let twice = names_given_twice(topics);
    let mut nodes = None;
    for topic in topics {
        let planned = if twice.contains_key(topic.name.as_str()) {
            Err(Refusal::invalid("Duplicate topic name."))
        } else {
            planner.plan(topic).and_then(|planned| {
                check_together(&metadata, &settings.topics, &planned.configs).map(|()| planned)
            })
        };
        match planned {
            Ok(mut planned) => {
                let has_own_factor =
                    topic.replication_factor.is_some() || !topic.assignments.is_empty();
                if is_internal(&topic.name) && !has_own_factor {
                    planned.replicas_target = factor_of(&topic.name);
                }
                let nodes = nodes.get_or_insert_with(|| broker.nodes());
                creation.add(nodes, TopicId(random::uuid()), planned);
            }
            Err(refusal) => creation.outcomes.push(Err(refusal)),
        }
    }
    if validate_only {
        return creation.outcomes;
    }
    for round in 0..=PLACEMENT_RETRIES_MAX {
        let mut overtaken = Vec::new();
        for some in commands(std::mem::take(&mut creation.placed)) {
            let (places, new) = creation.topics(some, broker.clock.now());
            let reply = broker.raft.propose(&Command::CreateTopics(new)).await;
            overtaken.extend(creation.answered(&places, reply));
        }
        if overtaken.is_empty() || round == PLACEMENT_RETRIES_MAX {
            break;
        }
        let topics = overtaken.len();
        tracing::info!(topics, round, "a node joined or left: placing the new topics again");
        creation.place_again(&broker.nodes(), overtaken);
    }
    for made in creation.outcomes.iter().flatten() {
        reassign::pin_new(broker, made.id, 0, &made.planned.assigned).await;
    }
    creation.outcomes
}

/// The topics of a request: results in its order, and placements to propose.
struct Creation {
    defaults: TopicConfig,
    outcomes: Vec<Result<Created, Refusal>>,
    placed: Vec<Placed>,
}

/// A topic with its index in the request and the placement of its partitions.
struct Placed {
    at: usize,
    id: TopicId,
    partitions: Vec<Placement>,
}

/// A topic whose partitions have no placement, or an outdated one.
struct Unplaced {
    at: usize,
    id: TopicId,
    planned: PlannedTopic,
}

impl Creation {
    fn new(defaults: TopicConfig) -> Self {
        Self { defaults, outcomes: Vec::new(), placed: Vec::new() }
    }

    /// Places the next topic of the request.
    fn add(&mut self, nodes: &Nodes, id: TopicId, planned: PlannedTopic) {
        let at = self.outcomes.len();
        let placed = self.place(nodes, Unplaced { at, id, planned });
        self.outcomes.push(placed);
    }

    fn place_again(&mut self, nodes: &Nodes, overtaken: Vec<Unplaced>) {
        for topic in overtaken {
            let at = topic.at;
            self.outcomes[at] = self.place(nodes, topic);
        }
    }

    fn place(&mut self, nodes: &Nodes, topic: Unplaced) -> Result<Created, Refusal> {
        let Unplaced { at, id, planned } = topic;
        let inherited = topic_config::inherited(&planned.name, &planned.configs, &self.defaults);
        let wanted = PartitionsToPlace {
            topic: id,
            has: 0,
            more: planned.partitions,
            target: planned.replicas_target,
            min_insync: inherited.with(&planned.configs).min_insync_replicas,
            assigned: &planned.assigned,
        };
        let partitions = place::place(nodes, wanted)?;
        let replicas = partitions.first().map_or(0, |first| first.replicas.len());
        self.placed.push(Placed { at, id, partitions });
        Ok(Created { id: TopicId(Uuid::nil()), planned, replicas })
    }

    /// The content of a command, with the index of each topic in the request.
    fn topics(&mut self, placed: Vec<Placed>, now: TimestampMs) -> (Vec<usize>, Vec<NewTopic>) {
        let topic = |Placed { at, id, partitions }: Placed| {
            let made = self.outcomes[at].as_mut().ok()?;
            made.id = id;
            let topic = NewTopic {
                id,
                name: made.planned.name.clone(),
                replicas_target: made.planned.replicas_target,
                partitions,
                configs: made.planned.configs.clone().into_iter().collect(),
                at: now,
            };
            Some((at, topic))
        };
        placed.into_iter().filter_map(topic).unzip()
    }

    /// Stores the results of a command. Returns the topics whose placement was outdated.
    fn answered(&mut self, places: &[usize], reply: Result<Reply, ProposeError>) -> Vec<Unplaced> {
        let refusal = match reply {
            Ok(Reply::TopicsCreated(created)) => {
                let both = places.iter().zip(created);
                return both.filter_map(|(at, created)| self.created(*at, created)).collect();
            }
            Ok(other) => Refusal::unexpected(&other),
            Err(why) => Refusal::from(why),
        };
        for at in places {
            self.outcomes[*at] = Err(refusal.clone());
        }
        Vec::new()
    }

    fn created(
        &mut self,
        at: usize,
        created: Result<TopicCreated, CreateRefusal>,
    ) -> Option<Unplaced> {
        let refusal = created.err()?;
        let overtaken =
            matches!(&refusal, CreateRefusal::Placement { why, .. } if why.is_overtaken());
        let made = std::mem::replace(&mut self.outcomes[at], Err(refusal.into())).ok()?;
        overtaken.then_some(Unplaced { at, id: made.id, planned: made.planned })
    }
}

/// Splits the topics into commands of limited size.
fn commands(placed: Vec<Placed>) -> Vec<Vec<Placed>> {
    let mut commands: Vec<Vec<Placed>> = Vec::new();
    let mut members = 0;
    for topic in placed {
        let more: usize = topic.partitions.iter().map(|placement| placement.replicas.len()).sum();
        members += more;
        match commands.last_mut() {
            Some(last)
                if last.len() < TOPICS_PER_COMMAND_MAX && members <= MEMBERS_PER_COMMAND_MAX =>
            {
                last.push(topic);
            }
            _ => {
                members = more;
                commands.push(vec![topic]);
            }
        }
    }
    commands
}

/// Names that a request contains more than once. As in Kafka, none of these topics is created.
fn names_given_twice(topics: &[TopicSpec]) -> BTreeMap<&str, usize> {
    let mut times = BTreeMap::new();
    for topic in topics {
        *times.entry(topic.name.as_str()).or_insert(0) += 1;
    }
    times.retain(|_, times| *times > 1);
    times
}

#[cfg(test)]
mod tests {
    use walrus_broker::nodes;
    use walrus_metadata::Fence;
    use walrus_testing::cluster::TestCluster;
    use walrus_types::{BrokerEpoch, NodeId};
    use walrus_wire::kafka_protocol::error::ResponseError;

    use super::*;

    fn planned(name: &str) -> PlannedTopic {
        PlannedTopic {
            name: name.into(),
            partitions: 6,
            replicas_target: 2,
            assigned: Vec::new(),
            configs: BTreeMap::new(),
        }
    }

    /// All nodes, with a heartbeat received just now.
    fn nodes_of(world: &TestCluster) -> Nodes {
        nodes::nodes(&world.metadata, &nodes::NodeReports::default(), TimestampMs(0))
    }

    /// Proposes all placed topics in one command.
    fn propose(creation: &mut Creation, world: &mut TestCluster) -> Vec<Unplaced> {
        let placed = std::mem::take(&mut creation.placed);
        let (places, new) = creation.topics(placed, TimestampMs(0));
        let reply = world.apply(&Command::CreateTopics(new));
        creation.answered(&places, Ok(reply))
    }

    #[test]
    fn a_topic_is_placed_again_if_its_nodes_failed_meanwhile() {
        let mut world = TestCluster::with_topics(&[("taken", 1)]);
        world.register(2);
        world.register(3);
        let mut creation = Creation::new(TopicConfig::defaults(&walrus_config::Config::default()));
        let nodes = nodes_of(&world);
        for (name, id) in [("taken", 1), ("new", 2), ("other", 3)] {
            creation.add(&nodes, TopicId(Uuid::from_u128(id)), planned(name));
        }
        let node = NodeId(2);
        let broker_epoch = BrokerEpoch(1);
        world.apply(&Command::Fence(Fence { node, broker_epoch, at: TimestampMs(0) }));

        let overtaken = propose(&mut creation, &mut world);
        assert_eq!(overtaken.iter().map(|topic| topic.at).collect::<Vec<_>>(), [1, 2]);
        creation.place_again(&nodes_of(&world), overtaken);
        assert!(propose(&mut creation, &mut world).is_empty());

        let codes: Vec<_> = creation
            .outcomes
            .iter()
            .map(|outcome| outcome.as_ref().map_err(|why| why.code))
            .collect();
        assert_eq!(codes[0], Err(ResponseError::TopicAlreadyExists));
        for (at, name) in [(1, "new"), (2, "other")] {
            let made = codes[at].unwrap();
            let topic = world.metadata.topic_named(name).unwrap();
            assert_eq!((made.id, made.replicas), (topic.id, 2), "{name}");
            assert_eq!(topic.partitions().len(), 6);
            for (_, partition) in topic.partitions() {
                assert_ne!(partition.open().leader.node, node, "{name}");
            }
        }
    }

    #[test]
    fn creation_fails_after_too_many_changes_of_the_nodes() {
        let mut world = TestCluster::with_topics(&[]);
        world.register(2);
        let nodes = nodes_of(&world);
        let node = NodeId(2);
        let broker_epoch = BrokerEpoch(1);
        world.apply(&Command::Fence(Fence { node, broker_epoch, at: TimestampMs(0) }));
        let mut creation = Creation::new(TopicConfig::defaults(&walrus_config::Config::default()));
        creation.add(&nodes, TopicId(Uuid::from_u128(1)), planned("new"));
        for _ in 0..2 {
            // This node has not yet learned that the other one failed.
            let overtaken = propose(&mut creation, &mut world);
            assert_eq!(overtaken.len(), 1);
            let refusal = creation.outcomes[0].as_ref().unwrap_err();
            assert_eq!(refusal.code, ResponseError::BrokerNotAvailable);
            creation.place_again(&nodes, overtaken);
        }
    }

    #[test]
    fn topics_share_a_command_up_to_its_size_limit() {
        let topic = |at: usize, partitions: usize, members: usize| {
            let placement = walrus_testing::cluster::placement();
            let placement =
                Placement { replicas: vec![placement.replicas[0]; members], ..placement };
            Placed { at, id: TopicId(Uuid::nil()), partitions: vec![placement; partitions] }
        };
        let sizes = |topics: Vec<Placed>| -> Vec<usize> {
            let commands = commands(topics);
            let order: Vec<usize> = commands.iter().flatten().map(|topic| topic.at).collect();
            assert!(order.is_sorted(), "{order:?}");
            commands.iter().map(Vec::len).collect()
        };
        assert_eq!(sizes(Vec::new()), Vec::<usize>::new());
        assert_eq!(sizes((0..250).map(|at| topic(at, 1, 1)).collect()), [100, 100, 50]);
        let large = vec![topic(0, 9_000, 3), topic(1, 4_000, 3), topic(2, 400, 3), topic(3, 1, 1)];
        assert_eq!(sizes(large), [2, 2]);
        assert_eq!(sizes(vec![topic(0, 10_000, 9), topic(1, 1, 1)]), [1, 1]);
    }

    #[test]
    fn every_repeated_name_is_found() {
        let topics = ["a", "b", "a", "c", "c", "c"].map(TopicSpec::named);
        let twice = names_given_twice(&topics);
        let names: Vec<&str> = twice.into_keys().collect();
        assert_eq!(names, ["a", "c"]);
    }
}
