//! `walrusctl consume`.

mod worker;

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _},
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use tokio::{
    signal::unix::{SignalKind, signal},
    sync::mpsc,
    time::{Instant, interval, sleep_until},
};
use walrus_admin_api::{finding::count, printable};
use walrus_admin_client::Client;
use walrus_kafka_client::{At, Client as Kafka, Filter, Page, Reader};

use super::kafka::connect;
use crate::{
    cli::{Consume, Format, Isolation, Start},
    failure::{Exit, Failure},
    lines::{Decoders, NewestOffsets, PrintError, Printed, Printer, Search, Shape},
    out::Console,
    progress::Progress,
    tally::{Tally, records},
};

/// How often the offsets of a group are committed.
const COMMIT_EVERY: Duration = Duration::from_secs(5);
/// How long an interrupted command waits for the reader of its output.
const GRACE: Duration = Duration::from_secs(2);

/// How often a search says how far it is.
const PROGRESS_EVERY: Duration = Duration::from_secs(3);

/// The next offset of each partition.
type Offsets = BTreeMap<i32, i64>;

/// Shows the records of a topic.
///
/// # Errors
/// The records cannot be read, or standard output is closed.
pub(super) async fn run(
    mut what: Consume,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    if let Some((topic, index)) = what.topic.rsplit_once('/') {
        what.partitions.extend(index.parse::<i32>());
        what.topic = topic.to_owned();
    }
    if what.latest {
        what.isolation = Isolation::Committed;
    }
    let kafka = connect(client, &what.bootstrap).await?;
    let decoders = decoders(client, &what)?;
    let shape = shape(&what, console);
    if let Some(group) = &what.queue {
        return Box::pin(worker::run(&kafka, group, &what, shape, decoders, console)).await;
    }
    let partitions = partitions(&kafka, &what).await?;
    let ends = kafka.offsets(&what.topic, &partitions, At::End).await?;
    let readable = match what.isolation {
        Isolation::Committed => kafka.offsets(&what.topic, &partitions, At::Stable).await?,
        Isolation::Uncommitted => ends.clone(),
    };
    let mut from = start(&kafka, &what, &partitions, &readable).await?;
    if let Some(group) = &what.group {
        from.extend(committed(&kafka, group, &what.topic, &ends).await?);
        // Fails at once if the group has members, because then only they may commit.
        kafka.commit_offsets(group, &what.topic, &from).await?;
    }
    let search = search(&kafka, &what, console, &from, &readable).await?;
    let readers = readers(&kafka, &what, &search, &from, &readable);
    let total = (!search.is_for_all() && !what.follow).then(|| between(&from, &readable));
    let mut reading = Reading { next: from, committed: true, total, ..Reading::default() };
    let printer = Printer::new(shape, search, decoders, what.count);
    let shown = show(&kafka, &what, console, readers, printer, &mut reading).await;
    // After a closed pipe it is unknown which records the reader received.
    let committed = if shown.as_ref().is_err_and(|failure| failure.exit == Exit::Pipe) {
        Ok(())
    } else {
        reading.commit(&kafka, &what).await
    };
    shown?;
    committed?;
    sum_up(console, &what.topic, &reading, &readable, &ends);
    Ok(())
}

/// Raw output has the stored bytes, so it needs no decoders.
fn decoders(client: &Client, what: &Consume) -> Result<Decoders, Failure> {
    Ok(match super::schema::of_records(client, &what.bootstrap)? {
        Some(registry) if what.format != Some(Format::Raw) => {
            Decoders::new(&registry, &what.topic, what.schema_context.as_deref())
        }
        _ => Decoders::default(),
    })
}

/// Two readers that run one after the other: the first for the partition that most likely has the
/// searched key, and the second for the other partitions.
fn readers(
    kafka: &Kafka,
    what: &Consume,
    search: &Search,
    from: &Offsets,
    readable: &Offsets,
) -> [Reader; 2] {
    let until = (!what.follow).then_some(readable);
    // A reader that follows never ends, so the second one would never get its turn.
    let likely = if what.follow { None } else { search.filter.first_partition(from.len()) };
    let (first, rest): (Offsets, Offsets) =
        from.iter().partition(|(index, _)| Some(**index) == likely);
    [first, rest]
        .map(|from| Reader::new(kafka, &what.topic, &from, until, Some(what.isolation.into())))
}

fn sum_up(console: &Console, topic: &str, reading: &Reading, readable: &Offsets, ends: &Offsets) {
    if reading.undecoded > 1 {
        console.note(format_args!("{} were not decoded", records(reading.undecoded)));
    }

    if let Some((index, stable)) =
        readable.iter().find(|(index, stable)| ends.get(index) > Some(stable))
    {
        console.note(format_args!(
            "{topic}/{index}: an open transaction holds back the records from offset {stable} on; \
             walrusctl txn list shows it"
        ));
    } else if let Some(total) = reading.total {
        console.note(format_args!(
            "{} found in {} of {}",
            records(reading.records),
            reading.passed,
            count(total, "offset")
        ));
    } else if reading.records == 0 {
        console.note(format_args!(
            "{topic} has no records from there on; --follow waits for new records"
        ));
    }
}

