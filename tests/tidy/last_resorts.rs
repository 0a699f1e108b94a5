//! `next:` never suggests a step that can lose data.
//!
//! A text that names such a step is the step of a `LastResort`, which says what would be lost.

use anyhow::{Result, ensure};

use crate::sources::{self, File, Piece, pieces};

/// The words by which a text suggests a step that can lose records, offsets or schemas.
const LOSSY: &[&str] = &[
    "--accept-data-loss",
    "--before end",
    "bucket skip",
    "delete it there",
    "delete the group",
    "delete the topic",
    "gc resume",
    "group delete ",
    "group reset",
    "link failover",
    "quarantine discard",
    "schema delete ",
    "segment give-up",
    "segment unsafe-seal",
    "shorten a retention",
    "topic delete ",
    "topic delete-records",
    "walrusd recover --help",
    " --discard",
];

/// The code that advises operators.
const ADVISING: [&str; 6] = [
    "crates/net/",
    "crates/node/",
    "crates/soak/runner/",
    "walrusctl/src/",
    "walrusd/src/",
    "walrus-tui/src/",
];

/// A text is a next step if one of these is the last label before it in its statement.
const NEXT: [&str; 4] = ["next", "hint", "remedy", "Failed"];
/// The same for a last resort.
const LAST_RESORT: [&str; 3] = ["last_resort", "LastResort", "step"];

/// The general remedies in the tables of the manual, which link to the page about the loss.
const MANUAL: &str = "crates/net/admin-api/src/finding/codes.rs";

fn is_lossy(text: &str) -> bool {
    let words: Vec<&str> = text.split_whitespace().filter(|word| *word != "\\").collect();
    let text = words.join(" ") + " ";
    // A group that is moved to the start skips nothing.
    if text.contains("group reset") && text.contains("--to earliest") {
        return LOSSY.iter().any(|lossy| *lossy != "group reset" && text.contains(lossy));
    }
    LOSSY.iter().any(|lossy| text.contains(lossy))
}

/// The texts of this code that suggest a lossy step as the next one.
fn lossy_next_steps(rust: &str) -> Vec<&str> {
    let mut found = Vec::new();
    // A function whose name says that it returns a next step has no labels inside.
    let mut is_in_next_function = false;
    let mut is_next = false;
    let mut previous = Piece::Sign(';');
    for piece in pieces(rust) {
        match piece {
            Piece::Word(name) if previous == Piece::Word("fn") => {
                is_in_next_function = name.starts_with("next_step");
                is_next = is_in_next_function;
            }
            Piece::Word(word) if NEXT.contains(&word) || word.ends_with("_NEXT") => is_next = true,
            Piece::Word(word) if LAST_RESORT.contains(&word) => is_next = false,
            Piece::Sign(';') => is_next = is_in_next_function,
            Piece::Text(text) => {
                let labelled = text.split_once("next:").map(|(_, next)| next);
                let next = if is_next { text } else { labelled.unwrap_or_default() };
                let next = next.split("last resort (loses").next().unwrap_or_default();
                if is_lossy(next) {
                    found.push(text);
                }
            }
            _ => {}
        }
        previous = piece;
    }
    found
}

fn advises(file: &File) -> bool {
    let is_test = file.path.contains("/tests");
    !is_test && file.path != MANUAL && ADVISING.iter().any(|dir| file.path.starts_with(dir))
}

#[test]
fn no_next_step_can_lose_data() -> Result<()> {
    let mut wrong = Vec::new();
    for file in sources::files(".rs")?.iter().filter(|file| advises(file)) {
        let end = file.text.find("#[cfg(test)]\nmod tests {").unwrap_or(file.text.len());
        for text in lossy_next_steps(&file.text[..end]) {
            wrong.push(format!("{}: {text}", file.path));
        }
    }
    for file in sources::files("alerts.yml")? {
        for line in file.text.lines() {
            if line.trim_start().starts_with("next:") && is_lossy(line) {
                wrong.push(format!("{}: {line}", file.path));
            }
        }
    }
    ensure!(wrong.is_empty(), "make these a last_resort(step, loses):\n{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn a_lossy_step_is_found_under_every_label_of_a_next_step() {
    let cases = [
        (r#"found.next("walrusctl bucket skip t/0");"#, 1),
        (r#"let next = format!("or: walrusctl topic \ delete {t}");"#, 1),
        (r#"error.hint("give them up with --accept-data-loss");"#, 1),
        (r#"bail!("no quorum\n  next: walrusd recover --help");"#, 1),
        (r#"fn next_step() { a(); "walrusctl gc resume" }"#, 1),
        (r#"found.next("walrusctl group reset g --to 7");"#, 1),
        (r#"found.next("walrusctl group reset g --to earliest");"#, 0),
        (r#"found.next("wait").last_resort("walrusctl bucket skip t/0", "records");"#, 0),
        (r#"bail!("next: wait; last resort (loses records): walrusctl bucket skip");"#, 0),
        (r#"let next = "wait"; let title = "topic delete t";"#, 0),
    ];
    for (rust, expected) in cases {
        assert_eq!(lossy_next_steps(rust).len(), expected, "{rust}");
    }
}
