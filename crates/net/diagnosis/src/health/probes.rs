//! What the tests of nodes by other nodes mean.
//!
//! A node often cannot reach an address that its clients reach, for example a port that a container
//! publishes. So a failed connection is a finding only with evidence that nodes should reach it.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{
    finding::{Finding, FindingCode, Object, lasting, note, warning},
    health::NodeCheck,
    node::Node,
    probe::{ClientContact, Probe, ProbeKind},
};
use walrus_types::NodeId;

/// Clocks that differ by less are not worth a word. Time services keep them far closer.
pub const CLOCK_DIFFERENCE_MS_MAX: u64 = 10_000;

/// What is known about the advertised address of a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Address<'a> {
    Reached,
    Broken(&'a Probe),
    /// No node reaches it, and nothing says that one should.
    Untested(&'a Probe),
    NotTestedYet,
}

/// The probes of all nodes that are about the present run of a node in service.
#[derive(Debug)]
pub struct Probes<'a> {
    /// Each with the node that has run it.
    all: Vec<(NodeId, &'a Probe)>,
    contacts: BTreeMap<NodeId, ClientContact>,
}

impl<'a> Probes<'a> {
    pub fn new<'n>(nodes: impl IntoIterator<Item = &'n Node>, checks: &'a [NodeCheck]) -> Self {
        let serving = nodes.into_iter().filter(|node| node.state.serves());
        let epochs: BTreeMap<_, _> = serving.map(|node| (node.node, node.incarnation)).collect();
        let mut probes = Self { all: Vec::new(), contacts: BTreeMap::new() };
        for check in checks.iter().filter(|check| epochs.contains_key(&check.node)) {
            let Some(status) = check.status() else { continue };
            probes.contacts.extend(status.client_contact.map(|contact| (check.node, contact)));
            for probe in &status.probes {
                if epochs.get(&probe.target) == Some(&probe.incarnation) {
                    probes.all.push((check.node, probe));
                }
            }
        }
        probes
    }

    /// Whether the node runs a version that has these tests.
    pub fn knows_tests(&self, node: NodeId) -> bool {
        self.contacts.contains_key(&node)
    }

    /// The results of one kind of test of one node.
    pub fn of(&self, target: NodeId, kind: ProbeKind) -> impl Iterator<Item = &'a Probe> {
        let probes = self.all.iter().map(|(_, probe)| *probe);
        probes.filter(move |probe| probe.target == target && probe.kind == kind)
    }

    /// `listener` is `None` for the default listener.
    pub fn address(&self, node: NodeId, listener: Option<&str>) -> Address<'a> {
        let of_listener = |probe: &&Probe| probe.listener.as_deref() == listener;
        let results: Vec<_> = self.of(node, ProbeKind::Address).filter(of_listener).collect();
        let Some(first) = results.first() else { return Address::NotTestedYet };
        if results.iter().any(|probe| probe.failure.is_none()) {
            return Address::Reached;
        }
        let has_worked = results.iter().any(|probe| probe.has_passed_before);
        let others_work = self.all.iter().any(|(_, probe)| {
            probe.kind == ProbeKind::Address && probe.listener.is_none() && probe.failure.is_none()
        });
        let has_clients = self.contacts.get(&node) == Some(&ClientContact::Records);
        if has_worked || (listener.is_none() && others_work && !has_clients) {
            Address::Broken(first)
        } else {
            Address::Untested(first)
        }
    }

    /// The findings about one node, for the verdict.
    pub(super) fn findings(&self, node: &Node) -> Vec<Finding> {
        let id = node.node;
        let mut findings = Vec::new();
        let further = node.addresses.listeners.keys().map(|name| Some(name.as_str()));
        for listener in [None].into_iter().chain(further) {
            if let Address::Broken(probe) = self.address(id, listener) {
                let what = format!("{}: clients cannot use its partitions", unreached(probe));
                let next = format!(
                    "correct the advertised address of {id} (--client-advertise), or the name, \
                     proxy or firewall of that address"
                );
                findings.push(warning(FindingCode::AddressUnreachable, id, what).next(next));
                break;
            }
        }
        if let Some(why) = self.failure(id, ProbeKind::WriteAndRead) {
            let what = format!("{id} cannot write and read a test file: {why}");
            let next = "check the disk, and the permissions of the data directory";
            findings.push(warning(FindingCode::WriteTestFailed, id, what).next(next));
        }
        findings
    }

    /// What stands beside the verdict.
    pub(super) fn troubles(&self) -> Vec<Finding> {
        let mut troubles = self.clocks();
        let is_asked = self.contacts.values().any(|contact| *contact != ClientContact::Nothing);
        let is_used = self.contacts.values().any(|contact| *contact == ClientContact::Records);
        for &id in self.contacts.keys() {
            if is_asked
                && !is_used
                && let Address::Untested(probe) = self.address(id, None)
            {
                let what = format!(
                    "{}; clients have received the addresses, but none has written or read",
                    unreached(probe)
                );
                let next = "if clients fail, advertise an address that they reach: walrusd \
                            --client-advertise HOST:PORT";
                let found = note(FindingCode::AddressUnused, id, what).next(next);
                troubles.push(found.about(Some(Object::node(id))));
            }
            if let Some(why) = self.failure(id, ProbeKind::Tls) {
                let what = format!("clients that check host names reject {id}: {why}");
                let next = "issue a certificate with that host, or advertise a name that it has";
                let found = note(FindingCode::CertificateName, id, what).next(next);
                troubles.push(found.about(Some(Object::node(id))));
            }
        }
        troubles
    }

    fn failure(&self, node: NodeId, kind: ProbeKind) -> Option<&'a str> {
        self.of(node, kind).find_map(|probe| probe.failure.as_deref())
    }

    /// Names each node whose clock differs from at least two others and agrees with none. Where no
    /// node can be singled out, it names both.
    fn clocks(&self) -> Vec<Finding> {
        // By how much the first node of each pair is ahead of the second.
        let mut ahead = BTreeMap::<NodeId, BTreeMap<NodeId, i64>>::new();
        for (prober, probe) in &self.all {
            if let Some(ms) = probe.ahead_ms {
                ahead.entry(probe.target).or_default().insert(*prober, ms);
                ahead.entry(*prober).or_default().insert(probe.target, ms.saturating_neg());
            }
        }
        let differs = |ms: &i64| ms.unsigned_abs() > CLOCK_DIFFERENCE_MS_MAX;
        let is_alone =
            |others: &BTreeMap<NodeId, i64>| others.len() >= 2 && others.values().all(differs);
        let culprits: BTreeSet<NodeId> =
            ahead.iter().filter(|(_, others)| is_alone(others)).map(|(node, _)| *node).collect();
        let mut troubles = Vec::new();
        for (node, others) in &ahead {
            let is_culprit = culprits.contains(node);
            let is_reported = |(other, ms): &(&NodeId, &i64)| {
                is_culprit || (differs(ms) && **ms > 0 && !culprits.contains(other))
            };
            let Some((other, ms)) = others.iter().find(is_reported) else { continue };
            let by = lasting(ms.unsigned_abs().saturating_add(500));
            let side = if *ms > 0 { "ahead of" } else { "behind" };
            let (whose, machines) = if is_culprit {
                ("those of the other nodes".to_owned(), node.to_string())
            } else {
                (format!("that of {other}"), format!("{node} and {other}"))
            };
            let what = format!(
                "the clock of {node} is {by} {side} {whose}: timestamps and retention are wrong by \
                 that much"
            );
            let found = warning(FindingCode::ClockDiffers, node, what)
                .next(format!("check the time service (NTP) on {machines}"));
            troubles.push(found.about(Some(Object::node(*node))));
        }
        troubles
    }
}

