//! The findings about the groups of a link.

use walrus_admin_api::{
    finding::{Finding, FindingCode, ObjectKind, Severity, finding, warning},
    in_shell,
    link::{Agreement, GroupObstacle, LinkGroup, WorksAt},
};

use super::links::{self, FAILING_MS_MAX};

/// A shorter difference is no finding, because the link of a second site may still remove it.
const DIFFERS_MS_MAX: u64 = 30_000;
/// The most partitions that a finding names.
const NAMED_MAX: usize = 2;

/// What health says about a group. The first cause that applies explains the later ones.
pub fn of_group(link: &str, group: &LinkGroup) -> Option<Finding> {
    if group.works_at == WorksAt::Both {
        return Some(links::group_at_both(link, &group.group));
    }
    if group.waiting_ms >= Some(FAILING_MS_MAX) {
        return waits(link, group);
    }
    if group.differs_ms >= DIFFERS_MS_MAX {
        return differs(link, group);
    }
    let config = group.configs.first()?;
    Some(links::left_out(link, &format!("configs of group {}: {config}", group.group)))
}

/// Why members of the group wait for the link, or would if they were started.
pub fn waits(link: &str, group: &LinkGroup) -> Option<Finding> {
    let name = &group.group;
    let reason = group.reason_to_wait()?;
    let obstacle = group.obstacle.as_deref().and_then(GroupObstacle::find);
    let quoted = in_shell(name);
    let release = format!("walrusctl link release {link} {quoted}");
    let next = match obstacle {
        Some(GroupObstacle::MembersAtSource) => {
            "stop its members at the source; the members here then join automatically".to_owned()
        }
        Some(GroupObstacle::OpenTransaction) => {
            format!("wait until the transaction ends; to join without its offsets: {release}")
        }
        Some(GroupObstacle::RecordsMissing) => {
            format!("walrusctl link status shows the lag; to join and repeat records: {release}")
        }
        Some(GroupObstacle::OffsetsRemoved) => {
            format!("to continue at the copied offsets: {release}")
        }
        Some(GroupObstacle::NotCompared) | None => {
            format!("bring the source back; if the group does not work there any more: {release}")
        }
    };
    // Members that wait for those at the source are a step of every move.
    let is_planned = obstacle == Some(GroupObstacle::MembersAtSource);
    let severity = if is_planned { Severity::Note } else { Severity::Warning };
    let verb = if group.waiting_ms.is_some() { "waits" } else { "would have to wait" };
    let what = format!("group {name} {verb} for link {link}: {reason}");
    let object = ObjectKind::Group.named(name);
    let waits = finding(severity, FindingCode::LinkGroupWaits, name, what);
    let waits = waits.next(next).about(Some(object));
    if obstacle == Some(GroupObstacle::OffsetsRemoved) {
        return Some(waits.last_resort(
            format!("to start over: walrusctl group delete {quoted}"),
            "the copied offsets of the group",
        ));
    }
    Some(waits)
}

/// The offsets of the group differ, and the link leaves them as they are.
pub fn differs(link: &str, group: &LinkGroup) -> Option<Finding> {
    if group.offsets != Agreement::Differs {
        return None;
    }
    let name = &group.group;
    let what = format!(
        "group {name} has other offsets than at the source of link {link}: {}",
        group.differences_line(NAMED_MAX)
    );
    let object = ObjectKind::Group.named(name);
    let differs = warning(FindingCode::LinkOffsetsDiffer, name, what).about(Some(object));
    Some(differs.next("see which offsets are wrong: walrusctl link status shows both").last_resort(
        "reset or delete the group in the cluster whose offsets are wrong",
        "the offsets of the group in that cluster",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_and_a_difference_are_findings_only_when_they_last() {
        use FindingCode::{LinkGroupWaits, LinkOffsetsDiffer};
        use GroupObstacle::{MembersAtSource, NotCompared};
        for (obstacle, waiting_ms, differs_ms, expected) in [
            (NotCompared, None, 0, None),
            (NotCompared, Some(9_999), 29_999, None),
            (NotCompared, Some(10_000), 30_000, Some((LinkGroupWaits, Severity::Warning))),
            (MembersAtSource, Some(10_000), 0, Some((LinkGroupWaits, Severity::Note))),
            (MembersAtSource, None, 30_000, Some((LinkOffsetsDiffer, Severity::Warning))),
        ] {
            let group = LinkGroup {
                offsets: Agreement::Differs.into(),
                obstacle: Some(obstacle.into()),
                waiting_ms,
                differs_ms,
                ..LinkGroup::default()
            };
            let found = of_group("east", &group);
            let found = found.map(|found| (found.known_code().unwrap(), found.severity));
            assert_eq!(found, expected, "{group:?}");
        }
    }
}
