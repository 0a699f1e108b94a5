//! Changes of groups for the journal. Groups are not in the metadata, so an entry follows its change.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use walrus_groups::{Commit, Coordinator};
use walrus_metadata::{
    Command,
    features::Feature,
    journal::{Subject, Value},
};

use crate::{Frontend, net::client::Client};

/// The longest that the journal delays a response.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Offsets of one request that get an entry of their own.
const OFFSETS_MAX: usize = 50;
/// A connection that commits more often belongs to a consumer.
const CONSUMER_MS: u64 = 600_000;

/// The offsets that a commit is to change.
#[derive(Debug)]
pub(super) struct Reset {
    values: Vec<Value>,
    /// The key of each offset of the commit, in its order.
    keys: Vec<String>,
}

impl Reset {
    /// The changes without those whose offsets were refused.
    pub(super) fn made<E>(mut self, results: &[Result<(), E>]) -> Vec<Value> {
        let made = self.keys.iter().zip(results).filter(|(_, result)| result.is_ok());
        let made: BTreeSet<&String> = made.map(|(key, _)| key).collect();
        self.values.retain(|value| made.contains(&value.key));
        self.values
    }
}

/// What a commit changes, if it is a reset. Kafka has no request for that: a tool commits without
/// membership, as a consumer does that assigns partitions itself.
pub(super) fn of_reset(
    frontend: &Frontend,
    client: &Client,
    client_id: &str,
    coordinator: &Coordinator,
    commit: &Commit,
) -> Option<Reset> {
    if !commit.member.is_empty() {
        return None;
    }
    let group = &commit.group;
    let now = frontend.broker.clock.uptime();
    let moves = commit.offsets.iter().map(|new| {
        (coordinator.offset(group, &new.topic, new.partition).map(|old| old.offset), new)
    });
    let is_rare =
        client.connection.count_plain_commit(now).is_none_or(|at| now.since(at) > CONSUMER_MS);
    let goes_back = || moves.clone().any(|(old, new)| old > Some(new.offset));
    let had_members =
        || coordinator.describe(group).is_some_and(|described| !described.protocol_type.is_empty());
    if !(client_id.starts_with("adminclient-") || (is_rare && (goes_back() || had_members()))) {
        return None;
    }
    let mut before = BTreeMap::new();
    let mut after = BTreeMap::new();
    let mut keys = Vec::new();
    for (old, new) in moves {
        let key = format!("offset of {}/{}", new.topic, new.partition);
        before.extend(old.map(|old| (key.clone(), old.to_string())));
        after.insert(key.clone(), new.offset.to_string());
        keys.push(key);
    }
    Some(Reset { values: Value::between(Subject::Group, group, &before, &after), keys })
}

/// Writes changes of one group that were made.
pub(crate) async fn write(frontend: &Frontend, author: String, mut values: Vec<Value>) {
    let Some(group) = values.first().map(|first| first.name.clone()) else { return };
    if !frontend.broker.metadata().features().allows(Feature::Journal) {
        return;
    }
    if values.len() > OFFSETS_MAX {
        let key = format!("{} more offsets", values.split_off(OFFSETS_MAX).len());
        let new = values[0].new.as_ref().map(|_| "other values".to_owned());
        values.push(Value { new, ..Value::presence(Subject::Group, &group, key, false) });
    }
    let note = Command::Note(values);
    let noted = walrus_raft::on_behalf_of(author.clone(), frontend.broker.raft.propose(&note));
    let why = match tokio::time::timeout(WAIT_MAX, noted).await {
        Ok(Ok(_)) => return,
        Ok(Err(why)) => why.to_string(),
        Err(_) => "the metadata quorum does not respond".to_owned(),
    };
    tracing::warn!(group, author, why, "a group was changed, and the journal may lack that");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_journal_has_only_the_offsets_of_a_reset_that_were_committed() {
        let keys = ["unchanged", "refused", "committed"].map(str::to_owned).to_vec();
        let value = |key: &String| Value::presence(Subject::Group, "g", key.clone(), true);
        let reset = Reset { values: keys[1..].iter().map(value).collect(), keys: keys.clone() };
        assert_eq!(reset.made(&[Ok(()), Err(()), Ok(())]), [value(&keys[2])]);
    }
}
