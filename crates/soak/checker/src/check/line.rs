//! Decodes a line.

use crate::entry::{Entry, Span};

/// The names of the numbers in the most frequent kinds of lines.
const NAMES: &[u8; 7] = b"trwpsno";

pub(super) fn parse(line: &[u8]) -> Result<Entry, serde_json::Error> {
    match acked_or_read(line) {
        Some(entry) => Ok(entry),
        None => serde_json::from_slice(line),
    }
}

/// Decodes acknowledgements and reads without serde, ten times as fast. `None` for other entries,
/// and for lines with another layout.
fn acked_or_read(line: &[u8]) -> Option<Entry> {
    let (is_read, mut rest) = match line.strip_prefix(br#"{"acked":{"#) {
        Some(rest) => (false, rest),
        None => (true, line.strip_prefix(br#"{"read":{"#)?),
    };
    let mut numbers = [None; NAMES.len()];
    loop {
        let [b'"', name, b'"', b':', after @ ..] = rest else { return None };
        let digits = after.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let (digits, after) = after.split_at(digits);
        if digits.is_empty() {
            return None;
        }
        let number = digits.iter().try_fold(0_u64, |sum, digit| {
            sum.checked_mul(10)?.checked_add(u64::from(digit - b'0'))
        })?;
        let at = NAMES.iter().position(|known| known == name)?;
        if numbers[at].replace(number).is_some() {
            return None;
        }
        match after {
            [b',', after @ ..] => rest = after,
            b"}}" => break,
            _ => return None,
        }
    }
    let [t, r, writer, partition, seq, count, o] = numbers;
    let t = t?;
    let partition = i32::try_from(partition?).ok()?;
    let span = Span { writer: writer?, partition, seq: seq?, count: count.unwrap_or(1) };
    let o = o.map(i64::try_from).transpose().ok()?;
    Some(if is_read { Entry::Read { t, r: r?, span, o } } else { Entry::Acked { t, span, o } })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fast_parser_returns_what_serde_returns_or_nothing() {
        let lines = [
            (true, r#"{"acked":{"t":5,"w":7,"p":3,"s":40,"o":9}}"#),
            (true, r#"{"acked":{"t":5,"w":7,"p":3,"s":40,"n":12}}"#),
            (true, r#"{"read":{"t":5,"r":8,"w":7,"p":3,"s":40,"n":2,"o":0}}"#),
            (true, r#"{"read":{"o":0,"s":40,"p":3,"w":7,"r":8,"t":5}}"#),
            (false, r#"{"read":{"t":5,"w":7,"p":3,"s":40}}"#),
            (true, r#"{"acked":{"t":5,"w":18446744073709551615,"p":3,"s":40}}"#),
            (false, r#"{"acked":{"t":5,"w":18446744073709551616,"p":3,"s":40}}"#),
            (false, r#"{"acked": {"t":5,"w":7,"p":3,"s":40}}"#),
            (false, r#"{"acked":{"t":5,"w":7,"p":3,"s":40,"o":null}}"#),
            (false, r#"{"acked":{"t":5,"t":5,"w":7,"p":3,"s":40}}"#),
            (false, r#"{"acked":{"t":5,"w":7,"p":3000000000,"s":40}}"#),
            (false, r#"{"acked":{"t":5,"w":7,"p":3,"s":4"#),
            (false, r#"{"acked":{}}"#),
            (false, r#"{"stops":{"t":5,"r":8,"p":3}}"#),
        ];
        for (short, line) in lines {
            let found = acked_or_read(line.as_bytes());
            assert_eq!(found.is_some(), short, "{line}");
            assert!(found.is_none() || found == serde_json::from_str(line).ok(), "{line}");
        }
    }
}
