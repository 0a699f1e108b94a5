//! `walrusctl consume --queue`.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
    sync::{Arc, Mutex},
};

use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch,
    task::spawn_blocking,
    time::sleep,
};
use walrus_kafka_client::{Client, Delivered, Verdict, Worker};
use walrus_schema_client::Decoder;

use super::not_printed;
use crate::{
    cli::Consume,
    failure::{Exit, Failure},
    lines::{Parts, PrintError, Shape},
    out::Console,
};

/// Of one fetch, unless a command runs for each.
const RECORDS_MAX: i32 = 500;
/// `EX_DATAERR` of sysexits.
const REJECTS: i32 = 65;

type Form = (Shape, Option<[Decoder; 2]>);

/// What has become of delivered offsets.
struct Handled {
    verdict: Verdict,
    records: u64,
    notes: Vec<String>,
}

pub(super) async fn run(
    kafka: &Client,
    group: &str,
    what: &Consume,
    form: Form,
    console: &Console,
) -> Result<(), Failure> {
    if !what.partitions.is_empty() {
        return Err(Failure::new(Exit::Usage, "--queue", "the group assigns the partitions")
            .next("name only the topic"));
    }
    let listen = |kind| {
        signal(kind).map_err(|why| Failure::new(Exit::Failed, "cannot listen for signals", why))
    };
    let mut interrupts = listen(SignalKind::interrupt())?;
    let mut ends = listen(SignalKind::terminate())?;
    let mut worker = Worker::join(kafka, group, &what.topic).await?;
    let (stop, stops) = watch::channel(false);
    let signals = async {
        loop {
            tokio::select! { _ = interrupts.recv() => {}, _ = ends.recv() => {} }
            if stop.send_replace(true) {
                return Err(Failure::new(
                    Exit::Interrupted,
                    "interrupted",
                    "held records are released",
                ));
            }
            console.note("finishing the records at hand; another Ctrl-C releases them");
        }
    };
    let done = tokio::select! { done = work(&mut worker, what, form, &stops, console) => done, done = signals => done };
    if let (Err(why), Ok(_)) = (worker.leave().await, &done) {
        console.note(format_args!("the member stays listed until its session ends: {why}"));
    }
    if done? == 0 && !what.follow {
        console.note("no record is available; a new group starts at the end unless share.auto.offset.reset is set, and --follow waits");
    }
    Ok(())
}

/// Returns the number of deliveries.
async fn work(
    worker: &mut Worker,
    what: &Consume,
    form: Form,
    stops: &watch::Receiver<bool>,
    console: &Console,
) -> Result<u64, Failure> {
    let mut count = 0;
    let most = what.count.unwrap_or(u64::MAX);
    let form = Arc::new(Mutex::new(form));
    while count < most && !*stops.borrow() {
        let wanted = if what.exec.is_some() {
            1
        } else {
            (most - count).try_into().unwrap_or(i32::MAX).min(RECORDS_MAX)
        };
        let all = worker.fetch(wanted).await?;
        if all.is_empty() && !what.follow {
            break;
        }
        for one in all {
            let note = |what: &str| {
                console.note(format_args!(
                    "{}/{}, offset {}, attempt {}: {}",
                    one.page.topic,
                    one.page.partition,
                    one.offsets.start,
                    one.count,
                    walrus_admin_api::printable(what)
                ));
            };
            let form = Arc::clone(&form);
            let its = one.clone();
            let command = what.exec.clone();
            let mut handling = spawn_blocking(move || {
                handle(
                    &mut form.lock().expect("a panic ends the command"),
                    &its,
                    command.as_deref(),
                )
            });
            let handled = loop {
                tokio::select! {
                    done = &mut handling => break done.map_err(|why| Failure::new(Exit::Failed, "internal error", why))??,
                    () = sleep(one.lock / 3) => {}
                }
                if let Err(why) = worker.acknowledge(&one, Verdict::Renew).await {
                    note(&format!("the lock was not renewed: {why}"));
                }
            };
            count += handled.records;
            for it in &handled.notes {
                note(it);
            }
            if let Err(why) = worker.acknowledge(&one, handled.verdict).await {
                note(&format!("it may be delivered again: {why}"));
            }
        }
    }
    Ok(count)
}

fn handle(
    (shape, decoders): &mut Form,
    one: &Delivered,
    command: Option<&str>,
) -> Result<Handled, Failure> {
    let page = &one.page;
    let mut text = Vec::new();
    let mut records = 0;
    let mut notes = Vec::new();
    page.visit(|record, _| {
        let parts = decoders
            .as_mut()
            .map_or_else(Parts::default, |both| Parts(both.each_mut().map(|it| it.decode(record))));
        if let (Some(Err(why)), true) = (&parts.0[1], notes.is_empty()) {
            notes.push(format!("offset {} is not decoded: {why}", record.offset));
        }
        shape.write(&page.topic, page.partition, (record, &parts), None, &mut text);
        records += 1;
        true
    })?;
    let verdict = match command {
        _ if records == 0 => Verdict::Gap,
        None => {
            io::stdout()
                .write_all(&text)
                .and_then(|()| io::stdout().flush())
                .map_err(|why| not_printed(PrintError::Output(why)))?;
            Verdict::Accept
        }
        Some(command) => execute(command, one, &text, &mut notes)
            .map_err(|why| Failure::new(Exit::Failed, "cannot run the command of --exec", why))?,
    };
    Ok(Handled { verdict, records, notes })
}

fn execute(
    command: &str,
    one: &Delivered,
    input: &[u8],
    notes: &mut Vec<String>,
) -> io::Result<Verdict> {
    let mut child = Command::new("sh")
        .args(["-c", command])
        .env("RECORD_TOPIC", &one.page.topic)
        .env("RECORD_PARTITION", one.page.partition.to_string())
        .env("RECORD_OFFSET", one.offsets.start.to_string())
        .env("RECORD_ATTEMPT", one.count.to_string())
        .stdin(Stdio::piped())
        .spawn()?;
    // A command need not read its input.
    drop(child.stdin.take().map(|mut it| it.write_all(input)));
    let status = child.wait()?;
    let (verdict, what) = match status.code() {
        Some(0) => return Ok(Verdict::Accept),
        // A typing error must not use up the attempts of every record.
        Some(126 | 127) => return Err(io::Error::other(format!("the shell ended with {status}"))),
        Some(REJECTS) => (Verdict::Reject, "rejected"),
        _ => (Verdict::Release, "released"),
    };
    notes.push(format!("{what} after {status}"));
    Ok(verdict)
}
