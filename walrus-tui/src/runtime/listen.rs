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
    told: Receiver<Update>,
    number: u64,
    began: Instant,
    recording: Recording,
    send: SyncSender<Item>,
) -> std::io::Result<()> {
    let named = thread::Builder::new().name("listen".to_owned());
    drop(named.spawn(move || {
        let mut recorder = Recorder::default();
        let mut has_said = false;
        while let Ok(told) = told.recv() {
            let now = UptimeMs(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
            let show = || send.send(Item::Update(number, told.clone())).is_ok();
            // If recording takes long, the data is forwarded first, so that the screen does not
            // wait. Otherwise both messages are sent together, which causes one redraw instead of
            // two.
            let is_recorded = recording.in_memory && told.is_recorded();
            let is_first = !is_recorded || recorder.takes_long(&told, now);
            if is_first && !show() {
                return;
            }
            if !is_recorded {
                continue;
            }
            let kept = keep(&mut recorder, &recording, &told, now);
            if !is_first && !show() {
                return;
            }
            let is_heard = kept.said.is_none_or(|why| {
                let is_new = !std::mem::replace(&mut has_said, true);
                !is_new || send.send(Item::Message(Message::Said(why))).is_ok()
            });
            let kept = kept.told.is_none_or(|told| send.send(Item::Update(number, told)).is_ok());
            if !kept || !is_heard {
                return;
            }
        }
    })?);
    Ok(())
}

/// The result of recording a message.
struct RecordingOutcome {
    told: Option<Update>,
    said: Option<String>,
}

fn keep(
    recorder: &mut Recorder,
    recording: &Recording,
    told: &Update,
    now: UptimeMs,
) -> RecordingOutcome {
    let record = match recorder.take(told, now) {
        Ok(record) => record,
        Err(why) => {
            let said = Some(format!("not recorded: {why}"));
            return RecordingOutcome { told: None, said };
        }
    };
    let written = recording
        .file
        .as_ref()
        .map_or(Ok(()), |file| file.lock().unwrap_or_else(PoisonError::into_inner).push(&record));
    RecordingOutcome {
        told: Some(Update::Kept(record)),
        said: written.err().map(|why| why.to_string()),
    }
}
