//! `walrusctl consume --queue`: takes records as a member of a share group.
//!
//! Each delivery is written to standard output, or passed to the command of `--exec`, and is
//! acknowledged only afterwards. So a record is delivered again if this program ends before that.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
    sync::{Arc, Mutex},
};

use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::watch,
    task::spawn_blocking,
    time::sleep,
};
use walrus_admin_api::printable;
use walrus_kafka_client::{AcknowledgeType, Client as Kafka, Delivered, Worker};

use super::not_printed;
use crate::{
    cli::Consume,
    failure::{Exit, Failure},
    lines::{Decoders, PrintError, Shape},
    out::Console,
};

/// The most records of one fetch.
const RECORDS_MAX: i32 = 500;
/// The exit status with which a command rejects its record: `EX_DATAERR` of sysexits.
const EXIT_REJECT: i32 = 65;
/// The exit statuses of a shell that cannot run a command.
const EXIT_NOT_EXECUTABLE: i32 = 126;
const EXIT_NOT_FOUND: i32 = 127;

pub(super) async fn run(
    kafka: &Kafka,
    group: &str,
    args: &Consume,
    shape: Shape,
    decoders: Decoders,
    console: &Console,
) -> Result<(), Failure> {
    if !args.partitions.is_empty() {
        let failure = Failure::new(Exit::Usage, "--queue", "the group assigns the partitions");
        return Err(failure.next("name only the topic"));
    }
    let mut signals = Signals::listen()?;
    let mut worker = Worker::join(kafka, group, &args.topic).await?;
    let handler = Arc::new(Mutex::new(Handler { shape, decoders, command: args.exec.clone() }));
    let (stop, should_stop) = watch::channel(false);
    let result = tokio::select! {
        result = work(&mut worker, args, &handler, &should_stop, console) => result,
        failure = signals.stop_then_interrupt(&stop, console) => Err(failure),
    };
    // The member leaves after a failure too, because that releases the records that it holds.
    let left = worker.leave().await;
    let records = result?;
    if let Err(why) = left {
        console.note(format_args!("the member stays listed until its session ends: {why}"));
    }
    if records == 0 && !args.follow {
        console.note(
            "no record is available; a new group starts at the end unless share.auto.offset.reset \
             is set, and --follow waits",
        );
    }
    Ok(())
}

