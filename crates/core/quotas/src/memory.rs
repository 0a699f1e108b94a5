//! The memory budget of a node: what the state that clients create may take, and which kind of it
//! the node rejects near the end.
//!
//! State is charged by its count, at the costs that `docs/sizing.md` lists. The memory that the
//! process really has is a second limit, for whatever these costs miss.

/// The program, its threads and the free memory that the allocator keeps: so much, and a part of
/// the budget.
const PROGRAM_BYTES: u64 = 16 << 20;
const PROGRAM_PART: u64 = 16;
/// Clients always get this part of the budget, and each kind of their state this part of that.
const LEAST_PART: u64 = 8;
/// The process is short of memory from this share of its budget on, whatever the counts say.
const MEASURED_PERCENT_MAX: u64 = 85;
/// It loads no stored state from this share on. That is higher, so what a node has accepted under a
/// budget can be loaded under it again.
const LOADED_PERCENT_MAX: u64 = 90;

/// The metadata of a partition of the cluster, which every node has.
pub const PARTITION_BYTES: u64 = 1 << 10;
/// An open segment that the node stores, once a client has used its partition.
pub const REPLICA_BYTES: u64 = 5 << 10;
pub const CONNECTION_BYTES: u64 = 24 << 10;
/// What TLS adds to a connection.
pub const ENCRYPTION_BYTES: u64 = 16 << 10;
pub const GROUP_BYTES: u64 = 2 << 10;
pub const OFFSET_BYTES: u64 = 200;
/// A producer id in one replica of one partition.
pub const PRODUCER_BYTES: u64 = 200;
pub const TRANSACTIONAL_ID_BYTES: u64 = 500;
/// A partition in a fetch session.
pub const SESSION_PARTITION_BYTES: u64 = 400;
/// A partition of a Fetch that waits for records.
pub const WAITING_PARTITION_BYTES: u64 = 500;
/// One value of the metrics that a client has pushed.
pub const CLIENT_METRIC_BYTES: u64 = 200;

/// The bytes of `count` things.
#[must_use]
pub fn cost(count: usize, bytes_each: u64) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX).saturating_mul(bytes_each)
}

/// What clients can create without a bound of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Connections,
    Groups,
    Producers,
    Sessions,
}

impl State {
    pub const ALL: [Self; 4] = [Self::Connections, Self::Groups, Self::Producers, Self::Sessions];
}

/// All values are bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Budget {
    /// The limit of the control group, or else the memory of the machine.
    pub total: u64,
    /// The most that records, requests and responses may take.
    pub buffers: u64,
    pub partitions: u64,
    /// Schemas, indexes of the bucket and the metrics of clients, which have limits of their own.
    pub caches: u64,
    /// In the order of [`State::ALL`].
    pub states: [u64; State::ALL.len()],
    /// What the process really has, if the system says so.
    pub measured: Option<u64>,
}

impl Budget {
    /// What the state of clients may take.
    #[must_use]
    pub fn room(&self) -> u64 {
        let program = PROGRAM_BYTES + self.total / PROGRAM_PART;
        let left =
            self.total.saturating_sub(program + self.buffers + self.partitions + self.caches);
        left.max(self.total / LEAST_PART)
    }

    /// Whether the node rejects more of this kind. A kind that takes little is accepted although the
    /// room is used up, so a flood of groups keeps no client from connecting or producing.
    #[must_use]
    pub fn rejects(&self, state: State) -> bool {
        let is_large = self.is_large(state);
        let is_near_limit =
            self.measured.is_some_and(|bytes| bytes >= self.total / 100 * MEASURED_PERCENT_MAX);
        if is_near_limit {
            // A long name or text makes state many times larger than its cost. Connections have none.
            return is_large || state != State::Connections;
        }
        is_large && self.states.iter().sum::<u64>() >= self.room()
    }

    /// No further stored state of a kind is loaded once it takes this much. That is more than the kind
    /// can grow to, so what a node has accepted under a budget can be loaded under it again.
    #[must_use]
    pub fn loaded_bytes_max(&self) -> u64 {
        self.room().saturating_add(self.total / LEAST_PART * 2)
    }

    /// Whether this kind takes enough to matter.
    #[must_use]
    pub fn is_large(&self, state: State) -> bool {
        self.states[state as usize] > self.room() / LEAST_PART
    }

    /// Whether even what exists of this kind may not grow. That hurts running applications, so it
    /// begins only well beyond the point at which a flood of new state is stopped.
    #[must_use]
    pub fn stops_growth(&self, state: State) -> bool {
        let excess = self.states[state as usize].saturating_sub(self.room());
        let is_far_over = excess >= self.total / LEAST_PART;
        let is_at_limit = self.measured.is_some_and(|bytes| !may_load(self.total, bytes));
        is_far_over || (is_at_limit && self.is_large(state))
    }
}

/// Whether a process that has `measured` bytes of its `total` may load more state from a log.
#[must_use]
pub const fn may_load(total: u64, measured: u64) -> bool {
    measured < total / 100 * LOADED_PERCENT_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn small(states_mib: [u64; 4]) -> Budget {
        let states = states_mib.map(|mib| mib * MIB);
        Budget { total: 256 * MIB, buffers: 144 * MIB, states, ..Budget::default() }
    }

    fn rejected(budget: Budget) -> Vec<State> {
        State::ALL.into_iter().filter(|state| budget.rejects(*state)).collect()
    }

    #[test]
    fn only_the_kinds_that_have_filled_the_room_are_rejected() {
        assert_eq!(small([0; 4]).room(), 80 * MIB);
        assert_eq!(rejected(small([1, 78, 0, 0])), []);
        assert_eq!(rejected(small([1, 79, 0, 0])), [State::Groups]);
        assert_eq!(rejected(small([11, 79, 10, 0])), [State::Connections, State::Groups]);
    }

    #[test]
    fn memory_that_the_counts_miss_ends_the_room_early() {
        let counted = small([1, 2, 0, 0]);
        assert_eq!(rejected(Budget { measured: Some(200 * MIB), ..counted }), []);
        assert_eq!(
            rejected(Budget { measured: Some(220 * MIB), ..counted }),
            [State::Groups, State::Producers, State::Sessions]
        );
    }

    #[test]
    fn existing_state_stops_growing_only_far_beyond_the_room_or_at_the_limit() {
        let stops = |budget: Budget| budget.stops_growth(State::Groups);
        assert!(!stops(small([0, 111, 0, 0])));
        assert!(stops(small([0, 112, 0, 0])));
        assert_eq!(small([0; 4]).loaded_bytes_max(), 144 * MIB);
        assert!(!stops(Budget { measured: Some(220 * MIB), ..small([0, 20, 0, 0]) }));
        assert!(stops(Budget { measured: Some(231 * MIB), ..small([0, 20, 0, 0]) }));
        assert!(!stops(Budget { measured: Some(231 * MIB), ..small([0, 2, 0, 0]) }));
    }

    #[test]
    fn partitions_and_caches_leave_clients_a_part_of_the_budget() {
        assert_eq!(Budget { caches: 10 * MIB, ..small([0; 4]) }.room(), 70 * MIB);
        assert_eq!(Budget { partitions: 30 * MIB, ..small([0; 4]) }.room(), 50 * MIB);
        assert_eq!(Budget { partitions: 300 * MIB, ..small([0; 4]) }.room(), 32 * MIB);
    }
}
