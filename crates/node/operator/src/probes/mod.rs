//! Tests other nodes as clients would: their advertised addresses, TLS, their clocks, and a write
//! and a read.
//!
//! Each node tests the next two by id, so every node gets two opinions at a cost that does not grow
//! with the cluster. `target.rs` is the side that is tested, and `knock.rs` makes the connections.
//! `walrus_diagnosis::health::probes` decides what the results of all nodes mean.

mod knock;
pub(crate) mod target;

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use walrus_admin_api::probe::{Probe, ProbeKind};
use walrus_diagnosis::health::probes::CLOCK_DIFFERENCE_MS_MAX;
use walrus_frontend::knocks::Knocks;
use walrus_host::random;
use walrus_metadata::{Metadata, Node};
use walrus_types::{NodeId, UptimeMs};

use self::target::{Arrival, Description, Listener};
use crate::{Operator, probe_results::Tested, views::nodes::shown};

/// The nodes that each node tests.
const TARGETS: usize = 2;
/// How often the node looks for tests that are due, such as those of a node that has just started.
const TICK: Duration = Duration::from_secs(1);
const CLOCK_EVERY_MS: u64 = 5_000;
const ALL_EVERY_MS: u64 = 60_000;
/// A failure is reported only if the next attempt fails too. A node that has just registered may
/// not accept connections yet.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Runs until the broker stops.
pub(crate) async fn run(operator: Arc<Operator>) {
    let work = async {
        loop {
            tokio::time::sleep(TICK).await;
            round(&operator).await;
        }
    };
    tokio::select! {
        () = work => {}
        () = operator.broker.draining() => {}
    }
}

async fn round(operator: &Arc<Operator>) {
    let metadata = operator.broker.metadata();
    let serving = metadata.nodes().iter().filter(|(_, node)| node.state.serves());
    let serving: Vec<NodeId> = serving.map(|(id, _)| *id).collect();
    let targets = targets(&serving, operator.broker.identity.node);
    operator.probes.0.lock().retain(|id, _| targets.contains(id));
    join_all(targets.iter().map(|id| test_if_due(operator, &metadata, *id))).await;
}

/// The nodes after `me` in the ring of `serving`. A node that is alone tests itself.
fn targets(serving: &[NodeId], me: NodeId) -> Vec<NodeId> {
    let later = serving.iter().filter(|id| **id > me);
    let earlier = serving.iter().filter(|id| **id < me);
    let others: Vec<NodeId> = later.chain(earlier).take(TARGETS).copied().collect();
    if others.is_empty() { vec![me] } else { others }
}

async fn test_if_due(operator: &Arc<Operator>, metadata: &Metadata, id: NodeId) {
    let Some(node) = metadata.node(id) else { return };
    let now = operator.broker.clock.uptime();
    let known = operator.probes.0.lock().get(&id).cloned();
    let mut tested = known.filter(|known| known.epoch == node.broker_epoch).unwrap_or(Tested {
        epoch: node.broker_epoch,
        clock: None,
        others: Vec::new(),
        clock_due: now,
        others_due: now,
    });
    if now < tested.clock_due {
        return;
    }
    let test = Test { operator, id, node };
    // A node that does not respond has a finding of its own, and its last results stay.
    if let Some((description, clock)) = test.describe().await {
        tested.clock = clock;
        if now >= tested.others_due {
            tested.others = test.all(&description, &tested.others).await;
            // Only a result that a finding may rest on is worth a quick second look.
            let has_failed = |probe: &Probe| {
                probe.failure.is_some() && (probe.listener.is_none() || probe.has_passed_before)
            };
            let is_urgent = tested.others.iter().any(has_failed);
            tested.others_due = if is_urgent { now } else { UptimeMs(now.0 + ALL_EVERY_MS) };
        }
    }
    // A node that has just registered may not answer yet, so its first test is tried each tick.
    let is_new = tested.others.is_empty() && now.since(tested.others_due) < CLOCK_EVERY_MS;
    tested.clock_due = if is_new { now } else { UptimeMs(now.0 + CLOCK_EVERY_MS) };
    operator.probes.0.lock().insert(id, tested);
}

/// The tests of one node.
struct Test<'a> {
    operator: &'a Arc<Operator>,
    id: NodeId,
    node: &'a Node,
}

