//! Collects what `walrus_diagnosis::why` needs to explain the cluster, or one thing in it.

use std::{cmp::Reverse, sync::Arc};

use futures::future::join_all;
use walrus_admin_api::{
    ApiError, Code,
    connection::{CLIENTS_PAGE_MAX, Client},
    finding::{FindingCode, Object, ObjectKind, Section},
    group::GROUPS_PAGE_MAX,
    node::{Node, NodeState},
    rejection::{Rejection, RejectionList, Resource},
    why::Why,
};
use walrus_broker::ask;
use walrus_controller::retention::Keep;
use walrus_diagnosis::{
    health::{links::of_partition, troubles},
    why,
};
use walrus_types::NodeId;

use crate::{
    Operator, health,
    lag::{self, NoStatus},
    node_stats::others::{self, PATIENCE},
    operations::min_insync,
    rejections,
    timeline::{When, explain::Remembered},
    topics,
    usage::{self, GetUsage},
    views::snapshot::{Look, topic_of},
    windows::Window,
};

/// What all explanations rest on.
struct Inquiry<'a> {
    operator: &'a Arc<Operator>,
    look: Look,
    rejections: RejectionList,
}

/// Explains what is wrong with the cluster.
///
/// # Errors
/// The node is stopping.
pub async fn cluster(operator: &Arc<Operator>, when: When) -> Result<Why, ApiError> {
    let (inquiry, remembered) = tokio::join!(
        Inquiry::begin(operator, None),
        Remembered::gather(operator, None, None, when)
    );
    let inquiry = inquiry?;
    let recent = rejections::recent(operator, &inquiry.rejections, |_| true);
    inquiry.finish(why::cluster(&inquiry.look.health, &recent), remembered?).await
}

/// Explains the state of a group, client, topic, partition or node.
///
/// # Errors
/// There is no such thing, or the node that knows it does not respond.
pub async fn explain(
    operator: &Arc<Operator>,
    object: &Object,
    when: When,
) -> Result<Why, ApiError> {
    let Object { kind, name } = object;
    let (inquiry, remembered) = tokio::join!(
        Inquiry::begin(operator, Some(name)),
        Remembered::gather(operator, Some(*kind), Some(name), when)
    );
    let inquiry = inquiry?;
    let remembered = remembered?;
    if let Some(lost) = inquiry.lost_quorum(when) {
        return Ok(lost);
    }
    match inquiry.explain(object).await?.or_else(|| remembered.gone()) {
        Some(why) => inquiry.finish(why, remembered).await,
        None => Err(inquiry.not_found(Some(*kind), name).await),
    }
}

/// Explains whatever has this name. Of several things, that with the worst state is explained.
///
/// # Errors
/// Nothing has the name, or a node that may know it does not respond.
pub async fn find(operator: &Arc<Operator>, name: &str, when: When) -> Result<Why, ApiError> {
    let (inquiry, remembered) = tokio::join!(
        Inquiry::begin(operator, Some(name)),
        Remembered::gather(operator, None, Some(name), when)
    );
    let inquiry = inquiry?;
    let remembered = remembered?;
    if let Some(lost) = inquiry.lost_quorum(when) {
        return Ok(lost);
    }
    let is_possible = |kind: &ObjectKind| *kind != ObjectKind::Partition || name.contains('/');
    let kinds = ObjectKind::ALL.into_iter().filter(is_possible);
    let objects: Vec<Object> = kinds.map(|kind| kind.named(name)).collect();
    let results = join_all(objects.iter().map(|object| inquiry.explain(object))).await;
    let mut found = Vec::new();
    let mut unknown = Vec::new();
    for (object, result) in objects.iter().zip(results) {
        match result {
            Ok(why) => found.extend(why.map(|why| (object, why))),
            Err(why) => unknown.push(why),
        }
    }
    found.sort_by_key(|(_, why)| Reverse(why.cause.severity));
    let mut found = found.into_iter();
    let present = found.next().map(|(_, why)| why).or_else(|| inquiry.other(name));
    let Some(mut why) = present.or_else(|| remembered.gone()) else {
        return Err(match unknown.pop() {
            Some(unavailable) => unavailable,
            None => inquiry.not_found(None, name).await,
        });
    };
    for (other, _) in found {
        why.evidence.push(format!(
            "a {} has this name too: {}",
            other.kind.name(),
            other.command()
        ));
    }
    inquiry.finish(why, remembered).await
}

impl<'a> Inquiry<'a> {
    /// Asks all nodes for their state, and for their rejections with this name.
    async fn begin(operator: &'a Arc<Operator>, name: Option<&str>) -> Result<Self, ApiError> {
        let (look, rejections) =
            tokio::join!(health::look(operator, PATIENCE), rejections::list(operator, name));
        Ok(Self { operator, look: look?, rejections })
    }

    /// Without the quorum nothing else matters, and the metadata is stale.
    fn lost_quorum(&self, when: When) -> Option<Why> {
        if matches!(when, When::At(_)) {
            return None;
        }
        let (first, rest) = self.look.health.findings.split_first()?;
        let evidence = rest.iter().map(|finding| finding.one_line());
        (first.code == FindingCode::QuorumLost).then(|| Why::new(first.clone(), evidence.collect()))
    }

