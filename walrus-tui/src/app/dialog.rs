//! The dialog for changes of the cluster: menu, plan of the server, confirmation. No I/O.
//!
//! ```text
//!  a  ──> Menu ──> Form ──> Proposing ──> Confirming ──> Sent ──> Done, or the operation's screen
//!          :node drain 2 ──────^             │ Esc, or a wrong name: nothing happens
//! ```
//!
//! No single key changes the cluster. A harmless change needs the arrow keys, because "cancel" is
//! selected first. A moderate one needs another key than the one that opened the dialog, pressed
//! after the plan was visible for a moment. A dangerous one needs the name of its target, typed.

use crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use walrus_admin_api::{ApiError, plan::Danger, preview::Preview};
use walrus_types::UptimeMs;
use walrusctl::actions::Mistake;

use super::menu::{MenuItem, Start};
pub use crate::source::change::{ChangeRequest, ChangeResponse, Job, Proposal, unreachable};
use crate::{
    draft::{Draft, Editable},
    form::Form,
    model::Model,
    source::change::Work,
};

/// Minimum time that a plan is visible before a key can confirm it.
pub const READ_MS: u64 = 400;
/// The step of the page keys in a long plan.
const SCROLL_LINES: isize = 8;
/// Maximum length of a typed name.
const TYPED_MAX: usize = 260;

/// What the user has filled in for a plan, and returns to if the plan is no good.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    Command,
    Form(Box<Form>),
    Yaml(Box<Draft>),
}

impl Origin {
    /// The dialog for a plan that the cluster rejects.
    fn rejected(self, reasons: &[ApiError]) -> Option<Dialog> {
        match self {
            Self::Command => None,
            Self::Form(mut form) => {
                form.reject(mistake_of(reasons.first()?));
                Some(Dialog::Form(form))
            }
            Self::Yaml(draft) => {
                Some(Dialog::Mistaken(draft, reasons.iter().map(ToString::to_string).collect()))
            }
        }
    }
}

/// A rejection by the cluster, for the top of a form.
#[must_use]
pub fn mistake_of(why: &ApiError) -> Mistake {
    let advice = walrus_admin_api::advice_lines(why.hint.as_deref(), &why.last_resorts);
    let mut message = why.message.clone();
    for line in advice {
        message += &format!("; {line}");
    }
    Mistake::general(message)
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
        items: Vec<MenuItem>,
        /// Index of the selected action.
        at: usize,
    },
    /// Asking for the arguments of an action.
    Form(Box<Form>),
    /// Waiting for the plan.
    Proposing(Job, Origin),
    /// Waiting for the YAML of an object.
    Describing,
    /// Showing the mistakes in the YAML that the user has written.
    Mistaken(Box<Draft>, Vec<String>),
    /// Showing the plan.
    Confirming(Confirming),
    /// Waiting for the response to a change.
    Sent(String),
    /// Showing a result that is too long for the footer, such as a new password.
    Done(String),
    /// Showing an error.
    Refused(ApiError),
}

/// A plan that the user reads and confirms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirming {
    pub plan: Box<Proposal>,
    pub origin: Origin,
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
        self.plan.preview.refusals.is_empty() && self.plan.work.is_some()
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
    /// Ask for a plan.
    Plans(Job, Origin),
    /// Ask for the YAML of an object.
    Describes(Editable),
    /// Carry out a plan, which has this title.
    CarriesOut(Work, String),
    /// Copy a text; the dialog stays open in this state.
    Copies(String, Dialog),
    /// The dialog closes, and the footer shows this text.
    Says(String),
    /// The dialog closes, and the editor opens with this text.
    Edits(Box<Draft>),
}

impl Dialog {
    /// Starts an action.
    #[must_use]
    pub fn begin(item: MenuItem) -> DialogResult {
        match item.start() {
            Start::Plan(job) => DialogResult::Plans(job, Origin::Command),
            Start::Fill(form) => DialogResult::On(Self::Form(form)),
            Start::Describe(editable) => DialogResult::Describes(editable),
            Start::Refuse(why) => DialogResult::Says(why),
        }
    }

