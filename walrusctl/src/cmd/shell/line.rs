//! Parses lines of the shell, and finds what can be completed at the cursor. No I/O.

/// A parsed line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Line {
    Blank,
    /// `help` or `?`.
    Help,
    /// `exit`, `quit` or `q`.
    Exit,
    /// A frame of the text protocol without its length prefix, not validated.
    Command(Vec<u8>),
}

/// The commands: name, arguments, description.
pub(super) const COMMANDS: [(&str, &str, &str); 7] = [
    ("REGISTER", "TOPIC", "Create a topic; an existing one stays as it is"),
    ("PUT", "TOPIC PAYLOAD", "Append a record: everything after the space that follows TOPIC"),
    ("GET", "TOPIC", "Take the next record of a topic; each record is returned once"),
    ("STATE", "TOPIC", "Show a topic's segments and leaders"),
    ("METRICS", "", "Show the metadata quorum (Raft) as the connected node sees it"),
    ("HELP", "", "Show this list"),
    ("EXIT", "", "Leave the shell, like Ctrl-D"),
];

/// Parses a line without its line end. Extra spaces and tabs are allowed, unlike in the protocol.
/// The payload of a PUT is kept byte for byte.
pub(super) fn read(line: &[u8]) -> Line {
    let (word, rest) = split(skip_blanks(line));
    let verb = word.trim_ascii().to_ascii_uppercase();
    let rest = skip_blanks(rest);
    match verb.as_slice() {
        b"" => Line::Blank,
        b"HELP" | b"?" => Line::Help,
        b"EXIT" | b"QUIT" | b"Q" => Line::Exit,
        b"PUT" => {
            let (topic, payload) = split(rest);
            Line::Command([b"PUT ", topic, b" ", payload].concat())
        }
        _ => match rest.trim_ascii_end() {
            b"" => Line::Command(verb),
            rest => Line::Command([&verb, &b" "[..], rest].concat()),
        },
    }
}

/// The kind of word at the cursor, with its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    Command(usize),
    Topic(usize),
    /// Text that cannot be completed.
    Nothing,
}

/// Classifies the last word of `before`, the line up to the cursor.
pub(super) fn wanted(before: &str) -> Wanted {
    let blank = |c: char| c == ' ' || c == '\t';
    let begins = before.rfind(blank).map_or(0, |at| at + 1);
    let mut words = before[..begins].split(blank).filter(|word| !word.is_empty());
    match (words.next(), words.next()) {
        (None, _) => Wanted::Command(begins),
        (Some(verb), None) => {
            let known = COMMANDS.iter().find(|(name, _, _)| name.eq_ignore_ascii_case(verb));
            match known {
                Some((_, argument, _)) if argument.starts_with("TOPIC") => Wanted::Topic(begins),
                _ => Wanted::Nothing,
            }
        }
        (Some(_), Some(_)) => Wanted::Nothing,
    }
}

fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\t'
}

fn skip_blanks(bytes: &[u8]) -> &[u8] {
    let begins = bytes.iter().position(|byte| !is_blank(*byte)).unwrap_or(bytes.len());
    &bytes[begins..]
}

/// The bytes before the first blank, and those after it.
fn split(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.iter().position(|byte| is_blank(*byte)) {
        Some(at) => (&bytes[..at], &bytes[at + 1..]),
        None => (bytes, &[]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_and_letter_case_do_not_matter_before_the_payload() {
        for (line, frame) in [
            ("register jobs", "REGISTER jobs"),
            ("  Get \t jobs  ", "GET jobs"),
            ("state jobs\r", "STATE jobs"),
            ("metrics\r", "METRICS"),
            ("put  jobs a b ", "PUT jobs a b "),
            ("PUT jobs  a\tb\r", "PUT jobs  a\tb\r"),
            ("put\tjobs\ta", "PUT jobs a"),
            ("put jobs", "PUT jobs "),
            ("fetch jobs 0 0", "FETCH jobs 0 0"),
        ] {
            assert_eq!(read(line.as_bytes()), Line::Command(frame.into()), "{line:?}");
        }
        assert_eq!(read(b"put j \0\xff"), Line::Command(b"PUT j \0\xff".to_vec()));
    }

    #[test]
    fn the_shell_has_words_of_its_own() {
        for (line, expected) in [
            ("", Line::Blank),
            (" \t\r", Line::Blank),
            ("help", Line::Help),
            ("?", Line::Help),
            ("Help get", Line::Help),
            ("exit\r", Line::Exit),
            (" q", Line::Exit),
        ] {
            assert_eq!(read(line.as_bytes()), expected, "{line:?}");
        }
    }

    #[test]
    fn commands_are_completed_first_and_topics_after_them() {
        for (before, expected) in [
            ("", Wanted::Command(0)),
            ("  ge", Wanted::Command(2)),
            ("get ", Wanted::Topic(4)),
            ("PUT  jo", Wanted::Topic(5)),
            ("put jobs ", Wanted::Nothing),
            ("get jobs x", Wanted::Nothing),
            ("metrics ", Wanted::Nothing),
            ("fetch ", Wanted::Nothing),
        ] {
            assert_eq!(wanted(before), expected, "{before:?}");
        }
    }
}
