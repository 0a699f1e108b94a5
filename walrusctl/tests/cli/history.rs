//! `walrusctl history check` on files: what it shows, and the exit status for scripts.

use std::{fs, path::Path};

use anyhow::Result;
use serde_json::Value;
use walrus_testing::process::{self, Outcome};

use crate::tool::walrusctl;

const WRITER: &str = r#"{"writer":{"t":0,"id":7,"workload":"sell","topic":"orders","promise":"once"}}
{"acked":{"t":1500000,"w":7,"p":0,"s":0,"n":2,"o":0}}
"#;
const READER: &str = r#"{"reader":{"t":0,"id":9,"workload":"read-back","topic":"orders","last":true}}
{"bounds":{"t":2000000,"r":9,"p":0,"start":0,"end":2}}
{"starts":{"t":2000001,"r":9,"p":0,"o":0}}
"#;
const BOTH: &str = "{\"read\":{\"t\":2000002,\"r\":9,\"w\":7,\"p\":0,\"s\":0,\"n\":2,\"o\":0}}\n";
const SECOND: &str = "{\"read\":{\"t\":2000002,\"r\":9,\"w\":7,\"p\":0,\"s\":1,\"o\":1}}\n";

/// Runs `walrusctl history check` in a directory.
fn check(folder: &Path, args: &[&str]) -> Result<Outcome> {
    process::run(walrusctl().current_dir(folder).args(["history", "check"]).args(args))
}

#[test]
fn the_exit_status_says_whether_there_are_anomalies() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let path = folder.path();
    fs::create_dir_all(path.join("report/history"))?;
    fs::create_dir(path.join("empty"))?;
    fs::write(path.join("report/run.jsonl"), "{}\n")?;
    fs::write(path.join("report/history/sell.jsonl"), WRITER)?;
    fs::write(path.join("report/history/last.jsonl"), READER.to_owned() + BOTH)?;
    fs::write(path.join("bad.jsonl"), READER.to_owned() + SECOND)?;

    for named in [&["report"][..], &["report/history"], &["report/history/sell.jsonl"]] {
        let Outcome { status, out, err, .. } = check(path, named)?;
        assert_eq!(status, 0, "{named:?}: {err}");
        assert!(out.contains("acknowledged  2 records, in 1 partition\n"), "{out}");
        assert!(out.ends_with("anomalies     none\n"), "{out}");
    }
    let Outcome { status, out, err, .. } =
        check(path, &["report/history/sell.jsonl", "bad.jsonl"])?;
    assert_eq!((status, err.as_str()), (1, "walrusctl: the history has anomalies: lost, gap\n"));
    let example = "orders/0 offset 0, 1.500 s: record 0 of sell/7 was acknowledged";
    assert!(out.contains(example), "{out}");
    let Outcome { status, out, .. } =
        check(path, &["report/history/sell.jsonl", "bad.jsonl", "-o", "json"])?;
    let shown: Value = serde_json::from_str(&out)?;
    assert_eq!((status, &shown["kind"]), (1, &Value::from("HistoryVerdict")));
    assert_eq!(shown["anomalies"][0]["examples"][0]["offset"], 0);
    for (named, expected) in [
        (&[][..], "<FILE>..."),
        (&["none"][..], "cannot read none: No such file"),
        (&["empty"][..], "no history in empty: it contains no .jsonl file"),
        (&["report/run.jsonl"][..], "report/run.jsonl, line 1: "),
        (&["report", "report"][..], "is declared twice: was a file given twice?"),
    ] {
        let Outcome { status, err, .. } = check(path, named)?;
        assert!(status == 2 && err.contains(expected), "{named:?}: {status} {err}");
    }
    Ok(())
}
