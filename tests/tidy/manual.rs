//! The shape of the manual. `tests/manual/run` runs its samples.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};

use crate::{
    links::{links, spans},
    sources::{self, File, root},
};

/// The words behind `sh` that say why a block is not a sample.
/// `walrusctl/tests/cli/reference.rs` still checks the flags of its `walrusctl` commands.
const NOT_RUN: [(&str, &str); 12] = [
    ("build", "compiles the workspace, which whoever runs this test has done"),
    ("dev", "starts its own node; tests/interop/dev/run runs it"),
    ("docker", "needs Docker; the tests `compose` and `kubernetes` check the files"),
    ("endless", "goes on until it is interrupted"),
    ("kafka-tools", "needs Kafka's scripts; tests/interop/tools/run runs the same tools"),
    ("kubernetes", "needs a Kubernetes cluster; tests/interop/kubernetes/run runs it"),
    ("long", "takes minutes; .ci/full and .ci/long run playbooks"),
    ("root", "installs programs and services on the machine"),
    (
        "secured",
        "starts nodes with TLS and clients; `tests/interop/clients/run --only secured` runs it",
    ),
    ("start", "starts a node that other machines reach"),
    ("terminal", "needs a terminal; the test `console` has one"),
    ("yours", "names files or a situation of the reader"),
];

/// Task pages whose commands need more than the programs of this checkout. Other suites run them.
const WITHOUT_SAMPLE: [&str; 4] =
    ["containers.md", "kubernetes.md", "packages.md", "tools-on-kafka.md"];

fn read(path: &str) -> Result<String> {
    fs::read_to_string(root().join(path)).with_context(|| path.to_owned())
}

/// The pages under `docs/`.
fn pages() -> Result<Vec<File>> {
    let mut pages = sources::files(".md")?;
    pages.retain(|page| page.path.starts_with("docs/"));
    Ok(pages)
}

#[test]
fn the_two_commands_are_the_documented_ones() -> Result<()> {
    let readme = read("README.md")?;
    ensure!(readme.contains("```sh run\ncargo run -p walrusd\n```"));
    ensure!(readme.contains("```sh test\ncargo test --workspace\n```"));
    Ok(())
}

#[test]
fn every_block_of_commands_is_a_sample_or_says_why_not() -> Result<()> {
    let mut pages = pages()?;
    pages.push(File { path: "README.md".to_owned(), text: read("README.md")? });
    for File { path, text } in pages {
        for line in text.lines() {
            let Some(rest) = line.trim_start().strip_prefix("```sh") else { continue };
            let word = rest.split_whitespace().next().unwrap_or_default();
            let is_one_of_two = path == "README.md" && matches!(word, "run" | "test");
            let has_reason = NOT_RUN.iter().any(|(known, _reason)| *known == word);
            ensure!(is_one_of_two || has_reason, "{path}: {line:?} needs a word of NOT_RUN");
        }
    }
    Ok(())
}

#[test]
fn the_summary_lists_every_page() -> Result<()> {
    let summary = read("docs/SUMMARY.md")?;
    let listed = links(&summary);
    for File { path, .. } in pages()? {
        let name = path.trim_start_matches("docs/");
        ensure!(name == "SUMMARY.md" || listed.contains(&name), "docs/SUMMARY.md lacks {name}");
    }
    Ok(())
}

#[test]
fn no_link_leads_out_of_the_book() -> Result<()> {
    for File { path, text } in pages()? {
        let outside = "../".repeat(path.matches('/').count());
        for link in links(&text) {
            ensure!(!link.starts_with(&outside), "{path}: the book has no {link}");
        }
    }
    Ok(())
}

#[test]
fn every_task_page_shows_what_a_command_prints() -> Result<()> {
    let summary = read("docs/SUMMARY.md")?;
    let mut parts = summary.split("\n# ");
    let tasks = parts.find(|part| part.starts_with("Tasks")).context("a part with tasks")?;
    for name in links(tasks).into_iter().filter(|name| !name.is_empty()) {
        let has_sample = read(&format!("docs/{name}"))?.contains("```console\n$ ");
        ensure!(has_sample || WITHOUT_SAMPLE.contains(&name), "{name} has no console block");
    }
    Ok(())
}

#[test]
fn every_alert_links_to_its_runbook() -> Result<()> {
    let runbooks = read("docs/runbooks.md")?;
    for path in ["packages/monitoring/alerts.yml", "packages/helm/files/alerts.yml"] {
        let rules = read(path)?;
        let alerts: Vec<&str> = rules.split("- alert: ").skip(1).collect();
        ensure!(!alerts.is_empty(), "{path} has no alerts");
        for alert in alerts {
            let name = alert.lines().next().unwrap_or_default();
            let link = format!("docs/runbooks.md#{}", name.to_lowercase());
            ensure!(alert.contains(&link), "{path}: {name} does not link to {link}");
            ensure!(runbooks.contains(&format!("## {name}\n")), "{name} has no runbook");
        }
    }
    Ok(())
}

#[test]
fn every_metric_that_stands_beside_one_of_kafka_exists() -> Result<()> {
    let metrics = read("docs/metrics.md")?;
    let page = read("docs/kafka-operators.md")?;
    let is_boundary = |sign: char| !sign.is_ascii_alphanumeric() && sign != '_';
    let known: BTreeSet<&str> = metrics.split(is_boundary).collect();
    let words = spans(&page).into_iter().flat_map(|span| span.split(is_boundary));
    let named: Vec<&str> = words.filter(|word| word.starts_with("walrus_")).collect();
    ensure!(!named.is_empty(), "the page names no metric");
    for name in named {
        let series = ["_bucket", "_count", "_sum"];
        let histogram = series.iter().find_map(|ending| name.strip_suffix(ending));
        let exists = known.contains(name) || histogram.is_some_and(|name| known.contains(name));
        ensure!(exists, "docs/metrics.md has no {name}");
    }
    Ok(())
}

#[test]
fn every_version_of_the_changelog_begins_with_the_steps_before_an_upgrade() -> Result<()> {
    let changelog = read("CHANGELOG.md")?;
    let versions: Vec<&str> = changelog.split("\n## ").skip(1).collect();
    let (_first_release, later) = versions.split_last().context("the changelog has versions")?;
    for version in later {
        let first_heading = version.lines().find(|line| line.starts_with("### "));
        let name = version.lines().next().unwrap_or_default();
        ensure!(first_heading == Some("### Before you upgrade"), "{name}: {first_heading:?}");
    }
    Ok(())
}
