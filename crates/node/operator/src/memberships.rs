//! The user groups of the clients that are connected to a node. Only their tokens have them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_metadata::security::UserGroups;
use walrus_types::NodeId;

use crate::Operator;

/// The bytes of the names in one response, at most.
const NAMES_BYTES_MAX: usize = 2 << 20;

/// Asks a node for its [`Memberships`].
#[derive(Debug, Default)]
pub(crate) struct GetMemberships;

/// Many connections have the same user groups, so each set is sent once.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Memberships {
    pub(crate) node: NodeId,
    pub(crate) sets: Vec<Membership>,
    /// False if there was no room for some sets.
    pub(crate) is_complete: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Membership {
    pub(crate) user_groups: Vec<String>,
    /// The numbers of the connections whose tokens have exactly these.
    pub(crate) connections: Vec<u64>,
}

pub(crate) fn here(operator: &Operator) -> Memberships {
    let (connections, _) = operator.frontend.clients.page(None, usize::MAX);
    let mut by_set = BTreeMap::<UserGroups, Vec<u64>>::new();
    let mut bytes = 0;
    let mut is_complete = true;
    for connection in connections {
        let Some(identity) = connection.identity() else { continue };
        let user_groups = identity.user_groups();
        if let Some(numbers) = by_set.get_mut(user_groups) {
            numbers.push(connection.number());
        } else if bytes >= NAMES_BYTES_MAX {
            is_complete = false;
        } else if !user_groups.names().is_empty() {
            bytes += user_groups.names().iter().map(String::len).sum::<usize>();
            by_set.insert(user_groups.clone(), vec![connection.number()]);
        }
    }
    let membership = |(user_groups, connections): (UserGroups, _)| Membership {
        user_groups: user_groups.names().to_vec(),
        connections,
    };
    let sets = by_set.into_iter().map(membership).collect();
    Memberships { node: operator.broker.identity.node, sets, is_complete }
}
