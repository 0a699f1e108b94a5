//! The versions of a subject: which one is selected, and which one it is compared with.

use walrus_admin_api::schema::SchemaVersion;

use super::{App, Effect, Location, PAGE};
use crate::{format::schema, input::keymap::Action, place::Subject, screen::Screen};

/// The selected subject of the schema registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenSubject {
    pub name: String,
    /// Its newest version, with the type and the text, if the subjects are loaded.
    pub latest: Option<SchemaVersion>,
}

impl App {
    /// The versions of a subject that are not deleted, newest first.
    #[must_use]
    pub fn versions(&self, subject: &str) -> Vec<&SchemaVersion> {
        let subject = self.model.defined().and_then(|all| all.schemas.get(subject));
        let versions = subject.into_iter().flat_map(|subject| subject.versions.iter().rev());
        versions.filter(|version| !version.deleted).collect()
    }

    /// The open subject, or the selected one of the list.
    #[must_use]
    pub fn chosen_subject(&self) -> Option<ChosenSubject> {
        let name = match self.place() {
            Location::Versions(subject) => subject.name.clone(),
            Location::Screen(Screen::Schemas) => self.chosen_row()?.name(),
            _ => return None,
        };
        // The row without a name has the config of the whole registry.
        if name.is_empty() {
            return None;
        }
        let latest = self.versions(&name).first().copied().cloned();
        Some(ChosenSubject { name, latest })
    }

    /// The version in a row of the open subject.
    #[must_use]
    pub fn version_at(&self, row: usize) -> Option<&SchemaVersion> {
        let Location::Versions(subject) = self.place() else { return None };
        self.versions(&subject.name).get(row).copied()
    }

    /// Handles the keys that have their own meaning for schemas; `None` for all others.
    pub(super) fn act_on_subject(&mut self, action: Action) -> Option<Vec<Effect>> {
        if action == Action::Open && *self.place() == Location::Screen(Screen::Schemas) {
            let subject = Subject::named(self.chosen_subject()?.name);
            self.schema_top = 0;
            return Some(self.open_new(Location::Versions(subject)));
        }
        let chosen = self.version_at(self.link)?;
        let number = chosen.version;
        match action {
            Action::PageDown => {
                let last = schema::lines(&chosen.schema).len().saturating_sub(1);
                self.schema_top = last.min(self.schema_top + PAGE);
            }
            Action::PageUp => self.schema_top = self.schema_top.saturating_sub(PAGE),
            Action::Open => {
                if let Some(Location::Versions(subject)) = self.places.last_mut() {
                    subject.base = if subject.base == Some(number) { None } else { Some(number) };
                }
            }
            _ => return None,
        }
        Some(Vec::new())
    }
}
