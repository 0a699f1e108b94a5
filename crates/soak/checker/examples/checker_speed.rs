//! How fast the checker is, and how much memory it takes: makes a history and checks it.
//!
//! ```sh
//! cargo run --release -p walrus-checker --example checker_speed -- 10000000 1
//! ```
//!
//! The first number is that of records. Each is acknowledged, read by a consumer, and read again when the
//! run is over. The second is how many share a line.
#![expect(clippy::print_stdout, reason = "it is a program")]

use std::{
    env,
    error::Error,
    fs::{self, File},
    io::{self, BufReader, BufWriter, Write},
    time::Instant,
};

use walrus_checker::check::{Limits, check};

const WRITERS: u64 = 8;
const PARTITIONS: u64 = 12;

fn main() -> Result<(), Box<dyn Error>> {
    let mut numbers = env::args().skip(1).map(|given| given.parse::<u64>());
    let records = numbers.next().transpose()?.unwrap_or(1_000_000);
    let span = numbers.next().transpose()?.unwrap_or(1).max(1);
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("history.jsonl");
    write(BufWriter::new(File::create(&path)?), records, span)?;
    let mib = fs::metadata(&path)?.len() >> 20;

    let began = Instant::now();
    let file = BufReader::with_capacity(256 << 10, File::open(&path)?);
    let verdict = check([("history".to_owned(), file)], &Limits::default())?;
    let took = began.elapsed();
    assert!(verdict.is_clean() && verdict.seen.acked == records, "{verdict:?}");
    let rate = u128::from(records) * 1_000 / took.as_millis().max(1);
    let status = fs::read_to_string("/proc/self/status")?;
    let peak = status.lines().find(|line| line.starts_with("VmHWM")).unwrap_or_default();
    println!("{records} records, {mib} MiB: {took:.1?}, {rate} records/s, {peak}");
    Ok(())
}

/// Writers take turns in each partition, so no line continues the one before it.
fn write(mut file: impl Write, records: u64, span: u64) -> io::Result<()> {
    for id in 0..WRITERS {
        let rest = r#""workload":"w","topic":"t","promise":"once""#;
        writeln!(file, r#"{{"writer":{{"t":0,"id":{id},{rest}}}}}"#)?;
    }
    for (id, last) in [(1, false), (2, true)] {
        let rest = format!(r#""workload":"r","topic":"t","last":{last}"#);
        writeln!(file, r#"{{"reader":{{"t":0,"id":{id},{rest}}}}}"#)?;
    }
    for p in 0..PARTITIONS {
        writeln!(file, r#"{{"starts":{{"t":0,"r":1,"p":{p},"o":0}}}}"#)?;
    }
    let lines = records.div_ceil(span);
    let fields_of = |line: u64| {
        let turn = line / PARTITIONS;
        let p = line % PARTITIONS;
        let w = turn % WRITERS;
        let s = turn / WRITERS * span;
        let o = turn * span;
        let n = span.min(records - line * span);
        format!(r#""w":{w},"p":{p},"s":{s},"n":{n},"o":{o}"#)
    };
    for line in 0..lines {
        let t = line * span * 10;
        let fields = fields_of(line);
        writeln!(file, r#"{{"acked":{{"t":{t},{fields}}}}}"#)?;
        writeln!(file, r#"{{"read":{{"t":{t},"r":1,{fields}}}}}"#)?;
    }
    let t = records * 10;
    for p in 0..PARTITIONS {
        writeln!(file, r#"{{"bounds":{{"t":{t},"r":2,"p":{p},"start":0,"end":0}}}}"#)?;
        writeln!(file, r#"{{"starts":{{"t":{t},"r":2,"p":{p},"o":0}}}}"#)?;
    }
    for line in 0..lines {
        writeln!(file, r#"{{"read":{{"t":{t},"r":2,{}}}}}"#, fields_of(line))?;
    }
    file.flush()
}
