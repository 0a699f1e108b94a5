//! The searches for records of one user. A search runs while a page shows it, and tabs with the same
//! search share it.

use std::{
    sync::{Arc, Weak},
    thread,
    time::{Duration, Instant, SystemTime},
};

use parking_lot::{Condvar, Mutex};
use tokio::sync::oneshot;
use walrus_admin_api::Endpoint;

use crate::{
    app::records::Records,
    source::{ClusterAccess, latest::Reading},
};

/// The searches of one user that run at once.
const RUNNING_MAX: usize = 4;
/// The searches whose results are kept. Each has up to 1,000 records or 16 MiB.
const KEPT_MAX: usize = 8;
/// A search stops when no page has shown it for this time, and after `RUN_MAX` in any case.
const UNSEEN_MAX: Duration = Duration::from_secs(10);
const RUN_MAX: Duration = Duration::from_secs(30 * 60);
/// The records are dropped when no page has shown them for this time.
const KEPT_UNSEEN_MAX: Duration = Duration::from_secs(5 * 60);
/// A reload repeats a search that is at least this old.
const REPEAT_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(super) enum SearchError {
    #[error(
        "You have {RUNNING_MAX} searches running, which is the limit. Close one of their pages, and \
         try again after 10 seconds."
    )]
    TooMany,
    #[error("The search cannot be started: {0}")]
    Thread(#[from] std::io::Error),
}

#[derive(Default)]
pub(super) struct Searches(Mutex<Vec<Arc<Search>>>);

pub(super) struct Search {
    began: Instant,
    state: Mutex<State>,
    stepped: Condvar,
}

struct State {
    records: Records,
    seen_at: Instant,
}

/// What a search needs to reach the cluster.
pub(super) struct Reader {
    pub(super) access: Arc<dyn ClusterAccess>,
    pub(super) known: Vec<Endpoint>,
}

impl Searches {
    /// The search for what `wanted` asks. With `repeats`, one that has ended begins again.
    pub(super) fn find(
        &self,
        mut wanted: Records,
        repeats: bool,
        reader: Reader,
    ) -> Result<Arc<Search>, SearchError> {
        let mut all = self.0.lock();
        let is_same = |search: &Arc<Search>| {
            let records = &search.state.lock().records;
            records.of == wanted.of && records.query == wanted.query
        };
        if let Some(at) = all.iter().position(is_same) {
            if !repeats || all[at].is_running() || all[at].began.elapsed() < REPEAT_AFTER {
                return Ok(Arc::clone(&all[at]));
            }
            all.remove(at);
        }
        if all.iter().filter(|search| search.is_running()).count() >= RUNNING_MAX {
            return Err(SearchError::TooMany);
        }
        if all.len() >= KEPT_MAX {
            all.sort_by_cached_key(|search| (search.is_running(), search.state.lock().seen_at));
            all.remove(0);
        }
        let reading = wanted.begin_reading(0, None);
        let began = Instant::now();
        let state = Mutex::new(State { records: wanted, seen_at: began });
        let search = Arc::new(Search { began, state, stepped: Condvar::new() });
        let weak = Arc::downgrade(&search);
        let named = thread::Builder::new().name("search".to_owned());
        drop(named.spawn(move || run(&weak, reading, &reader))?);
        all.push(Arc::clone(&search));
        Ok(search)
    }

    pub(super) fn drop_idle(&self) {
        self.0.lock().retain(|search| search.state.lock().seen_at.elapsed() < KEPT_UNSEEN_MAX);
    }
}

impl Search {
    fn is_running(&self) -> bool {
        self.state.lock().records.reading.is_some()
    }

    /// What it has found. If that is nothing yet, this waits for its first step until `deadline`.
    pub(super) fn records(&self, deadline: Instant) -> Records {
        let mut state = self.state.lock();
        state.seen_at = Instant::now();
        let is_first =
            |state: &mut State| state.records.page.is_none() && state.records.reading.is_some();
        self.stepped.wait_while_until(&mut state, is_first, deadline);
        state.records.clone()
    }
}

fn run(search: &Weak<Search>, mut reading: Reading, reader: &Reader) {
    loop {
        // A step is short, so it is never cancelled.
        let (_held, stop) = oneshot::channel();
        let Some(read) = reader.access.read(&reading, reader.known.clone(), stop) else { return };
        let Some(search) = search.upgrade() else { return };
        let mut state = search.state.lock();
        let next = state.records.received(&reading, read, Some(SystemTime::now().into()));
        search.stepped.notify_all();
        let is_wanted = state.seen_at.elapsed() < UNSEEN_MAX && search.began.elapsed() < RUN_MAX;
        let Some(next) = next.filter(|_| is_wanted) else {
            state.records.reading = None;
            return;
        };
        reading = next;
    }
}
