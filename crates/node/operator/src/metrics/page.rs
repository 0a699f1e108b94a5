//! The tables of `docs/metrics.md`, written from the table of metrics. To renew them:
//! `WALRUS_DOCS=write cargo test -p walrus-operator --lib metrics::page`.

use std::fmt::Write as _;

use walrus_testing::docs;

use super::{
    family::{Family, Kind},
    table::{SUBJECTS, families},
};

fn row(out: &mut String, family: &Family) {
    let Family { name, labels, .. } = family;
    let labels =
        if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
    let kind = match family.kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram => "histogram",
    };
    let unit = family.unit().unwrap_or("");
    let help = family.help();
    writeln!(out, "| `{name}{labels}` | {kind} | {unit} | {help} |").unwrap();
}

#[test]
fn the_docs_have_every_metric() {
    let mut current = String::new();
    let mut old = String::new();
    for (subject, families) in SUBJECTS {
        writeln!(current, "### {subject}\n\n| Metric | Type | Unit | Value |\n|---|---|---|---|")
            .unwrap();
        families
            .iter()
            .filter(|family| !family.is_old())
            .for_each(|family| row(&mut current, family));
        current.push('\n');
    }
    old.push_str("| Metric | Type | Unit | Value |\n|---|---|---|---|\n");
    families().filter(|family| family.is_old()).for_each(|family| row(&mut old, family));
    docs::check("metrics.md", &[("metrics", current.trim_end().to_owned() + "\n"), ("old", old)]);
}