    async fn finish(&self, why: Why, remembered: Remembered) -> Result<Why, ApiError> {
        let is_past = remembered.is_past();
        let why = remembered.add_to(self.operator, why).await?;
        // The health of now rules nothing out for the past, and a cause from the facts needs no list.
        if is_past
            || why
                .cause
                .known_code()
                .is_some_and(|code| code.description().section == Section::Timeline)
        {
            return Ok(why);
        }
        let nodes = self.look.nodes.iter().map(|entry| entry.node.clone());
        let nodes: Vec<Node> = nodes.filter(|node| node.state != NodeState::Removed).collect();
        Ok(why::with_ruled_out(why, &self.look.health, &nodes))
    }

    /// `None` if there is no such object, and no client was rejected for it.
    async fn explain(&self, object: &Object) -> Result<Option<Why>, ApiError> {
        let Self { operator, look, .. } = self;
        let Object { kind, name } = object;
        let found = match kind {
            ObjectKind::Group => group(operator, name).await?.map(|why| self.without_blame(why)),
            ObjectKind::Client => client(operator, look, name).await?,
            ObjectKind::Topic => topic(operator, look, name, None).await,
            ObjectKind::Partition => {
                let (name, index) = name.rsplit_once('/').ok_or_else(|| {
                    let what = format!("{name:?} is not TOPIC/PARTITION, like orders/0");
                    ApiError::new(Code::BadRequest, what)
                })?;
                topic(operator, look, name, Some(index)).await
            }
            ObjectKind::Node => node(operator, look, name).await,
        };
        let is_of_object = |rejection: &Rejection| match kind {
            ObjectKind::Client => rejection.caller.as_ref().is_some_and(|one| one.is_named(name)),
            _ => rejection.resource.as_ref().and_then(Resource::object).as_ref() == Some(object),
        };
        let recent = rejections::recent(operator, &self.rejections, is_of_object);
        match why::with_rejections(found, &recent) {
            Some(why) => with_links(operator, object, why).await.map(Some),
            None => Ok(None),
        }
    }

    /// Replaces the cause of a group by the finding that explains it, if health has one.
    fn without_blame(&self, mut why: Why) -> Why {
        let health = &self.look.health;
        let causes = [&health.findings[..], &health.troubles[..]].concat();
        if let Some(cause) = troubles::explanation(&why.cause, &causes) {
            why.cause = cause.clone();
        }
        why
    }

    /// What is known about a transactional id, a subject, a link or a setting with this name.
    fn other(&self, name: &str) -> Option<Why> {
        let health = &self.look.health;
        let mut named = health.findings.iter().chain(&health.troubles);
        let found = named.find(|one| one.subject == name && one.subject != "cluster");
        let recent = rejections::recent(self.operator, &self.rejections, |_| true);
        why::with_rejections(found.map(|cause| Why::new(cause.clone(), Vec::new())), &recent)
    }

    /// The error for an unknown name, with the nearest one of this kind or of any.
    async fn not_found(&self, kind: Option<ObjectKind>, name: &str) -> ApiError {
        let (groups, (clients, _)) = tokio::join!(
            lag::list(self.operator, None, GROUPS_PAGE_MAX),
            usage::clients(self.operator, None)
        );
        let mut known: Vec<Object> = Vec::new();
        known.extend(self.look.metadata.topics().map(|one| ObjectKind::Topic.named(&*one.name)));
        known.extend(groups.items.into_iter().map(|one| ObjectKind::Group.named(one.group)));
        known.extend(clients.into_iter().map(|one| ObjectKind::Client.named(one.client)));
        known.retain(|object| kind.is_none_or(|kind| kind == object.kind));
        let nearest = why::nearest(name, known.iter().map(|object| object.name.as_str()));
        let (what, list) = match kind {
            None => (
                format!("there is no topic, group, client or node {name:?}"),
                "a client is known while it is connected, and for as long as the timeline \
                 remembers it; walrusctl why shows what is wrong now"
                    .to_owned(),
            ),
            Some(ObjectKind::Client) => (
                format!("the nodes remember no client with the id {name:?}"),
                "walrusctl client list".to_owned(),
            ),
            Some(ObjectKind::Partition) => {
                (format!("there is no partition {name:?}"), "walrusctl topic list".to_owned())
            }
            Some(kind) => (
                format!("there is no {} {name:?}", kind.name()),
                format!("walrusctl {} list", kind.name()),
            ),
        };
        let hint = match known.iter().find(|object| Some(object.name.as_str()) == nearest) {
            Some(similar) => format!("did you mean {}? {}", similar.name, similar.command()),
            None => list,
        };
        ApiError::new(Code::NotFound, what).hint(hint)
    }
}

