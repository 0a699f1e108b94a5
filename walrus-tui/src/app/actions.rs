//! Takes an action from the menu to the cluster, and handles the response.

use crossterm::event::{KeyEvent, KeyModifiers};

use super::{
    App, Effect, Location,
    dialog::{ChangeRequest, ChangeResponse, Dialog, DialogResult, Job, Origin},
    menu::MenuItem,
};
use crate::{
    draft::Draft,
    format::text,
    input::keymap::Action,
    screen::Screen,
    source::change::{CONTINUES, Outcome},
};

impl App {
    /// Opens the menu of actions for the selected row, or explains why there are none.
    pub(super) fn offer(&mut self) {
        if let Err(why) = self.permit() {
            return self.tell(why.to_string());
        }
        let items = self.actions();
        if items.is_empty() {
            let what = "no actions here: select an object first, or find an action with :";
            return self.tell(what.to_owned());
        }
        self.dialog = Some(Dialog::Menu { items, at: 0 });
    }

    /// Plans to undo the selected entry of the journal, and on other screens the last change.
    pub(super) fn undo_chosen(&mut self) -> Vec<Effect> {
        let is_journal = *self.place() == Location::Screen(Screen::Events);
        let entry = self.chosen_entry().filter(|_| is_journal);
        if is_journal && entry.is_none() {
            self.tell("this line cannot be undone; select a single change of a value".to_owned());
            return Vec::new();
        }
        self.begin(super::offers::undo(entry))
    }

    pub(super) fn edit_chosen(&mut self) -> Vec<Effect> {
        let Some(editable) = self.chosen_editable() else {
            self.tell("select a topic, a group, a setting, an ACL or the like first".to_owned());
            return Vec::new();
        };
        self.begin(MenuItem::Edit(editable))
    }

    /// Plans what the user has written in the editor.
    pub(super) fn edited(&mut self, draft: Draft) -> Vec<Effect> {
        match draft.edits() {
            Ok(edits) if edits.is_empty() => self.tell("nothing was changed".to_owned()),
            // The lock may have closed meanwhile, and the text must not be lost for that.
            Ok(edits) => match self.permit() {
                Ok(_asked_again) => {
                    let origin = Origin::Yaml(Box::new(draft));
                    return self.came(DialogResult::Plans(Job::Edits(edits), origin));
                }
                Err(why) => {
                    self.dialog = Some(Dialog::Mistaken(Box::new(draft), vec![why.to_string()]));
                }
            },
            Err(mistakes) => self.dialog = Some(Dialog::Mistaken(Box::new(draft), mistakes)),
        }
        Vec::new()
    }

    /// The command that writes a bundle, with a name for its file.
    pub(super) fn bundle_command(&self) -> String {
        let time = self.wall_now().map(text::clock).unwrap_or_default().replace(':', "");
        format!("bundle walrus-bundle-{time}.tar.gz")
    }

    /// Starts an action that was entered as a command.
    pub(super) fn begin(&mut self, item: MenuItem) -> Vec<Effect> {
        let item = match self.kind().adapt(item) {
            Ok(item) => item,
            Err(why) => {
                self.tell(why);
                return Vec::new();
            }
        };
        match self.permit() {
            Ok(_asked_again_when_it_is_sent) => self.came(Dialog::begin(item)),
            Err(why) => {
                self.tell(why.to_string());
                Vec::new()
            }
        }
    }

    /// Handles a key while the dialog is open; `None` if it is closed.
    pub(super) fn dialog_key(&mut self, key: &KeyEvent) -> Option<Vec<Effect>> {
        let dialog = self.dialog.take()?;
        // The user may type any letter as part of a name, so only a key with Ctrl can quit.
        let leaves = key.modifiers.contains(KeyModifiers::CONTROL)
            && self.keys.action(key) == Some(Action::Quit);
        if leaves {
            return Some(vec![Effect::Quit]);
        }
        Some(self.came(dialog.key(key, self.clock(), &self.model)))
    }

    fn came(&mut self, came: DialogResult) -> Vec<Effect> {
        match came {
            DialogResult::Over => Vec::new(),
            DialogResult::Says(what) => {
                self.tell(what);
                Vec::new()
            }
            DialogResult::Edits(draft) => vec![Effect::Edit(draft)],
            DialogResult::On(dialog) => {
                self.dialog = Some(dialog);
                Vec::new()
            }
            DialogResult::Copies(text, dialog) => {
                self.dialog = Some(dialog);
                vec![Effect::Copy(text)]
            }
            DialogResult::Plans(job, origin) => {
                // The lock may have closed meanwhile, and the values must not be lost for that.
                if let Origin::Form(form) = &origin {
                    self.dialog = Some(Dialog::Form(form.clone()));
                }
                self.send(self.request_for_plan(job.clone()), Dialog::Proposing(job, origin))
            }
            DialogResult::Describes(editable) => {
                self.send(ChangeRequest::Describe(editable), Dialog::Describing)
            }
            DialogResult::CarriesOut(work, title) => {
                self.send(ChangeRequest::Do(work), Dialog::Sent(title))
            }
        }
    }

    /// The request for the plan of a change of this cluster.
    #[must_use]
    pub fn request_for_plan(&self, job: Job) -> ChangeRequest {
        ChangeRequest::Propose { job, restart_command: self.target.restart_command.clone() }
    }

    fn send(&mut self, request: ChangeRequest, meanwhile: Dialog) -> Vec<Effect> {
        match self.permit() {
            Ok(_spent_on_this) => {
                self.dialog = Some(meanwhile);
                vec![Effect::ChangeRequest(request)]
            }
            // The data may have become stale while the user read the plan.
            Err(why) => {
                self.tell(format!("nothing was changed: {why}"));
                Vec::new()
            }
        }
    }

    /// Handles the response of the cluster.
    pub(super) fn response(&mut self, response: ChangeResponse) -> Vec<Effect> {
        let outcome = match &response {
            ChangeResponse::Described(Ok(draft)) => {
                let awaited = self.dialog.take_if(|dialog| *dialog == Dialog::Describing);
                return Vec::from_iter(awaited.map(|_| Effect::Edit(draft.clone())));
            }
            ChangeResponse::Done(Ok(outcome)) => Some(outcome.clone()),
            ChangeResponse::Done(Err(why)) => {
                self.tell(format!("failed: {why}"));
                None
            }
            ChangeResponse::Described(Err(_)) | ChangeResponse::Proposed(..) => None,
        };
        let was_sent = matches!(self.dialog, Some(Dialog::Sent(_)));
        let now = self.clock();
        let is_production = self.target.is_production;
        self.dialog =
            self.dialog.take().and_then(|dialog| dialog.respond(response, now, is_production));
        outcome.map_or_else(Vec::new, |outcome| self.done(&outcome, was_sent))
    }

    /// `was_awaited` is false if the user has closed the dialog, and may be doing something else.
    fn done(&mut self, outcome: &Outcome, was_awaited: bool) -> Vec<Effect> {
        // The screen shows the result of a change at once.
        self.refreshes += 1;
        let text = outcome.text.trim_end();
        let first_line = text.lines().next().unwrap_or_default();
        if outcome.continues {
            self.tell(CONTINUES.to_owned());
        } else if outcome.operation.is_some() {
            self.tell(first_line.to_owned());
            if was_awaited {
                return self.go(Screen::Operations);
            }
        } else if text.contains('\n') && self.dialog.is_none() {
            self.dialog = Some(Dialog::Done(text.to_owned()));
        } else {
            self.tell(format!("done: {}", first_line.trim_start_matches("done: ")));
        }
        vec![self.ask()]
    }
}
