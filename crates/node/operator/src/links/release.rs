//! `walrusctl link release`: lets groups join that a link holds back.
//!
//! The coordinators keep a release in memory. The first commit of the group makes it unnecessary.

use walrus_admin_api::{
    ApiError, Code,
    link::{GroupObstacle, LinkGroup, LinkPlan, LinkRequest, LinkStatus, WorksAt},
    topic::listed,
};
use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_links::groups::{ReleaseGroups, release};
use walrus_metadata::{Feature, Metadata};

use super::status;
use crate::{Operator, refusals::refusal};

/// The most partitions of a group that the plan names.
const NAMED_MAX: usize = 3;

/// Plans the release of the `named` groups, or of all that the link holds back, and carries it out.
pub(super) async fn run(
    operator: &Operator,
    metadata: &Metadata,
    request: &LinkRequest,
    named: &[String],
) -> Result<LinkPlan, ApiError> {
    let name = &request.link;
    if !metadata.features().allows(Feature::ReleasedGroups) {
        let what = format!("a release needs feature level {}", Feature::ReleasedGroups.since());
        let hint = format!("leave the group out: walrusctl link alter {name} --groups '*,!GROUP'");
        return Err(ApiError::new(Code::OlderNodes, what).hint(hint));
    }
    let list = status::list(operator).await?;
    let Some(link) = list.items.iter().find(|link| link.link == *name) else {
        let error = ApiError::new(Code::NotFound, format!("there is no link {name:?}"));
        return Err(error.hint("walrusctl link status"));
    };
    if let Some(missing) = list.missing.first().filter(|_| named.is_empty()) {
        let what = format!("{} has not reported its groups: {}", missing.node, missing.why);
        return Err(ApiError::new(Code::Unavailable, what).hint("name the groups"));
    }
    let groups = select(link, named)?;
    let mut plan = LinkPlan::default();
    for group in &groups {
        plan.changes.push(format!("group {}: its members may join here", group.group));
        plan.effects.extend(effects(group));
    }
    if !request.dry_run {
        let names: Vec<String> = groups.iter().map(|group| group.group.clone()).collect();
        carry_out(operator, name, &names).await?;
        plan.is_done = true;
    }
    Ok(plan)
}

/// A named group need not be held back, so that a request can be repeated.
fn select<'a>(link: &'a LinkStatus, named: &[String]) -> Result<Vec<&'a LinkGroup>, ApiError> {
    let mut groups = Vec::new();
    for name in named {
        let Some(group) = link.groups.iter().find(|group| group.group == *name) else {
            let what = format!("link {} has no group {name:?}", link.link);
            return Err(ApiError::new(Code::NotFound, what).hint("walrusctl link status"));
        };
        groups.push(group);
    }
    if !named.is_empty() {
        return Ok(groups);
    }
    // A group whose members the source still reports would process each record twice.
    let (working, held): (Vec<_>, Vec<_>) =
        link.groups.iter().filter(|group| group.obstacle.is_some()).partition(|group| {
            group.obstacle.as_deref() == Some(GroupObstacle::MembersAtSource.name())
        });
    if !held.is_empty() {
        return Ok(held);
    }
    if working.is_empty() {
        let what = format!("no group waits for link {}", link.link);
        return Err(refusal(what).hint("walrusctl link status"));
    }
    let names = listed(working.iter().map(|group| group.group.clone()), "");
    let what =
        format!("link {} holds back only groups that work at the source: {names}", link.link);
    Err(refusal(what).hint("stop their members there, or name the groups to release"))
}

fn effects(group: &LinkGroup) -> Vec<String> {
    let name = &group.group;
    let mut effects = Vec::new();
    if let Some(reason) = group.reason_to_wait() {
        effects.push(format!(
            "group {name} continues at the offsets that it has here, although {reason}; it may \
             process records twice"
        ));
    }
    if group.works_at == WorksAt::Source {
        effects.push(format!("group {name} was last seen with members at the source; stop them"));
    }
    if group.differing > 0 {
        effects.push(format!("group {name}: {}", group.differences_line(NAMED_MAX)));
    }
    effects
}

async fn carry_out(operator: &Operator, link: &str, names: &[String]) -> Result<(), ApiError> {
    let request = ReleaseGroups { link: link.to_owned(), groups: names.to_vec() };
    let mut released = release(&operator.links, &request);
    let others = ask::others(&operator.broker, request, ANSWER_MAX).await;
    released.extend(others.received.into_iter().flatten());
    let left = listed(names.iter().filter(|name| !released.contains(name)).cloned(), "");
    if left.is_empty() {
        return Ok(());
    }
    let what = format!("no coordinator has confirmed the release of {left}");
    Err(ApiError::new(Code::Unavailable, what).hint("repeat the command"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_with_members_at_the_source_is_released_without_its_name_if_the_source_is_down() {
        for (obstacle, is_released) in
            [(GroupObstacle::NotCompared, true), (GroupObstacle::MembersAtSource, false)]
        {
            let group = LinkGroup {
                works_at: WorksAt::Source.into(),
                obstacle: Some(obstacle.into()),
                ..LinkGroup::default()
            };
            let link = LinkStatus { groups: vec![group], ..LinkStatus::default() };
            assert_eq!(select(&link, &[]).is_ok(), is_released, "{link:?}");
        }
    }
}
