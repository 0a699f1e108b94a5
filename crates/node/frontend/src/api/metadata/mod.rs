//! Metadata, versions 0 to 13: brokers, topics and partition leaders. Creates missing topics if the
//! client and the settings allow it.
//!
//! `view.rs` describes a topic.

pub(crate) mod all_topics;
pub(crate) mod replicas;
pub(crate) mod sums;
pub(crate) mod view;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tokio::time::Instant;
use uuid::Uuid;
use walrus_broker::partition::contact::is_cut_off;
use walrus_metadata::Metadata;
use walrus_timeline::observer::LOOKED_UP_MAX;
use walrus_types::TopicId;
use walrus_wire::kafka_protocol::{
    messages::{
        BrokerId, MetadataRequest, MetadataResponse, TopicName,
        metadata_request::MetadataRequestTopic,
        metadata_response::{MetadataResponseBroker, MetadataResponseTopic},
    },
    protocol::StrBytes,
};

use self::{
    all_topics::Inputs,
    view::{ClusterView, refused, show},
};
use super::{Head, topics};
use crate::{
    access::Access,
    codes::Refusal,
    deleted_topics::Requester,
    frontend::Frontend,
    net::{
        client::Client,
        clients::shown,
        local_endpoint::LocalEndpoint,
        replies::{Frames, Reply},
    },
};

/// The first version whose clients know `LISTENER_NOT_FOUND`.
const LISTENER_NOT_FOUND_SINCE: i16 = 6;
/// The first version that can request topics by id. Versions 10 and 11 have the field, but Kafka
/// rejects it there because of a bug in its first brokers with topic ids.
const BY_ID_SINCE: i16 = 12;
/// The versions that can request the allowed operations on the cluster.
const CLUSTER_OPERATIONS_IN: std::ops::RangeInclusive<i16> = 8..=10;

/// All operations on a cluster, which Kafka returns without an authorizer: one bit for each
/// `AclOperation` by its code (5 Create, 7 Alter to 12 IdempotentWrite).
pub(crate) const CLUSTER_OPERATIONS: i32 = 0b1_1111_1010_0000;

/// One topic of a request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum RequestedTopic {
    Name(TopicName),
    Id(Uuid),
    /// By id, which the version does not support.
    Unsupported(TopicName),
}

/// A request after missing topics were created. The response uses the metadata of a later moment.
#[derive(Debug)]
struct MetadataQuery {
    /// `None`: all topics.
    wanted: Option<Vec<RequestedTopic>>,
    /// Errors of missing topics that could not be created.
    not_created: BTreeMap<TopicName, Refusal>,
    local: LocalEndpoint,
    version: i16,
    topic_operations: bool,
    cluster_operations: bool,
    access: Access,
}

/// Responds from this node's copy of the metadata. If a leader has just failed, the response waits
/// for a moment; later requests of the connection are processed meanwhile.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: MetadataRequest,
) -> Reply {
    if is_cut_off(&frontend.broker) {
        // This node's metadata is outdated. The client connects to another node instead.
        return Reply::Close;
    }
    let wanted = wanted(&request, head.version);
    observe(frontend, client, &head, wanted.as_deref().unwrap_or_default());
    let mut not_created = BTreeMap::new();
    if let Some(wanted) = &wanted
        && request.allow_auto_topic_creation
        && frontend.broker.settings().config.topics.auto_create
    {
        let requester = client.connection.requester();
        not_created = create_missing(frontend, &head.access, wanted, requester).await;
    }
    let asked = MetadataQuery {
        wanted,
        not_created,
        local: client.local,
        version: head.version,
        topic_operations: request.include_topic_authorized_operations,
        cluster_operations: request.include_cluster_authorized_operations,
        access: head.access.clone(),
    };
    let began = Instant::now();
    let mut leader_wait = frontend.leader_wait(began);
    let seen = view_for(frontend, leader_wait.metadata(), asked.local);
    if leader_wait.time(is_led_by_lost(&seen, asked.wanted.as_deref())).is_none() {
        let frames = encoded(frontend, &head, &seen, asked);
        return if frames.pieces().is_empty() { Reply::Close } else { Reply::Ready(frames) };
    }
    let frontend = Arc::clone(frontend);
    Reply::later(async move {
        let mut leader_wait = frontend.leader_wait(began);
        let seen = loop {
            let seen = view_for(&frontend, leader_wait.metadata(), asked.local);
            if !leader_wait.wait(is_led_by_lost(&seen, asked.wanted.as_deref())).await {
                break seen;
            }
        };
        encoded(&frontend, &head, &seen, asked)
    })
}

