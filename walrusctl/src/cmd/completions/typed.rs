//! Splits a command line as bash does, and computes the text that bash inserts. No I/O.

/// The command line up to the cursor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Typed {
    /// The words without quotes. The last one is being typed and may be empty.
    pub(super) words: Vec<String>,
    /// The last word with its quotes and backslashes.
    raw: String,
    /// The quote that is open at the cursor.
    quote: Option<char>,
}

impl Typed {
    /// Splits a line as bash does.
    pub(super) fn read(line: &str) -> Self {
        let mut typed = Self::default();
        let mut word = String::new();
        let mut chars = line.chars();
        while let Some(c) = chars.next() {
            match (typed.quote, c) {
                (None, ' ' | '\t' | '\n') => {
                    if !typed.raw.is_empty() {
                        typed.words.push(std::mem::take(&mut word));
                        typed.raw.clear();
                    }
                    continue;
                }
                (None, '\'' | '"') => typed.quote = Some(c),
                (Some(open), _) if open == c => typed.quote = None,
                (None | Some('"'), '\\') => {
                    typed.raw.push(c);
                    let Some(next) = chars.next() else { break };
                    word.push(next);
                    typed.raw.push(next);
                    continue;
                }
                _ => word.push(c),
            }
            typed.raw.push(c);
        }
        typed.words.push(word);
        typed
    }

    /// A single word without quotes.
    pub(super) fn plain(word: &str) -> Self {
        Self { words: vec![word.to_owned()], raw: word.to_owned(), quote: None }
    }

    /// Returns the text that replaces `replaced`, the end of the last word, so that the word
    /// becomes `name`. Bash treats `:` and `=` as word breaks and replaces only the text after
    /// them.
    pub(super) fn replacement(&self, name: &str, replaced: &str) -> String {
        if self.quote.is_some() {
            return name.to_owned();
        }
        let escaped = escape(name);
        let kept = self.raw.strip_suffix(replaced).unwrap_or_default();
        escaped.strip_prefix(kept).map(str::to_owned).unwrap_or(escaped)
    }
}

/// Escapes characters that are special in bash.
fn escape(name: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "-_./:=,@%+[]".contains(c);
    let mut escaped = String::with_capacity(name.len());
    for c in name.chars() {
        if !plain(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_split_as_bash_splits_it() {
        for (line, words) in [
            ("walrusctl ", &["walrusctl", ""][..]),
            ("walrusctl  gr", &["walrusctl", "gr"]),
            ("a --endpoint n1:7071 b", &["a", "--endpoint", "n1:7071", "b"]),
            (r"a my\ group 'x y' b", &["a", "my group", "x y", "b"]),
            ("a 'my gr", &["a", "my gr"]),
            (r#"a "q\"r" "#, &["a", "q\"r", ""]),
            ("a '' ", &["a", "", ""]),
            (r"a b\", &["a", "b"]),
        ] {
            assert_eq!(Typed::read(line).words, words, "{line:?}");
        }
    }

    #[test]
    fn bash_gets_the_part_that_it_replaces() {
        for (line, replaced, name, expected) in [
            ("a or", "or", "orders", "orders"),
            ("a n1:70", "70", "n1:7071", "7071"),
            ("a n1:", "", "n1:7071", "7071"),
            ("a --context=pr", "pr", "--context=prod", "prod"),
            ("a my", "my", "my group", r"my\ group"),
            (r"a my\ g", r"my\ g", "my group", r"my\ group"),
            ("a 'my g", "my g", "my group", "my group"),
            ("a ", "", "$(x)", r"\$\(x\)"),
        ] {
            assert_eq!(Typed::read(line).replacement(name, replaced), expected, "{line:?}");
        }
    }
}
