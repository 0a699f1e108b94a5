//! Documents and comments that point somewhere point at something that is there.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};

use crate::sources::{self, File, root};

/// The page that states the rules which comments cite by number.
const RULES: &str = "docs/internals/rules.md";

/// The targets of a page's links, `[text](target)`, without those in code.
pub(crate) fn links(page: &str) -> Vec<&str> {
    let mut links = Vec::new();
    let mut is_code = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            is_code = !is_code;
        }
        if is_code {
            continue;
        }
        // Every second piece stands between backticks.
        for text in line.split('`').step_by(2) {
            let ends = text.split("](").skip(1);
            links.extend(ends.filter_map(|end| end.split_once(')')).map(|(target, _)| target));
        }
    }
    links
}

/// The anchor that a heading gets: lower case, blanks as hyphens, nothing else but letters and
/// digits.
fn anchor(heading: &str) -> String {
    let kept = heading.trim().to_lowercase();
    let kept = kept.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

/// Rules that a text cites, like `M11` in a comment.
fn cited(text: &str) -> BTreeSet<&str> {
    let comments =
        text.lines().filter_map(|line| line.split_once("//")).map(|(_, comment)| comment);
    let words = comments.flat_map(|text| text.split(|c: char| !c.is_alphanumeric()));
    let is_rule = |word: &&str| {
        let digits = word.strip_prefix(['I', 'L', 'M']).unwrap_or_default();
        (1..=2).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    words.filter(is_rule).collect()
}

#[test]
fn every_link_of_a_page_leads_to_a_file_and_a_heading_that_are_there() -> Result<()> {
    let mut broken = Vec::new();
    for File { path, text } in sources::files(".md")? {
        let page = root().join(&path);
        let folder = page.parent().context("a file is in a folder")?;
        for link in links(&text) {
            if link.contains("://") || link.starts_with("mailto:") {
                continue;
            }
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { folder.join(file) };
            let is_there = target.try_exists()?
                && (heading.is_empty()
                    || fs::read_to_string(&target)?.lines().any(|line| {
                        line.starts_with('#') && anchor(line.trim_start_matches('#')) == heading
                    }));
            if !is_there {
                broken.push(format!("{path}: {link}"));
            }
        }
    }
    ensure!(broken.is_empty(), "these links lead nowhere:\n{}", broken.join("\n"));
    Ok(())
}

#[test]
fn every_rule_that_a_comment_cites_is_stated() -> Result<()> {
    let page = fs::read_to_string(root().join(RULES))?;
    let rows = page.lines().filter_map(|line| line.strip_prefix("| ")?.split_once(" | "));
    let stated: BTreeSet<&str> = rows.map(|(rule, _)| rule).collect();
    let sources = sources::files(".rs")?;
    for File { path, text } in &sources {
        for rule in cited(text) {
            ensure!(stated.contains(rule), "{path} cites {rule}, which {RULES} lacks");
        }
    }
    Ok(())
}

#[test]
fn every_test_that_guards_a_rule_or_a_guarantee_exists() -> Result<()> {
    let sources = sources::files(".rs")?;
    let is_test = |name: &&str| {
        let is_identifier = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        is_identifier && name.matches('_').count() > 2 && !name.starts_with('_')
    };
    for path in [RULES, "docs/guarantees.md"] {
        let page = fs::read_to_string(root().join(path))?;
        let tests: Vec<&str> = spans(&page).into_iter().filter(is_test).collect();
        ensure!(!tests.is_empty(), "{path} names no test");
        for test in tests {
            let function = format!("fn {test}(");
            let exists = sources.iter().any(|file| file.text.contains(&function));
            ensure!(exists, "{path} names the test {test}, which does not exist");
        }
    }
    Ok(())
}

/// What a page writes as code, without the blocks.
pub(crate) fn spans(page: &str) -> Vec<&str> {
    let mut is_block = false;
    let lines = page.lines().filter(|line| {
        let is_fence = line.trim_start().starts_with("```");
        is_block ^= is_fence;
        !is_block && !is_fence
    });
    lines.flat_map(|line| line.split('`').skip(1).step_by(2)).collect()
}

#[test]
fn every_path_that_a_page_names_is_there() -> Result<()> {
    let all = sources::files("")?;
    let is_there = |path: &str| {
        let path = path.trim_end_matches('/');
        let below = format!("/{path}");
        let file = format!("{path}/");
        all.iter().any(|source| {
            source.path == path || source.path.ends_with(&below) || source.path.starts_with(&file)
        })
    };
    let folders =
        ["crates/", "docs/", "examples/", "packages/", "playbooks/", "storage/", "tests/"];
    let programs = ["walrusd/", "walrusctl/", "walrus-tui/"];
    let mut wrong = Vec::new();
    for File { path, text } in sources::files(".md")? {
        for span in spans(&text) {
            let named = span.split(' ').next().unwrap_or_default();
            let is_path = named.ends_with(".rs")
                || folders.iter().chain(&programs).any(|folder| named.starts_with(folder));
            let is_pattern = named.contains(['*', '<', '{', '$']);
            let is_made = named.contains("/cache");
            if is_path && !is_pattern && !is_made && !is_there(named) {
                wrong.push(format!("{path}: {named}"));
            }
        }
    }
    ensure!(wrong.is_empty(), "these files are not there:\n{}", wrong.join("\n"));
    Ok(())
}
