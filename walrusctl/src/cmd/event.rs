//! `walrusctl event`.

use std::time::{Duration, Instant};

use serde_json::json;
use walrus_admin_api::{
    API_VERSION,
    event::{EVENTS_PAGE_MAX, Event, EventList, Folded, Repeats},
    finding::count,
    printable,
};
use walrus_admin_client::{
    Client, ClientError,
    stream::{Following, News, SILENT_MAX},
};

use crate::{
    cli::{EventWatch, Events},
    failure::Failure,
    out::{Console, Flush, Table, clock},
};

/// Pause after no endpoint responded.
const AGAIN: Duration = Duration::from_millis(500);

/// Lists past events.
///
/// # Errors
/// No node responds.
pub(super) async fn list(client: &Client, console: &Console, which: Events) -> Result<(), Failure> {
    let limit = usize::from(which.limit);
    let page = limit.min(EVENTS_PAGE_MAX);
    let path = match which.after {
        // The newest events that pass the filter may come before many others.
        None => format!("/v1/events?after=0&limit={EVENTS_PAGE_MAX}"),
        Some(after) => format!("/v1/events?after={after}&limit={page}"),
    };
    let mut all: EventList = client.get(&path).await?;
    if which.after.is_none() {
        all.truncated = false;
    }
    all.items.retain(|event| which.filter.wants(event));
    while let Some(next) = all.next
        && (which.after.is_none() || all.items.len() < limit)
    {
        let path = format!("/v1/events?after={next}&limit={EVENTS_PAGE_MAX}");
        let more: EventList = client.get(&path).await?;
        all.items.extend(more.items.into_iter().filter(|event| which.filter.wants(event)));
        all.metadata_version = more.metadata_version;
        all.next = more.next;
    }
    all.items.retain(|event| Some(event.at_ms) >= which.since);
    if which.after.is_none() {
        if which.filter.is_all() && !which.all && !console.is_json() {
            all.items.sort_by_key(|event| event.at_ms);
            let mut folded = Folded::new(usize::MAX);
            for event in &all.items {
                folded.push(event);
            }
            all.items = folded.lines().collect();
        }
        let older = all.items.drain(..all.items.len().saturating_sub(limit)).count();
        if older > 0 {
            console.note(format_args!("{} not shown: raise --limit", count(older, "older event")));
        }
    }
    if all.truncated {
        console.note("older events are missing: the node keeps only the newest 10,000");
    }
    console.list(&all, |all| {
        let head = [
            ("TIME", Flush::Left),
            ("VERSION", Flush::Right),
            ("ENTRY", Flush::Right),
            ("LEVEL", Flush::Left),
            ("SUBJECT", Flush::Left),
            ("EVENT", Flush::Left),
        ];
        let row = |event: &Event| {
            vec![
                clock(event.at_ms),
                event.version.to_string(),
                event.entry.map(|entry| entry.to_string()).unwrap_or_default(),
                event.severity.name().to_owned(),
                event.subject.clone(),
                event.undo.iter().fold(event.text(), |text, undo| format!("{text}; undo: {undo}")),
            ]
        };
        Table::new(&head, all.items.iter().map(row).collect()).spare(&["VERSION"])
    })
}

/// Shows events until interrupted. When a node stops responding, the next endpoint continues after
/// the last event.
///
/// # Errors
/// No node responds at the start, or standard output is closed.
pub(super) async fn watch(
    client: &Client,
    console: &Console,
    which: EventWatch,
    patience: Duration,
) -> Result<(), Failure> {
    let mut after = which.after;
    let mut repeats = Repeats::default();
    let mut has_begun = false;
    let mut is_interrupted = false;
    let mut endpoints = client.endpoints().iter().enumerate().cycle().peekable();
    let mut first_failure: Option<ClientError> = None;
    while let Some(&(number, endpoint)) = endpoints.peek() {
        let query = "kinds=event&every_ms=250";
        let begun = Following::begin(client.port(endpoint), query, after, (patience, SILENT_MAX));
        let ended = match begun.await {
            Ok(mut following) => {
                if is_interrupted {
                    console.note(format_args!("continuing with {endpoint}"));
                }
                (has_begun, is_interrupted) = (true, false);
                let began = Instant::now();
                let ended = show(console, &mut following, &which, &mut repeats).await?;
                after = following.after();
                // A stream also ends with its token. If the node has failed, the next request shows it.
                if client.credentials().is_single_sign_on() && began.elapsed() >= AGAIN {
                    continue;
                }
                ended
            }
            Err(why) if !why.is_passing() => return Err(why.into()),
            Err(why) => why,
        };
        if has_begun {
            console.note(format_args!("{ended}; trying the next endpoint"));
            is_interrupted = true;
        }
        let first = first_failure.get_or_insert(ended);
        if number + 1 == client.endpoints().len() {
            if !has_begun {
                return Err(first.clone().into());
            }
            tokio::time::sleep(AGAIN).await;
        }
        endpoints.next();
    }
    unreachable!("a client has an endpoint, and they repeat without end")
}

/// Shows the events of one node; returns why its stream ended.
async fn show(
    console: &Console,
    following: &mut Following,
    which: &EventWatch,
    repeats: &mut Repeats,
) -> Result<ClientError, Failure> {
    loop {
        let list = match following.next().await {
            Ok(News::Events(list)) => list,
            Ok(News::Snapshot(_) | News::NodeStats(_) | News::Groups(_) | News::Clients(_)) => {
                continue;
            }
            Err(why) => return Ok(why),
        };
        if list.truncated {
            console.note("some events are missing: the node keeps only the newest 10,000");
        }
        for event in list.items.iter().filter(|event| which.filter.wants(event)) {
            if !repeats.is_new(event) {
                continue;
            }
            let line = if console.is_json() {
                console.streamed(
                    &json!({ "apiVersion": API_VERSION, "kind": "Event", "event": event }),
                )
            } else {
                let at = clock(event.at_ms);
                let level = event.severity.name();
                let line = format!("{at}  {level:<5}  {}  {}", event.subject, event.text());
                format!("{}\n", printable(&line))
            };
            console.write(line.as_bytes())?;
        }
    }
}
