//! Text input in the footer: filters, commands, times and file names.

use std::path::PathBuf;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::{
    App, Effect, Location,
    command::{self, Goal},
    lists::Listing,
    menu::MenuItem,
    usage::Verb,
};
use crate::input::keymap::Action;

/// Maximum length of the text.
const TYPED_MAX: usize = 250;
/// The same for a command, which may end with the value of a record.
const COMMAND_MAX: usize = 16_384;

/// An open text input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Typing {
    /// The filter of the current list.
    Filter,
    /// A command after `:`.
    Command(String),
    /// A time to go to.
    Time(String),
    /// A file name for the screen.
    File(String),
    /// What to find in a topic.
    Find(String),
}

impl App {
    /// Handles a key; `None` if it does not belong to the text input.
    pub(super) fn type_key(&mut self, typing: &Typing, key: &KeyEvent) -> Option<Vec<Effect>> {
        match (key.code, typing) {
            (KeyCode::Char(c), _) if !key.modifiers.contains(KeyModifiers::CONTROL) => {
                self.typed(&c.to_string());
            }
            (KeyCode::Backspace, _) => self
                .edit(|text| text.truncate(text.floor_char_boundary(text.len().saturating_sub(1)))),
            (KeyCode::Tab, Typing::Command(text)) => self.complete(text),
            (KeyCode::Down, Typing::Command(text)) => {
                let last = self.matches(text).len().saturating_sub(1);
                self.chosen_match = Some(last.min(self.chosen_match.unwrap_or(0) + 1));
            }
            (KeyCode::Up, Typing::Command(_)) => {
                self.chosen_match = Some(self.chosen_match.unwrap_or(0).saturating_sub(1));
            }
            // These would leave the screen, and the text would be lost.
            (KeyCode::Tab | KeyCode::BackTab | KeyCode::Left | KeyCode::Right, _) => {}
            (KeyCode::Enter, Typing::Filter) => self.typing = None,
            (KeyCode::Enter, Typing::Command(text)) => return Some(self.enter_command(text)),
            (KeyCode::Enter, Typing::Time(text)) => {
                self.typing = None;
                self.go_to_time(text);
            }
            (KeyCode::Enter, Typing::Find(text)) => {
                self.typing = None;
                return Some(self.find(text));
            }
            (KeyCode::Enter, Typing::File(text)) => {
                self.typing = None;
                let name = text.trim();
                if !name.is_empty() {
                    return Some(vec![Effect::Write(PathBuf::from(name))]);
                }
            }
            (KeyCode::Esc, _) => {
                self.edit(String::clear);
                self.typing = None;
            }
            _ => return None,
        }
        Some(Vec::new())
    }

    /// Completes the text as far as the names that begin with it agree, or to the selected match.
    fn complete(&mut self, text: &str) {
        let matches = self.matches(text);
        let first = matches.get(self.chosen_match.unwrap_or(0)).map(|found| found.name.clone());
        // Whole names count before the verbs of actions, so that `top` completes to a screen.
        let whole = matches
            .into_iter()
            .filter(|found| !matches!(found.goal, Goal::Type(_) | Goal::Do(MenuItem::Form { .. })));
        let mut names = Vec::from_iter(whole.map(|found| found.name));
        names.retain(|name| name.starts_with(text) && self.chosen_match.is_none());
        let common = command::completed(&names).filter(|common| common != text);
        if let Some(completed) = common.or(first) {
            self.typing = Some(Typing::Command(completed));
            self.chosen_match = None;
        }
    }

    /// A whole command or name counts before the first match, unless the user has moved to one.
    fn enter_command(&mut self, text: &str) -> Vec<Effect> {
        // Its end may have been dropped, and half a value must not become a plan.
        if text.chars().count() >= COMMAND_MAX {
            self.typing = None;
            self.tell(format!("a command must be shorter than {COMMAND_MAX} characters"));
            return Vec::new();
        }
        let typed = command::goal(&self.model, &self.contexts, text);
        let mut matches = self.matches(text).into_iter().map(|found| found.goal);
        let goal = match self.chosen_match.take() {
            Some(chosen) => matches.nth(chosen).or(typed),
            None if text.trim().is_empty() => None,
            None => typed.or_else(|| matches.next()),
        };
        // An incomplete command stays, with its form beside it.
        if goal.is_none() && Verb::of(text).is_some() {
            return Vec::new();
        }
        self.typing = None;
        let Some(goal) = goal else {
            if !text.trim().is_empty() {
                self.tell(format!("no screen, object or action matches {text}"));
            }
            return Vec::new();
        };
        self.reach(goal)
    }