/// The response, which is empty if it cannot be encoded.
fn encoded(frontend: &Frontend, head: &Head, seen: &ClusterView, asked: MetadataQuery) -> Frames {
    let wants_operations = asked.topic_operations || asked.cluster_operations;
    let has_own_operations = wants_operations && !asked.access.is_unlimited();
    if asked.wanted.is_some() || has_own_operations {
        return head.frames(&respond(frontend, seen, asked));
    }
    let hidden = seen.metadata.topics().filter(|topic| !asked.access.sees_topic(&topic.name));
    let inputs = Inputs {
        metadata_version: seen.metadata.applied(),
        hidden: hidden.map(|topic| topic.id).collect(),
        lost: seen.lost.clone(),
        lag: seen.lag.edition(),
        without_listener: seen.without_listener.clone(),
        endpoints: frontend.endpoints(asked.local),
        controller: frontend.controller_id(),
        version: asked.version,
        topic_operations: asked.topic_operations,
        cluster_operations: asked.cluster_operations,
    };
    if let Some(frames) = frontend.all_topics.find(&inputs, head.correlation_id) {
        return frames;
    }
    let frames = head.frames(&respond(frontend, seen, asked));
    if let [frame] = frames.pieces() {
        frontend.all_topics.keep(inputs, frame.clone());
    }
    frames
}

/// The state of the cluster for a client that connected to `local`.
pub(crate) fn view_for(
    frontend: &Frontend,
    metadata: Arc<Metadata>,
    local: LocalEndpoint,
) -> ClusterView {
    ClusterView {
        metadata,
        lost: frontend.failed_nodes(),
        lag: frontend.broker.controller.lag(),
        without_listener: frontend.without_listener(local),
        sums: frontend.sums.clone(),
    }
}

fn respond(frontend: &Frontend, seen: &ClusterView, asked: MetadataQuery) -> MetadataResponse {
    let MetadataQuery { local, version, topic_operations, cluster_operations, access, .. } = asked;
    let mut topics = match asked.wanted {
        None => {
            let all = seen.metadata.topics().filter(|topic| access.sees_topic(&topic.name));
            all.map(|topic| show(seen, topic)).collect()
        }
        Some(wanted) => answer(seen, &access, wanted, &asked.not_created),
    };
    if version < LISTENER_NOT_FOUND_SINCE {
        view::forget_listeners(&mut topics);
    }
    if topic_operations {
        view::tell_operations(&access, &mut topics);
    }
    let brokers = frontend.endpoints(local).into_iter().map(|node| {
        MetadataResponseBroker::default()
            .with_node_id(BrokerId(node.id.0))
            .with_host(StrBytes::from_string(node.host))
            .with_port(i32::from(node.port))
            .with_rack(node.rack.map(StrBytes::from_string))
    });
    let mut response = MetadataResponse::default()
        .with_brokers(brokers.collect())
        .with_cluster_id(Some(StrBytes::from_string(frontend.broker.identity.cluster.to_string())))
        .with_controller_id(BrokerId(frontend.controller_id().0))
        .with_topics(topics);
    if cluster_operations && CLUSTER_OPERATIONS_IN.contains(&version) {
        response.cluster_authorized_operations = access.cluster_operations(CLUSTER_OPERATIONS);
    }
    response
}

fn is_led_by_lost(seen: &ClusterView, wanted: Option<&[RequestedTopic]>) -> bool {
    if seen.lost.is_empty() {
        return false;
    }
    let metadata = &seen.metadata;
    let Some(wanted) = wanted else {
        return metadata.topics().any(|topic| seen.is_led_by_lost(topic));
    };
    let mut topics = wanted.iter().filter_map(|requested| match requested {
        RequestedTopic::Name(name) => metadata.topic_named(name),
        RequestedTopic::Id(id) => metadata.topic(TopicId(*id)),
        RequestedTopic::Unsupported(_) => None,
    });
    topics.any(|topic| seen.is_led_by_lost(topic))
}

