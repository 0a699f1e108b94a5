//! The verdict and its findings.

use walrus_admin_api::{finding::Finding, health::Verdict, printable};

use crate::metrics::{family::Family, format::Samples};

pub(super) const HEALTH: &[Family] = &[
    Family::gauge("walrus_health", "1 for the current health verdict, else 0", |node, out| {
        let Some(health) = &node.facts.health else { return };
        for (name, verdict) in
            [("ok", Verdict::Ok), ("degraded", Verdict::Degraded), ("failed", Verdict::Failed)]
        {
            out.of(&[name], u8::from(verdict == health.verdict));
        }
    })
    .by(&["verdict"]),
    Family::gauge(
        "walrus_health_finding",
        "1 for each finding; caused_by is empty for a root cause",
        |node, out| {
            for finding in node.facts.health.iter().flat_map(|health| &health.findings) {
                sample(out, finding, finding.caused_by.as_deref().or(Some("")));
            }
        },
    )
    .by(&["code", "severity", "subject", "caused_by"]),
    Family::gauge(
        "walrus_health_trouble",
        "1 for each trouble of a group, a client, a transaction or a disk",
        |node, out| {
            for trouble in node.facts.health.iter().flat_map(|health| &health.troubles) {
                sample(out, trouble, None);
            }
        },
    )
    .by(&["code", "severity", "subject"]),
    Family::gauge(
        "walrus_nodes_unproven",
        "Nodes whose disks have gone back in time, and that have not caught up",
        |node, out| out.known(node.facts.nodes_unproven),
    ),
    Family::gauge(
        "walrus_disk_full_in_seconds",
        "Time until the disk is full up to its reserve, while it fills",
        |node, out| out.known(node.facts.disk_full_in_ms.map(|ms| ms / 1_000)),
    ),
];

fn sample(out: &mut Samples<'_>, finding: &Finding, cause: Option<&str>) {
    let subject = printable(&finding.subject);
    let labels: Vec<&str> = [finding.code.as_str(), finding.severity.name(), &subject]
        .into_iter()
        .chain(cause)
        .collect();
    out.of(&labels, 1);
}
