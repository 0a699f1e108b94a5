//! What changed ACLs, users and quotas do to the clients that are connected now. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use walrus_admin_api::{
    finding::count,
    login::with_readable_name,
    topic::listed,
    usage::{ClientUsage, size},
};
use walrus_config::{Config, Rules};
use walrus_frontend::login;
use walrus_metadata::{
    Metadata,
    security::{Operation, Requester, ResourceType, Rights, UserGroups, user_group_in},
};
use walrus_quotas::Kind;
use walrus_types::NodeId;

use super::survey::Survey;

/// The connections with the same client id, user, user groups and address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Client<'a> {
    id: &'a str,
    principal: &'a str,
    readable_name: Option<&'a str>,
    user_groups: &'a UserGroups,
    host: IpAddr,
}

impl<'a> Client<'a> {
    fn user(self) -> &'a str {
        self.principal.strip_prefix("User:").unwrap_or(self.principal)
    }
}

/// Each client with the nodes that it is connected to.
type Clients<'a> = BTreeMap<Client<'a>, BTreeSet<NodeId>>;

/// One sentence for each effect that the change from `before` to `after` has on connected clients.
pub(super) fn effects(
    config: &Config,
    both @ [before, after]: [&Metadata; 2],
    survey: &Survey,
) -> Vec<String> {
    let clients = connected(survey);
    let mut effects = Vec::new();
    if before.security().rules() != after.security().rules() {
        effects.push(denials(config, both, survey, &clients));
    }
    if config.oauth.groups_claim.is_none() && adds_user_group(both) {
        effects.push(
            "an ACL for a user group applies to nobody until the nodes have oauth.groups-claim"
                .into(),
        );
    }
    effects.extend(deleted_users(both, &clients));
    if before.quotas() != after.quotas() {
        effects.extend(throttles(both, &survey.usage, &clients));
    }
    effects
}

fn adds_user_group([before, after]: [&Metadata; 2]) -> bool {
    let mut added = after.security().rules().difference(before.security().rules());
    added.any(|rule| user_group_in(&rule.principal).is_some())
}

/// Groups the connections that have a user.
fn connected(survey: &Survey) -> Clients<'_> {
    let mut clients = Clients::new();
    for connection in &survey.connections {
        let Some(principal) = &connection.user else { continue };
        let Ok(address) = connection.address.parse::<SocketAddr>() else { continue };
        let id = connection.client_id.as_deref().unwrap_or_default();
        let of_token = survey.user_groups.get(&(connection.node, connection.connection));
        let user_groups = of_token.map_or(UserGroups::NONE, |user_groups| user_groups);
        let readable_name = connection.readable_name.as_deref();
        let client = Client { id, principal, readable_name, user_groups, host: address.ip() };
        clients.entry(client).or_default().insert(connection.node);
    }
    clients
}

/// Names the clients whose user is deleted, if there are any.
fn deleted_users([before, after]: [&Metadata; 2], clients: &Clients<'_>) -> Option<String> {
    let mut names = Vec::new();
    for client in clients.keys() {
        let has_user =
            |metadata: &Metadata| metadata.security().users().contains_key(client.user());
        if has_user(before) && !has_user(after) {
            names.push(format!("{} of {}", client.id, client.principal));
        }
    }
    if names.is_empty() {
        return None;
    }
    let number = count(names.len(), "connected client");
    Some(format!("deletes the user of {number}: {}", listed(names.into_iter(), "")))
}

/// What a client does with a topic or a group, for which it needs a permission.
type Access<'a> = (Operation, ResourceType, &'a String);