/// Explains a group. `None` if there is no such one, here or waiting for a link.
async fn group(operator: &Arc<Operator>, name: &str) -> Result<Option<Why>, ApiError> {
    let found = match lag::group(operator, name).await {
        Ok(status) => {
            let mut why = why::group(&status, operator.broker.clock.now());
            // The coordinator has judged by its own clock, and has added the change behind a loss.
            why.cause = status.group.cause.unwrap_or(why.cause);
            Some(why)
        }
        Err(NoStatus::NoSuchGroup) => None,
        Err(NoStatus::Unavailable(why)) => return Err(unavailable(why.into())),
    };
    if operator.broker.metadata().links().by_name.is_empty() {
        return Ok(found);
    }
    Ok(why::linked_group(name, found, &crate::links::status::list(operator).await?.items))
}

/// Adds what links do with a topic. The most severe finding is the cause.
async fn with_links(
    operator: &Operator,
    Object { kind, name }: &Object,
    mut why: Why,
) -> Result<Why, ApiError> {
    let is_of_topic = matches!(kind, ObjectKind::Topic | ObjectKind::Partition);
    if !is_of_topic || operator.broker.metadata().links().by_name.is_empty() {
        return Ok(why);
    }
    let topic = name.split('/').next();
    for link in crate::links::status::list(operator).await?.items {
        for mirror in link.topics.iter().filter(|mirror| topic == Some(&mirror.sum.topic)) {
            let lag = mirror.sum.lag.map_or_else(|| "unknown".to_owned(), |lag| lag.to_string());
            let state = mirror.sum.state.word();
            why.evidence.insert(0, format!("link {}: {state}, lag {lag}", link.link));
            for partition in &mirror.partitions {
                if let Some(finding) = of_partition(&link.link, &mirror.sum.topic, partition)
                    && finding.severity > why.cause.severity
                {
                    why.cause = finding;
                }
            }
        }
    }
    Ok(why)
}

fn unavailable(why: String) -> ApiError {
    ApiError::new(Code::Unavailable, why).hint("walrusctl cluster health")
}

/// Explains a client id. `None` if no node knows it.
async fn client(operator: &Operator, look: &Look, name: &str) -> Result<Option<Why>, ApiError> {
    let ((usage, missing), pushed, groups, connections) = tokio::join!(
        usage::clients(operator, Some(name)),
        usage::pushed(operator, name),
        lag::of_client(operator, name),
        connections(operator, look, name)
    );
    let mut missing = missing
        .into_iter()
        .map(|missing| format!("{} has not reported its clients: {}", missing.node, missing.why));
    let mut why = if usage.is_empty() {
        // A node that has not reported may know the client.
        if let Some(why) = missing.next() {
            return Err(unavailable(why));
        }
        if connections.is_empty() {
            return Ok(None);
        }
        why::connected_client(name, &connections, &look.health)
    } else {
        why::client(name, &usage, &look.health)
    };
    why.evidence.splice(..0, missing);
    let client = ObjectKind::Client.named(name);
    let why = why::with_connections(why, &client, &connections);
    let why = why::with_pushed(why, &client, pushed);
    Ok(Some(why::with_groups(why, &client, &groups)))
}

/// The connections with this client id, among the oldest of each node.
async fn connections(operator: &Operator, look: &Look, name: &str) -> Vec<Client> {
    let serving = look.nodes.iter().filter(|entry| entry.node.state.serves());
    let asked =
        serving.map(|entry| others::clients_of(operator, entry.node.node, None, CLIENTS_PAGE_MAX));
    let all = join_all(asked).await.into_iter().flatten().flat_map(|page| page.items);
    let is_named = |one: &Client| {
        [&one.client_id, &one.readable_name].iter().any(|own| own.as_deref() == Some(name))
    };
    all.filter(|one| is_named(one) && !one.is_own()).collect()
}

/// Explains a topic, or its partition `index`. `None` if there is no such one.
async fn topic(
    operator: &Arc<Operator>,
    look: &Look,
    name: &str,
    index: Option<&str>,
) -> Option<Why> {
    let topic = look.metadata.topic_named(name)?;
    let status = topics::one(operator, topic).await;
    let least = min_insync(operator, topic);
    let entry = topic_of(&look.metadata, topic, topic.partitions().iter(), Keep::default());
    let mut why = match index {
        None => why::topic(&status, &entry.partitions, least, &look.health),
        Some(index) => why::partition(
            &status,
            entry.partitions.get(index.parse::<usize>().ok()?)?,
            least,
            &look.health,
        ),
    };
    if index.is_none() {
        let segment_bytes = operator.broker.view(topic).config.segment_bytes;
        why = why::with_retention(why, &status, segment_bytes.unsigned_abs());
    }
    if let Some(cause) = why::too_few_replicas(name, topic.replicas_target.into(), least) {
        why.cause = cause;
    }
    Some(why)
}

async fn node(operator: &Operator, look: &Look, name: &str) -> Option<Why> {
    let id: NodeId = name.parse().ok()?;
    let entry = look.nodes.iter().find(|entry| entry.node.node == id)?;
    let usage = if id == operator.broker.identity.node {
        Some([Window::Now, Window::Minutes].map(|window| operator.windows.lock().node(window)))
    } else if entry.node.state.serves() {
        ask::node(&operator.broker, id, GetUsage, ask::QUICK).await.ok()
    } else {
        None
    };
    Some(why::node(entry, usage.as_ref(), &look.health))
}