    /// Handles a key at `now`.
    #[must_use]
    pub fn key(self, key: &KeyEvent, now: UptimeMs, model: &Model) -> DialogResult {
        match (self, key.code) {
            (Self::Menu { items, at }, _) => menu(items, at, key),
            (Self::Confirming(confirming), _) => confirming.key(key, now),
            (Self::Form(mut form), KeyCode::Enter) => match form.submit() {
                Some(command) => DialogResult::Plans(Job::Command(command), Origin::Form(form)),
                None => DialogResult::On(Self::Form(form)),
            },
            // A request continues in the background if the user closes the dialog.
            (_, KeyCode::Esc | KeyCode::Enter) => DialogResult::Over,
            (Self::Form(mut form), _) => {
                form.key(key, model);
                DialogResult::On(Self::Form(form))
            }
            (Self::Mistaken(draft, _), KeyCode::Char('e')) => DialogResult::Edits(draft),
            (Self::Done(text), KeyCode::Char('C')) => {
                let last_line = text.lines().next_back().unwrap_or_default().to_owned();
                DialogResult::Copies(last_line, Self::Done(text))
            }
            (other, _) => DialogResult::On(other),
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
        match (self, response) {
            (Self::Proposing(job, origin), ChangeResponse::Proposed(of, plan)) if job == of => {
                let reasons = match &plan {
                    Ok(plan) => plan.preview.refusals.as_slice(),
                    Err(why) => std::slice::from_ref(why),
                };
                if !reasons.is_empty()
                    && let Some(again) = origin.clone().rejected(reasons)
                {
                    return Some(again);
                }
                Some(match plan {
                    Ok(plan) => Self::Confirming(Confirming::new(plan, origin, now, is_production)),
                    Err(why) => Self::Refused(why),
                })
            }
            (Self::Describing, ChangeResponse::Described(Err(why)))
            | (Self::Sent(_), ChangeResponse::Done(Err(why))) => Some(Self::Refused(why)),
            (Self::Sent(_), ChangeResponse::Done(Ok(_))) => None,
            // The user closed the dialog of that request before the response arrived.
            (other, _) => Some(other),
        }
    }
}

fn menu(items: Vec<MenuItem>, at: usize, key: &KeyEvent) -> DialogResult {
    let last = items.len().saturating_sub(1);
    match key.code {
        KeyCode::Esc | KeyCode::Char('q') => DialogResult::Over,
        KeyCode::Down | KeyCode::Char('j') => {
            DialogResult::On(Dialog::Menu { items, at: last.min(at + 1) })
        }
        KeyCode::Up | KeyCode::Char('k') => {
            DialogResult::On(Dialog::Menu { items, at: at.saturating_sub(1) })
        }
        KeyCode::Enter => items.get(at).cloned().map_or(DialogResult::Over, Dialog::begin),
        _ => DialogResult::On(Dialog::Menu { items, at }),
    }
}

impl Confirming {
    fn new(plan: Box<Proposal>, origin: Origin, since: UptimeMs, is_production: bool) -> Self {
        let confirmation = Confirmation::of(plan.preview.danger, is_production);
        Self { plan, origin, confirmation, typed: String::new(), goes: false, top: 0, since }
    }

    /// Leaves the plan, without losing what the user has filled in.
    fn leave(self) -> DialogResult {
        match self.origin {
            Origin::Form(form) => DialogResult::On(Dialog::Form(form)),
            Origin::Command | Origin::Yaml(_) => DialogResult::Over,
        }
    }

