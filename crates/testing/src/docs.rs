//! Tables of the docs that are written from the code, and the check that they are current.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// Compares what stands between the marks `<!-- name -->` and `<!-- end of name -->` in a page under
/// `docs/` with these tables. With `WALRUS_DOCS=write` it writes them there instead.
///
/// # Panics
/// They differ.
#[track_caller]
pub fn check(page: &str, tables: &[(&str, String)]) {
    let path = checkout().join("docs").join(page);
    let before = fs::read_to_string(&path).expect("the page is in the checkout");
    let now = tables.iter().fold(before.clone(), |page, (name, table)| renew(&page, name, table));
    if env::var_os("WALRUS_DOCS").is_some_and(|what| what == "write") {
        fs::write(&path, now).expect("the checkout can be written to");
        return;
    }
    assert!(
        before == now,
        "docs/{page} is not what the code says: run this test with WALRUS_DOCS=write"
    );
}

/// The checkout that is tested.
pub fn checkout() -> PathBuf {
    let is_root = |folder: &&Path| folder.join("Cargo.lock").is_file();
    let package = package();
    package.ancestors().find(is_root).expect("a package is in a checkout").to_owned()
}

/// The directory of the package that is tested.
///
/// # Panics
/// It is not run by cargo.
pub fn package() -> PathBuf {
    env::var_os("CARGO_MANIFEST_DIR").expect("cargo test sets it").into()
}

fn renew(page: &str, name: &str, table: &str) -> String {
    let begin = format!("<!-- {name} -->\n");
    let end = format!("<!-- end of {name} -->\n");
    let (before, rest) = page.split_once(&begin).unwrap_or_else(|| panic!("{begin}is missing"));
    let (_, after) = rest.split_once(&end).unwrap_or_else(|| panic!("{end}is missing"));
    format!("{before}{begin}\n{table}\n{end}{after}")
}
