//! Writes the history file of a run. Each client has its own buffer ([`Book`]), and one thread
//! writes all buffers to the file, ordered by time.
//!
//! It does that every 100 ms, so a process that is killed loses no more than that.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context as _, Result};
use walrus_checker::entry::{Entry, Span};

use super::clock::RunClock;

const WRITE_EVERY: Duration = Duration::from_millis(100);
/// Longest time that one line covers.
const SPAN_US_MAX: u64 = 100_000;
/// Most lines in a client's buffer. When it is full, the client waits.
const LINES_MAX: usize = 1 << 17;

/// All buffers of a run.
#[derive(Debug)]
pub(super) struct Journal {
    clock: RunClock,
    books: Mutex<Vec<Arc<Book>>>,
    ended: AtomicBool,
}

/// The thread that writes the file.
#[derive(Debug)]
pub(super) struct Writing {
    journal: Arc<Journal>,
    thread: JoinHandle<Result<()>>,
}

impl Journal {
    /// Starts the thread that appends to `path`.
    pub(super) fn appending_to(path: &Path, clock: RunClock) -> Result<(Arc<Self>, Writing)> {
        let name = || format!("cannot write the history to {}", path.display());
        let mut file = open_whole(path).with_context(name)?;
        let journal =
            Arc::new(Self { clock, books: Mutex::default(), ended: AtomicBool::new(false) });
        let ours = Arc::clone(&journal);
        let place = name();
        let thread = thread::Builder::new()
            .name("history".to_owned())
            .spawn(move || ours.write_to(&mut file).context(place))
            .context("cannot start a thread for the history")?;
        Ok((Arc::clone(&journal), Writing { journal, thread }))
    }

    /// A new buffer for one client.
    pub(super) fn book(&self) -> Arc<Book> {
        let book =
            Arc::new(Book { clock: self.clock, page: Mutex::default(), room: Condvar::new() });
        self.books().push(Arc::clone(&book));
        book
    }

    fn books(&self) -> MutexGuard<'_, Vec<Arc<Book>>> {
        self.books.lock().expect("nothing panics with the books in hand")
    }

    fn write_to(&self, file: &mut File) -> Result<()> {
        let mut lines = Vec::new();
        let mut text = Vec::new();
        loop {
            let is_last = self.ended.load(Ordering::Acquire);
            let until_us = self.clock.now_us();
            self.books().retain(|book| {
                // Check this before reading the buffer: a client that is gone adds nothing to it.
                let is_used = Arc::strong_count(book) > 1;
                book.move_to(&mut lines);
                is_used
            });
            lines.sort_by_key(|line| line.0);
            // Keep newer lines for the next round, because buffers that were read first may have
            // older ones by then.
            let whole = if is_last {
                lines.len()
            } else {
                lines.partition_point(|line| line.0 <= until_us)
            };
            text.clear();
            for (_, entry) in lines.drain(..whole) {
                serde_json::to_writer(&mut text, &entry)?;
                text.push(b'\n');
            }
            file.write_all(&text)?;
            if is_last {
                return Ok(());
            }
            thread::park_timeout(WRITE_EVERY);
        }
    }
}

impl Writing {
    /// Whether the thread has ended, because the file could not be written.
    pub(super) fn is_broken(&self) -> bool {
        self.thread.is_finished()
    }

