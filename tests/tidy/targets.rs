//! `cargo test` compiles a crate a second time for its unit tests, and starts rustdoc for its doc
//! tests. Each manifest asks for that if the crate has such tests, and only then.

use std::{path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::sources::{self, File, root};

/// Its macros contain `#[test]`, for the crates that use them.
const WITH_TEST_MACROS: &str = "walrus_testing";

fn has_unit_test(file: &File) -> bool {
    let is_attribute =
        |line: &str| line.starts_with("#[test]") || line.starts_with("#[tokio::test");
    file.text.lines().map(str::trim_start).any(is_attribute)
}

fn has_doc_test(file: &File) -> bool {
    let mut is_in_block = false;
    for line in file.text.lines().map(str::trim_start) {
        if line.starts_with("#[doc = include_str!") || line.starts_with("#![doc = include_str!") {
            return true;
        }
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"));
        let Some(language) = comment.and_then(|text| text.trim().strip_prefix("```")) else {
            continue;
        };
        if !is_in_block
            && ["", "rust", "no_run", "should_panic", "compile_fail"].contains(&language)
        {
            return true;
        }
        is_in_block = !is_in_block;
    }
    false
}

#[test]
fn a_library_is_built_for_unit_tests_and_doc_tests_exactly_if_it_has_some() -> Result<()> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["metadata", "--no-deps", "--format-version", "1"]).current_dir(root());
    let metadata: Value = serde_json::from_slice(&cargo.output()?.stdout)?;
    let top = metadata["workspace_root"].as_str().context("the workspace has a root")?;
    let files = sources::files(".rs")?;

    let mut wrong = Vec::new();
    for package in metadata["packages"].as_array().context("the workspace has packages")? {
        let targets = package["targets"].as_array().context("a package has targets")?;
        let Some(library) = targets.iter().find(|target| target["kind"][0] == "lib") else {
            continue;
        };
        let lib_rs = Path::new(library["src_path"].as_str().context("a target has a file")?);
        let directory = lib_rs.strip_prefix(top)?.parent().context("a file has a directory")?;
        let own = || files.iter().filter(|file| Path::new(&file.path).starts_with(directory));
        let has_unit_tests = own().any(has_unit_test) && library["name"] != WITH_TEST_MACROS;
        for (key, is_needed) in [("test", has_unit_tests), ("doctest", own().any(has_doc_test))] {
            if library[key] != is_needed {
                wrong.push(format!("{}: set `{key} = {is_needed}` under [lib]", package["name"]));
            }
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
