//! What can hold a consumer back in the cluster: open transactions and quotas.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_admin_api::transaction::{Hold, TRANSACTIONS_PAGE_MAX};
use walrus_broker::ask;

use crate::{
    Operator,
    transactions::{self, held},
};

/// Asks a node for its open transactions and throttled clients.
#[derive(Debug, Default)]
pub(crate) struct GetObstacles;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Obstacles {
    pub(crate) holds: Vec<Hold>,
    /// The quota of each throttled client id.
    pub(crate) throttled: BTreeMap<String, String>,
    /// The client id of each transactional id.
    clients: BTreeMap<String, String>,
}

pub(crate) fn here(operator: &Operator) -> Obstacles {
    let holds = held::holds(operator, 1_000);
    let clients =
        if holds.is_empty() { BTreeMap::new() } else { operator.frontend.clients.transactional() };
    Obstacles { holds, throttled: operator.windows.lock().throttled(), clients }
}

/// Those of all nodes that respond. The partitions of the others have no known lag.
pub(crate) async fn all(operator: &Arc<Operator>) -> Obstacles {
    let mut all = here(operator);
    for other in ask::others(&operator.broker, GetObstacles, ask::QUICK).await.received {
        all.holds.extend(other.holds);
        all.throttled.extend(other.throttled);
        all.clients.extend(other.clients);
    }
    all.named(operator).await
}

impl Obstacles {
    /// Asks the coordinators for the names of the transactions.
    pub(crate) async fn named(mut self, operator: &Arc<Operator>) -> Self {
        if self.holds.is_empty() {
            return self;
        }
        let open = transactions::list(operator, false, None, TRANSACTIONS_PAGE_MAX);
        let open = tokio::time::timeout(ask::QUICK, open).await.unwrap_or_default();
        let ids: BTreeMap<i64, String> = open
            .items
            .into_iter()
            .map(|transaction| (transaction.producer_id, transaction.id))
            .collect();
        for hold in &mut self.holds {
            hold.id = ids.get(&hold.producer_id).cloned();
            hold.client = hold.id.as_ref().and_then(|id| self.clients.get(id)).cloned();
        }
        self
    }
}