/// The requested topics without duplicates, because a response can be ten thousand times larger
/// than its request; `None`: all topics.
fn wanted(request: &MetadataRequest, version: i16) -> Option<Vec<RequestedTopic>> {
    let topics = request.topics.as_ref()?;
    if topics.is_empty() && version == 0 {
        return None;
    }
    let mut seen = BTreeSet::new();
    let wanted = topics.iter().map(|topic| one(topic, version));
    Some(wanted.filter(|requested| seen.insert(requested.clone())).collect())
}

/// Notes the first topics that a client asks for. Only that shows a producer that ends before it has
/// sent anything.
fn observe(frontend: &Frontend, client: &Client, head: &Head, wanted: &[RequestedTopic]) {
    for topic in wanted.iter().take(LOOKED_UP_MAX) {
        if let RequestedTopic::Name(name) = topic
            && head.access.sees_topic(name)
            && let Some(mut observer) = frontend.timeline.observe(&client.connection)
        {
            observer.asks_for_metadata(&shown(name));
        }
    }
}

fn one(topic: &MetadataRequestTopic, version: i16) -> RequestedTopic {
    let MetadataRequestTopic { topic_id, name, .. } = topic;
    match name {
        Some(name) if topic_id.is_nil() => RequestedTopic::Name(name.clone()),
        Some(name) if version < BY_ID_SINCE => RequestedTopic::Unsupported(name.clone()),
        None if version < BY_ID_SINCE => RequestedTopic::Unsupported(TopicName::default()),
        Some(_) | None => RequestedTopic::Id(*topic_id),
    }
}

/// Creates the missing topics and returns the errors of those that could not be created.
async fn create_missing(
    frontend: &Arc<Frontend>,
    access: &Access,
    wanted: &[RequestedTopic],
    requester: Requester,
) -> BTreeMap<TopicName, Refusal> {
    let metadata = frontend.broker.metadata();
    let mut missing = missing(&metadata, wanted);
    missing.retain(|name| access.topic(name).is_ok());
    missing.retain(|name| {
        !metadata.was_deleted(name) || frontend.deleted_topics.may_return(name, requester)
    });
    let mut not_created = BTreeMap::new();
    missing.retain(|name| match access.create_topic(name) {
        Ok(()) => true,
        Err(refusal) => {
            not_created.insert(name.clone(), refusal);
            false
        }
    });
    if missing.is_empty() {
        return not_created;
    }
    let made = topics::create_with_defaults(&frontend.broker, &missing).await;
    let failed = missing.into_iter().zip(made).filter_map(|(name, made)| Some((name, made.err()?)));
    not_created.extend(failed);
    not_created
}

/// Topics that do not exist. Internal topics are left out: brokers create them, with the right
/// number of partitions.
fn missing(metadata: &Metadata, wanted: &[RequestedTopic]) -> Vec<TopicName> {
    let missing = wanted.iter().filter_map(|requested| match requested {
        RequestedTopic::Name(name) if topics::is_internal(name) => None,
        RequestedTopic::Name(name) if metadata.topic_named(name).is_none() => Some(name.clone()),
        RequestedTopic::Name(_) | RequestedTopic::Id(_) | RequestedTopic::Unsupported(_) => None,
    });
    missing.collect()
}

fn answer(
    seen: &ClusterView,
    access: &Access,
    wanted: Vec<RequestedTopic>,
    not_created: &BTreeMap<TopicName, Refusal>,
) -> Vec<MetadataResponseTopic> {
    let metadata = &seen.metadata;
    let answers = wanted.into_iter().map(|requested| match requested {
        RequestedTopic::Name(name) => match (access.topic(&name), metadata.topic_named(&name)) {
            (Err(refusal), _) => refused(Some(name), Uuid::nil(), &refusal),
            (Ok(()), Some(topic)) => show(seen, topic),
            (Ok(()), None) => {
                let refusal = not_created.get(&name).cloned().unwrap_or_else(|| {
                    topics::check_name(&name).err().unwrap_or_else(Refusal::unknown_topic)
                });
                refused(Some(name), Uuid::nil(), &refusal)
            }
        },
        RequestedTopic::Id(id) => match metadata.topic(TopicId(id)) {
            Some(topic) => match access.topic(&topic.name) {
                Ok(()) => show(seen, topic),
                Err(refusal) => refused(None, id, &refusal),
            },
            None => refused(None, id, &Refusal::unknown_topic_id()),
        },
        RequestedTopic::Unsupported(name) => {
            let refusal = Refusal::invalid("topic ids need Metadata version 12 or later");
            refused(Some(name), Uuid::nil(), &refusal)
        }
    });
    answers.collect()
}

