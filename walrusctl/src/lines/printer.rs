//! Writes records to standard output, on a thread of its own, because the pipe may block.

use std::io::{self, Write as _};

use tokio::sync::mpsc;
use walrus_kafka_client::{Page, Uncommitted};
use walrus_schema_client::Decoder;

use super::{search::Search, shape::Parts, shape::Shape};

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
#[derive(Debug)]
pub(crate) struct Printed {
    /// The partition of the page.
    pub partition: i32,
    /// The offset after the last record that was written.
    pub next: i64,
    /// The number of records.
    pub records: u64,
    /// The number of bytes that were written to standard output.
    pub bytes: u64,
    /// Number of offsets before these records that retention deleted.
    pub deleted: i64,
    /// The offset of the first uncommitted record that was written.
    pub uncommitted: Option<(i64, Uncommitted)>,
    /// Values that name a schema and are not decoded: their number, and why the first is not.
    pub undecoded: Option<(u64, String)>,
}

/// Writes records until `count` are written or `pages` is closed.
pub(crate) fn print(
    shape: &Shape,
    search: &Search,
    mut decoders: Option<[Decoder; 2]>,
    count: Option<u64>,
    mut pages: mpsc::Receiver<Page>,
    results: &mpsc::Sender<Result<Printed, PrintError>>,
) {
    let mut left = count.unwrap_or(u64::MAX);
    let mut out = Vec::with_capacity(WRITE_BYTES);
    while let Some(page) = pages.blocking_recv().filter(|_| left > 0) {
        let printed = print_page(shape, search, &mut decoders, &page, &mut left, &mut out);
        let failed = printed.is_err();
        if results.blocking_send(printed).is_err() || failed || left == 0 {
            return;
        }
    }
}

fn print_page(
    shape: &Shape,
    search: &Search,
    decoders: &mut Option<[Decoder; 2]>,
    page: &Page,
    left: &mut u64,
    out: &mut Vec<u8>,
) -> Result<Printed, PrintError> {
    let partition = page.partition;
    let deleted = page.deleted;
    let mut printed = Printed {
        partition,
        next: page.next,
        records: 0,
        bytes: 0,
        deleted,
        uncommitted: None,
        undecoded: None,
    };
    let mut written = Ok(());
    let visited = page.visit(|record, outcome| {
        let parts = decoders
            .as_mut()
            .map_or_else(Parts::default, |both| Parts(both.each_mut().map(|it| it.decode(record))));
        if let Some(Err(why)) = &parts.0[1] {
            printed
                .undecoded
                .get_or_insert_with(|| {
                    (0, format!("offset {} is not decoded: {why}", record.offset))
                })
                .0 += 1;
        }
        if !search.wants(partition, record, &parts) {
            return true;
        }
        shape.write(&page.topic, partition, (record, &parts), outcome, out);
        printed.uncommitted = printed.uncommitted.or(outcome.map(|it| (record.offset.0, it)));
        printed.records += 1;
        *left -= 1;
        if *left == 0 {
            printed.next = record.offset.0 + 1;
        }
        if out.len() >= WRITE_BYTES {
            written = write(out, &mut printed.bytes);
        }
        *left > 0 && written.is_ok()
    });
    // Records before a damaged batch are valid.
    written.and_then(|()| write(out, &mut printed.bytes))?;
    visited.map_err(PrintError::Records)?;
    Ok(printed)
}

fn write(out: &mut Vec<u8>, bytes: &mut u64) -> Result<(), PrintError> {
    let mut stdout = io::stdout().lock();
    let written = stdout.write_all(out).and_then(|()| stdout.flush());
    *bytes += u64::try_from(out.len()).unwrap_or(0);
    out.clear();
    written.map_err(PrintError::Output)
}
