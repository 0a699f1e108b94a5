//! The options in `sasl.jaas.config`, which looks like `Module required name="value";`.

use std::{collections::BTreeMap, iter::Peekable, str::Chars};

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

/// Values by their names.
pub(super) type Options = BTreeMap<String, String>;

enum Token {
    /// A word, or a text in quotes.
    Text(String),
    Sign(char),
}

/// The options as Kafka's `JaasConfig` reads them. `None` if it would reject the text.
pub(super) fn as_in_java(text: &str) -> Option<Options> {
    let tokens = tokens(text);
    let [Token::Text(_module), Token::Text(flag), options @ .., Token::Sign(';')] = &tokens[..]
    else {
        return None;
    };
    if !FLAGS.contains(&flag.to_lowercase().as_str()) {
        return None;
    }
    let mut read = Options::new();
    for option in options.chunks(3) {
        let [Token::Text(name), Token::Sign('='), Token::Text(value)] = option else { return None };
        read.insert(name.clone(), value.clone());
    }
    Some(read)
}

/// The options of a text that was written for Walrus and not for Java: it is quoted much as in a
/// shell, and a backslash may stand single or doubled.
pub(super) fn as_in_shell(written: &str) -> Option<Options> {
    let line = written.replace("\\\\", "\\");
    let mut read = Options::new();
    for word in shlex::split(line.trim_end_matches(';'))? {
        if let Some((name, value)) = word.split_once('=') {
            read.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
    }
    Some(read)
}

fn tokens(text: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut rest = text.chars().peekable();
    while let Some(first) = rest.next() {
        if first == '/' {
            skip_comment(&mut rest);
        } else if matches!(first, '"' | '\'') {
            tokens.push(Token::Text(quoted(&mut rest, first)));
        } else if is_in_word(first) {
            let mut word = String::from(first);
            while let Some(next) = rest.next_if(|next| is_in_word(*next)) {
                word.push(next);
            }
            tokens.push(Token::Text(word));
        } else if first > ' ' {
            tokens.push(Token::Sign(first));
        }
    }
    tokens
}

fn is_in_word(character: char) -> bool {
    character.is_ascii_alphanumeric()
        || matches!(character, '.' | '-' | '_' | '$')
        || !character.is_ascii()
}

/// Skips what follows a slash. Even a single slash begins a comment in Java's tokenizer.
fn skip_comment(rest: &mut Peekable<Chars<'_>>) {
    if rest.next_if_eq(&'*').is_none() {
        while rest.next_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
        return;
    }
    while let Some(character) = rest.next() {
        if character == '*' && rest.next_if_eq(&'/').is_some() {
            return;
        }
    }
}

/// Reads the text after an opening quote, up to the closing one or the end of the line.
fn quoted(rest: &mut Peekable<Chars<'_>>, quote: char) -> String {
    let mut text = String::new();
    while let Some(character) = rest.next() {
        if character == quote || matches!(character, '\n' | '\r') {
            break;
        }
        if character == '\\' {
            text.extend(escaped(rest));
        } else {
            text.push(character);
        }
    }
    text
}

/// Reads what follows a backslash, and returns the character that it stands for.
fn escaped(rest: &mut Peekable<Chars<'_>>) -> Option<char> {
    let first = rest.next()?;
    if let Some(mut number) = first.to_digit(8) {
        // An octal number ends before it would exceed a byte.
        let further_digits = if number <= 3 { 2 } else { 1 };
        for _ in 0..further_digits {
            let Some(digit) = rest.next_if(|next| next.is_digit(8)) else { break };
            number = number * 8 + digit.to_digit(8)?;
        }
        return char::from_u32(number);
    }
    Some(match first {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    })
}
