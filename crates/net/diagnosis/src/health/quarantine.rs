//! The findings about the quarantine of a node.

use walrus_admin_api::{
    finding::{Finding, FindingCode, count, critical, warning},
    quarantine::QuarantineView,
};
use walrus_types::{NodeId, size::Size};

/// Entries that wait for an operator.
pub fn not_empty(id: NodeId, view: QuarantineView) -> Option<Finding> {
    const CODE: FindingCode = FindingCode::RecordsQuarantined;
    if view.entries == 0 {
        return None;
    }
    let files = format!("{} with {}", count(view.entries, "file"), Size(view.bytes));
    let found = if view.committed_entries > 0 {
        let what =
            format!("{id} has committed records in its quarantine that no consumer gets: {files}");
        critical(CODE, id, what)
    } else {
        let what =
            format!("{id} has records in its quarantine that may have been committed: {files}");
        warning(CODE, id, what)
    };
    let next = "see what they are: walrusctl quarantine list; to write them to a topic again: \
                walrusctl quarantine recover";
    Some(found.next(next).last_resort(
        "when they are recovered, or nobody needs them: walrusctl quarantine discard",
        "the records in the quarantine that were not recovered",
    ))
}

/// `segments` have records that belong in the quarantine. The first one is of `partition`.
pub fn unsaved(id: NodeId, partition: &str, segments: usize, why: &str) -> Finding {
    let more = if segments > 1 { format!(" (and {} more)", segments - 1) } else { String::new() };
    let what = format!("{id} cannot put records of {partition}{more} into its quarantine: {why}");
    let next = format!(
        "make room on the disks of {id}, or check them; the records stay in their segment's file, \
         and the node tries again by itself"
    );
    warning(FindingCode::QuarantineFailing, id, what).next(next)
}

pub fn unreadable(id: NodeId, why: &str) -> Finding {
    let what = format!("{id} cannot read its quarantine, which may have records: {why}");
    warning(FindingCode::QuarantineFailing, id, what)
        .next("check the disks of the node, and that walrusd may read their directory quarantine")
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::finding::Severity;

    use super::*;

    #[test]
    fn only_committed_records_are_critical_and_expiring_tails_are_no_finding() {
        for (entries, committed_entries, expected) in
            [(0, 0, None), (2, 0, Some(Severity::Warning)), (2, 1, Some(Severity::Critical))]
        {
            let view = QuarantineView { entries, bytes: 9, committed_entries, expiring_bytes: 5 };
            let found = not_empty(NodeId(1), view);
            assert_eq!(found.as_ref().map(|found| found.severity), expected);
            assert!(
                found.and_then(|found| found.next).is_none_or(|next| !next.contains("discard"))
            );
        }
    }
}
