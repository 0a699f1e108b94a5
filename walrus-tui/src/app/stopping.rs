//! The question before a playbook run is stopped.

use crossterm::event::{KeyCode, KeyEvent};
use walrus_admin_api::playbook::PlaybookRun;
use walrus_types::UptimeMs;

use super::dialog::{ChangeRequest, Dialog, DialogResult, MenuItem, was_read};

/// The run to stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stopping {
    pub run: u64,
    /// Name of the playbook.
    pub name: String,
    /// When the question was first shown.
    pub since: UptimeMs,
}

impl Stopping {
    pub(super) fn key(self, key: &KeyEvent, now: UptimeMs) -> DialogResult {
        match key.code {
            KeyCode::Char('y') if was_read(self.since, key, now) => {
                let sent = format!("stop run {} of playbook {}", self.run, self.name);
                DialogResult::Asks(ChangeRequest::Stop(self.run), Dialog::Sent(sent))
            }
            KeyCode::Esc | KeyCode::Enter | KeyCode::Char('q') => DialogResult::Over,
            _ => DialogResult::On(Dialog::Stopping(self)),
        }
    }
}

/// The action that stops this run, unless it has ended or is stopping.
pub(super) fn wish(run: &PlaybookRun) -> Option<MenuItem> {
    let goes_on = run.state.is_open() && run.stop.is_none();
    goes_on.then(|| MenuItem::Stop { run: run.run, name: run.name.clone() })
}
