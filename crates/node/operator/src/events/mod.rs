//! Events: the changes of the cluster that this node noticed.
//!
//! One task compares each metadata version that the node applies with the previous one, and keeps
//! the differences as events in a ring of [`EVENTS_MAX`]. It starts with the past that the metadata
//! still contains. `walrus_admin_api::event` decides which changes are events and has their texts.
//! Read next: `derive.rs` for the input of the events, `ring.rs` for the kept ones, `views.rs` for
//! the metadata versions.

pub(crate) mod causes;
mod derive;
mod journal;
mod log;
mod ring;
pub mod undo;
mod views;

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep, sleep_until};
use walrus_admin_api::event::{Event, Folded, Seen, Severity};
use walrus_broker::{controller::monitor, node_events};
use walrus_diagnosis::changes::elected;
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, Topic};
use walrus_types::NodeId;

pub(crate) use self::journal::state as node_state;
pub use self::{
    log::{EVENTS_MAX, Log},
    ring::Page,
};
use crate::operator::Operator;

/// With this many differences or more, events are derived on a thread that may block.
const MANY: usize = 1_000;
/// A new leader becomes an event when the first metadata entry of its term is applied. This is the
/// interval of checks until then.
const ELECTED_EVERY: Duration = Duration::from_millis(100);

/// What people change and what goes wrong is logged, folded: so many lines at most in this time.
const LOGGED_MAX: usize = 50;
const LOG_EVERY: Duration = Duration::from_secs(1);

/// Derives events until the broker stops.
pub async fn run(operator: Arc<Operator>) {
    let mut views = operator.broker.raft.watch();
    let mut leadership = operator.broker.raft.leadership();
    let mut known = Arc::clone(&views.borrow_and_update());
    // Other tasks add events while the node starts. The version that they have requested may be
    // applied already, and only a later one hands the events to this task.
    if !operator.broker.node_events.is_empty() {
        node_events::request_next_version(&operator.broker);
    }
    let began = Arc::clone(&known);
    let now = operator.broker.clock.now();
    let past = spawn_blocking(move || derive::past(&began, now)).await;
    operator.events.begin(past.unwrap_or_default(), &known);
    let mut term = leadership.borrow_and_update().term;
    let mut elects = None;
    let mut unlogged = Folded::new(LOGGED_MAX);
    let mut log_at = None;
    loop {
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            changed = leadership.changed() => if changed.is_err() { return },
            () = sleep(ELECTED_EVERY), if elects.is_some() => {}
            () = sleep_until(log_at.unwrap_or_else(Instant::now)), if log_at.is_some() => {
                for line in unlogged.lines() {
                    tracing::info!("{}: {}", line.subject, line.text());
                }
                (unlogged, log_at) = (Folded::new(LOGGED_MAX), None);
            }
            () = operator.broker.draining() => return,
        }
        let now = *leadership.borrow_and_update();
        if now.leader.is_some() && now.term > term {
            (term, elects) = (now.term, Some(now.term));
        }
        let view = Arc::clone(&views.borrow_and_update());
        let seen = Seen { version: view.applied(), at_ms: operator.broker.clock.now() };
        let Some(mut events) = differences(&operator, &known, &view, seen).await else { return };
        for event in
            events.iter().filter(|event| event.by.is_some() || event.severity > Severity::Info)
        {
            audit(&operator, event);
            unlogged.push(event);
            log_at.get_or_insert_with(|| Instant::now() + LOG_EVERY);
        }
        if let Some(leader) = elects.and_then(|term| leads(&operator, term, &view)) {
            elected(seen, leader, term, &mut events);
            elects = None;
        }
        if view.applied() != known.applied() {
            events.extend(
                operator.broker.node_events.take(operator.broker.identity.node, view.applied()),
            );
        }
        if !events.is_empty() || view.applied() != known.applied() {
            operator.events.views.passed(&view, operator.broker.clock.uptime());
            operator.events.take(events, &view);
        }
        known = view;
    }
}

/// Writes what somebody has changed to the audit log.
fn audit(operator: &Operator, event: &Event) {
    let Some(by) = &event.by else { return };
    let line = walrus_frontend::audit::Event {
        event: "change",
        result: "ok",
        principal: by,
        resource: &event.subject,
        change: &event.message,
        ..Default::default()
    };
    operator.frontend.audit.record(operator.broker.clock.now(), line);
}

/// The events between two metadata versions; `None` if the node is stopping.
async fn differences(
    operator: &Arc<Operator>,
    old: &Arc<Metadata>,
    new: &Arc<Metadata>,
    seen: Seen,
) -> Option<Vec<Event>> {
    let differences = new.diff(old);
    let keeps = |operator: &Operator, topic: &Arc<Topic>| {
        monitor::keep(&operator.broker.view(topic).config)
    };
    if differences.len() < MANY {
        let keeps = |topic: &Arc<Topic>| keeps(operator, topic);
        return Some(derive::between(old, new, differences, seen, &keeps));
    }
    let operator = Arc::clone(operator);
    let old = Arc::clone(old);
    let new = Arc::clone(new);
    let look = move || {
        let keeps = |topic: &Arc<Topic>| keeps(&operator, topic);
        derive::between(&old, &new, differences, seen, &keeps)
    };
    spawn_blocking(look).await.ok()
}

/// The leader of the metadata quorum in a term, if this node has applied an entry of that term. So
/// the event has a version that no node reports before the election.
fn leads(operator: &Operator, term: u64, view: &Metadata) -> Option<NodeId> {
    let metrics = operator.broker.raft.metrics();
    let applied = &metrics["last_applied"];
    let of_term = &applied["leader_id"];
    let of_term = of_term.as_u64().or_else(|| of_term["term"].as_u64());
    let is_there = of_term? >= term && view.applied() >= applied["index"].as_u64()?;
    if !is_there {
        return None;
    }
    let group = operator.broker.raft.quorum();
    let leader = group.leader()?;
    group.members().into_iter().find(|member| member.id == leader).map(|member| member.peer.node)
}
