//! Fetches the samples that a node has kept, as one recording.

use std::ops::RangeInclusive;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use walrus_admin_api::{
    Code, Endpoint,
    history::{History, HistoryPart},
};
use walrus_recording::format::{self, Broken, Reader};
use walrus_types::{TimestampMs, UptimeMs};

use super::Client;
use crate::ClientError;

/// The console cannot play a larger recording, so the parts that are older are left out.
const BYTES_MAX: usize = 200 << 20;

#[derive(Debug, Default)]
pub struct Recording {
    /// The file.
    pub bytes: Vec<u8>,
    /// The times of its samples.
    pub samples: Vec<TimestampMs>,
    /// Why something is missing.
    pub problems: Vec<String>,
}

impl Client {
    /// The parts of the history of one node that reach into `span`.
    ///
    /// # Errors
    /// The node does not respond, or is too old to keep a history.
    pub async fn history(
        &self,
        at: &Endpoint,
        span: RangeInclusive<TimestampMs>,
    ) -> Result<Recording, ClientError> {
        let History { parts } = self.get_at(at, "/v1/self/history").await?;
        // The span begins in the last part that does not begin after it.
        let first = parts.partition_point(|from| from <= span.start()).saturating_sub(1);
        let mut recording = Recording { bytes: format::file_head().into(), ..Recording::default() };
        let mut files: Vec<Vec<u8>> = Vec::new();
        for from in parts[first..].iter().rev().filter(|from| *from <= span.end()) {
            if files.iter().map(Vec::len).sum::<usize>() > BYTES_MAX {
                recording.problems.push(format!(
                    "only the newest {} MiB of the history were taken",
                    BYTES_MAX >> 20
                ));
                break;
            }
            match self.get_at::<HistoryPart>(at, &format!("/v1/self/history/{}", from.0)).await {
                Ok(part) => {
                    files.push(BASE64_STANDARD.decode(part.recording_base64).unwrap_or_default());
                }
                // The part has expired since it was listed.
                Err(why) if why.refusal().is_some_and(|why| why.code == Code::NotFound) => {}
                Err(why) => return Err(why),
            }
        }
        let mut last = UptimeMs(0);
        for file in files.into_iter().rev() {
            match recording.append(&file, &mut last) {
                // A part is cut off if the node was killed, or is still writing it.
                Ok(()) | Err(Broken::CutOff { .. }) => {}
                Err(why) => recording.problems.push(format!("a part of the history: {why}")),
            }
        }
        Ok(recording)
    }
}

impl Recording {
    fn append(&mut self, file: &[u8], last: &mut UptimeMs) -> Result<(), Broken> {
        let mut reader = Reader::new(file)?;
        while let Some(mut record) = reader.next_record()? {
            // The clock of the node may have been set back.
            record.at = record.at.max(*last);
            *last = record.at;
            if record.is_sample() {
                self.samples.extend(record.wall);
            }
            format::write(&record, &mut self.bytes)
                .expect("a record that was read fits into memory");
        }
        Ok(())
    }
}
