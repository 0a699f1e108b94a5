//! The CPU time of each client, and the turns that costly clients take while the node is late.
//!
//! With turns, other clients and the node's own tasks no longer wait behind every connection of a
//! costly client. Under a CPU quota, `turns.rs` also puts rests between the turns.

use std::{
    collections::BTreeMap,
    future::poll_fn,
    net::IpAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    task::Poll,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use walrus_admin_api::overload::{COSTLIEST_MAX, ClientCost};

use super::{clients::Connection, turns::Turns};

/// Further clients share one account for each address.
const ACCOUNTS_MAX: usize = 20_000;
/// A client that takes this share of a thread is costly.
const COSTLY_PERCENT: u64 = 2;
/// The records of one turn. Reading and sending them takes about a millisecond.
const TURN_BYTES_MAX: usize = 1 << 20;
/// Each second counts for this part of a client's average.
const AVERAGE_PART: u64 = 3;

/// All connections with one client id from one address.
#[derive(Debug)]
pub(crate) struct Account {
    /// The client's number in the pools.
    pub(crate) number: u64,
    /// Since the last count.
    busy_us: AtomicU64,
    /// Microseconds per second.
    average_us: AtomicU64,
    takes_turns: AtomicBool,
    /// Limits how many of its connections wait for a turn of the node, so that clients alternate.
    own_turns: Semaphore,
    node_turns: Arc<Turns>,
    /// The same for the other queues of the node: see [`in_line`].
    place_in_line: Semaphore,
}

#[derive(Debug)]
pub(crate) struct Accounts {
    all: Mutex<BTreeMap<(IpAddr, String), Arc<Account>>>,
    threads: usize,
    turns: Arc<Turns>,
}

impl Accounts {
    pub(crate) fn new(threads: usize) -> Self {
        Self { all: Mutex::default(), threads, turns: Arc::new(Turns::new(threads)) }
    }

    /// The account of a client. A new one gets the number of its first connection.
    pub(crate) fn of(&self, address: IpAddr, client_id: &str, connection: u64) -> Arc<Account> {
        let mut all = self.all.lock();
        let mut key = (address.to_canonical(), client_id.to_owned());
        if all.len() >= ACCOUNTS_MAX && !all.contains_key(&key) {
            key.1.clear();
        }
        let open = || {
            Arc::new(Account {
                number: connection,
                busy_us: AtomicU64::new(0),
                average_us: AtomicU64::new(0),
                takes_turns: AtomicBool::new(false),
                own_turns: Semaphore::new(self.threads),
                node_turns: Arc::clone(&self.turns),
                place_in_line: Semaphore::new(1),
            })
        };
        Arc::clone(all.entry(key).or_insert_with(open))
    }

    /// Counts the use of the time `since` the last call, and decides who takes turns from now on.
    /// `quota_cores` is the CPU quota, if the node uses it up. Returns the costliest clients.
    pub(crate) fn settle(
        &self,
        since: Duration,
        is_late: bool,
        quota_cores: Option<f64>,
    ) -> Vec<ClientCost> {
        let since_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX).max(1);
        let mut costly = Vec::new();
        let mut active = 0_usize;
        self.all.lock().retain(|(address, client_id), account| {
            let per_second_us = account.busy_us.swap(0, Relaxed) * 1_000 / since_ms;
            active += usize::from(per_second_us > 0);
            let before_us = account.average_us.load(Relaxed);
            let average_us = (before_us * (AVERAGE_PART - 1) + per_second_us) / AVERAGE_PART;
            account.average_us.store(average_us, Relaxed);
            let percent = average_us / 10_000;
            account.takes_turns.store(is_late && percent >= COSTLY_PERCENT, Relaxed);
            if percent > 0 {
                let address = address.to_string();
                costly.push(ClientCost { client_id: client_id.clone(), address, percent });
            }
            // A client that connects again for each request keeps its account.
            percent > 0 || per_second_us > 1_000 || Arc::strong_count(account) > 1
        });
        // A lone client may use everything.
        self.turns.set_contested(is_late && active > 1, quota_cores);
        costly.sort_by_key(|client| std::cmp::Reverse(client.percent));
        costly.truncate(COSTLIEST_MAX);
        costly
    }
}

/// Runs the reader or the writer of a connection, and counts the time that it computes.
pub(crate) async fn in_turns<F: Future>(
    connection: &Connection,
    mut work: Pin<&mut F>,
) -> F::Output {
    loop {
        // The work runs at once each time that it is woken, until its client has to take turns.
        let ended = poll_fn(|context| match connection.account() {
            Some(account) if account.takes_turns.load(Relaxed) => Poll::Ready(Err(account)),
            Some(account) => account.timed(|| work.as_mut().poll(context)).map(Ok),
            None => work.as_mut().poll(context).map(Ok),
        });
        let account = match ended.await {
            Ok(output) => return output,
            Err(account) => account,
        };
        let turn = (account.own_turns.acquire().await, account.node_turns.take().await);
        let mut turn = Some(turn);
        let step = poll_fn(|context| {
            // A second call means that the work was woken, so it needs the next turn.
            let Some(_turn) = turn.take() else { return Poll::Ready(None) };
            account.timed(|| work.as_mut().poll(context)).map(Some)
        });
        if let Some(output) = step.await {
            return output;
        }
    }
}

