use serde_json::{Value, json};

use super::*;

const LOG: &str = include_str!("run.jsonl");
const JUDGED: &str = include_str!("verdict.json");

/// A verdict as the checker writes it: with every number of what it has seen.
fn verdict() -> Value {
    let mut verdict: Value = serde_json::from_str(JUDGED).unwrap();
    verdict["seen"] = serde_json::to_value(walrus_checker::verdict::Seen::default()).unwrap();
    verdict
}

fn folder(log: &str, verdict: Option<&Value>) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(RUN_LOG), log).unwrap();
    if let Some(verdict) = verdict {
        fs::write(folder.path().join(VERDICT), verdict.to_string()).unwrap();
    }
    folder
}

/// What [`write()`] leaves behind: text, JSON, HTML.
fn reports(log: &str, verdict: Option<&Value>) -> [String; 3] {
    let folder = folder(log, verdict);
    write(folder.path()).unwrap();
    ["report.txt", "report.json", "report.html"]
        .map(|name| fs::read_to_string(folder.path().join(name)).unwrap())
}

/// A report that changed on purpose is copied from the file that the message names.
fn assert_same(found: &str, expected: &str, name: &str) {
    if found != expected {
        let path = std::env::temp_dir().join(name);
        fs::write(&path, found).unwrap();
        panic!("src/tests/{name} differs from {}", path.display());
    }
}

#[test]
fn text_and_json_are_as_the_docs_show_them() {
    let [text, json, _] = reports(LOG, Some(&verdict()));
    assert_same(&text, include_str!("report.txt"), "report.txt");
    let json: Value = serde_json::from_str(&json).unwrap();
    for (field, expected) in [
        ("/format", json!(1)),
        ("/outcome", json!("fail")),
        ("/ended", json!("finished")),
        ("/seed", json!(42)),
        ("/totals/acked", json!(2990)),
        ("/faults/0/proof", json!("n2 ended with signal 9")),
        ("/faults/0/healthy_after_ms", json!(1450)),
    ] {
        assert_eq!(json.pointer(field), Some(&expected), "{field}");
    }
    assert!(text.lines().all(|line| line.chars().count() <= 80));
}

#[test]
fn a_log_that_is_cut_off_anywhere_gives_a_report_that_says_so() {
    let end = LOG.rfind("{\"over\"").unwrap();
    for at in (0..end).step_by(97).chain([end]) {
        for report in reports(&LOG[..at], None) {
            assert!(
                report.contains("The run log is incomplete and ends at 0:00:0"),
                "at byte {at}: {report}"
            );
        }
    }
    let [text, ..] = reports(&LOG[..end], None);
    assert!(text.starts_with("NOT JUDGED  smoke\n"), "{text}");
}

#[test]
fn how_a_run_and_its_nodes_ended_is_said_first() {
    for (how, expected) in [
        (json!("stopped"), "The run was stopped after 6 s"),
        (json!({"broken": "no node responds"}), "The run failed after 6 s: no node responds"),
        (json!("finished"), "A node crashed at 0:00:04 without a fault: n3: signal 6."),
    ] {
        let log = LOG.replace("\"finished\"", &how.to_string());
        let log = log + "{\"crashed\":{\"t\":4000,\"node\":3,\"how\":\"signal 6\"}}\n";
        for report in reports(&log, None) {
            let report = report.split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(report.contains(expected), "{report}");
        }
    }
}

/// Puts `text` in place of every text of a log or a verdict that others choose.
fn spoil(value: &mut Value, text: &str) {
    const FREE: [&str; 12] = [
        "about", "again", "code", "kind", "name", "next", "proof", "text", "topic", "what", "why",
        "workload",
    ];
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| spoil(item, text)),
        Value::Object(fields) => {
            for (name, field) in fields {
                if field.is_string() && FREE.contains(&name.as_str()) {
                    *field = Value::from(text);
                } else {
                    spoil(field, text);
                }
            }
        }
        _ => {}
    }
}

#[test]
fn nothing_that_comes_from_elsewhere_becomes_markup_or_commands_a_terminal() {
    const EVIL: &str = "</style><script>alert(1)</script>\" onload=\"x\" & \u{1b}[2J\u{202e}";
    let reports = |text: &str| {
        let mut verdict = verdict();
        spoil(&mut verdict, text);
        let entries = LOG.lines().map(|line| {
            let mut entry = serde_json::from_str(line).unwrap();
            spoil(&mut entry, text);
            format!("{entry}\n")
        });
        reports(&entries.collect::<String>(), Some(&verdict))
    };
    let [text, json, html] = reports(EVIL);
    assert!(!text.contains(['\u{1b}', '\u{202e}']));
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap()["playbook"], EVIL);

    // The page is that of a harmless text, with the escaped one in its place.
    let mut harmless = html;
    for form in [EVIL.to_owned(), Value::from(EVIL).to_string().trim_matches('"').to_owned()] {
        let escaped = walrus_admin_api::printable(&form)
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;")
            .replace('"', "&quot;");
        assert!(harmless.contains(&escaped), "{escaped}");
        harmless = harmless.replace(&escaped, "harmless");
    }
    assert!(harmless == reports("harmless")[2], "{harmless}");
}

#[test]
fn the_page_asks_no_network_for_anything() {
    let [_, _, html] = reports(LOG, Some(&verdict()));
    let links = html.split(['"', '\'', '(', ' ']).filter(|part| part.contains("//"));
    let foreign: Vec<_> = links.filter(|link| !link.starts_with("http://www.w3.org/")).collect();
    assert_eq!(foreign, Vec::<&str>::new());
    for tag in ["<script", "<img", "<iframe", "@import", "url("] {
        assert!(!html.contains(tag), "{tag}");
    }
}

#[test]
fn a_folder_without_a_run_or_with_a_damaged_verdict_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let error = write(folder.path()).unwrap_err().to_string();
    assert!(error.contains("has no run.jsonl"), "{error}");
    fs::write(folder.path().join(RUN_LOG), LOG).unwrap();
    fs::write(folder.path().join(VERDICT), "{").unwrap();
    let error = write(folder.path()).unwrap_err().to_string();
    assert!(error.contains("verdict.json: "), "{error}");
}
