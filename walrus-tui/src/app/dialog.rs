//! The dialog for changes of the cluster: menu, plan of the server, confirmation. No I/O.
//!
//! ```text
//!  a  ──> Menu ──> Planning ──> Confirming ──> Sent ──> the operation is shown on its screen
//!              :drain n2 ──^        │ Esc, or a wrong name: nothing happens
//! ```
//!
//! No single key changes the cluster. A harmless change needs the arrow keys, because "cancel" is
//! selected first. A moderate one needs another key than the one that opened the dialog, pressed
//! after the plan was visible for a moment. A dangerous one needs the name of its target, typed.

use crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use walrus_admin_api::{
    ApiError,
    operation::Operation,
    plan::{Danger, Wanted, Which},
    preview::Preview,
};
use walrus_types::{OperationId, UptimeMs};

use super::{stopping::Stopping, task};
use crate::draft::{Draft, Editable};
pub use crate::source::change::{ChangeRequest, ChangeResponse, Proposal, Task, unreachable};

/// Minimum time that a plan is visible before a key can confirm it.
pub const READ_MS: u64 = 400;
/// The step of the page keys in a long plan.
const SCROLL_LINES: isize = 8;
/// Maximum length of a typed name.
const TYPED_MAX: usize = 260;

/// An action that the user can choose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MenuItem {
    /// A change with a plan.
    Plan(Wanted),
    Task(Task),
    /// Edit the YAML of an object.
    Edit(Editable),
    /// Opens the command line with this text.
    Type(String),
    /// Cancel an operation.
    Cancel {
        id: OperationId,
        /// Description of the operation.
        what: String,
    },
    /// Stop a playbook run.
    Stop {
        run: u64,
        /// Name of the playbook.
        name: String,
    },
}

impl MenuItem {
    /// The action that cancels this operation.
    #[must_use]
    pub fn cancel(operation: &Operation) -> Self {
        let Operation { id, verb, subject, .. } = operation;
        Self::Cancel { id: *id, what: format!("{verb} {subject} ({id})") }
    }

    /// The command that begins the same action, for the items of a menu.
    #[must_use]
    pub fn command(&self) -> Option<String> {
        Some(match self {
            Self::Plan(Wanted::Drain { node }) => format!("drain {node}"),
            Self::Plan(Wanted::Undrain { node }) => format!("undrain {node}"),
            Self::Plan(Wanted::Remove { node }) => format!("remove {node}"),
            Self::Plan(Wanted::TransferRaft { to }) => format!("transfer {to}"),
            Self::Plan(Wanted::Rollover { which: Which::LedBy(node), .. }) => {
                format!("rollover {node}")
            }
            Self::Plan(wanted @ Wanted::Rollover { .. }) => {
                format!("rollover {}", wanted.subject())
            }
            Self::Plan(Wanted::UnsafeSeal { topic, partition }) => {
                format!("unsafe-seal {topic}/{partition}")
            }
            Self::Plan(Wanted::GiveUpSegments { topic, partition }) => {
                format!("give-up {topic}/{partition}")
            }
            Self::Task(Task::Undo(Some(entry))) => format!("undo {entry}"),
            Self::Task(Task::Undo(None)) => "undo last".to_owned(),
            Self::Edit(editable) => format!("edit {editable}"),
            Self::Type(start) => start.clone(),
            Self::Cancel { id, .. } => format!("cancel {id}"),
            Self::Stop { run, .. } => format!("stop {run}"),
            Self::Plan(_) | Self::Task(_) => return None,
        })
    }