/// SIGINT and SIGTERM, which mean the same here.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    fn listen() -> Result<Self, Failure> {
        let failed = |why| Failure::new(Exit::Failed, "cannot listen for signals", why);
        let interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        let terminate = signal(SignalKind::terminate()).map_err(failed)?;
        Ok(Self { interrupt, terminate })
    }

    /// Sets `stop` at the first signal, and returns at the second one.
    async fn stop_then_interrupt(
        &mut self,
        stop: &watch::Sender<bool>,
        console: &Console,
    ) -> Failure {
        self.next().await;
        stop.send_replace(true);
        console.note("finishing the records at hand; another Ctrl-C releases them");
        self.next().await;
        Failure::new(Exit::Interrupted, "interrupted", "held records are released")
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// Fetches, handles and acknowledges records. Returns how many it has handled.
async fn work(
    worker: &mut Worker,
    args: &Consume,
    handler: &Arc<Mutex<Handler>>,
    should_stop: &watch::Receiver<bool>,
    console: &Console,
) -> Result<u64, Failure> {
    let records_max = args.count.unwrap_or(u64::MAX);
    let mut records = 0;
    while records < records_max && !*should_stop.borrow() {
        let left = i32::try_from(records_max - records).unwrap_or(i32::MAX);
        // A command may take long, and the locks of further records would run out meanwhile.
        let wanted = if args.exec.is_some() { 1 } else { left.min(RECORDS_MAX) };
        let deliveries = worker.fetch(wanted).await?;
        if deliveries.is_empty() && !args.follow {
            break;
        }
        for delivery in &deliveries {
            let outcome = handle_with_lock(worker, handler, delivery, console).await?;
            records += outcome.records;
            for text in &outcome.notes {
                note(console, delivery, text);
            }
            if let Err(why) = worker.acknowledge(delivery, outcome.verdict).await {
                note(console, delivery, &format!("it may be delivered again: {why}"));
            }
        }
    }
    Ok(records)
}

/// Handles a delivery on another thread, because that may block, and renews its lock meanwhile.
async fn handle_with_lock(
    worker: &mut Worker,
    handler: &Arc<Mutex<Handler>>,
    delivery: &Delivered,
    console: &Console,
) -> Result<Outcome, Failure> {
    let mut handling = {
        let handler = Arc::clone(handler);
        let delivery = delivery.clone();
        spawn_blocking(move || handler.lock().expect("a panic ends the command").handle(&delivery))
    };
    // With three renewals in the time of a lock, one of them may fail without harm.
    let renew_every = delivery.lock / 3;
    loop {
        tokio::select! {
            joined = &mut handling => {
                return joined.map_err(|why| Failure::new(Exit::Failed, "internal error", why))?;
            }
            () = sleep(renew_every) => {}
        }
        if let Err(why) = worker.acknowledge(delivery, AcknowledgeType::Renew).await {
            note(console, delivery, &format!("the lock was not renewed: {why}"));
        }
    }
}

fn note(console: &Console, delivery: &Delivered, text: &str) {
    console.note(format_args!(
        "{}/{}, offset {}, attempt {}: {}",
        delivery.page.topic,
        delivery.page.partition,
        delivery.offsets.start,
        delivery.count,
        printable(text)
    ));
}

/// Formats the records of deliveries and passes them on.
struct Handler {
    shape: Shape,
    decoders: Decoders,
    /// The command of `--exec`. Without one, the records go to standard output.
    command: Option<String>,
}

/// What has become of a delivery.
struct Outcome {
    verdict: AcknowledgeType,
    records: u64,
    /// For the user.
    notes: Vec<String>,
}

impl Handler {
    fn handle(&mut self, delivery: &Delivered) -> Result<Outcome, Failure> {
        let page = &delivery.page;
        let mut text = Vec::new();
        let mut records = 0;
        let mut notes = Vec::new();
        page.visit(|record, _| {
            let record = self.decoders.decode(record);
            // One note is enough, because the records of a delivery usually fail for one reason.
            if notes.is_empty()
                && let Some(error) = record.value_error()
            {
                notes.push(error.to_string());
            }
            self.decoders.note_doubts(&record, &mut notes);
            self.shape.write(&page.topic, page.partition, &record, None, &mut text);
            records += 1;
            true
        })?;
        // Compaction may have removed all records at the delivered offsets.
        if records == 0 {
            return Ok(Outcome { verdict: AcknowledgeType::Gap, records, notes });
        }
        let verdict = match &self.command {
            Some(command) => execute(command, delivery, &text, &mut notes).map_err(|why| {
                Failure::new(Exit::Failed, "cannot run the command of --exec", why)
            })?,
            None => {
                print(&text).map_err(|why| not_printed(PrintError::Output(why)))?;
                AcknowledgeType::Accept
            }
        };
        Ok(Outcome { verdict, records, notes })
    }
}

fn print(text: &[u8]) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(text)?;
    stdout.flush()
}

/// Runs `command` with `input`. Its exit status decides the verdict, and a failure adds a note.
fn execute(
    command: &str,
    delivery: &Delivered,
    input: &[u8],
    notes: &mut Vec<String>,
) -> io::Result<AcknowledgeType> {
    let mut child = Command::new("sh")
        .args(["-c", command])
        .env("RECORD_TOPIC", &delivery.page.topic)
        .env("RECORD_PARTITION", delivery.page.partition.to_string())
        .env("RECORD_OFFSET", delivery.offsets.start.to_string())
        .env("RECORD_ATTEMPT", delivery.count.to_string())
        .stdin(Stdio::piped())
        .spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        // A command need not read its input, so a closed pipe is no error.
        drop(stdin.write_all(input));
    }
    let status = child.wait()?;
    let ending = match status.code() {
        Some(code) => format!("exited with status {code}"),
        None => format!("was ended by {status}"),
    };
    match status.code() {
        Some(0) => Ok(AcknowledgeType::Accept),
        // A typing mistake in the command must not use up the attempts of every record.
        Some(EXIT_NOT_EXECUTABLE | EXIT_NOT_FOUND) => {
            Err(io::Error::other(format!("the shell {ending}")))
        }
        Some(EXIT_REJECT) => {
            notes.push(format!("rejected, because the command {ending}"));
            Ok(AcknowledgeType::Reject)
        }
        _ => {
            notes.push(format!("released, because the command {ending}"));
            Ok(AcknowledgeType::Release)
        }
    }
}
