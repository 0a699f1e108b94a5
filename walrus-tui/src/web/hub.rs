//! The data that all tabs of a console share.
//!
//! A hub follows the cluster once. A page asks it for detail data, which it then loads until no page
//! has asked for a while.

use std::{
    io,
    sync::{Arc, Weak, mpsc::Receiver},
    thread,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;
use walrus_admin_api::event::EventKind;
use walrus_recording::Recorder;
use walrus_types::{TimestampMs, UptimeMs};

use crate::{
    app::{App, Message, past::Speed},
    model::Model,
    source::{
        self, ClusterAccess, DataRequest, Detail, Running, Source, Update, history,
        live::{Cluster, OwnDetails},
        replay::Replay,
        simulated::Demo,
        tape::Tape,
    },
    theme::Theme,
};

/// Detail data is loaded until no page has asked for it for this time.
const WATCH_IDLE: Duration = Duration::from_secs(15);
/// The lists that charts are made of are loaded for longer, so that a visit elsewhere leaves no gap.
const CHARTS_IDLE: Duration = Duration::from_secs(60);
/// With more, that which no page has asked for for the longest time is given up.
const WATCHES_MAX: usize = 256;
/// The nodes are asked for a time that is at least this long ago. They sample every 10 seconds.
const HISTORY_FROM_MS: i64 = 30_000;

/// Where the data comes from.
#[derive(Debug)]
pub enum Feed {
    Live(Cluster),
    Demo(Demo),
    /// With the time to show at first; without one, its end.
    Recording(Tape, Option<TimestampMs>),
}

pub(super) struct Hub {
    state: Mutex<State>,
    /// Notified after each update.
    updated: Condvar,
    began: Instant,
    origin: Origin,
    /// The last history that was loaded from the nodes. Its lock also makes pages of the past, which
    /// take long, wait for each other.
    history: Mutex<Option<Tape>>,
}

pub(super) struct Started {
    pub(super) hub: Arc<Hub>,
    /// Sends changes and reads records with the login of the feed; `None` for a recording.
    pub(super) access: Option<Arc<dyn ClusterAccess>>,
}

#[expect(clippy::large_enum_variant, reason = "there is one for each cluster")]
enum Origin {
    /// The nodes of a cluster keep a history. The demo and a Kafka cluster have none.
    Running(watch::Sender<DataRequest>, Option<Cluster>),
    Recording(Option<TimestampMs>),
}

struct State {
    /// Without the details of single objects, which are in `watches`.
    model: Model,
    tape: Tape,
    watches: Vec<Watch>,
    refreshes: u64,
    /// See [`Hub::doubts`].
    doubts: u64,
}

struct Watch {
    detail: Detail,
    asked_at: Instant,
    newest: Option<(Update, UptimeMs)>,
}

impl Hub {
    pub(super) fn start(feed: Feed) -> io::Result<Started> {
        let began = Instant::now();
        match feed {
            Feed::Live(cluster) if cluster.observing.is_some() => {
                Self::run(Box::new(cluster), None, began)
            }
            Feed::Live(cluster) => Self::run(Box::new(cluster.clone()), Some(cluster), began),
            Feed::Demo(demo) => Self::run(Box::new(demo), None, began),
            Feed::Recording(tape, at) => {
                let hub = Arc::new(Self::new(began, Origin::Recording(at), tape));
                Ok(Started { hub, access: None })
            }
        }
    }

    /// A hub with the same clock that has only detail data, loaded with another login.
    pub(super) fn for_details(&self, cluster: Cluster) -> io::Result<Arc<Self>> {
        Ok(Self::run(Box::new(OwnDetails(cluster)), None, self.began)?.hub)
    }

    fn run(
        source: Box<dyn Source>,
        with_history: Option<Cluster>,
        began: Instant,
    ) -> io::Result<Started> {
        let Running { told, wanted, access } = source::start(source, began)?;
        let hub = Arc::new(Self::new(began, Origin::Running(wanted, with_history), Tape::ring()));
        let weak = Arc::downgrade(&hub);
        drop(thread::Builder::new().name("hub".to_owned()).spawn(move || receive(&weak, &told))?);
        Ok(Started { hub, access })
    }

    fn new(began: Instant, origin: Origin, tape: Tape) -> Self {
        let model = Model::default();
        let state = State { model, tape, watches: Vec::new(), refreshes: 0, doubts: 0 };
        Self {
            state: Mutex::new(state),
            updated: Condvar::new(),
            began,
            origin,
            history: Mutex::new(None),
        }
    }

    /// A number that grows whenever a password or a role has changed, or may have changed unseen.
    pub(super) fn doubts(&self) -> u64 {
        self.state.lock().doubts
    }

    /// Whether no page has asked for detail data for a while.
    pub(super) fn is_idle(&self) -> bool {
        self.state.lock().watches.iter().all(Watch::is_idle)
    }

    pub(super) fn clock(&self) -> UptimeMs {
        UptimeMs(u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    /// The present by the cluster's clock, or the end of a recording.
    pub(super) fn now(&self) -> TimestampMs {
        let state = self.state.lock();
        let end = || state.tape.records().rev().find_map(|record| record.wall);
        state
            .model
            .wall(self.clock())
            .or_else(end)
            .unwrap_or_else(|| std::time::SystemTime::now().into())
    }

    /// The time that a recording shows if the URL names none; `None` for a running cluster.
    pub(super) fn default_time(&self) -> Option<TimestampMs> {
        match self.origin {
            Origin::Recording(at) => Some(at.unwrap_or_else(|| self.now())),
            Origin::Running(..) => None,
        }
    }

    /// A console that has the present data, but no details of single objects.
    pub(super) fn present(&self, deadline: Instant) -> App {
        let mut state = self.state.lock();
        let is_connecting = |state: &mut State| state.model.link == crate::model::Link::Connecting;
        self.updated.wait_while_until(&mut state, is_connecting, deadline);
        let mut app = App::new(Theme::default());
        app.model = state.model.clone();
        drop(state);
        drop(app.update(Message::Tick, self.clock()));
        app
    }

    /// Gives a console some detail data, and waits for it until `deadline`. Returns false if a part
    /// has not arrived.
    pub(super) fn fill(&self, app: &mut App, details: &[Detail], deadline: Instant) -> bool {
        let mut state = self.state.lock();
        for detail in details {
            state.watch(detail);
        }
        self.request(&state);
        let is_awaited = |watch: &Watch| watch.newest.is_none() && details.contains(&watch.detail);
        let is_loading = |state: &mut State| state.watches.iter().any(is_awaited);
        self.updated.wait_while_until(&mut state, is_loading, deadline);
        let watches = state.watches.iter().filter(|watch| details.contains(&watch.detail));
        let updates: Vec<_> = watches.filter_map(|watch| watch.newest.clone()).collect();
        drop(state);
        let is_whole = updates.len() == details.len();
        for (update, at) in updates {
            app.model.hear(update, at, details);
        }
        is_whole
    }

    /// Loads all detail data again, after a change.
    pub(super) fn refresh(&self) {
        let mut state = self.state.lock();
        state.refreshes += 1;
        for watch in &mut state.watches {
            watch.newest = None;
        }
        self.request(&state);
    }

    fn request(&self, state: &State) {
        let Origin::Running(wanted, _) = &self.origin else { return };
        let details = state.watches.iter().map(|watch| watch.detail.clone()).collect();
        let request = DataRequest { details, refreshes: state.refreshes };
        wanted.send_if_modified(|sent| std::mem::replace(sent, request.clone()) != request);
    }

    /// A console that shows the time `at`, on the screen that `prepare` opens.
    ///
    /// # Errors
    /// Why nothing is known of that time.
    pub(super) fn past(
        &self,
        at: TimestampMs,
        prepare: impl FnOnce(&mut App),
    ) -> Result<App, String> {
        let mut history = self.history.lock();
        let own = self.state.lock().tape.clone();
        let mut tape = own.clone();
        // The nodes' samples have all topics, groups and clients, and not only what was looked at.
        if let Origin::Running(_, Some(cluster)) = &self.origin
            && (self.now().0.saturating_sub(at.0) >= HISTORY_FROM_MS || !own.covers(at))
        {
            match history
                .take()
                .filter(|tape| tape.covers(at))
                .map_or_else(|| load(cluster, at), Ok)
            {
                Ok(loaded) => tape = history.insert(loaded).clone(),
                Err(why) if !own.covers(at) => return Err(why),
                Err(_) => {}
            }
        }
        let mut app = App::new(Theme::default());
        app.replay(Speed::ONE);
        app.tape = tape;
        app.tape.end(source::tape::Ended::Whole);
        prepare(&mut app);
        app.show_wall(at);
        Ok(app)
    }
}

impl Watch {
    fn is_idle(&self) -> bool {
        self.asked_at.elapsed() >= if self.detail.has_charts() { CHARTS_IDLE } else { WATCH_IDLE }
    }
}

impl State {
    fn watch(&mut self, detail: &Detail) {
        let asked_at = Instant::now();
        if let Some(watch) = self.watches.iter_mut().find(|watch| watch.detail == *detail) {
            watch.asked_at = asked_at;
            return;
        }
        if self.watches.len() == WATCHES_MAX {
            self.watches.sort_by_key(|watch| watch.asked_at);
            self.watches.remove(0);
        }
        self.watches.push(Watch { detail: detail.clone(), asked_at, newest: None });
    }
}

fn load(cluster: &Cluster, at: TimestampMs) -> Result<Tape, String> {
    let bytes = history::around(cluster.clone(), at)?;
    Ok(Replay::new(bytes.as_slice()).map_err(|why| why.to_string())?.into_tape())
}

fn may_change_logins(update: &Update) -> bool {
    match update {
        Update::Events(Some(events)) => events.iter().any(|event| event.kind == EventKind::User),
        Update::Lost { .. } => true,
        _ => false,
    }
}

/// Applies the updates of the source until the hub is dropped.
fn receive(hub: &Weak<Hub>, updates: &Receiver<Update>) {
    let mut recorder = Recorder::default();
    while let Ok(update) = updates.recv()
        && let Some(hub) = hub.upgrade()
    {
        let now = hub.clock();
        let mut state = hub.state.lock();
        let detail = update.detail();
        if let Some(watch) =
            state.watches.iter_mut().find(|watch| Some(&watch.detail) == detail.as_ref())
        {
            watch.newest = Some((update.clone(), now));
        }
        // A node that is polled sends no events.
        state.doubts += u64::from(may_change_logins(&update) || !state.model.tells_events);
        state.model.hear(update.clone(), now, &[]);
        state.watches.retain(|watch| !watch.is_idle());
        hub.request(&state);
        drop(state);
        hub.updated.notify_all();
        // An update that is too large for a record is missing only when somebody looks back.
        if update.is_recorded()
            && let Ok(record) = recorder.take(&update, now)
        {
            hub.state.lock().tape.push(record);
        }
    }
}