/// Runs `wait`, which waits in a queue of the node. Only one request of a client is in such a queue at a
/// time, so its many connections delay another client by one place at most.
pub(crate) async fn in_line<T>(account: Option<&Arc<Account>>, wait: impl Future<Output = T>) -> T {
    let Some(account) = account else { return wait.await };
    let _place = account.place_in_line.acquire().await;
    wait.await
}

impl Account {
    /// The most records that one response may have, because other clients wait while it is made.
    pub(crate) fn fetch_bytes_max(&self) -> usize {
        let is_limited = self.takes_turns.load(Relaxed) && self.node_turns.is_contested();
        if is_limited { TURN_BYTES_MAX } else { usize::MAX }
    }

    fn timed<T>(&self, work: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let done = work();
        let spent = began.elapsed();
        self.busy_us.fetch_add(u64::try_from(spent.as_micros()).unwrap_or(0), Relaxed);
        if self.takes_turns.load(Relaxed) {
            self.node_turns.count(spent);
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use std::{net::Ipv4Addr, pin::pin};

    use futures::FutureExt as _;

    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_client_with_many_waiting_requests_has_one_place_in_a_queue() {
        let accounts = Accounts::new(1);
        let costly = accounts.of(HERE, "costly", 1);
        let quiet = accounts.of(HERE, "quiet", 2);
        let queue = Semaphore::new(0);
        let mut waiting: Vec<_> = [&costly, &costly, &costly, &quiet]
            .map(|account| Box::pin(in_line(Some(account), queue.acquire())))
            .into();
        for request in &mut waiting {
            assert!(request.now_or_never().is_none());
        }
        queue.add_permits(2);
        assert!(waiting[3].as_mut().now_or_never().is_some());
    }

    #[test]
    fn only_a_costly_client_of_a_late_node_takes_turns() {
        let accounts = Accounts::new(1);
        let costly = accounts.of(HERE, "costly", 1);
        let quiet = accounts.of(HERE, "quiet", 2);
        for is_late in [false, true, false] {
            accounts.of(HERE, "costly", 3).busy_us.store(900_000, Relaxed);
            quiet.busy_us.store(1_000, Relaxed);
            let named = accounts.settle(SECOND, is_late, None);
            assert_eq!(named.iter().map(|cost| &*cost.client_id).collect::<Vec<_>>(), ["costly"]);
            assert_eq!(costly.takes_turns.load(Relaxed), is_late);
            assert!(!quiet.takes_turns.load(Relaxed));
        }
    }

    #[test]
    fn a_costly_client_gets_small_responses_only_while_another_one_is_active() {
        let accounts = Accounts::new(1);
        let costly = accounts.of(HERE, "costly", 1);
        let quiet = accounts.of(HERE, "quiet", 2);
        for (quiet_us, expected) in [(0, usize::MAX), (1_000, TURN_BYTES_MAX)] {
            costly.busy_us.store(900_000, Relaxed);
            quiet.busy_us.store(quiet_us, Relaxed);
            accounts.settle(SECOND, true, None);
            assert_eq!((costly.fetch_bytes_max(), quiet.fetch_bytes_max()), (expected, usize::MAX));
        }
    }

    #[test]
    fn an_account_without_connections_and_without_use_is_forgotten() {
        let accounts = Accounts::new(1);
        drop(accounts.of(HERE, "gone", 1));
        let _connected = accounts.of(HERE, "idle", 2);
        accounts.settle(SECOND, false, None);
        assert_eq!(accounts.all.lock().len(), 1);
    }

    #[tokio::test]
    async fn work_waits_for_its_turn_and_holds_none_while_it_waits_for_something_else() {
        let accounts = Accounts::new(1);
        let connection = Connection::outside_list((HERE, 1).into());
        connection.open_account(|| accounts.of(HERE, "costly", 1));
        accounts.of(HERE, "costly", 1).takes_turns.store(true, Relaxed);
        let steps = AtomicU64::new(0);
        let work = pin!(async {
            steps.fetch_add(1, Relaxed);
            std::future::pending::<()>().await;
        });
        let mut running = pin!(in_turns(&connection, work));
        let other_turn = accounts.turns.take().await;
        for _ in 0..3 {
            assert!((&mut running).now_or_never().is_none());
        }
        assert_eq!(steps.load(Relaxed), 0);
        drop(other_turn);
        for _ in 0..2 {
            assert!((&mut running).now_or_never().is_none());
        }
        assert_eq!(steps.load(Relaxed), 1);
        let free_turn = tokio::time::timeout(60 * SECOND, accounts.turns.take()).await;
        assert!(free_turn.is_ok());
    }
}
