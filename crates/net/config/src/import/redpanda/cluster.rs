//! How the nodes find each other, and which ids they have.
//!
//! Redpanda's cluster assigns ids, whereas a node of Walrus needs its id before it joins. So a node
//! without `--node-id` derives one from its address, and later finds it in its data directory.

use walrus_types::NodeId;

use super::{
    address::{self, Address, Addresses, EVERY_ADDRESS},
    arguments::{ADVERTISED_RPC, RPC, SEEDS},
    given::{Given, NODE_ID, text_of},
};
use crate::{HostPort, import::translation::Translation};

const RPC_PORT: u16 = 33145;
/// Ids from a hash are in this range, above those that people choose.
const HASHED_IDS: std::ops::Range<i32> = 1_000..1_000_000;

pub(super) fn translate(translation: &mut Translation, given: &mut Given, kept: Option<NodeId>) {
    let seeds = address::take(translation, given, SEEDS, RPC_PORT);
    if let Some(entry) = given.take("redpanda.empty_seed_starts_cluster")
        && entry.value == false
        && seeds.is_none()
    {
        let why = "it is false, and there are no seeds, so this node would never have a cluster";
        translation.reject(&entry.label, why, "add --seeds");
    }
    let own = peer_port(translation, given, seeds.is_some());
    let mut listed = Vec::new();
    if let Some(Addresses { label, all }) = seeds {
        listed = all.into_iter().map(|seed| seed.at).collect();
        set_peers(translation, &label, &listed, &own);
    }
    let chosen = given.take(NODE_ID).and_then(|entry| Some((text_of(&entry.value)?, entry.label)));
    let (id, origin) = match (chosen, kept) {
        (Some((id, label)), _) if id != "-1" => (id, label),
        (_, Some(id)) => (id.0.to_string(), "the data directory".into()),
        (_, None) => (derived_id(&own, &listed).to_string(), "derived from the seeds".into()),
    };
    translation.set("node.id", &id, &origin);
}

/// Sets the port for other nodes, and returns the address by which these reach it.
fn peer_port(translation: &mut Translation, given: &mut Given, has_seeds: bool) -> HostPort {
    let bound = single(translation, given, RPC);
    let advertised = single(translation, given, ADVERTISED_RPC);
    let default = ("Redpanda's default".into(), Address::unnamed(EVERY_ADDRESS, RPC_PORT).at);
    let (bound_label, bound) = bound.unwrap_or(default);
    let (label, mut own) = advertised.unwrap_or_else(|| (bound_label.clone(), bound.clone()));
    translation.set("raft.port", &bound.port.to_string(), &bound_label);
    if own.host.is_wildcard() && !has_seeds {
        // No other node could learn this one's address, so its port stays on the loopback.
        return own;
    }
    if own.host.is_wildcard()
        && let Some(host) = given.host_name.as_ref().and_then(|name| name.parse().ok())
    {
        own.host = host;
    }
    if own.port != bound.port {
        let why = format!("other nodes connect to the port that this one binds, {}", bound.port);
        if has_seeds {
            translation.reject(&label, &why, "use the same port in --rpc-addr");
        } else {
            translation.remark(&label, &why);
        }
    }
    translation.set("raft.host", bound.host.as_str(), &bound_label);
    translation.set("raft.advertise-host", own.host.as_str(), &label);
    own
}

fn single(
    translation: &mut Translation,
    given: &mut Given,
    property: &str,
) -> Option<(String, HostPort)> {
    let Addresses { label, mut all } = address::take(translation, given, property, RPC_PORT)?;
    if all.len() > 1 {
        translation.reject(&label, "a node has one port for other nodes", "give one address");
    }
    Some((label, all.pop()?.at))
}

fn set_peers(translation: &mut Translation, label: &str, seeds: &[HostPort], own: &HostPort) {
    if seeds.iter().all(|seed| seed == own) {
        return;
    }
    // The first of `cluster.peers` creates the cluster, so all nodes need the same order.
    let mut peers: Vec<String> = seeds.iter().map(HostPort::to_string).collect();
    peers.sort();
    translation.set("cluster.peers", &peers.join(","), label);
}

/// As in Redpanda, the node without seeds has id 0, and seeds have their positions in the list. A
/// node `redpanda-2` with the seed `redpanda-0` has id 2. Any other node has a hash of its address.
fn derived_id(own: &HostPort, seeds: &[HostPort]) -> i32 {
    let Some(first) = seeds.first() else { return 0 };
    let mut positions = (0..).zip(seeds);
    if let Some((position, _)) = positions.find(|(_, seed)| *seed == own) {
        return position;
    }
    let (stem, number) = numbered(own.host.as_str());
    let is_of_a_series = own.host != first.host && stem == numbered(first.host.as_str()).0;
    match number {
        Some(number) if is_of_a_series && usize::from(number) >= seeds.len() => number.into(),
        Some(_) | None => hashed_id(own),
    }
}

/// Splits the number from the end of a name.
fn numbered(name: &str) -> (&str, Option<u8>) {
    let stem = name.trim_end_matches(|last: char| last.is_ascii_digit());
    (stem, name.strip_prefix(stem).and_then(|digits| digits.parse().ok()))
}

/// The cluster rejects the second of two nodes with the same id, so a collision does no harm.
fn hashed_id(own: &HostPort) -> i32 {
    let count = HASHED_IDS.end - HASHED_IDS.start;
    let mut hash = 0;
    for byte in own.to_string().bytes() {
        hash = (hash * 257 + i32::from(byte)) % count;
    }
    HASHED_IDS.start + hash
}