/// `n3 advertises 10.0.0.3:9092, where the nodes do not reach it (connection refused)`.
pub fn unreached(probe: &Probe) -> String {
    let listener = probe.listener.as_ref().map(|name| format!(" for listener {name}"));
    format!(
        "{} advertises {}{}, where the nodes do not reach it ({})",
        probe.target,
        probe.address.as_deref().unwrap_or_default(),
        listener.unwrap_or_default(),
        probe.failure.as_deref().unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use walrus_types::BrokerEpoch;

    use super::*;

    fn probe(target: i32, kind: ProbeKind, failure: Option<&str>) -> Probe {
        Probe {
            target: NodeId(target),
            incarnation: BrokerEpoch(1),
            kind: kind.into(),
            listener: None,
            address: Some("host:9092".to_owned()),
            failure: failure.map(str::to_owned),
            has_passed_before: false,
            ahead_ms: None,
        }
    }

    fn of_three(all: &[(i32, Probe)], contact: ClientContact) -> Probes<'_> {
        Probes {
            all: all.iter().map(|(prober, probe)| (NodeId(*prober), probe)).collect(),
            contacts: [1, 2, 3].map(|id| (NodeId(id), contact)).into(),
        }
    }

    #[test]
    fn an_address_is_broken_only_if_nodes_can_be_expected_to_reach_it() {
        let failed = probe(3, ProbeKind::Address, Some("refused"));
        let passed = probe(2, ProbeKind::Address, None);
        let is_broken = |all: &[(i32, Probe)], contact, listener| {
            matches!(of_three(all, contact).address(NodeId(3), listener), Address::Broken(_))
        };
        let beside_a_good_one = [(1, failed.clone()), (1, passed.clone())];
        assert!(is_broken(&beside_a_good_one, ClientContact::Nothing, None));
        assert!(!is_broken(&beside_a_good_one, ClientContact::Records, None), "clients reach it");
        assert!(
            !is_broken(&[(1, failed.clone())], ClientContact::Nothing, None),
            "published ports"
        );

        let further = Probe { listener: Some("OUTSIDE".to_owned()), ..failed.clone() };
        assert!(!is_broken(&[(1, further), (1, passed)], ClientContact::Nothing, Some("OUTSIDE")));
        let since_today = Probe { has_passed_before: true, ..failed };
        assert!(is_broken(&[(1, since_today)], ClientContact::Records, None));
    }

    #[test]
    fn an_address_that_neither_nodes_nor_clients_use_is_a_note() {
        let all = [(3, probe(3, ProbeKind::Address, Some("refused")))];
        assert_eq!(of_three(&all, ClientContact::Nothing).troubles(), []);
        assert_eq!(of_three(&all, ClientContact::Records).troubles(), []);
        let troubles = of_three(&all, ClientContact::Metadata).troubles();
        assert_eq!(troubles[0].code, FindingCode::AddressUnused);
    }

    #[test]
    fn the_node_whose_clock_differs_from_both_others_is_named_alone() {
        let ahead =
            |target, ms| Probe { ahead_ms: Some(ms), ..probe(target, ProbeKind::Clock, None) };
        let all = [(1, ahead(2, -7_200_000)), (1, ahead(3, 20)), (2, ahead(3, 7_200_000))];
        let [trouble] = &of_three(&all, ClientContact::Records).troubles()[..] else { panic!() };
        assert!(trouble.message.starts_with("the clock of n2 is 2 h behind those"), "{trouble:?}");

        let [trouble] = &of_three(&all[..1], ClientContact::Records).troubles()[..] else {
            panic!()
        };
        assert!(trouble.message.starts_with("the clock of n1 is 2 h ahead of that of n2"));
    }
}
