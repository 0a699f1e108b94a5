//! The thread that forwards the data of a source to the console, and records it.

use std::{
    fs::File,
    sync::{
        Arc, Mutex, PoisonError,
        mpsc::{Receiver, SyncSender},
    },
    thread,
    time::Instant,
};

use walrus_recording::{Recorder, file::Writer};
use walrus_types::UptimeMs;

use super::Item;
use crate::{app::Message, source::Update};

/// Where data is recorded.
#[derive(Debug, Clone, Default)]
pub struct Recording {
    /// Whether to record in memory, to look back. False while a recording is played.
    pub in_memory: bool,
    /// The file of `--record`. It stays the same when the context is switched.
    pub file: Option<Arc<Mutex<Writer<File>>>>,
}

/// Forwards the data of source `number` to the console, and records it.
pub(super) fn listen(
    updates: Receiver<Update>,
    number: u64,
    began: Instant,
    recording: Recording,
    send: SyncSender<Item>,
) -> std::io::Result<()> {
    let named = thread::Builder::new().name("listen".to_owned());
    drop(named.spawn(move || {
        let mut recorder = Recorder::default();
        let mut has_reported_error = false;
        while let Ok(update) = updates.recv() {
            let now = UptimeMs(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
            let show = || send.send(Item::Update(number, update.clone())).is_ok();
            // If recording takes long, the data is forwarded first, so that the screen does not
            // wait. Otherwise both messages are sent together, which causes one redraw instead of
            // two.
            let is_recorded = recording.in_memory && update.is_recorded();
            let is_first = !is_recorded || recorder.takes_long(&update, now);
            if is_first && !show() {
                return;
            }
            if !is_recorded {
                continue;
            }
            let outcome = keep(&mut recorder, &recording, &update, now);
            if !is_first && !show() {
                return;
            }
            if let Some(why) = outcome.error
                && !has_reported_error
            {
                has_reported_error = true;
                if send.send(Item::Message(Message::Said(why))).is_err() {
                    return;
                }
            }
            if let Some(record) = outcome.record
                && send.send(Item::Update(number, record)).is_err()
            {
                return;
            }
        }
    })?);
    Ok(())
}

/// The result of recording a message.
struct RecordingOutcome {
    /// The update that gives the console the new record.
    record: Option<Update>,
    /// Why the message was not recorded, or not written to the file.
    error: Option<String>,
}

fn keep(
    recorder: &mut Recorder,
    recording: &Recording,
    update: &Update,
    now: UptimeMs,
) -> RecordingOutcome {
    let record = match recorder.take(update, now) {
        Ok(record) => record,
        Err(why) => {
            let error = Some(format!("not recorded: {why}"));
            return RecordingOutcome { record: None, error };
        }
    };
    let written = recording
        .file
        .as_ref()
        .map_or(Ok(()), |file| file.lock().unwrap_or_else(PoisonError::into_inner).push(&record));
    RecordingOutcome {
        record: Some(Update::Kept(record)),
        error: written.err().map(|why| why.to_string()),
    }
}