    /// The text in the menu.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Plan(Wanted::Drain { node }) => format!("drain {node}"),
            Self::Plan(Wanted::Undrain { node }) => format!("undrain {node}"),
            Self::Plan(Wanted::Remove { node }) => format!("remove {node} permanently"),
            Self::Plan(Wanted::TransferRaft { to }) => {
                format!("make {to} the controller")
            }
            Self::Plan(Wanted::Rollover { which: Which::LedBy(node), .. }) => {
                format!("roll over all partitions that {node} leads")
            }
            Self::Plan(Wanted::Rollover { which: Which::All, .. }) => {
                "roll over all partitions".to_owned()
            }
            Self::Plan(wanted @ Wanted::Rollover { .. }) => {
                format!("roll over {}", wanted.subject())
            }
            Self::Plan(wanted @ Wanted::UnsafeSeal { .. }) => {
                format!("unsafe-seal {} without its lost replicas", wanted.subject())
            }
            Self::Plan(wanted @ Wanted::GiveUpSegments { .. }) => {
                format!("give up the lost records of {}", wanted.subject())
            }
            Self::Plan(other) => format!("{} {}", other.verb().replace('_', " "), other.subject()),
            Self::Task(Task::Undo(Some(_))) => "undo this change".to_owned(),
            Self::Task(Task::Undo(None)) => "undo the last change".to_owned(),
            Self::Task(_) => "change".to_owned(),
            Self::Edit(editable) => format!("edit {editable}"),
            Self::Type(start) => {
                task::form(start).map_or(start.as_str(), |form| form.what).to_owned()
            }
            Self::Cancel { what, .. } => format!("cancel {what}"),
            Self::Stop { run, name } => format!("stop run {run} of playbook {name}"),
        }
    }
}

/// How the user confirms a plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Confirmation {
    /// By selecting "carry out".
    Choose,
    /// With the key y, after [`READ_MS`].
    Press,
    /// By typing the name of the target.
    Type,
}

impl Confirmation {
    /// The confirmation that a plan requires. Production clusters are stricter.
    #[must_use]
    pub const fn of(danger: Danger, is_production: bool) -> Self {
        match (danger, is_production) {
            (Danger::Low, _) => Self::Choose,
            (Danger::Moderate, false) => Self::Press,
            (Danger::Moderate, true) | (Danger::Severe, _) => Self::Type,
        }
    }
}

/// State of the dialog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Dialog {
    /// The menu of actions.
    Menu {
        /// The actions.
        wishes: Vec<MenuItem>,
        /// Index of the selected action.
        at: usize,
    },
    /// Waiting for the plan.
    Planning(Wanted),
    /// The same for a task.
    Proposing(Task),
    /// Waiting for the YAML of an object.
    Describing,
    /// Showing the mistakes in the YAML that the user has written.
    Mistaken(Box<Draft>, Vec<String>),
    /// Showing the plan.
    Confirming(Confirming),
    /// Asking whether to stop a playbook run.
    Stopping(Stopping),
    /// Waiting for the response to a change.
    Sent(String),
    /// Showing an error.
    Refused(ApiError),
}

/// A plan that the user reads and confirms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirming {
    pub plan: Box<Proposal>,
    /// The required confirmation.
    pub confirmation: Confirmation,
    /// Text that the user has typed.
    pub typed: String,
    /// Whether "carry out" is selected.
    pub goes: bool,
    /// The lines of a long plan that are scrolled out of view.
    pub top: usize,
    /// When the plan was first shown.
    pub since: UptimeMs,
}

impl Confirming {
    /// Whether the plan can be confirmed.
    #[must_use]
    pub fn may_go(&self) -> bool {
        self.plan.preview.refusals.is_empty() && self.plan.request.is_some()
    }

    /// Whether the typed text is the name of the target.
    #[must_use]
    pub fn is_typed(&self) -> bool {
        self.typed == self.plan.subject
    }
}

/// Result of a key in the dialog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DialogResult {
    /// The dialog stays open in this state.
    On(Dialog),
    /// The dialog closes without a change.
    Over,
    /// Send a request; the dialog stays open in this state.
    Asks(ChangeRequest, Dialog),
    /// Copy the equivalent `walrusctl` command.
    Copies(String, Dialog),
    /// The dialog closes, and the command line opens with this text.
    Types(String),
    /// The dialog closes, and the editor opens with this text.
    Edits(Box<Draft>),
}

impl Dialog {
    /// Starts an action at `now`.
    #[must_use]
    pub fn begin(wish: MenuItem, now: UptimeMs) -> DialogResult {
        match wish {
            MenuItem::Plan(wanted) => {
                DialogResult::Asks(ChangeRequest::Plan(wanted.clone()), Self::Planning(wanted))
            }
            MenuItem::Task(task) => {
                DialogResult::Asks(ChangeRequest::Propose(task.clone()), Self::Proposing(task))
            }
            MenuItem::Edit(editable) => {
                DialogResult::Asks(ChangeRequest::Describe(editable), Self::Describing)
            }
            MenuItem::Type(start) => DialogResult::Types(start),
            MenuItem::Cancel { id, what } => DialogResult::Asks(
                ChangeRequest::Cancel(id),
                Self::Sent(format!("cancelling {what}")),
            ),
            MenuItem::Stop { run, name } => {
                DialogResult::On(Self::Stopping(Stopping { run, name, since: now }))
            }
        }
    }

