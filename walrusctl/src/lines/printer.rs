//! Writes records to standard output, on a thread of its own, because the pipe may block.

use std::io::{self, Write as _};

use tokio::sync::mpsc;
use walrus_kafka_client::{Page, Record, Uncommitted};

use super::{
    decoder::Decoders,
    search::Search,
    shape::{Format, Shape},
};

/// Size of the write buffer.
const WRITE_BYTES: usize = 256 << 10;

/// Why a page was not written whole.
#[derive(Debug)]
pub(crate) enum PrintError {
    /// Standard output cannot be written.
    Output(io::Error),
    /// A batch is damaged.
    Records(walrus_kafka_client::Error),
}

/// The written part of one page.
#[derive(Debug, Default)]
pub(crate) struct Printed {
    /// The partition of the page.
    pub partition: i32,
    /// The offset at which a later command would continue.
    pub next: i64,
    /// The number of records.
    pub records: u64,
    /// The number of bytes that were written to standard output.
    pub bytes: u64,
    /// Number of offsets before these records that retention deleted.
    pub deleted: i64,
    /// The offset of the first uncommitted record that was written, with its state.
    pub uncommitted: Option<(i64, Uncommitted)>,
    /// The number of values that name a schema and are not decoded.
    pub undecoded: u64,
    /// Why the first of these values without a doubt is not decoded.
    pub decode_error: Option<String>,
    /// The notes about doubts that no earlier page has had.
    pub doubts: Vec<String>,
}

/// Decodes, selects, formats and writes the records of pages.
pub(crate) struct Printer {
    shape: Shape,
    search: Search,
    decoders: Decoders,
    /// The number of records that may still be written.
    left: u64,
    /// Formatted records that are not written yet. It is empty between two pages.
    buffer: Vec<u8>,
}

impl Printer {
    /// With a `count`, it ends after that number of records.
    pub(crate) fn new(
        shape: Shape,
        search: Search,
        decoders: Decoders,
        count: Option<u64>,
    ) -> Self {
        let left = count.unwrap_or(u64::MAX);
        Self { shape, search, decoders, left, buffer: Vec::with_capacity(WRITE_BYTES) }
    }

    /// Writes pages and sends a result for each, until the count is reached, a page fails, or one
    /// of the channels is closed. Blocks.
    pub(crate) fn run(
        mut self,
        mut pages: mpsc::Receiver<Page>,
        results: &mpsc::Sender<Result<Printed, PrintError>>,
    ) {
        while let Some(page) = pages.blocking_recv()
            && self.left > 0
        {
            let result = self.print_page(&page);
            let is_last = result.is_err() || self.left == 0;
            if results.blocking_send(result).is_err() || is_last {
                return;
            }
        }
    }

    fn print_page(&mut self, page: &Page) -> Result<Printed, PrintError> {
        let mut printed = Printed {
            partition: page.partition,
            next: page.next,
            deleted: page.deleted,
            ..Printed::default()
        };
        let mut written = Ok(());
        let visited = page.visit(|record, outcome| {
            self.add_record(page, record, outcome, &mut printed);
            if self.buffer.len() >= WRITE_BYTES {
                written = self.flush(&mut printed);
            }
            self.left > 0 && written.is_ok()
        });
        written?;
        // The records before a damaged batch are valid, so they are written before its error.
        self.flush(&mut printed)?;
        visited.map_err(PrintError::Records)?;
        Ok(printed)
    }

    /// Appends a record to the buffer, if the search wants it.
    fn add_record(
        &mut self,
        page: &Page,
        record: &Record<'_>,
        outcome: Option<Uncommitted>,
        printed: &mut Printed,
    ) {
        let offset = record.offset.0;
        let record = self.decoders.decode(record);
        // A search may miss a record because of its doubt, so the note comes before the search.
        self.decoders.note_doubts(&record, &mut printed.doubts);
        printed.undecoded += u64::from(record.is_value_undecoded());
        if let Some(error) = record.value_error() {
            printed.decode_error.get_or_insert_with(|| error.to_string());
        }
        if !self.search.wants(page.partition, &record) {
            return;
        }
        if matches!(self.shape.format, Format::Text) {
            self.decoders.note_message(&record, &mut printed.doubts);
        }
        self.shape.write(&page.topic, page.partition, &record, outcome, &mut self.buffer);
        if let Some(outcome) = outcome {
            printed.uncommitted.get_or_insert((offset, outcome));
        }
        printed.records += 1;
        self.left -= 1;
        // The rest of the page is not written, so a group must not commit it.
        if self.left == 0 {
            printed.next = offset + 1;
        }
    }

    fn flush(&mut self, printed: &mut Printed) -> Result<(), PrintError> {
        let mut stdout = io::stdout().lock();
        let written = stdout.write_all(&self.buffer).and_then(|()| stdout.flush());
        printed.bytes += self.buffer.len() as u64;
        self.buffer.clear();
        written.map_err(PrintError::Output)
    }
}
