//! Ways to save a line that cost the reader a second look.

use anyhow::{Result, ensure};

use crate::sources::{self, Piece, pieces};

/// The pieces of Rust that are code.
fn code(rust: &str) -> Vec<Piece<'_>> {
    let mut code = pieces(rust);
    code.retain(|piece| !matches!(piece, Piece::Comment(_)));
    code
}

/// A list in parentheses at the start of some code.
struct Tuple<'a, 'b> {
    /// Whether it has a comma of its own, and not only those of inner brackets.
    has_several_parts: bool,
    /// The code after the closing parenthesis.
    rest: &'a [Piece<'b>],
}

fn tuple<'a, 'b>(code: &'a [Piece<'b>]) -> Option<Tuple<'a, 'b>> {
    if code.first() != Some(&Piece::Sign('(')) {
        return None;
    }
    let mut depth = 0;
    let mut has_several_parts = false;
    for (index, piece) in code.iter().enumerate() {
        match piece {
            Piece::Sign('(' | '[' | '{') => depth += 1,
            Piece::Sign(')' | ']' | '}') => depth -= 1,
            Piece::Sign(',') if depth == 1 => has_several_parts = true,
            _ => {}
        }
        if depth == 0 {
            return Some(Tuple { has_several_parts, rest: &code[index + 1..] });
        }
    }
    None
}

/// Whether the code begins with `let (a, b) = (x, y);`. With an `else`, or after an `if`, the tuple
/// is one condition, and is welcome.
fn begins_with_packed_let(code: &[Piece<'_>]) -> bool {
    let [Piece::Word("let"), rest @ ..] = code else { return false };
    let Some(names) = tuple(rest) else { return false };
    let after_types = match names.rest {
        [Piece::Sign(':'), types @ ..] => tuple(types).map_or(types, |types| types.rest),
        rest => rest,
    };
    let [Piece::Sign('='), values @ ..] = after_types else { return false };
    let Some(values) = tuple(values) else { return false };
    values.has_several_parts && values.rest.first() == Some(&Piece::Sign(';'))
}

/// Whether the code begins with a variable or parameter that is called `it`.
fn begins_with_nameless_value(code: &[Piece<'_>]) -> bool {
    matches!(
        code,
        [
            Piece::Sign('|' | '(' | ',' | '&') | Piece::Word("let" | "mut" | "for"),
            Piece::Word("it"),
            ..
        ]
    )
}

fn count(rust: &str, begins: fn(&[Piece<'_>]) -> bool) -> usize {
    let code = code(rust);
    (0..code.len()).filter(|start| begins(&code[*start..])).count()
}

fn ensure_none(begins: fn(&[Piece<'_>]) -> bool, advice: &str) -> Result<()> {
    let mut wrong = Vec::new();
    for file in sources::files(".rs")? {
        let found = count(&file.text, begins);
        if found > 0 {
            wrong.push(format!("{}: {found} times", file.path));
        }
    }
    ensure!(wrong.is_empty(), "{advice}:\n{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn each_value_has_its_own_let() -> Result<()> {
    ensure_none(begins_with_packed_let, "write one let for each value of `let (a, b) = (x, y);`")
}

#[test]
fn no_value_is_called_it() -> Result<()> {
    ensure_none(begins_with_nameless_value, "give `it` the name of what it is")
}

#[test]
fn a_tuple_that_is_one_value_or_one_condition_is_not_packed() {
    let cases = [
        ("let (a, b) = (x, f(y));", 1),
        ("let (a, b): (A, B) = (x, y);", 1),
        ("let (a, b) = pair(x, y);", 0),
        ("let (a, b) = (x, y).into();", 0),
        ("let (Some(a), Some(b)) = (x, y) else { return };", 0),
        ("if let (Some(a), true) = (x, y) {}", 0),
        ("// let (a, b) = (x, y);", 0),
    ];
    for (rust, expected) in cases {
        assert_eq!(count(rust, begins_with_packed_let), expected, "{rust}");
    }
}
