//! Finds what a name means, and explains it.

use std::cmp::Reverse;

use walrus_admin_api::{
    ApiError, Code,
    finding::{Object, ObjectKind},
    health::ClusterHealth,
    timeline::{LineKind, TimelineLine},
    why::Why,
};
use walrus_diagnosis::{observed, why::nearest};
use walrus_types::PartitionIndex;

use crate::picture::Picture;

/// The most lines of the timeline in an explanation.
const LINES_MAX: usize = 5;

pub(super) fn cluster(picture: &Picture, health: &ClusterHealth) -> Why {
    observed::with_limits(observed::cluster(health, &picture.observed), health, &picture.observed)
}

/// Explains whatever has this name. Of several things, that with the worst state is explained.
pub(super) fn named(
    picture: &Picture,
    health: &ClusterHealth,
    kind: Option<ObjectKind>,
    name: &str,
) -> Result<Why, ApiError> {
    let mut found = Vec::new();
    for candidate in ObjectKind::ALL.into_iter().filter(|one| kind.is_none_or(|kind| kind == *one))
    {
        let object = candidate.named(name);
        found.extend(explain(picture, health, &object).map(|why| (object, why)));
    }
    // A member is explained by its group, so that is not a second thing with the name.
    if found.len() > 1 {
        found.retain(|(object, _)| object.kind != ObjectKind::Client);
    }
    found.sort_by_key(|(_, why)| Reverse(why.cause.severity));
    let mut found = found.into_iter();
    let (object, mut why) = found.next().ok_or_else(|| not_found(picture, kind, name))?;
    for (other, _) in found {
        why.evidence.push(format!(
            "a {} has this name too: {}",
            other.kind.name(),
            other.command()
        ));
    }
    let lines = picture.timeline.iter().rev().filter(|line| line.objects.contains(&object));
    // The cause has already said what the trouble is.
    let news = lines.filter(|line| line.kind != LineKind::Trouble);
    why.timeline = news.take(LINES_MAX).map(|line| TimelineLine::clone(line)).collect();
    why.timeline.reverse();
    Ok(observed::with_limits(why, health, &picture.observed))
}

fn explain(picture: &Picture, health: &ClusterHealth, object: &Object) -> Option<Why> {
    let name = object.name.as_str();
    let of_group =
        |status| observed::group(status, &picture.observed.viewer, picture.snapshot.at_ms);
    match object.kind {
        ObjectKind::Group => picture.group(name).map(of_group),
        ObjectKind::Topic => topic(picture, health, name, None),
        ObjectKind::Partition => {
            let (name, index) = name.rsplit_once('/')?;
            topic(picture, health, name, Some(PartitionIndex(index.parse().ok()?)))
        }
        ObjectKind::Node => {
            Some(observed::node(picture.observed.broker(name.parse().ok()?)?, health))
        }
        // Kafka shows a client only as a member of a group.
        ObjectKind::Client => {
            let groups = picture.groups.iter().map(|status| &**status);
            let own =
                groups.filter(|status| status.member_list.iter().any(|one| one.client_id == name));
            let worst =
                own.max_by_key(|status| status.group.cause.as_ref().map(|one| one.severity))?;
            let mut why = of_group(worst);
            why.evidence.insert(0, format!("client {name} is a member of {}", worst.group.group));
            Some(why)
        }
    }
}

fn topic(
    picture: &Picture,
    health: &ClusterHealth,
    name: &str,
    only: Option<PartitionIndex>,
) -> Option<Why> {
    let entry = picture.snapshot.topics.iter().find(|entry| entry.topic == name)?;
    if only.is_some_and(|only| entry.partitions.iter().all(|one| one.partition != only)) {
        return None;
    }
    Some(observed::topic(entry, picture.topic(name)?, only, &health.troubles))
}

/// The error for a name that was not seen. Only what was asked for is known not to exist.
pub(super) fn not_found(picture: &Picture, kind: Option<ObjectKind>, name: &str) -> ApiError {
    let may_be = |other| kind.is_none_or(|kind| kind == other);
    if let Some(missing) = picture.missing.first()
        && (may_be(ObjectKind::Group) || may_be(ObjectKind::Client))
    {
        let why = format!(
            "{name:?} was not found, but {} has not listed its groups: {}",
            missing.node, missing.why
        );
        return ApiError::new(Code::Unavailable, why).hint("walrusctl cluster health");
    }
    let (what, list) = match kind {
        None => ("group, topic or broker", "walrusctl group list, or topic list"),
        Some(ObjectKind::Group) => ("group", "walrusctl group list"),
        Some(ObjectKind::Client) => {
            ("member of a group with the client id", "walrusctl group list")
        }
        Some(ObjectKind::Topic) => ("topic", "walrusctl topic list"),
        Some(ObjectKind::Partition) => ("partition", "walrusctl topic list"),
        Some(ObjectKind::Node) => ("broker", "walrusctl node list"),
    };
    let mut names = Vec::new();
    if may_be(ObjectKind::Group) {
        names.extend(picture.groups.iter().map(|status| status.group.group.as_str()));
    }
    if may_be(ObjectKind::Topic) {
        names.extend(picture.topics.iter().map(|status| status.topic.as_str()));
    }
    let hint = nearest(name, names)
        .map_or_else(|| list.to_owned(), |near| format!("did you mean {near:?}?"));
    let why = format!("there is no {what} {name:?} that {} can see", picture.observed.viewer);
    ApiError::new(Code::NotFound, why).hint(hint)
}
