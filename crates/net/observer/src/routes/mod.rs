//! The routes of the admin API that a picture can answer.

mod why;

use std::collections::BTreeMap;

use serde::Serialize;
use walrus_admin_api::{
    ApiError, Code, Document, Kind,
    finding::{Object, ObjectKind},
    group::GroupList,
    health::ClusterHealth,
    observed::BrokerList,
    snapshot::Snapshot,
    timeline::{LINES_MAX, MemoryEnd, Timeline, TimelineLine},
    topic::{TopicList, TopicStatus},
    unescape,
};
use walrus_diagnosis::observed;
use walrus_types::{NodeId, TimestampMs};

use crate::{Unanswered, only_walrus, picture::Picture};

/// Lists have no pages, because they cross no network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    Snapshot,
    Health { brokers_min: usize },
    Brokers,
    Groups,
    Group(String),
    Topics,
    Topic(String),
    WhyCluster,
    Why { kind: Option<ObjectKind>, name: String },
    Impact { nodes: Vec<NodeId>, accepts_unreplicated: bool },
    Timeline(TimelineQuery),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TimelineQuery {
    kind: Option<ObjectKind>,
    name: Option<String>,
    since: Option<TimestampMs>,
    until: Option<TimestampMs>,
    limit: usize,
}

/// The parameters of a request.
struct Query(BTreeMap<String, String>);

impl Query {
    fn get<T: std::str::FromStr>(&self, name: &str) -> Result<Option<T>, ApiError> {
        self.0.get(name).map(|text| parsed(text)).transpose()
    }
}

fn parsed<T: std::str::FromStr>(text: &str) -> Result<T, ApiError> {
    text.parse().map_err(|_invalid| not_valid(text))
}

fn not_valid(text: &str) -> ApiError {
    ApiError::new(Code::BadRequest, format!("{text:?} is not valid in this request"))
}

impl Route {
    pub(crate) fn parse(path_and_query: &str) -> Result<Self, Unanswered> {
        let (path, query) = path_and_query.split_once('?').unwrap_or((path_and_query, ""));
        let query = Query(form_urlencoded::parse(query.as_bytes()).into_owned().collect());
        let steps: Vec<&str> = path.strip_prefix("/v1/").unwrap_or_default().split('/').collect();
        let named = |step: &str| unescape(step).ok_or_else(|| not_valid(step));
        Ok(match steps[..] {
            ["snapshot"] => Self::Snapshot,
            ["cluster", "health"] => Self::Health { brokers_min: query.get("nodes")?.unwrap_or(0) },
            ["brokers"] => Self::Brokers,
            ["groups"] => Self::Groups,
            ["groups", name] => Self::Group(named(name)?),
            ["topics"] => Self::Topics,
            ["topics", name] => Self::Topic(named(name)?),
            ["why"] => match query.get("name")? {
                Some(name) => Self::Why { kind: None, name },
                None => Self::WhyCluster,
            },
            ["why", kind, name] => Self::Why { kind: Some(parsed(kind)?), name: named(name)? },
            ["impact"] => {
                let nodes: String = query.get("nodes")?.unwrap_or_default();
                Self::Impact {
                    nodes: nodes
                        .split(',')
                        .map(|node| parsed(node.trim()))
                        .collect::<Result<_, _>>()?,
                    accepts_unreplicated: query.get::<u8>("accept_unreplicated")? == Some(1),
                }
            }
            ["timeline"] => Self::Timeline(TimelineQuery {
                kind: query.get("kind")?,
                name: query.get("name")?,
                since: query.get("since_ms")?.map(TimestampMs),
                until: query.get("until_ms")?.map(TimestampMs),
                limit: query.get("limit")?.unwrap_or(LINES_MAX),
            }),
            _ => return Err(only_walrus()),
        })
    }

    /// The group that the question may be about.
    pub(crate) fn group(&self) -> Option<&str> {
        match self {
            Self::Group(name) | Self::Why { kind: None | Some(ObjectKind::Group), name } => {
                Some(name)
            }
            _ => None,
        }
    }

    pub(crate) fn document(&self, picture: &Picture) -> Result<Vec<u8>, ApiError> {
        let Picture { snapshot, observed, missing, .. } = picture;
        match self {
            Self::Snapshot => {
                json(&Snapshot { observed: Some(observed.clone()), ..snapshot.clone() })
            }
            Self::Health { brokers_min } => {
                let troubles = health_of(picture)?.troubles.clone();
                let judged = observed::health(snapshot, observed, Vec::new(), *brokers_min);
                json(&ClusterHealth { troubles, ..judged })
            }
            Self::Brokers => json(&BrokerList { items: observed.brokers.clone() }),
            Self::Groups => {
                let items = picture.groups.iter().map(|status| status.group.clone()).collect();
                json(&GroupList { items, next: None, missing: missing.clone() })
            }
            Self::Group(name) => json(
                picture
                    .group(name)
                    .ok_or_else(|| why::not_found(picture, Some(ObjectKind::Group), name))?,
            ),
            Self::Topics => {
                let in_short =
                    |status: &TopicStatus| TopicStatus { items: Vec::new(), ..status.clone() };
                let items = picture.topics.iter().map(in_short).collect();
                json(&TopicList { items, next: None, missing: missing.clone() })
            }
            Self::Topic(name) => json(
                picture
                    .topic(name)
                    .ok_or_else(|| why::not_found(picture, Some(ObjectKind::Topic), name))?,
            ),
            Self::WhyCluster => json(&why::cluster(picture, health_of(picture)?)),
            Self::Why { kind, name } => {
                json(&why::named(picture, health_of(picture)?, *kind, name)?)
            }
            Self::Impact { nodes, accepts_unreplicated } => {
                let is_voter =
                    |node| observed.quorum.iter().any(|quorum| quorum.voters.contains(node));
                if let Some(node) =
                    nodes.iter().find(|node| observed.broker(**node).is_none() && !is_voter(*node))
                {
                    return Err(why::not_found(picture, Some(ObjectKind::Node), &node.to_string()));
                }
                json(&observed::impact(snapshot, observed, nodes, *accepts_unreplicated))
            }
            Self::Timeline(query) => json(&timeline(picture, query)),
        }
    }
}

fn health_of(picture: &Picture) -> Result<&ClusterHealth, ApiError> {
    picture.health().ok_or_else(|| ApiError::new(Code::Starting, "the first round is not complete"))
}

fn timeline(picture: &Picture, query: &TimelineQuery) -> Timeline {
    let is_named = |object: &Object| {
        query.name.as_ref() == Some(&object.name)
            && query.kind.is_none_or(|kind| kind == object.kind)
    };
    let is_wanted = |line: &&TimelineLine| {
        query.since.is_none_or(|since| line.at_ms >= since)
            && query.until.is_none_or(|until| line.at_ms <= until)
            && (query.name.is_none() || line.objects.iter().any(is_named))
    };
    let mut items: Vec<TimelineLine> =
        picture.timeline.iter().map(|line| &**line).filter(is_wanted).cloned().collect();
    let left_out = items.drain(..items.len().saturating_sub(query.limit)).count() as u64;
    let gaps =
        vec!["changes that are undone between two rounds of requests are not seen".to_owned()];
    let memory = MemoryEnd { since_ms: Some(picture.remembers_since), gaps, missing: Vec::new() };
    Timeline { name: query.name.clone(), items, left_out, memory }
}

fn json(document: &(impl Kind + Serialize)) -> Result<Vec<u8>, ApiError> {
    serde_json::to_vec(&Document::of(document))
        .map_err(|why| ApiError::new(Code::Internal, why.to_string()))
}
