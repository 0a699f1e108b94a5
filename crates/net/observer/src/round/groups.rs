//! The groups with their members and their committed offsets.

use std::collections::BTreeMap;

use futures::future::join_all;
use walrus_kafka_client::{
    ListedGroup,
    survey::{Commit, GroupKind, Membership},
};

use super::{Asker, for_each, owned};
use crate::facts::{Facts, Group, Seen, Unseen};

/// Groups in one request, at most.
const PER_REQUEST_MAX: usize = 500;
/// Groups of one broker that are watched, at most.
const PER_BROKER_MAX: usize = 20_000;
/// Requests for single groups in one round, at most. Kafka before 3.0 needs them.
const SINGLE_REQUESTS_MAX: usize = 48;
const DESCRIBE: &str = "Describe on the group";

/// What one broker has said in this round.
#[derive(Default)]
struct Coordinated {
    groups: Vec<ListedGroup>,
    /// Why the list is missing, wholly or in part.
    lacks: Option<Unseen>,
    members: Vec<(String, Seen<Membership>)>,
    commits: Vec<(String, Seen<Vec<Commit>>)>,
}

pub(super) async fn ask(asker: &Asker, facts: &mut Facts, focus: &[String]) {
    let now = facts.round;
    let brokers = facts.brokers.iter().map(|broker| broker.id);
    let nodes: Vec<i32> = brokers.filter(|node| facts.lists.is_due(node, 0, now)).collect();
    let responses = join_all(nodes.iter().map(|node| of_broker(asker, facts, *node, focus))).await;
    let mut groups = BTreeMap::new();
    for (coordinator, response) in nodes.into_iter().zip(responses) {
        facts.lists.put(coordinator, response.lacks.map_or(Ok(()), Err), now);
        for listed in response.groups {
            groups.insert(listed.name.clone(), Group { listed, coordinator });
        }
        for (name, seen) in response.members {
            facts.members.put(name, seen, now);
        }
        for (name, seen) in response.commits {
            facts.commits.put(name, seen, now);
        }
    }
    facts.members.retain(|name| groups.contains_key(name));
    facts.commits.retain(|name| groups.contains_key(name));
    facts.groups = groups;
}

async fn of_broker(asker: &Asker, facts: &Facts, node: i32, focus: &[String]) -> Coordinated {
    let listing = asker.ask(node, "Describe on the cluster", asker.client.groups_of(node));
    let mut groups = match listing.await {
        Ok(groups) => groups,
        Err(why) => return Coordinated { lacks: Some(why), ..Coordinated::default() },
    };
    groups.sort_by(|one, other| one.name.cmp(&other.name));
    groups.retain(|group| group.state != "Dead");
    let too_many = format!("it has more than {PER_BROKER_MAX} groups, and the rest is not watched");
    let lacks = (groups.len() > PER_BROKER_MAX).then(|| Unseen::failed(&too_many));
    groups.truncate(PER_BROKER_MAX);
    let members = members(asker, facts, node, &groups).await;
    let commits = commits(asker, facts, node, &groups, focus).await;
    Coordinated { groups, lacks, members, commits }
}

async fn members(
    asker: &Asker,
    facts: &Facts,
    node: i32,
    groups: &[ListedGroup],
) -> Vec<(String, Seen<Membership>)> {
    let mut all = Vec::new();
    for group in groups.iter().filter(|group| !group.has_members) {
        let empty = Membership { state: group.state.clone(), ..Membership::default() };
        all.push((group.name.clone(), Ok(empty)));
    }
    for kind in GroupKind::ALL {
        let is_wanted = |group: &&ListedGroup| {
            let is_due = facts.members.is_due(&group.name, 0, facts.round);
            group.has_members && GroupKind::of(group) == kind && is_due
        };
        // The newer requests are also denied if the group reads a topic that the user may not see.
        let permission = match kind {
            GroupKind::Classic => DESCRIBE,
            _ => "Describe on the group and on its topics",
        };
        let names: Vec<&str> = groups.iter().filter(is_wanted).map(|one| &*one.name).collect();
        for some in names.chunks(PER_REQUEST_MAX) {
            let request = asker.client.members_of_each(node, kind, some);
            all.extend(for_each(
                owned(some),
                asker.ask(node, permission, request).await,
                permission,
            ));
        }
    }
    all
}

async fn commits(
    asker: &Asker,
    facts: &Facts,
    node: i32,
    groups: &[ListedGroup],
    focus: &[String],
) -> Vec<(String, Seen<Vec<Commit>>)> {
    let mut sharing = Vec::new();
    let mut others = Vec::new();
    for group in groups.iter().filter(|group| facts.commits.is_due(&group.name, 0, facts.round)) {
        let names =
            if GroupKind::of(group) == GroupKind::Share { &mut sharing } else { &mut others };
        names.push(group.name.as_str());
    }
    let mut all = Vec::new();
    for some in sharing.chunks(PER_REQUEST_MAX) {
        let response = asker.ask(node, DESCRIBE, asker.client.starts_of_each(node, some)).await;
        all.extend(for_each(owned(some), response, DESCRIBE));
    }
    let is_silent = asker.silent.borrow().contains_key(&node);
    if !is_silent && asker.client.supports_many_groups(node).await == Ok(false) {
        // The groups take turns: first those that somebody looks at, then those that have waited longest.
        let is_in_focus = |name: &str| focus.iter().any(|wanted| wanted == name);
        others.sort_by_key(|name| (!is_in_focus(name), facts.commits.asked_at(*name)));
        others.truncate(SINGLE_REQUESTS_MAX.div_ceil(facts.brokers.len().max(1)));
        for name in others {
            let seen = asker.ask(node, DESCRIBE, asker.client.commits_of_one(node, name)).await;
            all.push((name.to_owned(), seen));
        }
        return all;
    }
    for some in others.chunks(PER_REQUEST_MAX) {
        let response = asker.ask(node, DESCRIBE, asker.client.commits_of_each(node, some)).await;
        all.extend(for_each(owned(some), response, DESCRIBE));
    }
    all
}
