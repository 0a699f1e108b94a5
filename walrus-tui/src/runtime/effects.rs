//! Carries out the effects of the console.

use std::{
    fs::File,
    io::{self, Write as _},
    ops::ControlFlow,
    path::Path,
    sync::{Arc, Mutex, PoisonError, mpsc::SyncSender},
    thread,
};

use tokio::sync::{oneshot, watch};
use walrus_admin_api::Endpoint;
use walrus_admin_client::{CredentialsError, context::NoContext};
use walrus_types::UptimeMs;

use super::{
    Item, Settings, clipboard,
    listen::{self, Running},
    terminal::Screen,
};
use crate::{
    app::{App, Effect, Message, Target, dialog::ChangeRequest, seek::Seek},
    once::{self, svg},
    source::{ClusterAccess, DataRequest, latest::Reading, live::Cluster},
};

/// Maximum length of a text for OSC 52. Most terminals ignore longer sequences.
pub(super) const COPIED_MAX: usize = 74_994;

/// Why the console stays with its cluster.
#[derive(Debug, thiserror::Error)]
enum SwitchError {
    #[error(transparent)]
    Context(#[from] NoContext),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("cannot start a thread: {0}")]
    Thread(#[from] io::Error),
}

/// Carries out effects for the current source.
pub(super) struct Effects {
    settings: Settings,
    send: SyncSender<Item>,
    /// Number of the current source. Data from previous sources is ignored.
    number: u64,
    wanted: watch::Sender<DataRequest>,
    /// Sends changes and reads records; `None` for a recording.
    access: Option<Arc<dyn ClusterAccess>>,
    /// Cancels the current read of records when it is dropped.
    reading: Option<oneshot::Sender<()>>,
}

impl Effects {
    /// Starts to receive data from a source.
    pub(super) fn new(
        settings: Settings,
        send: SyncSender<Item>,
        running: Running,
    ) -> std::io::Result<Self> {
        let Running { told, wanted, access } = running;
        let effects = Self { settings, send, number: 0, wanted, access, reading: None };
        effects.listen(told)?;
        Ok(effects)
    }

    fn listen(
        &self,
        told: std::sync::mpsc::Receiver<crate::source::Update>,
    ) -> std::io::Result<()> {
        let recording = self.settings.recording.clone();
        listen::listen(told, self.number, self.settings.began, recording, self.send.clone())
    }

    pub(super) const fn listens_to(&self, number: u64) -> bool {
        self.number == number
    }

    /// Requests the data for the current screen.
    pub(super) fn ask(&self, app: &App) {
        if let Effect::Ask(wish) = app.ask() {
            drop(self.wanted.send_replace(wish));
        }
    }

    /// Carries out an effect. Returns `Break` to end the console.
    pub(super) fn carry_out(
        &mut self,
        effect: Effect,
        app: &mut App,
        screen: &mut Screen,
        now: UptimeMs,
    ) -> std::io::Result<ControlFlow<()>> {
        let said = match effect {
            Effect::Quit => return Ok(ControlFlow::Break(())),
            Effect::Ask(wish) => {
                drop(self.wanted.send_replace(wish));
                None
            }
            Effect::Mouse(takes) => {
                screen.mouse(takes)?;
                None
            }
            Effect::ChangeRequest(act) => self.act(act, app),
            Effect::Read(reading) => self.read(reading, app),
            Effect::StopReading => {
                self.reading = None;
                None
            }
            Effect::Copy(text) => self.copy(text, screen)?,
            Effect::Seek(seek) => {
                self.seek(seek, app, now);
                None
            }
            Effect::Write(path) => Some(match write(app, &path, screen.size()?) {
                Ok(()) => format!("saved to {}", path.display()),
                Err(why) => format!("{}: {why}", path.display()),
            }),
            Effect::Switch(name) => Some(match self.switch(&name, app) {
                Ok(()) => format!("switched to {name}"),
                Err(why) => why.to_string(),
            }),
        };
        if let Some(said) = said {
            self.update(Message::Said(said), app, now);
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Copies a text with the terminal and with a desktop program. Returns a message at once if
    /// there is no desktop program, because the terminal does not report success.
    fn copy(&self, text: String, screen: &mut Screen) -> std::io::Result<Option<String>> {
        let fits = text.len() <= COPIED_MAX;
        if fits {
            screen.copy(&text)?;
        }
        let programs = clipboard::programs(|name| std::env::var_os(name).is_some());
        let alone = match fits {
            true => format!("copied {text}, if the terminal supports it (OSC 52)"),
            false => format!("cannot copy: {} bytes are too long for the terminal", text.len()),
        };
        if programs.is_empty() || text.len() > clipboard::TEXT_MAX {
            return Ok(Some(alone));
        }
        let send = self.send.clone();
        let gives = move || {
            let said = clipboard::give(&text, &programs)
                .map_or(alone, |program| format!("copied {text} ({program})"));
            drop(send.send(Item::Message(Message::Said(said))));
        };
        let named = thread::Builder::new().name("copy".to_owned());
        Ok(named.spawn(gives).err().map(|why| format!("cannot copy: {why}")))
    }

    /// Sends a request to the cluster on another thread. Returns an error message.
    fn act(&self, act: ChangeRequest, app: &App) -> Option<String> {
        let Some(access) = self.access.clone() else {
            return Some("not connected to a cluster".to_owned());
        };
        let known = known(app);
        let send = self.send.clone();
        let number = self.number;
        let asks = move || drop(send.send(Item::ChangeResponse(number, access.act(act, known))));
        let named = thread::Builder::new().name("act".to_owned());
        named.spawn(asks).err().map(|why| format!("cannot send the request: {why}"))
    }

    /// Reads records on another thread, and cancels the previous read. Returns an error message.
    fn read(&mut self, reading: Reading, app: &App) -> Option<String> {
        let Some(access) = self.access.clone() else {
            return Some("not connected to a cluster".to_owned());
        };
        let (stop, stopped) = oneshot::channel();
        self.reading = Some(stop);
        let send = self.send.clone();
        let number = self.number;
        let known = known(app);
        let reads = move || {
            if let Some(read) = access.read(&reading, known, stopped) {
                drop(send.send(Item::Read(number, reading, read)));
            }
        };
        let named = thread::Builder::new().name("records".to_owned());
        named.spawn(reads).err().map(|why| format!("cannot read records: {why}"))
    }

    /// Runs a long seek on another thread, or here if the thread cannot be started.
    fn seek(&self, seek: Box<Seek>, app: &mut App, now: UptimeMs) {
        let send = self.send.clone();
        let left = Arc::new(Mutex::new(Some(seek)));
        let taken = Arc::clone(&left);
        let take = |left: &Mutex<Option<Box<Seek>>>| {
            left.lock().unwrap_or_else(PoisonError::into_inner).take()
        };
        let goes = move || {
            if let Some(seek) = take(&taken) {
                let seek_result = Message::SeekResult(Box::new(seek.arrive()));
                // Fails only if the console has ended.
                drop(send.send(Item::Message(seek_result)));
            }
        };
        let named = thread::Builder::new().name("past".to_owned());
        if named.spawn(goes).is_err()
            && let Some(seek) = take(&left)
        {
            self.update(Message::SeekResult(Box::new(seek.arrive())), app, now);
        }
    }

    /// Updates the console with a message whose only possible effect is a long seek.
    pub(super) fn update(&self, message: Message, app: &mut App, now: UptimeMs) {
        for effect in app.update(message, now) {
            if let Effect::Seek(seek) = effect {
                self.seek(seek, app, now);
            }
        }
    }

    /// Switches to the cluster of another context.
    fn switch(&mut self, name: &str, app: &mut App) -> Result<(), SwitchError> {
        let chosen = self.settings.config.named(name)?;
        let source = Box::new(Cluster::of(&chosen)?);
        let running = listen::start(source, self.settings.began)?;
        self.number += 1;
        self.wanted = running.wanted;
        self.access = running.access;
        self.reading = None;
        self.listen(running.told)?;
        app.set_target(Target::to(&chosen));
        self.ask(app);
        Ok(())
    }
}

/// Admin ports that the nodes advertise.
fn known(app: &App) -> Vec<Endpoint> {
    let nodes = app.model.seen().map_or(&[][..], |snapshot| &snapshot.nodes);
    let named = nodes.iter().filter_map(|entry| entry.node.addresses.admin.parse().ok());
    named.filter(Endpoint::is_reachable).collect()
}

/// Writes the screen to a new file. The extension selects the format.
fn write(app: &mut App, path: &Path, size: (u16, u16)) -> io::Result<()> {
    let form = path.extension().and_then(|form| form.to_str());
    let written = match form {
        Some("txt") => once::text(&once::picture(app, size)),
        Some("svg") => svg::svg(&once::picture(app, size)),
        Some("json") => format!("{:#}\n", once::json(app)),
        _ => return Err(io::Error::other("the file name must end in .txt, .json or .svg")),
    };
    File::options().write(true).create_new(true).open(path)?.write_all(written.as_bytes())
}