    pub(super) fn typed(&mut self, text: &str) {
        let is_command = matches!(self.typing, Some(Typing::Command(_)));
        let most = if is_command { COMMAND_MAX } else { TYPED_MAX };
        self.edit(|so_far| {
            let room = most.saturating_sub(so_far.chars().count());
            so_far.extend(text.chars().filter(|c| !c.is_control()).take(room));
        });
    }

    /// Changes the text.
    fn edit(&mut self, change: impl FnOnce(&mut String)) {
        match (&mut self.typing, self.places.last()) {
            (
                Some(
                    Typing::Command(text)
                    | Typing::Time(text)
                    | Typing::File(text)
                    | Typing::Find(text),
                ),
                _,
            ) => {
                change(text);
                self.chosen_match = None;
            }
            (Some(Typing::Filter), Some(Location::Screen(screen))) => {
                if let Some(listing) = Listing::of(*screen) {
                    change(&mut self.lists.of_mut(listing).filter);
                    self.relist();
                }
            }
            (Some(Typing::Filter), Some(Location::Configs(_))) => {
                change(&mut self.lists.of_mut(Listing::Configs).filter);
                self.relist();
            }
            (Some(Typing::Filter), Some(Location::Records(_) | Location::Topic(_))) => {
                if let Some(records) = &mut self.records {
                    records.edit_filter(change);
                }
            }
            (Some(Typing::Filter) | None, _) => {}
        }
    }

    fn reach(&mut self, goal: Goal) -> Vec<Effect> {
        match goal {
            Goal::Quit => vec![Effect::Quit],
            Goal::Context(name) => vec![Effect::Switch(name)],
            Goal::Unlock => {
                self.guard.unlock(self.clock());
                self.tell(match self.guard.left_ms(self.clock()) {
                    Some(ms) => format!("unlocked for {} minutes", ms / 60_000),
                    None => "changes are already allowed".to_owned(),
                });
                Vec::new()
            }
            Goal::Shut => {
                self.guard.shut();
                self.tell("the console is read-only; :rw unlocks it".to_owned());
                Vec::new()
            }
            Goal::Do(item) => self.begin(item),
            Goal::Open(link) => self.follow(&link),
            Goal::Bundle(_) if let Some(why) = self.kind().why_no_key(Action::Bundle) => {
                self.tell(why);
                Vec::new()
            }
            Goal::Bundle(file) => vec![Effect::Bundle(file)],
            Goal::Type(start) => {
                self.typing = Some(Typing::Command(start));
                Vec::new()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        app::Message,
        source::{
            Update,
            simulated::{Simulated, Size},
        },
        theme::Theme,
    };

    #[test]
    fn a_long_pasted_value_is_planned_whole_or_not_at_all() {
        for (length, is_planned) in [(1_000, true), (COMMAND_MAX, false)] {
            let mut app = App::new(Theme::default());
            let now = app.clock();
            let snapshot = Simulated::new(7, Size::default()).shared();
            app.update(Message::Update(Update::Snapshot(snapshot)), now);
            app.typing = Some(Typing::Command("produce orders ".to_owned()));
            app.update(Message::Paste(format!(r#"{{"a":"{}","end":1}}"#, "x".repeat(length))), now);
            let effects = app.update(Message::Key(KeyCode::Enter.into()), now);
            let plan = effects.iter().find(|effect| matches!(effect, Effect::ChangeRequest(_)));
            let is_whole = plan.map(|plan| format!("{plan:?}").contains(r#"end\":1}"#));
            assert_eq!(is_whole, is_planned.then_some(true), "{length}");
            assert_eq!(app.says().is_none(), is_planned);
        }
    }
}