/// For `--latest`, this reads all records a first time.
async fn search(
    kafka: &Kafka,
    what: &Consume,
    console: &Console,
    from: &Offsets,
    until: &Offsets,
) -> Result<Search, Failure> {
    let mut filter = Filter::containing(what.grep.as_deref());
    filter.key = what.key.clone();
    filter.headers = what.headers.clone();
    filter.condition = what.condition.clone();
    if !what.latest {
        return Ok(Search { filter, newest: None });
    }
    let mut reader =
        Reader::new(kafka, &what.topic, from, Some(until), Some(what.isolation.into()));
    let mut progress = Progress::new(console, "reading the keys", between(from, until));
    let mut newest = NewestOffsets::default();
    let mut next = from.clone();
    while let Some(page) = reader.next().await? {
        newest.add(&page, what.key.as_deref())?;
        if newest.is_too_large() {
            return Err(Failure::new(Exit::Refused, "--latest", "the keys take more than 1 GiB")
                .next("read one partition at a time: --partition N"));
        }
        next.insert(page.partition, page.next);
        progress.at(between(from, &next), "");
    }
    Ok(Search { filter, newest: Some(newest) })
}

/// The number of offsets.
fn between(from: &Offsets, until: &Offsets) -> u64 {
    from.iter().filter_map(|(index, from)| u64::try_from(until.get(index)? - from).ok()).sum()
}

