//! The findings about a node that is short of a resource.

use walrus_admin_api::{
    finding::{Finding, FindingCode, note, warning},
    overload::{ClientCost, MemoryKind, NodeLoad},
};
use walrus_types::{NodeId, size::Size};

/// Work typically waits this long for a thread of an overloaded node.
const DELAY_MS: u64 = 250;
/// Or its CPU quota is used up in this share of the periods.
const THROTTLED_PERCENT: u64 = 50;
/// A typical flush or the longest round trip that makes the timeouts of failovers grow.
const SLOW_MS: u64 = 200;
/// A client that takes less of a thread is not the cause.
const COSTLY_PERCENT: u64 = 5;

/// `flush_ms` is the median of the last 10 seconds.
pub fn findings(node: NodeId, load: &NodeLoad, flush_ms: u64) -> Vec<Finding> {
    let all =
        [cpu(node, load), memory(node, load), stalled(node, load), slow(node, load, flush_ms)];
    all.into_iter().flatten().collect()
}

fn cpu(node: NodeId, load: &NodeLoad) -> Option<Finding> {
    let throttled = load.throttled_percent.filter(|percent| *percent >= THROTTLED_PERCENT);
    let (why, more) = match throttled {
        Some(percent) => (
            format!("its CPU quota is used up {percent} % of the time"),
            "raise the CPU limit of the node",
        ),
        None if load.delay_ms >= DELAY_MS => (
            format!("work waits {} ms for a CPU", load.delay_ms),
            "give the node more cores, or stop other work on its machine",
        ),
        None => return None,
    };
    let costly: Vec<&ClientCost> =
        load.costliest.iter().filter(|client| client.percent >= COSTLY_PERCENT).collect();
    let what = format!("{node} is overloaded: {why}");
    let Some(first) = costly.first() else {
        let what = format!("{what}, and no client takes much of it");
        return Some(warning(FindingCode::Overloaded, node, what).next(more));
    };
    let named = costly.iter().map(ToString::to_string);
    let what = format!("{what}; {}", named.collect::<Vec<_>>().join(", "));
    let next = format!(
        "{more}, or give that client the quota request_percentage={}: walrusctl quota set --help",
        (first.percent / 10).max(1)
    );
    Some(warning(FindingCode::Overloaded, node, what).next(next))
}

fn memory(node: NodeId, load: &NodeLoad) -> Option<Finding> {
    let rejected = load.memory.iter().filter(|used| used.is_rejected);
    let largest = rejected.clone().max_by_key(|used| used.bytes)?;
    let kinds: Vec<&str> = rejected.map(|used| used.kind.name()).collect();
    let mut what = format!(
        "{node} is short of memory and rejects new {}; it has {}",
        kinds.join(" and "),
        load.memory_text()
    );
    if let Some(client) = &load.most_connected {
        what = format!("{what}; {client}");
    }
    let fix = match largest.kind {
        MemoryKind::Groups => "delete unused groups (walrusctl group list)",
        MemoryKind::Producers => "make applications reuse their producers (walrusctl client list)",
        _ => "find the client that leaks connections (walrusctl client list)",
    };
    let doubled = Size(load.budget_bytes.unwrap_or(0).saturating_mul(2));
    let next = format!("{fix}, or give the node more memory, such as {doubled}");
    Some(warning(FindingCode::Overloaded, node, what).next(next))
}

fn stalled(node: NodeId, load: &NodeLoad) -> Option<Finding> {
    if load.stalled.is_empty() {
        return None;
    }
    let what = format!(
        "{node} had no memory left for requests or responses, and closed the connections that held \
         it without progress: {}",
        load.stalled.join(", ")
    );
    let next = "look for pauses of these clients, or for a slow network to them; a smaller \
                fetch.max.bytes lets each hold less";
    Some(warning(FindingCode::Overloaded, node, what).next(next))
}

/// These are only notes, because a distant zone or a slow disk may be what the operator has chosen.
fn slow(node: NodeId, load: &NodeLoad, flush_ms: u64) -> Option<Finding> {
    let (what, next) = if flush_ms >= SLOW_MS {
        (
            format!("a flush of {node} takes {flush_ms} ms"),
            "look for other work on its disk, or for a limit on the disk's operations".to_owned(),
        )
    } else {
        if load.round_trip_ms < SLOW_MS {
            return None;
        }
        let other = load.slowest_node?;
        (
            format!("a round trip from {node} to {other} takes up to {} ms", load.round_trip_ms),
            format!(
                "check the CPU of both nodes, and then the network: walrusctl node get {}",
                other.0
            ),
        )
    };
    let what = format!("{what}, so writes are slower and failovers may take longer");
    Some(note(FindingCode::Overloaded, node, what).next(next))
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::overload::MemoryUse;

    use super::*;

    fn said(load: &NodeLoad, flush_ms: u64) -> String {
        let all = findings(NodeId(1), load, flush_ms);
        all.iter().map(|found| format!("{} {:?}", found.message, found.next)).collect()
    }

    #[test]
    fn a_client_is_named_only_if_the_node_is_short_of_cpu_time_and_the_client_takes_much() {
        let client = |client_id: &str, percent| ClientCost {
            client_id: client_id.into(),
            address: "192.0.2.7".into(),
            percent,
        };
        let costliest = vec![client("dashboard", 80), client("steady", 1)];
        let busy = NodeLoad { costliest, throttled_percent: Some(10), ..NodeLoad::default() };
        assert_eq!(said(&busy, 0), "");
        let text = said(&NodeLoad { throttled_percent: Some(90), ..busy }, 0);
        assert!(text.contains("dashboard") && !text.contains("steady"), "{text}");
        assert!(text.contains("CPU quota") && text.contains("request_percentage=8"), "{text}");
        let text = said(&NodeLoad { delay_ms: 400, ..NodeLoad::default() }, 0);
        assert!(text.contains("waits 400 ms") && text.contains("no client"), "{text}");
    }

    #[test]
    fn each_other_resource_is_named() {
        let groups = MemoryUse { kind: MemoryKind::Groups, bytes: 80 << 20, is_rejected: true };
        let quiet = NodeLoad::default;
        for (load, flush_ms, expected) in [
            (NodeLoad { memory: vec![groups], ..quiet() }, 0, "rejects new groups"),
            (
                NodeLoad { memory: vec![groups], most_connected: Some("leaky".into()), ..quiet() },
                0,
                "leaky",
            ),
            (NodeLoad { stalled: vec!["backfill".into()], ..quiet() }, 0, "backfill"),
            (quiet(), 250, "flush of n1 takes 250 ms"),
            (NodeLoad { slowest_node: Some(NodeId(2)), round_trip_ms: 900, ..quiet() }, 0, "to n2"),
        ] {
            let text = said(&load, flush_ms);
            assert!(text.contains(expected), "{text}");
        }
    }
}