    /// Handles a key at `now`.
    #[must_use]
    pub fn key(self, key: &KeyEvent, now: UptimeMs) -> DialogResult {
        match self {
            Self::Menu { wishes, at } => menu(wishes, at, key, now),
            Self::Stopping(stopping) => stopping.key(key, now),
            Self::Confirming(confirming) => confirming.key(key, now),
            Self::Mistaken(draft, _) if key.code == KeyCode::Char('e') => {
                DialogResult::Edits(draft)
            }
            // The request continues in the background if the user closes the dialog.
            Self::Proposing(_)
            | Self::Planning(_)
            | Self::Describing
            | Self::Mistaken(..)
            | Self::Sent(_)
            | Self::Refused(_) => match key.code {
                KeyCode::Esc | KeyCode::Enter => DialogResult::Over,
                _ => DialogResult::On(self),
            },
        }
    }

    /// Handles a response at `now`. Returns `None` if the dialog closes.
    #[must_use]
    pub fn respond(
        self,
        response: ChangeResponse,
        now: UptimeMs,
        is_production: bool,
    ) -> Option<Self> {
        let confirming = |plan: Box<Proposal>| {
            let confirmation = Confirmation::of(plan.preview.danger, is_production);
            let typed = String::new();
            let goes = false;
            let since = now;
            Self::Confirming(Confirming { plan, confirmation, typed, goes, top: 0, since })
        };
        match (self, response) {
            (Self::Planning(wanted), ChangeResponse::Planned(Ok(plan)))
                if plan.wanted == wanted =>
            {
                Some(confirming(Box::new((*plan).into())))
            }
            (Self::Proposing(task), ChangeResponse::Proposed(of, plan)) if task == of => {
                Some(plan.map_or_else(Self::Refused, confirming))
            }
            (Self::Planning(_), ChangeResponse::Planned(Err(why)))
            | (Self::Describing, ChangeResponse::Described(Err(why)))
            | (
                Self::Sent(_),
                ChangeResponse::Begun(Err(why))
                | ChangeResponse::Stopped(Err(why))
                | ChangeResponse::Done(Err(why)),
            ) => Some(Self::Refused(why)),
            (
                Self::Sent(_),
                ChangeResponse::Begun(Ok(_))
                | ChangeResponse::Stopped(Ok(_))
                | ChangeResponse::Done(Ok(_)),
            ) => None,
            // The user closed the dialog of that request before the response arrived.
            (other, _) => Some(other),
        }
    }
}

fn menu(wishes: Vec<MenuItem>, at: usize, key: &KeyEvent, now: UptimeMs) -> DialogResult {
    let last = wishes.len().saturating_sub(1);
    match key.code {
        KeyCode::Esc | KeyCode::Char('q') => DialogResult::Over,
        KeyCode::Down | KeyCode::Char('j') => {
            DialogResult::On(Dialog::Menu { wishes, at: last.min(at + 1) })
        }
        KeyCode::Up | KeyCode::Char('k') => {
            DialogResult::On(Dialog::Menu { wishes, at: at.saturating_sub(1) })
        }
        KeyCode::Enter => {
            wishes.get(at).cloned().map_or(DialogResult::Over, |wish| Dialog::begin(wish, now))
        }
        _ => DialogResult::On(Dialog::Menu { wishes, at }),
    }
}

