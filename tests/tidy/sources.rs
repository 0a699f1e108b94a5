//! The files of the repository, and Rust without its comments and texts.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;

/// A file, by its path from the root of the repository.
#[derive(Debug)]
pub(crate) struct File {
    pub(crate) path: String,
    pub(crate) text: String,
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Every file whose name ends so, without what cargo and tests build.
pub(crate) fn files(ending: &str) -> Result<Vec<File>> {
    let mut found = Vec::new();
    walk(&root(), "", ending, &mut found)?;
    found.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(found)
}

fn walk(folder: &Path, at: &str, ending: &str, found: &mut Vec<File>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let below = format!("{at}{name}");
        if path.is_dir() {
            if !name.starts_with('.') && !matches!(name, "target" | "node_modules" | "cache") {
                walk(&path, &format!("{below}/"), ending, found)?;
            }
        } else if name.ends_with(ending) {
            // Pictures and archives have no text.
            let text = String::from_utf8(fs::read(&path)?).unwrap_or_default();
            found.push(File { path: below, text });
        }
    }
    Ok(())
}

/// A piece of Rust.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Piece<'a> {
    /// A name, keyword or number.
    Word(&'a str),
    /// The content of a text between quotes.
    Text(&'a str),
    /// A comment with its slashes.
    Comment(&'a str),
    /// `::`
    Path,
    /// Any other sign.
    Sign(char),
}

/// Takes Rust apart. Good enough for code that compiles.
pub(crate) fn pieces(rust: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut rest = rust;
    while let Some(first) = rest.chars().next() {
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let (piece, length) = if rest.starts_with("//") {
            let end = rest.find('\n').unwrap_or(rest.len());
            (Some(Piece::Comment(&rest[..end])), end)
        } else if let Some((text, length)) = raw_text(rest).or_else(|| text(rest)) {
            (Some(Piece::Text(text)), length)
        } else if first == '\'' {
            (None, sign_in_quotes(rest))
        } else if is_word(first) {
            let end = rest.find(|c| !is_word(c)).unwrap_or(rest.len());
            (Some(Piece::Word(&rest[..end])), end)
        } else if rest.starts_with("::") {
            (Some(Piece::Path), 2)
        } else {
            ((!first.is_whitespace()).then_some(Piece::Sign(first)), first.len_utf8())
        };
        pieces.extend(piece);
        rest = &rest[length..];
    }
    pieces
}

/// The length of `'x'` or `'\n'`; a lifetime is only its quote.
fn sign_in_quotes(rest: &str) -> usize {
    let inside = &rest[1..];
    let mut signs = inside.char_indices();
    let is_escaped = signs.next().is_some_and(|(_, sign)| sign == '\\');
    if is_escaped {
        // What is escaped may be a quote.
        return inside[2..].find('\'').map_or(1, |end| end + 4);
    }
    signs.next().filter(|(_, sign)| *sign == '\'').map_or(1, |(at, _)| at + 2)
}

fn text(rest: &str) -> Option<(&str, usize)> {
    let inside = rest.strip_prefix('"')?;
    let mut is_escaped = false;
    let end = inside.find(|sign| {
        let ends = sign == '"' && !is_escaped;
        is_escaped = sign == '\\' && !is_escaped;
        ends
    })?;
    Some((&inside[..end], end + 2))
}

fn raw_text(rest: &str) -> Option<(&str, usize)> {
    let after = rest.strip_prefix("r").or_else(|| rest.strip_prefix("br"))?;
    let hashes = after.len() - after.trim_start_matches('#').len();
    let inside = after[hashes..].strip_prefix('"')?;
    let end = inside.find(&format!("\"{}", "#".repeat(hashes)))?;
    let before = rest.len() - inside.len();
    Some((&inside[..end], before + end + 1 + hashes))
}

#[test]
fn texts_and_comments_are_told_from_code() {
    use Piece::{Comment, Path, Sign, Text, Word};
    let rust = r##"a::b("x\"y", '"', '\'', r#"q"q"#) // "c"
'static"##;
    let expected = [
        Word("a"),
        Path,
        Word("b"),
        Sign('('),
        Text("x\\\"y"),
        Sign(','),
        Sign(','),
        Sign(','),
        Text("q\"q"),
        Sign(')'),
        Comment("// \"c\""),
        Word("static"),
    ];
    assert_eq!(pieces(rust), expected);
}
