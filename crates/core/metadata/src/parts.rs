//! A list of independent changes is proposed in parts that fit into an entry of the log. Each
//! change is applied or refused on its own, so the parts have the result of the whole.

use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use crate::{command::Command, reply::Reply};

impl Command {
    /// The changes of this command, in their order, as commands that are encoded in at most
    /// `bytes_max` and have at most [`CHANGES_PER_COMMAND_MAX`] changes.
    ///
    /// `None` if it is not a list of independent changes, or if one change alone is too large.
    pub fn in_parts(&self, bytes_max: usize) -> Option<Vec<Self>> {
        match self {
            Self::CreateTopics(topics) => split(topics, Self::CreateTopics, bytes_max),
            Self::DeleteTopics(topics) => split(topics, Self::DeleteTopics, bytes_max),
            Self::SetConfigs(sets) => split(sets, Self::SetConfigs, bytes_max),
            Self::Roll(rolls) => split(rolls, Self::Roll, bytes_max),
            Self::Prune(prunes) => split(prunes, Self::Prune, bytes_max),
            Self::SetReplicas(sets) => split(sets, Self::SetReplicas, bytes_max),
            Self::Assign(assigns) => split(assigns, Self::Assign, bytes_max),
            Self::Pin(pins) => split(pins, Self::Pin, bytes_max),
            Self::ChangeSecurity(changes) => split(changes, Self::ChangeSecurity, bytes_max),
            Self::SetQuotas(sets) => split(sets, Self::SetQuotas, bytes_max),
            Self::Register(_)
            | Self::AddPartitions(_)
            | Self::ProducerIds
            | Self::Fence(_)
            | Self::SetNodeState(_)
            | Self::BeginOperation(_)
            | Self::EndOperation(_)
            | Self::Compact(_)
            | Self::Bucket(_)
            | Self::Signed(..)
            | Self::Note(_)
            | Self::SetGroupConfigs(..)
            | Self::Link(..)
            | Self::Schemas(..) => None,
        }
    }
}

/// Halves the list until each part fits.
fn split<T: Clone>(
    changes: &[T],
    command_of: fn(Vec<T>) -> Command,
    bytes_max: usize,
) -> Option<Vec<Command>> {
    let mut parts = Vec::new();
    let mut todo = vec![changes];
    while let Some(some) = todo.pop() {
        let part = command_of(some.to_vec());
        if some.len() <= CHANGES_PER_COMMAND_MAX && part.encode().len() <= bytes_max {
            parts.push(part);
        } else if some.len() > 1 {
            let (first, second) = some.split_at(some.len() / 2);
            todo.extend([second, first]);
        } else {
            return None;
        }
    }
    Some(parts)
}

impl Reply {
    /// The replies to two consecutive parts of a command, as one. `None` unless they are lists of
    /// the same kind.
    pub fn followed_by(self, next: Self) -> Option<Self> {
        Some(match (self, next) {
            (Self::TopicsCreated(first), Self::TopicsCreated(next)) => {
                Self::TopicsCreated(joined(first, next))
            }
            (Self::TopicsDeleted(first), Self::TopicsDeleted(next)) => {
                Self::TopicsDeleted(joined(first, next))
            }
            (Self::ConfigsSet(first), Self::ConfigsSet(next)) => {
                Self::ConfigsSet(joined(first, next))
            }
            (Self::Rolled(first), Self::Rolled(next)) => Self::Rolled(joined(first, next)),
            (Self::Pruned(first), Self::Pruned(next)) => Self::Pruned(joined(first, next)),
            (Self::ReplicasSet(first), Self::ReplicasSet(next)) => {
                Self::ReplicasSet(joined(first, next))
            }
            (Self::Assigned(first), Self::Assigned(next)) => Self::Assigned(joined(first, next)),
            (Self::SecurityChanged(first), Self::SecurityChanged(next)) => {
                Self::SecurityChanged(joined(first, next))
            }
            (Self::QuotasSet(first), Self::QuotasSet(next)) => Self::QuotasSet(joined(first, next)),
            _ => return None,
        })
    }
}

fn joined<T>(mut first: Vec<T>, next: Vec<T>) -> Vec<T> {
    first.extend(next);
    first
}
