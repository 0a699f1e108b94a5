//! What links mean for a group.

use walrus_admin_api::{
    finding::Severity,
    link::{LinkStatus, WorksAt},
    why::Why,
};

use crate::health::{link_groups, links::group_at_both};

/// Adds the links of a group to what its coordinator knows, which is nothing if no member was ever
/// let in. A wait for a link is the cause of everything else.
pub fn linked_group(name: &str, mut found: Option<Why>, links: &[LinkStatus]) -> Option<Why> {
    for LinkStatus { link, groups, .. } in links {
        let Some(group) = groups.iter().find(|group| group.group == name) else { continue };
        let wait = link_groups::waits(link, group);
        let at_both = (group.works_at == WorksAt::Both).then(|| group_at_both(link, name));
        let lesser = at_both.or_else(|| link_groups::differs(link, group));
        let has_warning = found.as_ref().is_some_and(|why| why.cause.severity > Severity::Note);
        // A wait is always the answer. The other findings do not replace a warning.
        let cause = if has_warning { wait } else { wait.or(lesser) };
        if let Some(cause) = cause {
            found = Some(Why::new(cause, found.map(|why| why.evidence).unwrap_or_default()));
        }
        let Some(why) = &mut found else { continue };
        let mut lines =
            vec![format!("link {link}: offsets {}, members {}", group.agreement(), group.works_at)];
        lines.extend(group.differences.iter().map(ToString::to_string));
        why.evidence.splice(..0, lines);
    }
    found
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::{
        finding::{FindingCode, note},
        link::{GroupObstacle, LinkGroup},
    };

    use super::*;

    #[test]
    fn a_wait_for_a_link_is_the_answer_also_for_a_group_that_does_not_exist_here() {
        let group = LinkGroup {
            group: "billing".to_owned(),
            obstacle: Some(GroupObstacle::MembersAtSource.into()),
            waiting_ms: Some(0),
            ..LinkGroup::default()
        };
        let links =
            [LinkStatus { link: "old".to_owned(), groups: vec![group], ..LinkStatus::default() }];
        let up_to_date = note(FindingCode::GroupUpToDate, "billing", "billing is up to date");
        for found in [None, Some(Why::new(up_to_date, Vec::new()))] {
            assert_eq!(
                linked_group("billing", found, &links).unwrap().cause.message,
                "group billing waits for link old: it has members at the source"
            );
        }
        assert_eq!(linked_group("other", None, &links), None);
    }
}
