//! Writes the directory of an invented run, and its report: for the picture in the docs, and to
//! measure how long the report of a long run takes.
//!
//! `cargo run -p walrus-report --example made_up -- DIRECTORY SECONDS [PICTURE.svg]`

use std::{
    fs::{self, File},
    io::{self, BufWriter, Write as _},
    path::Path,
    time::Instant,
};

use serde_json::{Value, json};
use walrus_playbook::{latencies::Latencies, run::RunEntry, spec::Playbook, verdict::RunVerdict};
use walrus_types::chance::Chance;

/// Faults: kind, description, observed effect, duration, and the pause of all partitions in
/// seconds.
const FAULTS: [(&str, &str, &str, u64, u64); 6] = [
    ("kill", "kill n2, the leader of orders/0", "n2 ended with signal 9", 8, 3),
    ("pause", "pause n3, the controller", "n3 is stopped", 10, 4),
    ("isolate", "isolate n1 from all others", "n1 receives nothing from n2", 12, 3),
    ("restart", "restart n2, a follower of clicks/1", "n2 ended with status 0", 3, 0),
    ("slow-disk", "flushes of n1 take 80 ms longer", "a flush of n1 took 83 ms", 9, 0),
    ("rollover", "roll all segments, 20 a second", "48 segments were sealed", 3, 0),
];

type Failure = Box<dyn std::error::Error>;

fn main() -> Result<(), Failure> {
    let mut given = std::env::args().skip(1);
    let (Some(folder), Some(seconds)) = (given.next(), given.next()) else {
        return Err("usage: made_up DIRECTORY SECONDS [PICTURE.svg]".into());
    };
    let folder = Path::new(&folder);
    let seconds = seconds.parse()?;
    fs::create_dir_all(folder)?;
    let mut log = BufWriter::new(File::create(folder.join(walrus_report::RUN_LOG))?);
    let faults = run(&mut log, seconds)?;
    log.flush()?;
    let verdict: RunVerdict = serde_json::from_value(verdict(seconds, faults))?;
    fs::write(folder.join(walrus_report::VERDICT), serde_json::to_vec(&verdict)?)?;
    let begin = Instant::now();
    let report = walrus_report::write(folder)?;
    let mut out = io::stdout();
    writeln!(
        out,
        "{}\nreport made in {:?}: {}",
        report.text,
        begin.elapsed(),
        report.html.display()
    )?;
    if let Some(path) = given.next() {
        let page = fs::read_to_string(&report.html)?;
        fs::write(path, picture(&page).ok_or("the page does not have the expected parts")?)?;
    }
    Ok(())
}

/// The upper part of a page, embedded in an SVG.
fn picture(page: &str) -> Option<String> {
    const HEIGHT: u32 = 1_225;
    let between = |from, to| Some(page.split_once(from)?.1.split_once(to)?.0);
    let style = between("<style>", "@media (max-width")?;
    let body = between("<body>", "<section><h2>Invariants and budgets")?;
    // Without the plots for phones.
    let mut parts = body.split("<svg class=\"plot narrow\"");
    let first = parts.next()?.to_owned();
    let wide = parts.try_fold(first, |all, part| Some(all + part.split_once("</svg>")?.1))?;
    Some(format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"1040\" height=\"{HEIGHT}\" \
         viewBox=\"0 0 1040 {HEIGHT}\"><foreignObject width=\"1040\" height=\"{HEIGHT}\">\
         <body xmlns=\"http://www.w3.org/1999/xhtml\"><style>{style}</style>{wide}</main></body>\
         </foreignObject></svg>\n"
    ))
}

/// Writes the log of a run, and returns how many faults it has.
fn run(log: &mut impl io::Write, seconds: u64) -> Result<u64, Failure> {
    let mut write = |entry: Value| -> Result<(), Failure> {
        // Converted to the runner's type, so that a change of the format is found here.
        let entry: RunEntry = serde_json::from_value(entry)?;
        serde_json::to_writer(&mut *log, &entry)?;
        Ok(log.write_all(b"\n")?)
    };
    let playbook: Playbook = serde_json::from_value(playbook(seconds))?;
    write(json!({"begun": {
        "at_ms": 1_796_000_000_000_i64, "run": 17, "seed": 42, "version": "0.2.0",
        "nodes": {"1": "0.2.0", "2": "0.2.0", "3": "0.2.0"},
        "again": "walrusctl playbook run playbooks/failover.yaml --seed 42", "playbook": playbook,
    }}))?;
    let mut chance = Chance::seeded(42);
    let warm = seconds / 8;
    let quiet = seconds - seconds / 8;
    let mut next = warm + 2;
    let mut id = 0_u32;
    let mut fault = None;
    for second in 0..seconds {
        let t = second * 1_000;
        for (begin, name) in [(0, "warm-up"), (warm, "faults"), (quiet, "quiet")] {
            if second == begin {
                write(json!({"phase": {"t": t, "name": name}}))?;
            }
        }
        if second == next && second + 20 < quiet {
            let (kind, what, proof, lasts, outage) = FAULTS[id as usize % FAULTS.len()];
            id += 1;
            let end = t + lasts * 1_000;
            let healthy = t + lasts * 1_000 + chance.between(600, 4_000);
            write(json!({"began": {"t": t, "id": id, "kind": kind, "what": what, "nodes": [2]}}))?;
            write(json!({"took": {"t": t + 140, "id": id, "proof": proof}}))?;
            write(json!({"ended": {"t": end, "id": id}}))?;
            write(json!({"recovered": {"t": healthy, "id": id}}))?;
            fault = Some((second, lasts, outage));
            next = second + lasts + chance.between(4, 9);
        }
        for (name, rate) in [("orders", 6_000), ("clicks", 9_000), ("billing", 6_000)] {
            let sample = sample(&mut chance, second, fault, rate, name == "billing");
            let mut entry = json!({"t": t + 1_000, "workload": name});
            entry.as_object_mut().into_iter().for_each(|entry| entry.extend(sample.clone()));
            write(json!({"sample": entry}))?;
        }
    }
    let t = seconds * 1_000;
    let counts = json!({"elections": id / 2, "fenced nodes": id / 3, "sealed segments": id * 31, "bytes copied": id * 73_400_320});
    write(json!({"reached": {"t": t, "counts": counts}}))?;
    write(json!({"over": {"t": t, "how": "finished"}}))?;
    Ok(u64::from(id))
}

