//! Actions on the network between nodes.

use std::sync::Arc;

use walrus_playbook::{spec::Fault, timeline::choose};
use walrus_types::NodeId;

use super::underway::Act;
use crate::{
    cluster::Member,
    error::{Error, Kind},
    net::{Active, NetworkFault},
};

/// Injects a network fault until the action ends.
pub(super) async fn inject(
    act: &mut Act<'_>,
    members: &[Arc<Member>],
    fault: &Fault,
) -> Result<(), Error> {
    let nodes: Vec<NodeId> = members.iter().map(|member| member.id).collect();
    let (network_fault, other) = match fault {
        Fault::Isolate { direction } => (NetworkFault::Cut(*direction), None),
        Fault::Cut => {
            let all = act.run.cluster.members().into_iter().map(|member| member.id);
            let others: Vec<NodeId> = all.filter(|id| !nodes.contains(id)).collect();
            let other = choose(&others, 1, act.seed).into_iter().next();
            let other = other.ok_or_else(|| {
                Error::failed("cannot cut a connection", "the cluster has only one node")
            })?;
            (NetworkFault::Cut(walrus_playbook::spec::Direction::Both), Some(other))
        }
        Fault::Unreachable => (NetworkFault::Unreachable, None),
        Fault::Delay { by } => (NetworkFault::Delay(*by), None),
        Fault::Reset { every } => (NetworkFault::Reset(*every), None),
        Fault::Loss { per_million } => (NetworkFault::Loss(*per_million), None),
        Fault::Throttle { bytes_per_second } => (NetworkFault::Throttle(*bytes_per_second), None),
        other => {
            return Err(Error::new(Kind::Refused, other.name(), "this is not a network fault"));
        }
    };
    let net = act.run.cluster.net.as_ref().ok_or_else(|| {
        Error::new(
            Kind::Refused,
            fault.name(),
            "network faults need local nodes, which the runner starts",
        )
    })?;
    let active = net.begin(Active::new(network_fault, &nodes, other));
    act.hold_and_watch(active.seen()).await;
    net.end(&active);
    Ok(())
}