impl Confirming {
    fn key(mut self, key: &KeyEvent, now: UptimeMs) -> DialogResult {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        match (self.confirmation, key.code) {
            (_, KeyCode::Esc) => DialogResult::Over,
            (_, KeyCode::Down) => self.scroll(1),
            (_, KeyCode::Up) => self.scroll(-1),
            (_, KeyCode::PageDown) => self.scroll(SCROLL_LINES),
            (_, KeyCode::PageUp) => self.scroll(-SCROLL_LINES),
            _ if !self.may_go() => match key.code {
                KeyCode::Enter | KeyCode::Char('q') => DialogResult::Over,
                KeyCode::Char('C') => self.copy(),
                _ => DialogResult::On(Dialog::Confirming(self)),
            },
            (Confirmation::Type, KeyCode::Char(c)) if !control => {
                if self.typed.len() < TYPED_MAX && !c.is_control() {
                    self.typed.push(c);
                }
                DialogResult::On(Dialog::Confirming(self))
            }
            (Confirmation::Type, KeyCode::Backspace) => {
                self.typed.pop();
                DialogResult::On(Dialog::Confirming(self))
            }
            (Confirmation::Type, KeyCode::Enter) if self.is_typed() => self.go(),
            (Confirmation::Press, KeyCode::Char('y')) if was_read(self.since, key, now) => {
                self.go()
            }
            (Confirmation::Choose, KeyCode::Enter) if self.goes => self.go(),
            (Confirmation::Choose | Confirmation::Press, KeyCode::Enter | KeyCode::Char('q')) => {
                DialogResult::Over
            }
            (
                Confirmation::Choose,
                KeyCode::Left | KeyCode::Right | KeyCode::Tab | KeyCode::BackTab,
            ) => {
                self.goes = !self.goes;
                DialogResult::On(Dialog::Confirming(self))
            }
            (Confirmation::Choose | Confirmation::Press, KeyCode::Char('C')) => self.copy(),
            _ => DialogResult::On(Dialog::Confirming(self)),
        }
    }

    fn scroll(mut self, lines: isize) -> DialogResult {
        let Preview { changes, effects, warnings, unknowns, refusals, .. } = &self.plan.preview;
        let all = changes.len() + effects.len() + warnings.len() + unknowns.len() + refusals.len();
        self.top = self.top.saturating_add_signed(lines).min(all);
        DialogResult::On(Dialog::Confirming(self))
    }

    fn copy(self) -> DialogResult {
        DialogResult::Copies(self.plan.command.clone(), Dialog::Confirming(self))
    }

    fn go(self) -> DialogResult {
        let Proposal { verb, subject, request, .. } = *self.plan;
        let Some(mut request) = request else { return DialogResult::Over };
        if let ChangeRequest::Run { confirm, .. } = &mut request {
            *confirm = (self.confirmation == Confirmation::Type).then_some(self.typed);
        }
        DialogResult::Asks(request, Dialog::Sent(format!("{verb} {subject}")))
    }
}

