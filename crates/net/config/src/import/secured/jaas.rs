//! The syntax of JAAS, in a file with sections or in `sasl.jaas.config`. No type has `Debug`,
//! because the options are passwords.

use std::{collections::BTreeMap, iter::Peekable, str::Chars, vec};

/// A login module with its options.
#[derive(Clone)]
pub(super) struct Module {
    pub(super) class: String,
    pub(super) options: BTreeMap<String, String>,
}

#[derive(PartialEq, Eq)]
enum Token {
    Text(String),
    Sign(char),
}

type Tokens = Peekable<vec::IntoIter<Token>>;

/// The modules of each section of a file. `None` if it is malformed.
pub(super) fn sections(text: &str) -> Option<BTreeMap<String, Vec<Module>>> {
    let mut tokens = tokens(text)?;
    let mut sections = BTreeMap::new();
    while tokens.peek().is_some() {
        let name = next_text(&mut tokens)?;
        tokens.next_if_eq(&Token::Sign('{'))?;
        let modules = next_modules(&mut tokens)?;
        tokens.next_if_eq(&Token::Sign('}'))?;
        tokens.next_if_eq(&Token::Sign(';'));
        if sections.insert(name, modules).is_some() {
            return None;
        }
    }
    Some(sections)
}

/// The modules of a `sasl.jaas.config`. `None` if it is malformed.
pub(super) fn modules(text: &str) -> Option<Vec<Module>> {
    let mut tokens = tokens(text)?;
    let modules = next_modules(&mut tokens)?;
    if tokens.peek().is_none() { Some(modules) } else { None }
}

fn next_modules(tokens: &mut Tokens) -> Option<Vec<Module>> {
    let mut modules = Vec::new();
    while let Some(class) = next_text(tokens) {
        let _flag = next_text(tokens)?;
        let mut options = BTreeMap::new();
        while let Some(name) = next_text(tokens) {
            tokens.next_if_eq(&Token::Sign('='))?;
            options.insert(name, next_text(tokens)?);
        }
        tokens.next_if_eq(&Token::Sign(';'));
        modules.push(Module { class, options });
    }
    Some(modules)
}

fn next_text(tokens: &mut Tokens) -> Option<String> {
    match tokens.next_if(|token| matches!(token, Token::Text(_)))? {
        Token::Text(text) => Some(text),
        Token::Sign(_) => None,
    }
}

fn tokens(text: &str) -> Option<Tokens> {
    let is_sign = |character: char| "{};=".contains(character);
    // In a variable, Kafka's images leave the backslash that continues a line of properties.
    let is_blank = |character: char| character.is_whitespace() || character == '\\';
    let mut tokens = Vec::new();
    let mut rest = text.chars();
    loop {
        let start = rest.as_str().trim_start_matches(is_blank);
        rest = start.chars();
        let Some(first) = rest.next() else { return Some(tokens.into_iter().peekable()) };
        if let Some(comment) = start.strip_prefix("/*") {
            rest = comment.split_once("*/")?.1.chars();
        } else if first == '/' {
            rest = start.split_once('\n').map_or("", |(_, after)| after).chars();
        } else if is_sign(first) {
            tokens.push(Token::Sign(first));
        } else if matches!(first, '"' | '\'') {
            tokens.push(Token::Text(quoted(&mut rest, first)?));
        } else {
            let ends = |next: char| is_blank(next) || is_sign(next) || "\"'/".contains(next);
            let (word, after) = start.split_at(start.find(ends).unwrap_or(start.len()));
            tokens.push(Token::Text(word.to_owned()));
            rest = after.chars();
        }
    }
}

fn quoted(rest: &mut Chars<'_>, quote: char) -> Option<String> {
    let mut text = String::new();
    loop {
        match rest.next()? {
            '\n' => return None,
            '\\' => text.push(match rest.next()? {
                'n' => '\n',
                't' => '\t',
                'r' => '\r',
                other => other,
            }),
            character if character == quote => return Some(text),
            character => text.push(character),
        }
    }
}
