//! What changed ACLs, users and quotas do to the clients that are connected now. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use walrus_admin_api::{
    finding::count,
    topic::listed,
    usage::{ClientUsage, size},
};
use walrus_config::{Config, Rules};
use walrus_frontend::login;
use walrus_metadata::{
    Metadata,
    security::{Operation, Requester, ResourceType, Rights},
};
use walrus_quotas::Kind;
use walrus_types::NodeId;

use super::survey::Survey;

/// The connections with one client id, user and address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Client<'a> {
    id: &'a str,
    principal: &'a str,
    host: IpAddr,
}

impl<'a> Client<'a> {
    fn user(self) -> &'a str {
        self.principal.strip_prefix("User:").unwrap_or(self.principal)
    }
}

/// Each client with the nodes that it is connected to.
type Clients<'a> = BTreeMap<Client<'a>, BTreeSet<NodeId>>;

pub(super) fn effects(
    config: &Config,
    both @ [before, after]: [&Metadata; 2],
    survey: &Survey,
) -> Vec<String> {
    let mut clients = Clients::new();
    let mut effects = Vec::new();
    for one in &survey.connections {
        if let (Some(principal), Ok(address)) = (&one.user, one.address.parse::<SocketAddr>()) {
            let id = one.client_id.as_deref().unwrap_or_default();
            clients
                .entry(Client { id, principal, host: address.ip() })
                .or_default()
                .insert(one.node);
        }
    }
    if before.security().rules() != after.security().rules() {
        effects.push(denials(config, both, survey, &clients));
    }
    let is_deleted = |client: &&Client<'_>| {
        both.map(|of| of.security().users().contains_key(client.user())) == [true, false]
    };
    let ended: Vec<String> = clients
        .keys()
        .filter(is_deleted)
        .map(|client| format!("{} of {}", client.id, client.principal))
        .collect();
    if !ended.is_empty() {
        effects.push(format!(
            "deletes the user of {}: {}",
            count(ended.len(), "connected client"),
            listed(ended.into_iter(), "")
        ));
    }
    if before.quotas() != after.quotas() {
        effects.extend(throttles(both, &survey.usage, &clients));
    }
    effects
}

fn denials(
    config: &Config,
    both: [&Metadata; 2],
    survey: &Survey,
    clients: &Clients<'_>,
) -> String {
    if config.rules() != Rules::Applied {
        return "no client is denied, because this node applies no ACLs: see security.rules".into();
    }
    let rights = both.map(|metadata| {
        Rights::new(
            metadata.security().rules(),
            config.security.super_users.clone(),
            config.security.allow_unprotected,
        )
    });
    let mut needs = BTreeMap::<&str, BTreeSet<_>>::new();
    for usage in &survey.usage {
        for (operation, topics) in
            [(Operation::Write, &usage.writes), (Operation::Read, &usage.reads)]
        {
            needs
                .entry(&usage.client)
                .or_default()
                .extend(topics.iter().map(|topic| (operation, ResourceType::Topic, topic)));
        }
    }
    for status in &survey.groups {
        let ids: BTreeSet<&String> =
            status.member_list.iter().map(|member| &member.client_id).collect();
        let topics: BTreeSet<&String> =
            status.items.iter().filter(|lag| lag.member.is_some()).map(|lag| &lag.topic).collect();
        for id in ids {
            let needs = needs.entry(id).or_default();
            needs.insert((Operation::Read, ResourceType::Group, &status.group.group));
            needs.extend(topics.iter().map(|topic| (Operation::Read, ResourceType::Topic, *topic)));
        }
    }
    let ruled = clients
        .keys()
        .filter(|client| !login::is_administrator(both[1].security(), client.principal));
    let denied: Vec<String> = ruled
        .filter_map(|&Client { id, principal, host }| {
            let (operation, resource, name) =
                needs.get(id)?.iter().find(|(operation, resource, name)| {
                    rights.each_ref().map(|rights| {
                        rights
                            .decide(Requester { principal, host }, *operation, (*resource, name))
                            .allowed
                    }) == [true, false]
                })?;
            Some(format!(
                "{id} of {principal} at {host} may no longer {operation} {resource} {name}"
            ))
        })
        .collect();
    if denied.is_empty() {
        return "no connected client loses a topic or group that it has used in the last five minutes".into();
    }
    format!(
        "denies {}: {}",
        count(denied.len(), "connected client"),
        listed(denied.into_iter(), "")
    )
}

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
