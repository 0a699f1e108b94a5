//! The health of a cluster: a verdict and the findings behind it.
//!
//! A pure function of the metadata and of the responses of the nodes, so that the API, `walrusctl
//! cluster health` and the console agree.
//!
//! | severity | meaning | verdict |
//! |---|---|---|
//! | critical | clients cannot write or read now | failed |
//! | warning | clients are served; the next failure may have an effect | degraded |
//! | note | intended, or harmless | ok, unless other findings are worse |
//!
//! Each finding names the topics or nodes that it is about and a next step that cannot lose data.
//! A step that can is a last resort, which says what it loses. Read next: `findings.rs`, which
//! calls the rules.

mod causes;
mod findings;
pub mod limits;
pub mod link_groups;
pub mod links;
mod next_steps;
mod nodes;
pub mod overload;
pub mod probes;
pub mod quarantine;
mod quorum;
mod racks;
pub mod reported;
mod segments;
pub mod standby;
pub mod troubles;
pub mod unproven;

use walrus_admin_api::{
    cluster::ClusterStatus,
    finding::{Finding, Severity, count},
    health::{ClusterHealth, NodeCheck, Verdict},
};

use self::probes::Probes;

/// Judges a cluster. For nodes without an entry in `checks` only the metadata counts.
pub fn judge(status: &ClusterStatus, checks: Vec<NodeCheck>) -> ClusterHealth {
    judge_with_minimum(status, checks, 0)
}

/// As [`judge`], for a cluster that should have at least `nodes_min` nodes.
pub fn judge_with_minimum(
    status: &ClusterStatus,
    checks: Vec<NodeCheck>,
    nodes_min: usize,
) -> ClusterHealth {
    let probes = Probes::new(status.members(), &checks);
    let findings = causes::ordered(status, findings::of(status, &checks, &probes, nodes_min));
    let verdict = verdict_of(&findings);
    let answers = checks.iter().filter_map(NodeCheck::status);
    let mut troubles = probes.troubles();
    troubles.extend(answers.flat_map(|answer| answer.troubles.clone()));
    let causes = [&findings[..], &troubles[..]].concat();
    troubles.retain(|trouble| troubles::explanation(trouble, &causes).is_none());
    ClusterHealth {
        verdict,
        summary: summary(verdict, &findings).unwrap_or_else(|| {
            let nodes = count(status.members().count(), "node");
            format!("{verdict}: {nodes}, {}", count(status.partitions, "partition"))
        }),
        cluster: status.cluster.clone(),
        answered_by: status.answered_by,
        metadata_version: status.metadata_version,
        findings,
        troubles: troubles::merged(troubles),
        checks,
    }
}

pub(crate) fn verdict_of(findings: &[Finding]) -> Verdict {
    match findings.iter().map(|finding| finding.severity).max() {
        Some(Severity::Critical) => Verdict::Failed,
        Some(Severity::Warning) => Verdict::Degraded,
        Some(Severity::Note) | None => Verdict::Ok,
    }
}

/// The verdict with its first finding; `None` if nothing is wrong.
pub(crate) fn summary(verdict: Verdict, findings: &[Finding]) -> Option<String> {
    let problems = findings.iter().filter(|finding| finding.severity > Severity::Note).count();
    match problems {
        0 => None,
        1 => Some(format!("{verdict}: {}", findings[0].one_line())),
        _ => Some(format!("{verdict}: {} (and {} more)", findings[0].one_line(), problems - 1)),
    }
}

#[cfg(test)]
mod tests;
