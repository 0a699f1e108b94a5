//! Carries out the effects of the console.

use std::{
    fs::File,
    io::{self, Write as _},
    ops::ControlFlow,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError, mpsc::SyncSender},
    thread,
};

use rustix::process::{Signal, getpid, kill_process};
use tokio::sync::{oneshot, watch};
use walrus_admin_api::{Endpoint, finding::count};
use walrus_admin_client::context::NoContext;
use walrus_types::UptimeMs;

use super::{
    Item, KEYBOARD, Settings, clipboard, editor, listen,
    terminal::{self, Screen},
};
use crate::{
    app::{App, Effect, Message, Target, dialog::ChangeRequest, seek::Seek},
    draft::Draft,
    format::{export::Export, text},
    once::{self, svg},
    source::{
        self, ClusterAccess, DataRequest, Running,
        latest::Reading,
        live::{Cluster, LoginError},
    },
};

/// Maximum length of a text for OSC 52. Most terminals ignore longer sequences.
pub(super) const COPIED_MAX: usize = 74_994;

/// Why the console stays with its cluster.
#[derive(Debug, thiserror::Error)]
enum SwitchError {
    #[error(transparent)]
    Context(#[from] NoContext),
    #[error(transparent)]
    Login(#[from] LoginError),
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
    /// Whether an editor has the terminal.
    pub(super) is_editing: bool,
}

impl Effects {
    /// Starts to receive data from a source.
    pub(super) fn new(
        settings: Settings,
        send: SyncSender<Item>,
        running: Running,
    ) -> std::io::Result<Self> {
        let Running { told, wanted, access } = running;
        let effects =
            Self { settings, send, number: 0, wanted, access, reading: None, is_editing: false };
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
            Effect::Edit(draft) => self.edit(draft),
            Effect::Bundle(path) => Some(self.bundle(in_home(path), app)),
            Effect::Read(reading) => self.read(reading, app),
            Effect::ReadConfigs(topic) => self.read_configs(topic, app),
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
        let known = app.model.admin_endpoints();
        let send = self.send.clone();
        let number = self.number;
        let asks = move || drop(send.send(Item::ChangeResponse(number, access.act(act, known))));
        let named = thread::Builder::new().name("act".to_owned());
        named.spawn(asks).err().map(|why| format!("cannot send the request: {why}"))
    }

    /// Runs the editor on another thread, so that the data stays current. Returns an error message.
    fn edit(&mut self, mut draft: Box<Draft>) -> Option<String> {
        let send = self.send.clone();
        let edits = move || {
            let keyboard = KEYBOARD.lock().unwrap_or_else(PoisonError::into_inner);
            // The thread that reads keys wakes up as after a resize, and then leaves them alone.
            let _woken = kill_process(getpid(), Signal::WINCH);
            terminal::restore();
            let message = match editor::edit(&draft.text) {
                Ok(text) => {
                    draft.text = text;
                    Message::Edited(draft)
                }
                Err(why) => Message::Said(format!("nothing was changed: {why}")),
            };
            drop(send.send(Item::EditorEnded(message)));
            drop(keyboard);
        };
        let started = thread::Builder::new().name("editor".to_owned()).spawn(edits);
        self.is_editing = started.is_ok();
        started.err().map(|why| format!("cannot start the editor: {why}"))
    }

    /// Writes a bundle on another thread. Returns a message.
    fn bundle(&self, path: PathBuf, app: &App) -> String {
        let Some(access) = self.access.clone() else {
            return "not connected to a cluster".to_owned();
        };
        let known = app.model.admin_endpoints();
        let send = self.send.clone();
        let begun = format!("writing {}; a message follows when it is complete", path.display());
        let writes = move || {
            let said = match write_bundle(&*access, &path, known) {
                Ok(contents) => format!("saved {contents} to {}", path.display()),
                Err(why) => format!("{} was not written: {why}", path.display()),
            };
            drop(send.send(Item::Message(Message::Said(said))));
        };
        let started = thread::Builder::new().name("bundle".to_owned()).spawn(writes);
        started.map_or_else(|why| format!("cannot write a bundle: {why}"), |_| begun)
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
        let known = app.model.admin_endpoints();
        let reads = move || {
            if let Some(read) = access.read(&reading, known, stopped) {
                drop(send.send(Item::Read(number, reading, read)));
            }
        };
        let named = thread::Builder::new().name("records".to_owned());
        named.spawn(reads).err().map(|why| format!("cannot read records: {why}"))
    }

    /// Reads the configs of a topic on another thread. Returns an error message.
    fn read_configs(&self, topic: String, app: &App) -> Option<String> {
        let access = self.access.clone()?;
        let send = self.send.clone();
        let number = self.number;
        let known = app.model.admin_endpoints();
        let reads = move || {
            let read = access.configs(&topic, known);
            drop(send.send(Item::Configs(number, Message::Configs(topic, read))));
        };
        let named = thread::Builder::new().name("configs".to_owned());
        named.spawn(reads).err().map(|why| format!("cannot read the configs: {why}"))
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
        let running = source::start(source, self.settings.began)?;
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

/// The archive gets its name only when it is complete. Returns its size and what it lacks.
fn write_bundle(
    access: &dyn ClusterAccess,
    path: &Path,
    known: Vec<Endpoint>,
) -> io::Result<String> {
    if path.try_exists()? {
        return Err(io::Error::other("the file exists"));
    }
    let file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    let contents = access.bundle(file.as_file(), known).map_err(io::Error::other)?;
    file.persist_noclobber(path)?;
    let size = text::size(contents.bytes);
    Ok(match contents.missing.len() {
        0 => size,
        parts => format!("{size} without {} (see its missing.txt)", count(parts, "part")),
    })
}

/// Writes the screen or its records to a new file. The extension selects the format.
fn write(app: &mut App, path: &Path, size: (u16, u16)) -> io::Result<()> {
    let form = path.extension().and_then(|form| form.to_str());
    if let Some(export) = form.and_then(Export::of_extension) {
        let written = app.export_records(export).map_err(io::Error::other)?;
        // Records may contain secrets.
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
        return file.write_all(written.as_bytes());
    }
    let written = match form {
        Some("txt") => once::text(&once::picture(app, size)),
        Some("svg") => svg::svg(&once::picture(app, size)),
        Some("json") => format!("{:#}\n", once::json(app)),
        _ => {
            return Err(io::Error::other(
                "the file name must end in .txt, .json or .svg, or for records in .jsonl or .csv",
            ));
        }
    };
    File::options().write(true).create_new(true).open(path)?.write_all(written.as_bytes())
}

/// Resolves `~/`, because no shell has seen a path that was typed here.
fn in_home(path: PathBuf) -> PathBuf {
    match (path.strip_prefix("~"), std::env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => path,
    }
}
