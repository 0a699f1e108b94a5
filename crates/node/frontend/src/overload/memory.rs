//! Counts the state of clients for the memory budget, and makes each part reject more at its end.

use std::time::Duration;

use walrus_admin_api::overload::{MemoryKind, MemoryUse};
use walrus_broker::pool::RESERVE_PART;
use walrus_groups::Memory;
use walrus_host::process;
use walrus_quotas::memory::{self, Budget, State, cost};
use walrus_types::{TimestampMs, planted};

use crate::Frontend;

/// While producers are short of memory, those that have written nothing for this long are forgotten.
/// That is far longer than clients retry a batch, which is two minutes by default.
const IDLE_PRODUCER: Duration = Duration::from_secs(15 * 60);

/// The part of the estimate that needs a walk over all partitions, so it is renewed less often.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PartitionCosts {
    producer_bytes: u64,
    partition_bytes: u64,
}

/// The bytes of the producers and of the partitions. This looks at every partition that the node
/// leads.
pub(super) fn of_partitions(
    frontend: &Frontend,
    forget_idle_at: Option<TimestampMs>,
) -> PartitionCosts {
    let broker = &frontend.broker;
    let metadata = broker.metadata();
    let mut producers = 0;
    let mut replicas = 0;
    for partition in broker.partitions().all() {
        if let Some(now) = forget_idle_at {
            partition.expire_producers(1_000 * IDLE_PRODUCER.as_secs(), now);
        }
        // This node follows about as many partitions of the others as they follow of its own.
        let copies =
            metadata.partition(partition.id()).map_or(1, |chain| chain.open().replicas.len());
        producers += copies * partition.with_leader(|leader| leader.producers().len());
        replicas += copies;
    }
    let partition_bytes = cost(metadata.partitions_total(), memory::PARTITION_BYTES)
        + cost(replicas, memory::REPLICA_BYTES);
    PartitionCosts { producer_bytes: cost(producers, memory::PRODUCER_BYTES), partition_bytes }
}

/// The budget, with the result of [`of_partitions`].
pub(super) fn budget(frontend: &Frontend, costs: PartitionCosts) -> Budget {
    let config = &frontend.broker.config;
    let (connections, encrypted) = frontend.clients.counts();
    let bytes_of = |state| match state {
        State::Connections => {
            cost(connections, memory::CONNECTION_BYTES) + cost(encrypted, memory::ENCRYPTION_BYTES)
        }
        State::Groups => frontend.groups.charged_bytes(),
        State::Producers => costs.producer_bytes + frontend.transactions.charged_bytes(),
        State::Sessions => {
            cost(frontend.sessions.partitions(), memory::SESSION_PARTITION_BYTES)
                + cost(
                    frontend.overload.waiting_fetches.partitions(),
                    memory::WAITING_PARTITION_BYTES,
                )
        }
    };
    let reserves = frontend.overload.pools().map(|pool| pool.bytes_max() / RESERVE_PART);
    let caches = cost(frontend.validator.cached_bytes(), 1)
        + cost(frontend.client_metrics.value_count(), memory::CLIENT_METRIC_BYTES)
        + cost(frontend.timeline.bytes(), 1)
        + frontend.broker.bucket.reader.memory_bytes();
    Budget {
        total: config.memory_budget.unwrap_or(u64::MAX),
        buffers: config.memory_bytes_max() + cost(reserves.iter().sum(), 1),
        partitions: costs.partition_bytes,
        caches,
        states: State::ALL.map(bytes_of),
        measured: process::anonymous_bytes(),
    }
}

/// Connections and producers ask for themselves.
pub(super) fn enforce(frontend: &Frontend, budget: &Budget) {
    if planted::is("memory-budget-ignored") {
        return;
    }
    let for_groups = if budget.stops_growth(State::Groups) {
        Memory::Exhausted
    } else if budget.rejects(State::Groups) {
        Memory::Short
    } else {
        Memory::Enough
    };
    for shard in frontend.groups.loaded() {
        shard.set_memory(for_groups);
    }
    frontend.groups.set_charged_bytes_max(budget.loaded_bytes_max());
    frontend.transactions.set_charged_bytes_max(budget.loaded_bytes_max());
    frontend.sessions.set_short_of_memory(budget.rejects(State::Sessions));
}

pub(super) fn uses(frontend: &Frontend, budget: &Budget) -> Vec<MemoryUse> {
    let overload = &frontend.overload;
    let unlimited = |kind, bytes| MemoryUse { kind, bytes, is_rejected: false };
    let mut uses = vec![
        unlimited(MemoryKind::Records, frontend.broker.store.stats().unwritten_bytes),
        unlimited(MemoryKind::Requests, overload.request_bytes()),
        unlimited(MemoryKind::Responses, cost(overload.responses.used_bytes(), 1)),
        unlimited(MemoryKind::Partitions, budget.partitions),
        unlimited(MemoryKind::Caches, budget.caches),
    ];
    for (state, bytes) in State::ALL.into_iter().zip(budget.states) {
        let kind = match state {
            State::Connections => MemoryKind::Connections,
            State::Groups => MemoryKind::Groups,
            State::Producers => MemoryKind::Producers,
            State::Sessions => MemoryKind::Sessions,
        };
        uses.push(MemoryUse { kind, bytes, is_rejected: budget.rejects(state) });
    }
    uses
}
