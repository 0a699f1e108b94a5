//! Words that only this project used for things that have a name: they are kept out of what users
//! read.
//!
//! `docs/glossary.md` has the right ones.

use anyhow::{Result, ensure};

use crate::sources::{self, File, Piece, pieces};

/// Each with what to write instead.
const PRIVATE: &[(&str, &str)] = &[
    ("another life", "a new broker epoch"),
    ("anew", "again"),
    ("asked in vain", "unsupported"),
    ("by now", "already"),
    ("commit offset", "high watermark"),
    ("errand", "request"),
    ("folder", "directory"),
    ("folders", "directories"),
    ("go on", "continue"),
    ("goes on", "continues"),
    ("heard", "received"),
    ("hears", "receives"),
    ("heirs", "successors"),
    ("incarnation", "broker epoch"),
    ("is no member", "is not a member"),
    ("lately", "recently"),
    ("mend", "fix"),
    ("mends", "fixes"),
    ("metadata group", "metadata quorum"),
    ("of late", "recently"),
    ("reign", "controller term"),
    ("sent away", "rejected"),
    ("so many", "a number"),
    ("this life", "this broker epoch"),
    ("told", "informed, received or reported"),
];

/// Texts that keep such a word, as file and word. May only shrink.
const KEPT: &[(&str, &str)] = &[
    ("examples/rust/client.rs", "so many"),
    // `bucket: folder` is a released keyword of playbooks.
    ("crates/soak/playbook/src/language/sections.rs", "folder"),
    ("crates/soak/runner/src/needs.rs", "folder"),
    ("docs/playbooks.md", "folder"),
];

/// What users do not see.
const INTERNAL: [&str; 5] = [
    "tests/",
    "crates/testing/",
    "crates/soak/replication-sim/",
    "crates/soak/checker/",
    "storage/compare/",
];

/// The sentences of a file that users read: texts in the code, and the help of programs, which is
/// written as doc comments.
fn sentences(file: &File) -> Vec<&str> {
    let end = file.text.find("#[cfg(test)]\n").unwrap_or(file.text.len());
    let is_help = ["/cli", "/flags.rs", "/args.rs"].iter().any(|part| file.path.contains(part));
    let sentence = |piece| match piece {
        Piece::Text(text) if text.contains(' ') => Some(text),
        Piece::Comment(text) if is_help && text.starts_with("///") => Some(text),
        _ => None,
    };
    pieces(&file.text[..end]).into_iter().filter_map(sentence).collect()
}

/// A text without the names in braces, which users do not see.
fn without_places(text: &str) -> String {
    let mut parts = text.split('{');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |out, part| out + part.split_once('}').map_or(part, |(_, after)| after))
}

/// Whether a text has these words, not as a part of longer ones.
fn has(text: &str, words: &str) -> bool {
    let is_part = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '_');
    text.match_indices(words).any(|(at, _)| {
        let before = &text[..at];
        let after = &text[at + words.len()..];
        !is_part(before.chars().next_back()) && !is_part(after.chars().next())
    })
}

#[test]
fn what_users_read_has_no_private_words() -> Result<()> {
    let sources = sources::files(".rs")?;
    let pages = sources::files(".md")?;
    let is_test = |file: &&File| file.path.contains("/tests") || file.path.contains("/benches/");
    let is_seen = |file: &&File| !INTERNAL.iter().any(|folder| file.path.starts_with(folder));
    let code = sources.iter().filter(|file| is_seen(file) && !is_test(file));
    let code = code.map(|file| (file, sentences(file)));
    let is_manual = |file: &&File| {
        let is_page = file.path.starts_with("docs/") || file.path == "README.md";
        // The glossary also explains older words.
        is_page && file.path != "docs/glossary.md"
    };
    let pages = pages.iter().filter(is_manual).map(|file| (file, file.text.lines().collect()));
    let mut wrong = Vec::new();
    let mut kept = Vec::new();
    for (file, sentences) in code.chain(pages) {
        for sentence in sentences {
            let sentence = without_places(sentence).to_lowercase();
            for (words, instead) in PRIVATE.iter().filter(|(words, _)| has(&sentence, words)) {
                if KEPT.contains(&(file.path.as_str(), *words)) {
                    kept.push((file.path.as_str(), *words));
                } else {
                    let sentence = sentence.trim();
                    wrong.push(format!("{}: {words:?}, write {instead:?}: {sentence}", file.path));
                }
            }
        }
    }
    let unused = KEPT.iter().filter(|exception| !kept.contains(exception));
    wrong.extend(
        unused.map(|exception| format!("{exception:?} is no longer there: take it out of KEPT")),
    );
    ensure!(wrong.is_empty(), "{} private words:\n{}", wrong.len(), wrong.join("\n"));
    Ok(())
}

/// The code that writes for operators, and can use `walrus_admin_api::finding::count`.
const COUNTING: [&str; 5] =
    ["crates/net/", "crates/node/", "walrusctl/src/", "walrusd/src/", "walrus-tui/src/"];

/// Parts of texts in which a plural is right: a total, or a number that is above one there.
const ABOVE_ONE: &[&str] = &[
    "{many}",
    "_MAX}",
    "of {}",
    "of {total}",
    "of its {records}",
    "these {}",
    "; {leads}",
    "failed: {count}",
    "{count} segments rolled",
    "differs in {}",
    "{name} has {partitions}",
    "from {has} to {to}",
];

#[test]
fn no_number_stands_before_a_fixed_plural() -> Result<()> {
    let mut wrong = Vec::new();
    for file in sources::files(".rs")? {
        let is_checked = COUNTING.iter().any(|dir| file.path.starts_with(dir));
        if !is_checked || file.path.contains("/tests") {
            continue;
        }
        for sentence in sentences(&file) {
            for plural in ["} partitions", "} segments", "} records", "} topics"] {
                let Some(at) = sentence.find(plural) else { continue };
                let is_rate = sentence[at + plural.len()..].starts_with('/');
                if !is_rate && !ABOVE_ONE.iter().any(|known| sentence.contains(known)) {
                    wrong.push(format!("{}: {sentence}", file.path));
                }
            }
        }
    }
    ensure!(wrong.is_empty(), "use finding::count:\n{}", wrong.join("\n"));
    Ok(())
}