    /// Writes the remaining lines and ends the thread.
    pub(super) fn finish(self) -> Result<()> {
        self.journal.ended.store(true, Ordering::Release);
        self.thread.thread().unpark();
        match self.thread.join() {
            Ok(written) => written,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

/// Opens a file for appending and removes an incomplete last line, which a killed process leaves
/// behind.
fn open_whole(path: &Path) -> Result<File> {
    let mut file = OpenOptions::new().create(true).read(true).append(true).open(path)?;
    let mut end = file.seek(SeekFrom::End(0))?;
    let mut part = [0; 4096];
    while end > 0 {
        let length = end.min(4096);
        let part = &mut part[..usize::try_from(length)?];
        file.seek(SeekFrom::Start(end - length))?;
        file.read_exact(part)?;
        if let Some(at) = part.iter().rposition(|&byte| byte == b'\n') {
            end = end - length + u64::try_from(at)? + 1;
            break;
        }
        end -= length;
    }
    if end < file.metadata()?.len() {
        file.set_len(end)?;
    }
    Ok(file)
}

/// The buffer of one client, with lines that are not in the file yet.
#[derive(Debug)]
pub(super) struct Book {
    clock: RunClock,
    page: Mutex<Page>,
    room: Condvar,
}

#[derive(Debug, Default)]
struct Page {
    lines: Vec<(u64, Entry)>,
    /// Index of the last line of each partition, and the time of its first record.
    last: BTreeMap<i32, (usize, u64)>,
}

impl Book {
    fn page(&self) -> MutexGuard<'_, Page> {
        self.page.lock().expect("nothing panics with the page in hand")
    }

    /// Adds a line that belongs to no partition.
    pub(super) fn note(&self, entry: impl FnOnce(u64) -> Entry) {
        let mut page = self.page();
        let t = self.clock.now_us();
        page.lines.push((t, entry(t)));
    }

    /// Adds an event of a partition and returns its time. Consecutive records share a line.
    pub(super) fn note_in(&self, partition: i32, entry: impl FnOnce(u64) -> Entry) -> u64 {
        let mut page = self.page();
        while page.lines.len() >= LINES_MAX {
            page = self.room.wait(page).expect("nothing panics with the page in hand");
        }
        // Read the clock under the lock, so that the lines are ordered by time.
        let t = self.clock.now_us();
        let entry = entry(t);
        let Page { lines, last } = &mut *page;
        if let Some(&(at, first)) = last.get(&partition)
            && t - first <= SPAN_US_MAX
            && grow(&mut lines[at].1, &entry)
        {
            lines[at].0 = t;
        } else {
            last.insert(partition, (lines.len(), t));
            lines.push((t, entry));
        }
        t
    }

    fn move_to(&self, lines: &mut Vec<(u64, Entry)>) {
        let mut page = self.page();
        lines.append(&mut page.lines);
        page.last.clear();
        drop(page);
        self.room.notify_all();
    }
}

/// Adds records to the previous line if they are consecutive. Returns false if they need their own
/// line.
fn grow(last: &mut Entry, next: &Entry) -> bool {
    let (t, span, now, more) = match (last, next) {
        (Entry::Acked { t, span, o }, Entry::Acked { t: now, span: more, o: at })
            if follows(*o, span.count, *at) =>
        {
            (t, span, now, more)
        }
        (Entry::Read { t, r, span, o }, Entry::Read { t: now, r: reader, span: more, o: at })
            if r == reader && follows(*o, span.count, *at) =>
        {
            (t, span, now, more)
        }
        (Entry::Refused { t, span, why }, Entry::Refused { t: now, span: more, why: again })
        | (Entry::Unknown { t, span, why }, Entry::Unknown { t: now, span: more, why: again })
            if why == again =>
        {
            (t, span, now, more)
        }
        _ => return false,
    };
    let next_one = Span { seq: span.seq + span.count, count: more.count, ..*span };
    if next_one == *more {
        span.count += more.count;
        *t = *now;
    }
    next_one == *more
}

fn follows(first: Option<i64>, count: u64, next: Option<i64>) -> bool {
    first.and_then(|first| first.checked_add_unsigned(count)) == next
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(partition: i32, seq: u64, count: u64) -> Span {
        Span { writer: 7, partition, seq, count }
    }

    fn acked(span: Span, o: Option<i64>) -> Entry {
        Entry::Acked { t: 1, span, o }
    }

    #[test]
    fn only_records_that_follow_each_other_share_a_line() {
        let unknown = |span, why: &str| Entry::Unknown { t: 1, span, why: why.to_owned() };
        let read = |r, seq, o| Entry::Read { t: 1, r, span: span(0, seq, 1), o: Some(o) };
        let other = Span { writer: 8, ..span(0, 6, 1) };
        let cases = [
            (acked(span(0, 4, 2), Some(9)), acked(span(0, 6, 1), Some(11)), true),
            (acked(span(0, 4, 2), None), acked(span(0, 6, 1), None), true),
            (acked(span(0, 4, 2), Some(9)), acked(span(0, 6, 1), Some(12)), false),
            (acked(span(0, 4, 2), Some(9)), acked(span(0, 6, 1), None), false),
            (acked(span(0, 4, 2), Some(9)), acked(span(0, 7, 1), Some(11)), false),
            (acked(span(0, 4, 2), Some(9)), acked(other, Some(11)), false),
            (unknown(span(0, 4, 2), "late"), unknown(span(0, 6, 1), "late"), true),
            (unknown(span(0, 4, 2), "late"), unknown(span(0, 6, 1), "lost"), false),
            (read(1, 5, 0), read(1, 6, 1), true),
            (read(1, 5, 0), read(2, 6, 1), false),
        ];
        for (mut last, next, shared) in cases {
            let before = last.clone();
            assert_eq!(grow(&mut last, &next), shared, "{before:?}, {next:?}");
            assert_eq!(last != before, shared, "{before:?}, {next:?}");
        }
    }

    #[test]
    fn a_file_has_the_events_of_all_clients_by_time() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("history.jsonl");
        std::fs::write(&path, "{}\n{\"acked\":{\"t\"").expect("an incomplete file");
        let clock = RunClock::new(None).expect("the run begins now");
        let (journal, writing) = Journal::appending_to(&path, clock).expect("it opens");
        let books = [journal.book(), journal.book()];
        for seq in 0..500 {
            for (partition, book) in (0..).zip(&books) {
                let o = i64::try_from(seq).ok();
                book.note_in(partition, |t| Entry::Acked { t, span: span(partition, seq, 1), o });
            }
        }
        writing.finish().expect("it writes");
        let text = std::fs::read_to_string(&path).expect("it is there");
        let mut lines = text.lines();
        assert_eq!(lines.next(), Some("{}"), "{text}");
        let mut before = 0;
        let mut seen = [0; 2];
        for line in lines {
            let Ok(Entry::Acked { t, span, .. }) = serde_json::from_str(line) else {
                panic!("{line}");
            };
            assert!(t >= before, "{line}");
            before = t;
            let next = &mut seen[usize::try_from(span.partition).expect("0 or 1")];
            assert_eq!(span.seq, *next, "{line}");
            *next += span.count;
        }
        assert_eq!(seen, [500; 2]);
    }
}