/// A second of a workload: no records in an outage, a backlog after it.
fn sample(
    chance: &mut Chance,
    second: u64,
    fault: Option<(u64, u64, u64)>,
    rate: u64,
    reads: bool,
) -> serde_json::Map<String, Value> {
    let (since, lasts, outage) =
        fault.map_or((u64::MAX, 0, 0), |(begin, lasts, outage)| (second - begin, lasts, outage));
    let steady = rate * chance.between(97, 103) / 100;
    let (records, slow, pause) = match since {
        _ if since < outage => (0, 0, since * 1_000 + 900),
        _ if outage > 0 && since == outage => (steady * (outage + 1), 1_000, outage * 1_000 + 300),
        _ if since < lasts => (steady, 14, 90),
        _ => (steady, 1, 12),
    };
    let base = chance.between(1_700, 2_600) + if reads { 1_500 } else { 0 };
    let p99 = base * (3 + slow);
    let max = base * (8 + slow * 2);
    let side = if reads { "read" } else { "acked" };
    let sample = json!({
        "sent": if reads { 0 } else { steady }, "acked": 0, "refused": 0, "unknown": 0, "read": 0,
        "commits": if reads { 5 } else { 0 }, "p50_us": if records == 0 { 0 } else { base },
        "p99_us": if records == 0 { 0 } else { p99 }, "max_us": if records == 0 { 0 } else { max },
        "pause_ms": pause,
    });
    let mut latencies = Latencies::default();
    for (us, share) in [(base, 900), (base * 2, 85), (p99, 12), (max, 3)] {
        latencies.add(us, records * share / 1_000);
    }
    let mut sample = sample.as_object().cloned().unwrap_or_default();
    sample.insert(side.to_owned(), json!(records));
    sample.insert("latencies".to_owned(), json!(latencies));
    sample
}

fn playbook(seconds: u64) -> Value {
    let produce = |topic, rate| {
        json!({"name": topic, "phases": [], "does": {"produce": {
            "topic": topic, "clients": 4, "rate": rate, "value_bytes": {"least": 100, "most": 900},
            "compression": ["lz4"], "acks": "idempotent", "client_config": {}
        }}})
    };
    let consume = json!({"name": "billing", "phases": [], "does": {"consume": {
        "topic": "orders", "clients": 3, "group": "billing", "client_config": {}
    }}});
    let topic = |name| json!({"name": name, "partitions": 12, "config": {}});
    json!({
        "name": "failover",
        "about": "Nodes crash, freeze and are isolated under load; no acknowledged record may be \
                  lost.",
        "cluster": {"local": {"nodes": 3, "racks": [], "settings": {}}},
        "topics": [topic("orders"), topic("clicks")],
        "workloads": [produce("orders", 6_000), produce("clicks", 9_000), consume],
        "phases": [{"name": "faults", "lasts": seconds * 1_000, "steps": []}],
        "expect": {"longest_pause": 6_000, "p99": 500}
    })
}

fn verdict(seconds: u64, faults: u64) -> Value {
    let held = |what: &str, exercised: u64| json!({"what": what, "outcome": "pass", "exercised": exercised, "broken": 0, "wanted": true});
    let budget = |name: &str, unit: &str, allowed: Option<u64>, measured: u64| json!({"name": name, "unit": unit, "allowed": allowed, "measured": measured, "outcome": "pass"});
    let records = seconds * 15_000;
    json!({
        "outcome": "pass",
        "findings": [],
        "invariants": [
            held("Every acknowledged record is in the log, at its offset", records),
            held("No record is in the log twice", records),
            held("Records of a producer are in order", records),
            held("The high watermark never goes back", seconds * 24),
            held("One member of a group reads a partition at a time", faults * 3),
            held("Committed offsets are kept", seconds * 5),
        ],
        "budgets": [
            budget("longest-pause", "ms", Some(6_000), 4_300),
            budget("p99", "ms", Some(500), 212),
            budget("errors-per-million", "per-million", None, 0),
            budget("recovery", "ms", Some(10_000), 3_940),
            budget("bytes-moved", "bytes", None, faults * 73_400_320),
        ],
        "seen": serde_json::to_value(walrus_checker::verdict::Seen {
            acked: records, read_back: records, ..Default::default()
        }).unwrap_or_default(),
    })
}
