//! The lag of the groups that this node coordinates, for `/metrics`.

use std::sync::Arc;

use walrus_admin_api::group::{GroupStatus, PartitionLag, ReadState};

use crate::{
    metrics::{LagFacts, PlaceLag},
    operator::Operator,
};

/// Partitions of groups in a scrape, at most, ordered by name. Each has four series, and a fifth if
/// records are at risk. The number of further ones is a metric too.
pub const SCRAPED_MAX: usize = 5_000;

/// `None` while the groups are not loaded.
pub async fn scraped(operator: &Arc<Operator>) -> Option<LagFacts> {
    match super::statuses(operator).await {
        Ok(statuses) => {
            let mut facts = facts(&statuses);
            let groups = super::choice::count(&operator.frontend.groups.loaded());
            // A group that was not measured counts as one partition.
            let unmeasured = u64::try_from(groups).unwrap_or(u64::MAX).saturating_sub(facts.groups);
            facts.groups += unmeasured;
            facts.left_out += unmeasured;
            Some(facts)
        }
        Err(why) => {
            tracing::debug!(%why, "metrics lack the lag of consumer groups");
            None
        }
    }
}

fn facts(statuses: &[GroupStatus]) -> LagFacts {
    let all = || {
        let places =
            statuses.iter().flat_map(|status| status.items.iter().map(move |lag| (status, lag)));
        places.filter(|(_, lag)| lag.state != ReadState::Unknown)
    };
    let over = all().count().saturating_sub(SCRAPED_MAX);
    // Partitions that were not measured.
    let unseen = |status: &GroupStatus| {
        let seen = u64::try_from(status.items.len()).unwrap_or(u64::MAX);
        status.group.partitions.saturating_sub(seen)
    };
    let unseen: u64 = statuses.iter().map(unseen).sum();
    let unknown = statuses.iter().map(|status| status.group.unknown).sum();
    let place = |(group, lag): (&GroupStatus, &PartitionLag)| PlaceLag {
        group: group.group.group.clone(),
        topic: lag.topic.clone(),
        partition: lag.partition,
        records: lag.lag_records,
        bytes: lag.lag_bytes,
        age_ms: lag.lag_ms,
        queue: lag.queue.clone(),
        lost_records: lag.lost_records.unwrap_or(0),
        risk_ms: lag.risk.as_ref().map(|risk| risk.in_ms),
    };
    LagFacts {
        groups: u64::try_from(statuses.len()).unwrap_or(u64::MAX),
        places: all().take(SCRAPED_MAX).map(place).collect(),
        left_out: u64::try_from(over).unwrap_or(u64::MAX).saturating_add(unseen),
        unknown,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A group whose lag in the last partition is unknown.
    fn group(name: &str, partitions: usize) -> GroupStatus {
        let item = |partition: usize| {
            let state = if partition + 1 == partitions { "unknown" } else { "behind" };
            json!({ "topic": "t", "partition": partition, "state": state, "lag_records": 3 })
        };
        let items: Vec<_> = (0..partitions).map(item).collect();
        let group = json!({
            "group": name, "state": "Empty", "protocol_type": "", "members": 0, "coordinator": 1,
            "partitions": partitions, "unknown": 1, "lag_records": 0, "lag_bytes": 0, "lag_ms": 0,
            "lost_records": 0, "protocol": "", "generation": 0, "member_list": [], "items": items,
        });
        serde_json::from_value(group).expect("it is a group")
    }

    #[test]
    fn a_scrape_is_bounded_and_says_what_it_leaves_out() {
        let facts = facts(&[group("a", SCRAPED_MAX - 1), group("b", 6)]);
        assert_eq!((facts.places.len(), facts.left_out), (SCRAPED_MAX, 3));
        assert_eq!((facts.groups, facts.unknown), (2, 2));
        let last = facts.places.last().expect("there are some");
        assert_eq!((last.group.as_str(), last.partition.0, last.records), ("b", 1, Some(3)));
    }
}