#[cfg(test)]
mod tests {
    use walrus_testing::cluster::TestCluster;
    use walrus_wire::{kafka_protocol::error::ResponseError, response};

    use super::*;

    fn ask(names: &[&'static str], ids: &[Uuid]) -> MetadataRequest {
        let named = names.iter().map(|name| {
            let name = TopicName(StrBytes::from_static_str(name));
            MetadataRequestTopic::default().with_name(Some(name))
        });
        let by_id =
            ids.iter().map(|id| MetadataRequestTopic::default().with_name(None).with_topic_id(*id));
        MetadataRequest::default().with_topics(Some(named.chain(by_id).collect()))
    }

    #[test]
    fn no_list_means_all_topics_and_in_version_0_an_empty_one_too() {
        let none = MetadataRequest::default().with_topics(None);
        for (request, version, all) in [
            (none.clone(), 1, true),
            (none, 12, true),
            (ask(&[], &[]), 0, true),
            (ask(&[], &[]), 1, false),
            (ask(&["a"], &[]), 0, false),
        ] {
            assert_eq!(wanted(&request, version).is_none(), all, "version {version}");
        }
    }

    #[test]
    fn a_topic_that_is_requested_twice_is_returned_once() {
        let wanted = wanted(&ask(&["a", "b", "a", "a"], &[Uuid::max(), Uuid::max()]), 12).unwrap();
        assert_eq!(wanted.len(), 3, "{wanted:?}");
    }

    #[test]
    fn missing_topics_are_created_except_internal_ones() {
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[("there", 2)]);
        let request = ask(&["there", "b", "__consumer_offsets", "a"], &[Uuid::max()]);
        let missing = missing(&metadata, &wanted(&request, 12).unwrap());
        assert_eq!(missing.iter().map(|name| name.as_str()).collect::<Vec<_>>(), ["b", "a"]);
    }

    #[test]
    fn every_kind_of_request_gets_its_response() {
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[("there", 2)]);
        let there = metadata.topic_named("there").unwrap().id.0;
        let seen = ClusterView::of(metadata);
        for version in 0..=12 {
            let request = ask(&["there", "missing", "no/name"], &[there, Uuid::max()]);
            let wanted = wanted(&request, version).unwrap();
            let topics = answer(&seen, &Access::default(), wanted, &BTreeMap::new());
            let code = |code: ResponseError| code.code();
            let by_id = version >= BY_ID_SINCE;
            let expected = [
                0,
                code(ResponseError::UnknownTopicOrPartition),
                code(ResponseError::InvalidTopicException),
                if by_id { 0 } else { code(ResponseError::InvalidRequest) },
                code(ResponseError::UnknownTopicId),
            ];
            let codes: Vec<i16> = topics.iter().map(|topic| topic.error_code).collect();
            // Versions before 12 have no topic ids.
            assert_eq!(codes, expected[..if by_id { 5 } else { 4 }], "version {version}");
            assert_eq!(topics[0].partitions.len(), 2);
            let response = MetadataResponse::default().with_topics(topics);
            response::encode(1, version, &response).unwrap();
        }
    }

    #[test]
    fn operations_are_those_of_kafka_without_an_authorizer() {
        // The operations of Kafka 4: Create, Alter, Describe, ClusterAction, DescribeConfigs,
        // AlterConfigs, IdempotentWrite.
        let expected: i32 = [5, 7, 8, 9, 10, 11, 12].map(|bit| 1 << bit).iter().sum();
        assert_eq!(CLUSTER_OPERATIONS, expected);
        let mut topics = vec![MetadataResponseTopic::default()];
        view::tell_operations(&Access::default(), &mut topics);
        let expected: i32 = [3, 4, 5, 6, 7, 8, 10, 11].map(|bit| 1 << bit).iter().sum();
        assert_eq!(topics[0].topic_authorized_operations, expected);
    }
}