/// What each client id has used recently.
fn accesses(survey: &Survey) -> BTreeMap<&str, BTreeSet<Access<'_>>> {
    let mut by_client = BTreeMap::<&str, BTreeSet<Access<'_>>>::new();
    for usage in &survey.usage {
        let used = by_client.entry(&usage.client).or_default();
        used.extend(
            usage.writes.iter().map(|topic| (Operation::Write, ResourceType::Topic, topic)),
        );
        used.extend(usage.reads.iter().map(|topic| (Operation::Read, ResourceType::Topic, topic)));
    }
    for status in &survey.groups {
        let ids: BTreeSet<&String> =
            status.member_list.iter().map(|member| &member.client_id).collect();
        let assigned = status.items.iter().filter(|lag| lag.member.is_some());
        let topics: BTreeSet<&String> = assigned.map(|lag| &lag.topic).collect();
        for id in ids {
            let used = by_client.entry(id).or_default();
            used.insert((Operation::Read, ResourceType::Group, &status.group.group));
            used.extend(topics.iter().map(|topic| (Operation::Read, ResourceType::Topic, *topic)));
        }
    }
    by_client
}

/// Names the clients that lose a permission which they use.
fn denials(
    config: &Config,
    both @ [_, after]: [&Metadata; 2],
    survey: &Survey,
    clients: &Clients<'_>,
) -> String {
    if config.rules() != Rules::Applied {
        return "no client loses access, because this node does not enforce ACLs (see the setting \
                security.rules)"
            .into();
    }
    let [old_rights, new_rights] = both.map(|metadata| {
        Rights::new(
            metadata.security().rules(),
            config.security.super_users.clone(),
            config.security.allow_unprotected,
        )
    });
    let accesses = accesses(survey);
    let mut denied = Vec::new();
    for &Client { id, principal, readable_name, user_groups, host } in clients.keys() {
        if login::is_administrator(after.security(), principal) {
            continue;
        }
        let Some(used) = accesses.get(id) else { continue };
        let who = Requester { principal, user_groups, host };
        for (operation, resource, name) in used {
            let [was_allowed, is_allowed] = [&old_rights, &new_rights]
                .map(|rights| rights.decide(who, *operation, *resource, name).allowed);
            if was_allowed && !is_allowed {
                let user = with_readable_name(principal, readable_name);
                denied.push(format!(
                    "{id} of {user} at {host} may no longer {operation} {resource} {name}"
                ));
                // One example for each client is enough.
                break;
            }
        }
    }
    if denied.is_empty() {
        return "no connected client loses a topic or group that it has used in the last five minutes".into();
    }
    format!(
        "denies {}: {}",
        count(denied.len(), "connected client"),
        listed(denied.into_iter(), "")
    )
}

/// Counts the clients whose quotas change, and names the quotas that are below the present rate.
fn throttles(both: [&Metadata; 2], usage: &[ClientUsage], clients: &Clients<'_>) -> Vec<String> {
    // Each node measures by itself, and all client ids under one quota share it.
    let mut meters = BTreeMap::new();
    let mut affected = BTreeSet::new();
    for (client, nodes) in clients {
        let who =
            walrus_quotas::Client { user: client.user(), client_id: client.id, ip: client.host };
        for kind in Kind::ALL {
            let [old, new] = both.map(|metadata| metadata.quotas().of(who, kind));
            if old == new {
                continue;
            }
            affected.insert(client);
            let Some(new) = new else { continue };
            for node in nodes {
                let meter = meters.entry((new.shared_by.clone(), kind, *node));
                meter.or_insert_with(|| (new.rate.get(), BTreeSet::new())).1.insert(client.id);
            }
        }
    }
    let mut effects =
        vec![format!("changes the quotas of {}", count(affected.len(), "connected client"))];
    for ((entity, kind, node), (limit, ids)) in meters {
        let flows = usage
            .iter()
            .filter(|usage| usage.node == node && ids.contains(usage.client.as_str()))
            .map(|usage| usage.now.flow);
        let (verb, rate): (_, f64) = match kind {
            Kind::Produce => ("writes", flows.map(|flow| flow.bytes_in).sum()),
            Kind::Fetch => ("reads", flows.map(|flow| flow.bytes_out).sum()),
            Kind::Requests | Kind::Mutations | Kind::Connections => continue,
        };
        if rate > limit {
            effects.push(format!(
                "throttles {entity} to {}/s: it {verb} {}/s at {node} now",
                size(limit),
                size(rate)
            ));
        }
    }
    effects
}