/// Whether a key can confirm a question that is visible since `since`. A key that is held down
/// cannot, nor one that was pressed too early.
pub(super) fn was_read(since: UptimeMs, key: &KeyEvent, now: UptimeMs) -> bool {
    key.kind == KeyEventKind::Press && now.since(since) >= READ_MS
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::{
        Code,
        plan::{Impact, Plan, TopicOrPartition},
    };
    use walrus_types::{NodeId, PlanId, TimestampMs};

    use super::*;

    fn plan(wanted: Wanted) -> Box<Plan> {
        Box::new(Plan {
            cuts: Vec::new(),
            id: PlanId::of(7),
            subject: wanted.subject(),
            danger: wanted.danger(),
            command: format!("{} --plan 7", wanted.command()),
            wanted,
            made_by: NodeId(1),
            metadata_version: 1,
            at_ms: TimestampMs(0),
            expires_at_ms: TimestampMs(1),
            changes: true,
            effects: vec![],
            warnings: vec![],
            refusals: vec![],
            impact: Impact::default(),
        })
    }

    fn rollover() -> Wanted {
        let place = TopicOrPartition { topic: "orders".into(), partition: None };
        Wanted::Rollover { which: Which::These(vec![place]), per_minute: 60 }
    }

    fn asked(wanted: Wanted, is_production: bool) -> Dialog {
        let told = ChangeResponse::Planned(Ok(plan(wanted.clone())));
        Dialog::Planning(wanted).respond(told, UptimeMs(1_000), is_production).unwrap()
    }

    /// Presses keys `late` ms after the plan was shown. Returns the request to the cluster.
    fn pressed(mut dialog: Dialog, keys: &[KeyCode], late: u64) -> Option<ChangeRequest> {
        for code in keys {
            match dialog.key(&KeyEvent::new(*code, KeyModifiers::NONE), UptimeMs(1_000 + late)) {
                DialogResult::On(next) | DialogResult::Copies(_, next) => dialog = next,
                DialogResult::Over | DialogResult::Types(_) | DialogResult::Edits(_) => {
                    return None;
                }
                DialogResult::Asks(act, _) => return Some(act),
            }
        }
        None
    }

    fn word(text: &str) -> Vec<KeyCode> {
        text.chars().map(KeyCode::Char).chain([KeyCode::Enter]).collect()
    }

    #[test]
    fn no_key_alone_agrees_to_a_plan() {
        let codes = (0..=127_u8).map(|c| KeyCode::Char(char::from(c))).chain([
            KeyCode::Enter,
            KeyCode::Tab,
            KeyCode::Right,
            KeyCode::Delete,
            KeyCode::F(1),
        ]);
        for code in codes {
            for wanted in [Wanted::Drain { node: NodeId(2) }, rollover()] {
                for times in 1..=3 {
                    let act = pressed(asked(wanted.clone(), false), &vec![code; times], 5_000);
                    assert_eq!(act, None, "{code:?} {times} times for {wanted:?}");
                }
            }
        }
    }

    #[test]
    fn what_is_harmless_is_chosen_and_what_is_dangerous_is_typed() {
        let run = |confirm: Option<&str>| ChangeRequest::Run {
            plan: PlanId::of(7),
            confirm: confirm.map(str::to_owned),
        };
        let transfer = || Wanted::TransferRaft { to: NodeId(3) };
        let drain = || Wanted::Drain { node: NodeId(2) };
        let y = [KeyCode::Char('y')];
        for (wanted, production, keys, late, expected) in [
            (rollover(), false, vec![KeyCode::Right, KeyCode::Enter], 0, Some(run(None))),
            (rollover(), true, vec![KeyCode::Tab, KeyCode::Enter], 0, Some(run(None))),
            (rollover(), false, vec![KeyCode::Enter], 0, None),
            (rollover(), false, vec![KeyCode::Right, KeyCode::Left, KeyCode::Enter], 0, None),
            (transfer(), false, y.to_vec(), 400, Some(run(None))),
            (transfer(), false, y.to_vec(), 399, None),
            (transfer(), true, y.to_vec(), 9_000, None),
            (transfer(), true, word("n3"), 0, Some(run(Some("n3")))),
            (drain(), false, word("n2"), 0, Some(run(Some("n2")))),
            (drain(), false, word("n1"), 0, None),
            (drain(), false, word("n22"), 0, None),
            (drain(), false, word("2"), 0, None),
        ] {
            let act = pressed(asked(wanted.clone(), production), &keys, late);
            assert_eq!(act, expected, "{keys:?} after {late} ms for {wanted:?}");
        }
    }

    #[test]
    fn a_key_that_is_held_does_not_agree() {
        let dialog = asked(Wanted::TransferRaft { to: NodeId(3) }, false);
        let mut held = KeyEvent::new(KeyCode::Char('y'), KeyModifiers::NONE);
        held.kind = KeyEventKind::Repeat;
        assert!(matches!(dialog.key(&held, UptimeMs(9_000)), DialogResult::On(_)));
    }

    #[test]
    fn what_is_refused_or_changes_nothing_is_read_and_left() {
        for refused in [false, true] {
            let mut plan = plan(Wanted::Drain { node: NodeId(2) });
            plan.changes = refused;
            if refused {
                plan.refusals.push(ApiError::new(Code::LastNode, "alone"));
            }
            let dialog = Dialog::Planning(plan.wanted.clone());
            let dialog =
                dialog.respond(ChangeResponse::Planned(Ok(plan)), UptimeMs(0), false).unwrap();
            assert_eq!(pressed(dialog, &word("n2"), 5_000), None);
        }
    }

    #[test]
    fn an_answer_to_what_was_left_changes_nothing() {
        let waits = Dialog::Planning(Wanted::Drain { node: NodeId(3) });
        let late = ChangeResponse::Planned(Ok(plan(Wanted::Drain { node: NodeId(2) })));
        assert_eq!(waits.clone().respond(late, UptimeMs(0), false), Some(waits));
        let sent = Dialog::Sent("drain n2".into());
        let refused = ApiError::new(Code::Changed, "changed");
        let told = sent.respond(ChangeResponse::Begun(Err(refused.clone())), UptimeMs(0), false);
        assert_eq!(told, Some(Dialog::Refused(refused)));
    }
}
