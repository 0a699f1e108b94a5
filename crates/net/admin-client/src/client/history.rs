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

/// What the console can play. Older parts are left out.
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
        let first = parts.partition_point(|from| from <= span.start()).saturating_sub(1);
        let mut all = Recording { bytes: format::file_head().into(), ..Recording::default() };
        let mut files: Vec<Vec<u8>> = Vec::new();
        for from in parts[first..].iter().rev().filter(|from| *from <= span.end()) {
            if files.iter().map(Vec::len).sum::<usize>() > BYTES_MAX {
                all.problems.push(format!(
                    "only the newest {} MiB of the history were taken",
                    BYTES_MAX >> 20
                ));
                break;
            }
            match self.get_at::<HistoryPart>(at, &format!("/v1/self/history/{}", from.0)).await {
                Ok(part) => {
                    files.push(BASE64_STANDARD.decode(part.recording_base64).unwrap_or_default());
                }
                // It has expired meanwhile.
                Err(why) if why.refusal().is_some_and(|why| why.code == Code::NotFound) => {}
                Err(why) => return Err(why),
            }
        }
        let mut last = UptimeMs(0);
        for file in files.into_iter().rev() {
            match all.append(&file, &mut last) {
                // The node was killed, or is writing.
                Ok(()) | Err(Broken::CutOff { .. }) => {}
                Err(why) => all.problems.push(format!("a part of the history: {why}")),
            }
        }
        Ok(all)
    }
}

impl Recording {
    fn append(&mut self, file: &[u8], last: &mut UptimeMs) -> Result<(), Broken> {
        let mut reader = Reader::new(file)?;
        while let Some(mut record) = reader.next_record()? {
            // The clock of the node may have been set back.
            record.at = record.at.max(*last);
            *last = record.at;
            self.samples.extend(record.wall.filter(|_| record.is_sample()));
            format::write(&record, &mut self.bytes)
                .expect("a record that was read fits into memory");
        }
        Ok(())
    }
}