/// Passes on the pages of one reader after the other.
async fn read(
    readers: [Reader; 2],
    to_print: mpsc::Sender<Page>,
) -> Result<(), walrus_kafka_client::Error> {
    for mut reader in readers {
        while let Some(page) = reader.next().await? {
            if to_print.send(page).await.is_err() {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// The partitions of `--partition`, or all.
async fn partitions(kafka: &Kafka, what: &Consume) -> Result<Vec<i32>, Failure> {
    let topic = kafka.topic(&what.topic).await?;
    let all: Vec<i32> = topic.partitions.iter().map(|partition| partition.index).collect();
    if let Some(missing) = what.partitions.iter().find(|index| !all.contains(index)) {
        let why = format!("{} has partitions 0 to {}", what.topic, all.len().max(1) - 1);
        return Err(Failure::new(Exit::NotFound, format_args!("no partition {missing}"), why));
    }
    Ok(if what.partitions.is_empty() { all } else { what.partitions.clone() })
}

/// The first offset to read of each partition, by `--from`.
async fn start(
    kafka: &Kafka,
    what: &Consume,
    partitions: &[i32],
    ends: &Offsets,
) -> Result<Offsets, Failure> {
    let at = match what.from {
        Start::End => return Ok(ends.clone()),
        Start::Time(at) => At::Time(at.0),
        Start::Ago(ago) => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let at = now.saturating_sub(ago).as_millis();
            At::Time(i64::try_from(at).unwrap_or(i64::MAX))
        }
        Start::Beginning | Start::Offset(_) | Start::Last(_) => At::Beginning,
    };
    let mut from = kafka.offsets(&what.topic, partitions, at).await?;
    for (index, begin) in &mut from {
        let end = ends.get(index).copied().unwrap_or(*begin);
        *begin = place(what.from, *begin, end);
    }
    Ok(from)
}

/// Limits the start to the stored offsets.
fn place(start: Start, begin: i64, end: i64) -> i64 {
    match start {
        Start::Offset(offset) => offset.clamp(begin, end.max(begin)),
        Start::Last(count) => end.saturating_sub(count).max(begin),
        Start::Beginning | Start::End | Start::Time(_) | Start::Ago(_) => begin,
    }
}

/// Committed offsets of the group, for the partitions to read.
async fn committed(
    kafka: &Kafka,
    group: &str,
    topic: &str,
    ends: &Offsets,
) -> Result<Offsets, Failure> {
    let mut offsets = Offsets::new();
    for committed in kafka.group_offsets(group).await? {
        if committed.topic != topic {
            continue;
        }
        let Some(end) = ends.get(&committed.partition) else { continue };
        if committed.offset > *end {
            let why = format!(
                "group {group} has committed offset {} of {topic}/{}, which ends at {end}: was the \
                 topic deleted and created again?",
                committed.offset, committed.partition
            );
            return Err(Failure::new(Exit::Refused, "nothing was read", why)
                .next(format!("walrusctl group reset {group} --topic {topic} --to earliest")));
        }
        offsets.insert(committed.partition, committed.offset);
    }
    Ok(offsets)
}

/// Progress of the output.
#[derive(Default)]
struct Reading {
    /// Values that name a schema and are not decoded.
    undecoded: u64,
    /// Why the first value without a doubt is not decoded, once a note has said it.
    decode_error: Option<String>,
    records: u64,
    bytes: u64,
    /// The next offset of each partition.
    next: Offsets,
    /// Whether the group has committed these offsets.
    committed: bool,
    /// Whether a note has named an uncommitted record.
    has_warned: bool,
    /// Offsets that were read, and for a search how many there are.
    passed: u64,
    total: Option<u64>,
}

impl Reading {
    fn add(&mut self, console: &Console, topic: &str, printed: &Printed) {
        let Printed { partition, next, records, bytes, deleted, uncommitted, .. } = *printed;
        if self.decode_error.is_none()
            && let Some(why) = &printed.decode_error
        {
            console.note(format_args!("{topic}/{partition}: {}", printable(why)));
            self.decode_error = Some(why.clone());
        }
        for doubt in &printed.doubts {
            console.note(format_args!("{topic}/{partition}: {}", printable(doubt)));
        }
        self.undecoded += printed.undecoded;
        if !self.has_warned
            && let Some((offset, outcome)) = uncommitted
        {
            self.has_warned = true;
            console.note(format_args!(
                "{topic}/{partition}: offset {offset} belongs to an {} transaction; --isolation \
                 read_committed leaves such records out, --format json marks each",
                outcome.name()
            ));
        }
        if deleted > 0 {
            console.note(format_args!(
                "{topic}/{partition}: {} deleted before being read",
                count(deleted, "offset")
            ));
        }
        self.records += records;
        self.bytes += bytes;
        self.passed += self.next.insert(partition, next).map_or(0, |before| next.abs_diff(before));
        self.committed = false;
    }

    async fn commit(&mut self, kafka: &Kafka, what: &Consume) -> Result<(), Failure> {
        if !self.committed
            && let Some(group) = &what.group
        {
            kafka.commit_offsets(group, &what.topic, &self.next).await?;
            self.committed = true;
        }
        Ok(())
    }
}

/// Moves records from the reader to standard output until there are no more.
async fn show(
    kafka: &Kafka,
    what: &Consume,
    console: &Console,
    readers: [Reader; 2],
    printer: Printer,
    reading: &mut Reading,
) -> Result<(), Failure> {
    let to_terminal = io::stdout().is_terminal();
    let tally = Tally::new(console, !to_terminal && reading.total.is_none());
    let mut said = Instant::now();
    let (to_print, pages) = mpsc::channel(1);
    let (report, mut results) = mpsc::channel(1);
    let reads = tokio::spawn(read(readers, to_print));
    thread::spawn(move || printer.run(pages, &report));
    let failed = |why| Failure::new(Exit::Failed, "cannot listen for signals", why);
    let mut interrupts = signal(SignalKind::interrupt()).map_err(failed)?;
    let mut commits = interval(COMMIT_EVERY);
    let mut until = None;
    let interrupted = |count: u64| {
        Failure::new(Exit::Interrupted, "interrupted", format_args!("{} read", records(count)))
    };
    loop {
        tokio::select! {
            printed = results.recv() => match printed {
                Some(printed) => reading.add(console, &what.topic, &printed.map_err(not_printed)?),
                None => break,
            },
            _ = interrupts.recv() => {
                if until.is_some() {
                    return Err(interrupted(reading.records));
                }
                // Records that were read are still written.
                reads.abort();
                until = Some(Instant::now() + GRACE);
            }
            () = sleep_until(until.unwrap_or_else(Instant::now)), if until.is_some() => break,
            _ = commits.tick() => reading.commit(kafka, what).await?,
        }
        tally.at(reading.records, reading.bytes);
        // Lines and not a bar, because the records may go to the same terminal.
        if let Some(total) = reading.total
            && said.elapsed() >= PROGRESS_EVERY
        {
            said = Instant::now();
            console
                .note(format_args!("searched {} of {total} offsets; Ctrl-C stops", reading.passed));
        }
    }
    if until.is_some() {
        return Err(interrupted(reading.records));
    }
    if what.count.is_some_and(|count| reading.records >= count) {
        reads.abort();
        return Ok(());
    }
    // Every page is written; only the reader can still have an error.
    if let Ok(Err(why)) = reads.await {
        return Err(why.into());
    }
    Ok(())
}

fn shape(what: &Consume, console: &Console) -> Shape {
    let default = if console.is_json() { Format::Json } else { Format::Text };
    Shape {
        format: what.format.unwrap_or(default).into(),
        separator: what.key_separator.clone(),
        escapes: what.exec.is_none() && io::stdout().is_terminal(),
    }
}

fn not_printed(why: PrintError) -> Failure {
    match why {
        PrintError::Output(why) => {
            let closed = why.kind() == io::ErrorKind::BrokenPipe;
            let exit = if closed { Exit::Pipe } else { Exit::Failed };
            Failure::new(exit, "cannot write to standard output", why)
        }
        PrintError::Records(why) => why.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_begins_between_the_first_offset_and_the_end() {
        for (start, expected) in [
            (Start::Beginning, 10),
            (Start::Offset(5), 10),
            (Start::Offset(15), 15),
            (Start::Offset(99), 20),
            (Start::Last(3), 17),
            (Start::Last(99), 10),
        ] {
            assert_eq!(place(start, 10, 20), expected, "{start:?}");
        }
    }
}