impl Test<'_> {
    fn probe(&self, kind: ProbeKind, failure: Option<String>) -> Probe {
        Probe {
            target: self.id,
            incarnation: self.node.broker_epoch,
            kind: kind.into(),
            listener: None,
            address: None,
            failure,
            has_passed_before: false,
            ahead_ms: None,
        }
    }

    /// Asks for the listeners of the node, and compares its clock with this one.
    async fn describe(&self) -> Option<(Description, Option<Probe>)> {
        let clock = self.operator.broker.clock;
        let description = target::describe(self.operator, self.id).await?;
        if self.id == self.operator.broker.identity.node {
            return Some((description, None));
        }
        // The request has a time limit far below the difference that counts.
        let ahead_ms = description.time.0.saturating_sub(clock.now().0);
        let differs = ahead_ms.unsigned_abs() > CLOCK_DIFFERENCE_MS_MAX;
        let failure = differs.then(|| "the clocks differ".to_owned());
        // Whole seconds keep the noise of the network out of the history.
        let ahead_ms = Some(ahead_ms.saturating_add(500).div_euclid(1_000).saturating_mul(1_000));
        Some((description, Some(Probe { ahead_ms, ..self.probe(ProbeKind::Clock, failure) })))
    }

    /// All tests but that of the clock. `earlier` has their last results.
    async fn all(&self, description: &Description, earlier: &[Probe]) -> Vec<Probe> {
        let listeners = description.listeners.iter().map(|one| self.listener(one, earlier));
        let mut probes: Vec<Probe> = join_all(listeners).await.into_iter().flatten().collect();
        let bytes = random::uuid().to_string();
        if let Some(read) = target::write_and_read(self.operator, self.id, bytes.clone()).await {
            let failure = match read {
                Ok(read) if read == bytes => None,
                Ok(_) => Some("the bytes that it read differ from those that it wrote".to_owned()),
                Err(why) => Some(why),
            };
            probes.push(self.probe(ProbeKind::WriteAndRead, failure));
        }
        probes
    }

    async fn listener(&self, listener: &Listener, earlier: &[Probe]) -> Vec<Probe> {
        let earlier = earlier.iter().filter(|probe| probe.listener == listener.name);
        let has_passed_before = earlier.clone().any(|probe| {
            probe.kind == ProbeKind::Address && (probe.failure.is_none() || probe.has_passed_before)
        });
        let mut probes = self.knock(listener).await;
        if probes.first().is_some_and(|address| address.failure.is_some()) {
            tokio::time::sleep(AGAIN_AFTER).await;
            probes = self.knock(listener).await;
        }
        match probes.first_mut() {
            Some(address) => {
                address.has_passed_before = has_passed_before && address.failure.is_some();
            }
            None => probes.extend(earlier.filter(|probe| probe.address.is_some()).cloned()),
        }
        probes
    }

    /// The result for the address, and then that for TLS. Empty if the attempt has shown nothing.
    async fn knock(&self, listener: &Listener) -> Vec<Probe> {
        let address = match &listener.name {
            None if self.node.is_controller_only() => None,
            None => Some(self.node.addresses.client.clone()),
            Some(name) => self.node.listener(name),
        };
        let Some(address) = address else { return Vec::new() };
        let client_id = Knocks::new_id();
        let knocked = knock::at(&address, listener.entry, &client_id).await;
        let failure = match (target::arrival(self.operator, self.id, client_id).await, &knocked) {
            (None | Some(Arrival::Unknown), _) => return Vec::new(),
            (Some(Arrival::Arrived), _) => None,
            (Some(Arrival::Missing), Err(why)) => Some(why.clone()),
            (Some(Arrival::Missing), Ok(knocked)) if !knocked.has_sent_id => None,
            (Some(Arrival::Missing), Ok(_)) => Some("something else answers there".to_owned()),
        };
        let probe = |kind, failure| Probe {
            listener: listener.name.clone(),
            address: Some(shown(&address)),
            ..self.probe(kind, failure)
        };
        let is_reached = failure.is_none();
        let mut probes = vec![probe(ProbeKind::Address, failure)];
        if is_reached && let Ok(knock::Knocked { certificate: Some(certificate), .. }) = knocked {
            let failure = (!certificate.is_for(&address.host)).then(|| {
                let names = certificate.names.join(", ");
                format!("it advertises {}, and its certificate is for {names}", address.host)
            });
            probes.push(probe(ProbeKind::Tls, failure));
        }
        probes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_is_tested_by_two_others_and_a_single_one_by_itself() {
        let serving = [1, 2, 5, 7].map(NodeId);
        for node in serving {
            let testers = serving.iter().filter(|other| targets(&serving, **other).contains(&node));
            assert_eq!(testers.count(), 2);
            assert!(!targets(&serving, node).contains(&node));
        }
        assert_eq!(targets(&serving[..1], NodeId(1)), [NodeId(1)]);
    }
}
