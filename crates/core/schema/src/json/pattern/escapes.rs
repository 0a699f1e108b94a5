//! Reads the parts of a pattern that stand for characters: escapes, and lists in brackets.

use super::{
    scanner::Scanner,
    sets::{Class, Member, Property, Set},
};
use crate::fault::{Fault, require};

/// Reads a list such as `[^a-z\d]`, after its `[`.
pub(super) fn bracketed(scanner: &mut Scanner<'_>) -> Result<Set, Fault> {
    let mut set = Set::default();
    set.is_negated = scanner.skip("^");
    if begins_with_literal_bracket(*scanner) {
        scanner.take();
        set.add(literal(']'));
    }
    while !scanner.skip("]") {
        let first = member(scanner)?;
        if scanner.rest.starts_with("-]") || !scanner.skip("-") {
            set.add(first);
            continue;
        }
        let last = member(scanner)?;
        if let Member::CodePoint(start) = first
            && let Member::CodePoint(end) = last
        {
            require!(start <= end, "a range in brackets ends before it starts");
            set.add_range(start..=end);
        } else {
            // Beside a class, as in `[\w-.]`, the dash is an ordinary character.
            set.add(first);
            set.add(literal('-'));
            set.add(last);
        }
    }
    Ok(set)
}

/// Whether a list is like `[^]a]`. ECMA 262 would end it at once, and leave the last `]` without a
/// partner, which the flag `u` forbids. In other languages the first `]` is a member.
fn begins_with_literal_bracket(mut scanner: Scanner<'_>) -> bool {
    if !scanner.skip("]") {
        return false;
    }
    loop {
        match scanner.take() {
            Some(']') => return true,
            Some('[') | None => return false,
            Some('\\') => {
                scanner.take();
            }
            Some(_) => {}
        }
    }
}

fn member(scanner: &mut Scanner<'_>) -> Result<Member, Fault> {
    // ECMA 262 would read `[[:alpha:]]` as two positions, which its author cannot have meant.
    require!(!is_posix_class(*scanner), "ECMA 262 has no classes such as [:alpha:]");
    match scanner.take() {
        None => Err(Fault::new("a [ is not closed")),
        Some('\\') if scanner.skip("b") => Ok(literal('\u{8}')),
        Some('\\') => escape(scanner, |letter| letter.is_ascii_alphanumeric() || letter == '_'),
        Some(character) => Ok(literal(character)),
    }
}

fn is_posix_class(mut scanner: Scanner<'_>) -> bool {
    scanner.skip("[:")
        && !scanner.take_while(|letter| letter.is_ascii_lowercase() || letter == '^').is_empty()
        && scanner.skip(":]")
}

/// Reads an escape, after its backslash. `is_control` says which characters can follow `\c`.
pub(super) fn escape(
    scanner: &mut Scanner<'_>,
    is_control: fn(char) -> bool,
) -> Result<Member, Fault> {
    let start = *scanner;
    let letter = scanner.take().ok_or_else(|| Fault::new("it ends with a backslash"))?;
    let class = |property| Member::Class(Class { property, is_negated: letter.is_uppercase() });
    Ok(match letter {
        'd' | 'D' => class(Property::Digit),
        'w' | 'W' => class(Property::Word),
        's' | 'S' => class(Property::Space),
        'p' | 'P' => class(property(scanner)?),
        'f' => literal('\u{c}'),
        'n' => literal('\n'),
        'r' => literal('\r'),
        't' => literal('\t'),
        'v' => literal('\u{b}'),
        'c' => match scanner.take() {
            Some(control) if is_control(control) => Member::CodePoint(u32::from(control) % 32),
            _ => {
                *scanner = start;
                literal('\\')
            }
        },
        '0'..='7' => {
            *scanner = start;
            Member::CodePoint(octal(scanner))
        }
        'x' => {
            let point = braced(scanner).or_else(|| scanner.hexadecimal(2));
            point.map_or(literal('x'), Member::CodePoint)
        }
        'u' => braced(scanner).or_else(|| utf16(scanner)).map_or(literal('u'), Member::CodePoint),
        'U' => scanner.hexadecimal(8).map_or(literal('U'), Member::CodePoint),
        other => literal(other),
    })
}

pub(super) fn literal(character: char) -> Member {
    Member::CodePoint(character.into())
}

/// Reads the `{Letter}` of `\p{Letter}`.
fn property(scanner: &mut Scanner<'_>) -> Result<Property, Fault> {
    require!(scanner.skip("{"), "\\p needs a name in braces");
    let name = scanner.take_while(|letter| letter != '}');
    require!(scanner.skip("}"), "\\p needs a name in braces");
    Property::named(name)
        .ok_or_else(|| Fault::new(format_args!("ECMA 262 has no property {name:?}")))
}

/// Reads up to three octal digits, as long as their value fits in a byte.
fn octal(scanner: &mut Scanner<'_>) -> u32 {
    let mut value = 0;
    for _ in 0..3 {
        match scanner.peek().and_then(|digit| digit.to_digit(8)) {
            Some(digit) if value < 0o40 => value = value * 8 + digit,
            _ => break,
        }
        scanner.take();
    }
    value
}

/// Reads the `{1F600}` of `\u{1F600}`, or nothing.
fn braced(scanner: &mut Scanner<'_>) -> Option<u32> {
    let mut ahead = Scanner { rest: scanner.rest.strip_prefix('{')? };
    let digits = ahead.take_while(|digit| digit.is_ascii_hexdigit());
    let point = u32::from_str_radix(digits, 16).ok()?;
    if point > u32::from(char::MAX) || !ahead.skip("}") {
        return None;
    }
    *scanner = ahead;
    Some(point)
}

/// Reads four digits. A pair of surrogates, as in `\uD83D\uDE00`, is one code point.
fn utf16(scanner: &mut Scanner<'_>) -> Option<u32> {
    let first = scanner.hexadecimal(4)?;
    let mut ahead = *scanner;
    if (0xd800..0xdc00).contains(&first)
        && ahead.skip("\\u")
        && let Some(second @ 0xdc00..0xe000) = ahead.hexadecimal(4)
    {
        *scanner = ahead;
        return Some(0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00));
    }
    Some(first)
}
