//! Draws one frame without a terminal, for scripts, tests and the documentation.

pub mod cast;
pub mod svg;

use std::{
    fs::File,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use ratatui::{buffer::Buffer, layout::Rect};
use walrus_recording::{
    EncodeError, Recorder,
    file::{Stopped, Writer},
};
use walrus_types::UptimeMs;

use crate::{
    app::{
        App, Effect, Location, Message, lists::known_operations, past::TimeError, records::Records,
    },
    format::payload::whole,
    input::keymap::Key,
    model::{Fetched, change::Change, configs::TopicConfig},
    screen::Screen,
    source::{
        DataRequest, Detail, Running, Update,
        latest::{Item, Payload},
        replay::Replay,
        simulated::{STEP_MS, Simulated},
    },
    ui::frame,
};

/// How long the simulated cluster runs before the frame is drawn.
pub const DEMO_SECONDS: u64 = 100;

/// For how many of its last seconds it gives detail data.
const DETAIL_SECONDS: u64 = 60;

/// Why there is no frame to draw.
#[derive(Debug, thiserror::Error)]
pub enum OnceError {
    #[error("no data arrived in time")]
    Late,
    /// The connection to the cluster failed.
    #[error("{0}")]
    Lost(String),
    #[error("the node does not support events")]
    NoEvents,
    /// The cluster or the recording lacks what the screen shows.
    #[error("{0}")]
    Missing(String),
    #[error(transparent)]
    Time(#[from] TimeError),
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(transparent)]
    Recording(#[from] Stopped),
}

/// Draws the console at this size.
#[must_use]
pub fn picture(app: &mut App, (columns, rows): (u16, u16)) -> Buffer {
    let area = Rect::new(0, 0, columns, rows);
    let mut buffer = Buffer::empty(area);
    frame::draw(app, &mut buffer);
    buffer
}

/// The text of a frame, without spaces at the end of lines.
#[must_use]
pub fn text(buffer: &Buffer) -> String {
    let mut out = String::new();
    for y in 0..buffer.area.height {
        let mut line = String::new();
        for x in 0..buffer.area.width {
            line.push_str(buffer.cell((x, y)).map_or(" ", |cell| cell.symbol()));
        }
        out.push_str(line.trim_end());
        out.push('\n');
    }
    out
}

/// The data of the current screen.
#[must_use]
pub fn json(app: &App) -> serde_json::Value {
    let model = &app.model;
    let json = match app.place() {
        Location::Partition(_) if app.kind().is_kafka() => {
            serde_json::to_value(model.topic.as_ref().and_then(Fetched::known))
        }
        Location::Partition(_) => {
            serde_json::to_value(model.chain.as_ref().and_then(Fetched::known))
        }
        Location::Group(_) => serde_json::to_value(model.group.as_ref().and_then(Fetched::known)),
        Location::Records(_) => return records(app),
        Location::Configs(_) => return configs(app),
        Location::Versions(subject) => serde_json::to_value(app.versions(&subject.name)),
        Location::Topic(_) | Location::Partitions(_) => {
            serde_json::to_value(model.topic.as_ref().and_then(Fetched::known))
        }
        Location::Why(_) => serde_json::to_value(model.why.as_ref().and_then(Fetched::known)),
        Location::Impact(node) => serde_json::to_value(model.impact_of(*node)),
        Location::Timeline(_) | Location::Moment(_) | Location::Screen(Screen::Timeline) => {
            serde_json::to_value(app.timeline())
        }
        Location::Instances(_) | Location::Screen(Screen::Instances) => {
            serde_json::to_value(app.instances())
        }
        Location::Followed(_) => {
            serde_json::to_value(model.followed.as_ref().and_then(Fetched::known))
        }
        Location::Trace(_) => serde_json::to_value(model.trace.as_ref().and_then(Fetched::known)),
        Location::Screen(Screen::Segments) => {
            serde_json::to_value(model.chain.as_ref().and_then(Fetched::known))
        }
        Location::Screen(Screen::Acls) => {
            serde_json::to_value(model.defined().map(|all| &all.acls))
        }
        Location::Screen(Screen::Quotas) => {
            serde_json::to_value(model.defined().map(|all| &all.quotas))
        }
        Location::Screen(Screen::Schemas) => {
            serde_json::to_value(model.defined().map(|all| &all.schemas))
        }
        Location::Screen(Screen::Settings) => {
            serde_json::to_value(model.settings.as_ref().and_then(Fetched::known))
        }
        Location::Screen(Screen::Whoami) => {
            serde_json::to_value(model.whoami.as_ref().and_then(Fetched::known))
        }
        Location::Screen(Screen::Rejections) => {
            serde_json::to_value(model.rejections.as_ref().and_then(Fetched::known))
        }
        Location::Screen(Screen::Topics) => serde_json::to_value(model.seen()).map(|mut all| {
            all["topic_status"] = serde_json::json!(model.topics.as_ref().and_then(Fetched::known));
            all
        }),
        Location::Screen(Screen::Groups) => serde_json::to_value(model.group_list()),
        Location::Screen(Screen::Clients) => serde_json::to_value(model.client_list()),
        Location::Screen(Screen::Operations) => serde_json::to_value(known_operations(model)),
        Location::Screen(Screen::Events) => return model.changes.iter().map(changed).collect(),
        Location::Screen(Screen::Playbooks) => serde_json::to_value(model.runs()),
        Location::Screen(Screen::Security) => {
            serde_json::to_value(model.users.as_ref().and_then(Fetched::known))
        }
        Location::Screen(_) => serde_json::to_value(model.seen()),
    };
    json.unwrap_or(serde_json::Value::Null)
}

/// Records in the current format.
fn records(app: &App) -> serde_json::Value {
    let shown = |payload: &Payload| whole(payload, app.format);
    let record = |item: &Item| {
        let headers = item.headers.iter();
        let headers = headers.map(|(name, value)| [Some(shown(name)), value.as_ref().map(shown)]);
        let mut json = serde_json::json!({
            "partition": item.partition,
            "offset": item.offset,
            "timestamp": item.timestamp,
            "key": item.key.as_ref().map(shown),
            "value": item.value.as_ref().map(shown),
            "headers": headers.collect::<Vec<_>>(),
        });
        for (field, part) in [("key_doubt", &item.key), ("value_doubt", &item.value)] {
            if let Some(doubt) = part.as_ref().and_then(|payload| payload.doubt.as_deref()) {
                json[field] = doubt.into();
            }
        }
        json
    };
    app.records.iter().flat_map(Records::items).map(record).collect()
}

fn configs(app: &App) -> serde_json::Value {
    let config = |TopicConfig { name, value, origin, .. }| serde_json::json!({ "name": name, "value": value, "origin": origin.name() });
    app.model.topic_configs().into_iter().map(config).collect()
}

fn changed(change: &Change) -> serde_json::Value {
    serde_json::json!({
        "at_ms": change.at,
        "severity": change.level.name(),
        "subject": change.subject.to_string(),
        "message": change.text,
    })
}

/// Why the data of the current screen is missing.
fn failed(app: &App) -> Option<String> {
    if let Some(why) = app.why_hidden().or_else(|| app.why_unread().map(str::to_owned)) {
        return Some(why);
    }
    // The list of brokers is useful without knowing which are safe to stop.
    if app.kind().is_kafka() && *app.place() == Location::Screen(Screen::Nodes) {
        return None;
    }
    // The first detail is that of the screen, and the others are for its preview. The screens that
    // use the figures of all topics are useful without them, and old nodes have none.
    let needed = app.details().into_iter().next().filter(|detail| *detail != Detail::Topics)?;
    app.model.response(&needed)?.failed.map(str::to_owned)
}

/// Waits until the data of the current screen has arrived.
///
/// # Errors
/// The source failed, or the data did not arrive within `patience`.
pub fn fill(app: &mut App, running: &Running, patience: Duration) -> Result<(), OnceError> {
    let began = std::time::Instant::now();
    let mut snapshots = 0;
    let mut events = 0;
    loop {
        // What a preview needs is known only when its list has arrived.
        let request = DataRequest { details: app.details(), refreshes: 0 };
        running
            .wanted
            .send_if_modified(|wanted| std::mem::replace(wanted, request.clone()) != request);
        let rest = patience.saturating_sub(began.elapsed());
        let Ok(told) = running.told.recv_timeout(rest) else {
            return Err(OnceError::Late);
        };
        if let Update::Lost { why, .. } = &told {
            return Err(OnceError::Lost(why.clone()));
        }
        snapshots += u64::from(matches!(told, Update::Snapshot(_)));
        match &told {
            // Past events arrive after the first snapshot.
            Update::Events(Some(_)) if snapshots > 0 => events += 1,
            Update::Events(None) if *app.place() == Location::Screen(Screen::Events) => {
                return Err(OnceError::NoEvents);
            }
            _ => {}
        }
        let now = UptimeMs(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
        app.update(Message::Update(told), now);
        if let Some(why) = failed(app) {
            return Err(OnceError::Missing(why));
        }
        let has_details = app.details().iter().all(|detail| app.model.response(detail).is_some());
        let is_whole = match app.place() {
            _ if app.kind().is_kafka() => {
                app.model.seen().is_some_and(|seen| seen.health.is_some())
            }
            Location::Screen(Screen::Events) => events > 0,
            // Rates need two snapshots.
            Location::Screen(
                Screen::Overview | Screen::Nodes | Screen::Storage | Screen::Gc | Screen::Clients,
            ) => snapshots > 1,
            _ => true,
        };
        if has_details && is_whole && snapshots > 0 {
            return Ok(());
        }
    }
}

/// Runs a simulated cluster for some seconds, and records it to `file`.
///
/// # Errors
/// The partition or group does not exist, or the recording cannot be written.
pub fn play(
    app: &mut App,
    simulated: &mut Simulated,
    seconds: u64,
    file: Option<&Mutex<Writer<File>>>,
) -> Result<(), OnceError> {
    let mut now = UptimeMs(0);
    let mut recorder = Recorder::default();
    let mut tell = |app: &mut App, told: Update, now: UptimeMs| {
        if let Some(file) = file {
            let record = recorder.take(&told, now)?;
            file.lock().unwrap_or_else(PoisonError::into_inner).push(&record)?;
        }
        app.update(Message::Update(told), now);
        Ok::<(), OnceError>(())
    };
    for second in 0..seconds {
        simulated.step();
        now = UptimeMs(now.0 + STEP_MS);
        tell(app, Update::Snapshot(simulated.shared()), now)?;
        // The charts of the last seconds need detail data too, and a large demo is slow to give it.
        if second + DETAIL_SECONDS >= seconds {
            for detail in app.details() {
                tell(app, simulated.tell(&detail), now)?;
            }
        }
    }
    if let Some(why) = failed(app) {
        return Err(OnceError::Missing(why));
    }
    Ok(())
}

/// Presses keys on the console of a simulated cluster, and carries out their effects.
pub fn press(app: &mut App, simulated: &mut Simulated, keys: &[Key]) {
    for key in keys {
        let now = app.clock();
        for effect in app.update(Message::Key(key.event()), now) {
            match effect {
                Effect::ChangeRequest(act) => {
                    drop(app.update(Message::ChangeResponse(simulated.act(&act)), now));
                }
                Effect::Read(reading) => {
                    let read = simulated.read(&reading);
                    drop(app.update(Message::Read(reading, read), now));
                }
                Effect::ReadConfigs(topic) => {
                    let configs = simulated.all_configs(&topic);
                    drop(app.update(Message::Configs(topic, Ok(configs)), now));
                }
                Effect::Ask(request) => {
                    for detail in &request.details {
                        drop(app.update(Message::Update(simulated.tell(detail)), now));
                    }
                }
                _ => {}
            }
        }
    }
}

/// Loads a whole recording.
fn read<R: std::io::Read>(app: &mut App, recording: &mut Replay<R>) {
    while app.ended().is_none() {
        let told = recording.next_told();
        drop(app.update(Message::Update(told), UptimeMs(0)));
    }
}

/// Shows a time of a recording, by default its end.
///
/// # Errors
/// The recording is empty, or has no data for the current screen.
pub fn at<R: std::io::Read>(
    app: &mut App,
    recording: &mut Replay<R>,
    time: Option<&str>,
) -> Result<(), OnceError> {
    read(app, recording);
    app.show_at(time)?;
    match failed(app) {
        Some(why) => Err(OnceError::Missing(why)),
        None => Ok(()),
    }
}
