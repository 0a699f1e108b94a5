//! Whether a failover would work, and what it would lose.

use walrus_admin_api::{
    finding::{Finding, FindingCode, count, lasting, note},
    link::{Compared, LinkPartition, LinkState, LinkStatus, SiteComparison},
    topic::listed,
};
use walrus_types::time::Utc;

/// The note about a link that has mirrors.
pub fn finding(link: &LinkStatus) -> Option<Finding> {
    let name = &link.link;
    let finding = note(FindingCode::LinkStandby, format!("mirrors of {name}"), sentence(link)?);
    Some(finding.next(format!("all differences: walrusctl link compare {name}")))
}

/// `None` for a link without mirrors.
pub fn sentence(link: &LinkStatus) -> Option<String> {
    let mut mirrors = Vec::new();
    let mut leaderless = Vec::new();
    let mut damaged = Vec::new();
    for topic in &link.topics {
        for partition in topic.partitions.iter().filter(|partition| partition.is_mirror) {
            mirrors.push(partition);
            if partition.end.is_none() {
                leaderless.push(format!("{}/{}", topic.sum.topic, partition.partition));
            }
            if partition.is_damaged {
                damaged.push(format!("{}/{}", topic.sum.topic, partition.partition));
            }
        }
    }
    if mirrors.is_empty() {
        return None;
    }
    let name = &link.link;
    let leaderless = listed(leaderless.into_iter(), "");
    if !leaderless.is_empty() {
        return Some(format!(
            "a failover of link {name} would not finish, because no leader here has reported {leaderless}"
        ));
    }
    let damaged = listed(damaged.into_iter(), "");
    if !damaged.is_empty() {
        return Some(format!(
            "after a failover of link {name}, clients might not read {damaged}, where records are \
             damaged; to copy such a topic again, delete it here and run walrusctl link retry"
        ));
    }
    let lacking = match &link.comparison {
        Some(comparison) => lacking(comparison),
        None => "the sites have not been compared since the controller started".to_owned(),
    };
    Some(format!("a failover of link {name} would work, and {}; {lacking}", loss(&mirrors)))
}

fn loss(mirrors: &[&LinkPartition]) -> String {
    let mut offsets = 0;
    let mut lag_ms = 0;
    let mut unknown = 0_usize;
    for mirror in mirrors {
        // A link that does not copy knows nothing of what the source has got since.
        let is_watched = mirror.state < LinkState::Paused || mirror.state == LinkState::Stale;
        unknown += usize::from(!is_watched || mirror.source_end.is_none());
        offsets += mirror.source_end.zip(mirror.end).map_or(0, |(theirs, ours)| theirs.since(ours));
        lag_ms = lag_ms.max(mirror.lag_ms);
    }
    let offsets = count(offsets, "offset");
    if unknown > 0 {
        let partitions = count(unknown, "partition");
        return format!(
            "would lose at least {offsets}: the link does not see the source of {partitions}"
        );
    }
    let time = lasting(lag_ms.max(1_000));
    format!("would lose {offsets} and what was written in the last {time}")
}

/// What the source had at the last comparison, and this site lacked or had otherwise.
fn lacking(comparison: &SiteComparison) -> String {
    let at = Utc::from(comparison.at_ms);
    let mut kinds = Vec::new();
    for kind in Compared::ALL {
        let of_kind = comparison.differences.iter().filter(|found| found.kind == *kind);
        let mut lacking = of_kind.filter(|found| found.source.is_some() && found.counts());
        if let Some(first) = lacking.next() {
            let more = if lacking.next().is_some() { " and more" } else { "" };
            kinds.push(format!("{} {}{more}", kind.name(), first.name));
        }
    }
    let doubt =
        if comparison.not_compared.is_empty() { "" } else { ", but not all could be compared" };
    if kinds.is_empty() {
        return format!("at {at} this site lacked nothing else{doubt}");
    }
    format!("at {at} this site also lacked, or differed in: {}{doubt}", kinds.join(", "))
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::link::LinkTopic;
    use walrus_types::Offset;

    use super::*;

    fn said(state: LinkState, end: Option<i64>, source_end: Option<i64>) -> String {
        let [end, source_end] = [end, source_end].map(|offset| offset.map(Offset));
        let partition =
            LinkPartition { is_mirror: true, state, end, source_end, ..Default::default() };
        let topic = LinkTopic { partitions: vec![partition], ..LinkTopic::default() };
        sentence(&LinkStatus { topics: vec![topic], ..LinkStatus::default() }).unwrap()
    }

    #[test]
    fn the_loss_of_a_failover_is_called_exact_only_while_the_link_sees_its_source() {
        assert!(said(LinkState::Copying, Some(4), Some(7)).contains("would lose 3 offsets"));
        assert!(said(LinkState::Paused, Some(4), Some(4)).contains("at least 0 offsets"));
        assert!(said(LinkState::Failing, Some(4), None).contains("at least"));
        assert!(said(LinkState::Unknown, None, None).contains("would not finish"));
    }
}