    fn key(mut self, key: &KeyEvent, now: UptimeMs) -> DialogResult {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        match (self.confirmation, key.code) {
            (_, KeyCode::Esc) => self.leave(),
            (_, KeyCode::Down) => self.scroll(1),
            (_, KeyCode::Up) => self.scroll(-1),
            (_, KeyCode::PageDown) => self.scroll(SCROLL_LINES),
            (_, KeyCode::PageUp) => self.scroll(-SCROLL_LINES),
            _ if !self.may_go() => match key.code {
                KeyCode::Enter | KeyCode::Char('q') => self.leave(),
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
                self.leave()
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
        let all = all + self.plan.notes.lines().count() + self.plan.details.lines().count();
        self.top = self.top.saturating_add_signed(lines).min(all);
        DialogResult::On(Dialog::Confirming(self))
    }

    fn copy(self) -> DialogResult {
        DialogResult::Copies(self.plan.command.clone(), Dialog::Confirming(self))
    }

    fn go(self) -> DialogResult {
        let Proposal { verb, subject, work, .. } = *self.plan;
        match work {
            Some(work) => DialogResult::CarriesOut(work, format!("{verb} {subject}")),
            None => DialogResult::Over,
        }
    }
}

/// Whether a key can confirm a question that is visible since `since`. A key that is held down
/// cannot, nor one that was pressed too early.
fn was_read(since: UptimeMs, key: &KeyEvent, now: UptimeMs) -> bool {
    key.kind == KeyEventKind::Press && now.since(since) >= READ_MS
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::Code;
    use walrus_types::PlanId;

    use super::*;
    use crate::source::change::DemoWork;

    const WORK: Work = Work::Demo(DemoWork::Run(PlanId::of(7)));

    fn job(node: &str) -> Job {
        let Start::Plan(job) = MenuItem::plan("node drain", &[node]).start() else { panic!() };
        job
    }

    fn shown(preview: Preview, work: Option<Work>, is_production: bool) -> Dialog {
        let plan = Proposal::new(&job("n2"), preview, work);
        let response = ChangeResponse::Proposed(job("n2"), Ok(Box::new(plan)));
        let waits = Dialog::Proposing(job("n2"), Origin::Command);
        waits.respond(response, UptimeMs(1_000), is_production).unwrap()
    }

    fn asked(danger: Danger, is_production: bool) -> Dialog {
        shown(Preview::new(danger, "drain n2"), Some(WORK), is_production)
    }

    /// Presses keys `late` ms after the plan was shown. Returns whether it is carried out.
    fn agrees(mut dialog: Dialog, keys: &[KeyCode], late: u64) -> bool {
        for code in keys {
            match dialog.key(&(*code).into(), UptimeMs(1_000 + late), &Model::default()) {
                DialogResult::On(next) | DialogResult::Copies(_, next) => dialog = next,
                DialogResult::CarriesOut(..) => return true,
                _ => return false,
            }
        }
        false
    }

    fn word(text: &str) -> Vec<KeyCode> {
        text.chars().map(KeyCode::Char).chain([KeyCode::Enter]).collect()
    }

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn no_key_alone_agrees_to_a_plan() {
        let others = [KeyCode::Enter, KeyCode::Tab, KeyCode::Right, KeyCode::Delete, KeyCode::F(1)];
        for code in (0..=127_u8).map(|c| KeyCode::Char(char::from(c))).chain(others) {
            for danger in [Danger::Severe, Danger::Low] {
                let dialog = asked(danger, false);
                assert!(!agrees(dialog, &[code; 3], 5_000), "{code:?} for {danger:?}");
            }
        }
    }

    #[test]
    fn what_is_harmless_is_chosen_and_what_is_dangerous_is_typed() {
        let y = vec![KeyCode::Char('y')];
        for (danger, is_production, keys, late, expected) in [
            (Danger::Low, false, vec![KeyCode::Right, KeyCode::Enter], 0, true),
            (Danger::Low, true, vec![KeyCode::Tab, KeyCode::Enter], 0, true),
            (Danger::Low, false, vec![KeyCode::Enter], 0, false),
            (Danger::Low, false, vec![KeyCode::Right, KeyCode::Left, KeyCode::Enter], 0, false),
            (Danger::Moderate, false, y.clone(), 400, true),
            (Danger::Moderate, false, y.clone(), 399, false),
            (Danger::Moderate, true, y, 9_000, false),
            (Danger::Moderate, true, word("n2"), 0, true),
            (Danger::Severe, false, word("n2"), 0, true),
            (Danger::Severe, false, word("n1"), 0, false),
            (Danger::Severe, false, word("n22"), 0, false),
            (Danger::Severe, false, word("2"), 0, false),
        ] {
            let is_agreed = agrees(asked(danger, is_production), &keys, late);
            assert_eq!(is_agreed, expected, "{keys:?} after {late} ms for {danger:?}");
        }
    }

    #[test]
    fn a_key_that_is_held_does_not_agree() {
        let mut held = KeyEvent::new(KeyCode::Char('y'), KeyModifiers::NONE);
        held.kind = KeyEventKind::Repeat;
        let result = asked(Danger::Moderate, false).key(&held, UptimeMs(9_000), &Model::default());
        assert!(matches!(result, DialogResult::On(_)));
    }

    #[test]
    fn what_is_refused_or_changes_nothing_is_read_and_left() {
        let mut refused = Preview::new(Danger::Severe, "drain n2");
        refused.refusals.push(ApiError::new(Code::LastNode, "alone"));
        for (preview, work) in [(refused, Some(WORK)), (Preview::empty(Danger::Severe), None)] {
            assert!(!agrees(shown(preview, work, false), &word("n2"), 5_000));
        }
    }

    #[test]
    fn a_rejected_form_comes_back_with_its_values_and_the_reason() {
        let Start::Fill(form) = MenuItem::form("node drain", &["n2"]).start() else { panic!() };
        let waits = Dialog::Proposing(job("n2"), Origin::Form(form));
        let response =
            ChangeResponse::Proposed(job("n2"), Err(ApiError::new(Code::LastNode, "alone")));
        let Some(Dialog::Form(form)) = waits.respond(response, UptimeMs(0), false) else {
            panic!()
        };
        assert_eq!((form.value("node"), form.general_mistake()), (Some("n2"), Some("alone")));
    }

    #[test]
    fn an_answer_to_what_was_left_changes_nothing() {
        let waits = Dialog::Proposing(job("n3"), Origin::Command);
        let refused = ApiError::new(Code::Changed, "changed");
        let late = ChangeResponse::Proposed(job("n2"), Err(refused.clone()));
        assert_eq!(waits.clone().respond(late, UptimeMs(0), false), Some(waits));
        let sent = Dialog::Sent("drain n2".into());
        let shown = sent.respond(ChangeResponse::Done(Err(refused.clone())), UptimeMs(0), false);
        assert_eq!(shown, Some(Dialog::Refused(refused)));
    }
}
