//! The prompt: line editing, history and completion.

use std::path::{Path, PathBuf};

use rustyline::{
    Config, Context, Editor, Helper, completion::Completer, error::ReadlineError,
    highlight::Highlighter, hint::Hinter, history::FileHistory, validate::Validator,
};

use super::line::{COMMANDS, Wanted, wanted};
use crate::failure::{Exit, Failure};

/// Maximum number of lines in the history.
const HISTORY_LINES_MAX: usize = 1_000;
/// Above this number of names, Tab asks before it lists them.
const SHOWN_MAX: usize = 100;

/// Result of one prompt.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Entered {
    /// The entered text. A paste can have several lines.
    Text(String),
    /// Ctrl-C: the line is discarded.
    Cleared,
    /// Ctrl-D on an empty line, or the terminal was closed.
    Ended,
}

/// The line editor with its history.
pub(super) struct Prompt<F: Fn(&str) -> Vec<String>> {
    editor: Editor<Names<F>, FileHistory>,
    /// The history file; `None` if its folder cannot be created.
    history: Option<PathBuf>,
}

impl<F: Fn(&str) -> Vec<String>> Prompt<F> {
    /// Loads the history from `file`. `topics` returns the topic names that start with its
    /// argument.
    ///
    /// # Errors
    /// The terminal cannot be used.
    pub(super) fn new(file: Option<PathBuf>, topics: F) -> Result<Self, Failure> {
        let config = Config::builder()
            .max_history_size(HISTORY_LINES_MAX)
            .and_then(|config| config.history_ignore_dups(true))
            .map_err(unusable)?
            .history_ignore_space(true)
            .completion_type(rustyline::CompletionType::List)
            .completion_show_all_if_ambiguous(true)
            .completion_prompt_limit(SHOWN_MAX)
            .bell_style(rustyline::config::BellStyle::None)
            .build();
        let mut editor = Editor::with_config(config).map_err(unusable)?;
        editor.set_helper(Some(Names(topics)));
        let history = file.filter(|file| file.parent().is_some_and(make_folder));
        if let Some(file) = &history {
            // The file does not exist at the first start, and the shell works without it.
            drop(editor.load_history(file));
        }
        Ok(Self { editor, history })
    }

    /// Waits for the next input.
    ///
    /// # Errors
    /// The terminal failed.
    pub(super) fn wait(&mut self, prompt: &str) -> Result<Entered, Failure> {
        match self.editor.readline(prompt) {
            Ok(text) => {
                self.remember(&text);
                Ok(Entered::Text(text))
            }
            Err(ReadlineError::Interrupted | ReadlineError::Signal(_)) => Ok(Entered::Cleared),
            Err(ReadlineError::Eof) => Ok(Entered::Ended),
            Err(why) => Err(unusable(why)),
        }
    }

    /// Appends each line to the file at once: a killed shell loses nothing, and several shells can
    /// share the file.
    fn remember(&mut self, text: &str) {
        let added = !text.trim().is_empty() && self.editor.add_history_entry(text).unwrap_or(false);
        if added && let Some(file) = &self.history {
            // A full disk must not end the shell.
            drop(self.editor.append_history(file));
        }
    }
}

/// Path of the history file under `XDG_STATE_HOME`, by default `~/.local/state`.
pub(super) fn history_file(state: Option<PathBuf>, home: Option<PathBuf>) -> Option<PathBuf> {
    // The XDG specification requires that relative paths are ignored.
    let state = state.filter(|state| state.is_absolute());
    let state = state.or_else(|| Some(home?.join(".local/state")))?;
    Some(state.join("walrus/shell_history"))
}

fn make_folder(folder: &Path) -> bool {
    std::fs::create_dir_all(folder).is_ok()
}

fn unusable(why: ReadlineError) -> Failure {
    Failure::new(Exit::Failed, "the terminal cannot be used", why)
        .next("use a pipe instead: echo 'GET jobs' | walrusctl shell")
}

/// Completes commands and topics.
struct Names<F>(F);

impl<F: Fn(&str) -> Vec<String>> Completer for Names<F> {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        at: usize,
        _context: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        let before = &line[..at];
        Ok(match wanted(before) {
            Wanted::Command(begins) => {
                let typed = before[begins..].to_ascii_uppercase();
                let names = COMMANDS.iter().filter(|(name, _, _)| name.starts_with(&typed));
                (begins, names.map(|(name, _, _)| format!("{name} ")).collect())
            }
            Wanted::Topic(begins) => {
                let topics = (self.0)(&before[begins..]);
                (begins, topics.into_iter().map(|topic| topic + " ").collect())
            }
            Wanted::Nothing => (at, Vec::new()),
        })
    }
}

impl<F> Hinter for Names<F> {
    type Hint = String;
}

impl<F> Highlighter for Names<F> {}
impl<F> Validator for Names<F> {}
impl<F: Fn(&str) -> Vec<String>> Helper for Names<F> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_is_where_state_belongs() {
        let path = |path: &str| Some(PathBuf::from(path));
        for (state, home, expected) in [
            (path("/s"), path("/h"), path("/s/walrus/shell_history")),
            (path("s"), path("/h"), path("/h/.local/state/walrus/shell_history")),
            (None, path("/h"), path("/h/.local/state/walrus/shell_history")),
            (None, None, None),
        ] {
            assert_eq!(history_file(state, home), expected);
        }
    }
}
