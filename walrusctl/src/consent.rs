//! The way of every change: show its plan, ask, send it, record it in the journal, follow it.
//!
//! A command finds out what it would do, and describes that in a [`Proposal`]. It makes the change
//! only in the closure that it passes on. A dry run never calls that closure, so it does not depend
//! on what the version of a node does with a flag.

use std::io;

use serde::Serialize;
use walrus_admin_api::{Kind, event::JournalNote, plan::Danger, preview::Preview};

use crate::{
    cli::Consent,
    failure::{Exit, Failure},
    journal::{Journal, warn_of_long_reason},
    out::{self, Console},
};

/// A change that is planned and not yet made.
#[derive(Debug)]
pub(crate) struct Proposal<'a, D> {
    consent: &'a Consent,
    journal: Journal<'a>,
    preview: Preview,
    prompt: Prompt,
    details: String,
    document: &'a D,
}

/// What happens before a change is sent. Scripts rely on it: a command that does not ask must not
/// begin to.
#[derive(Debug)]
pub(crate) enum Prompt {
    /// Nothing. Only a dry run shows the plan.
    Nothing,
    /// The plan is shown, without a question.
    PlanOnly,
    /// The user answers this question with yes, or gives `--yes`.
    Question(String),
    /// The same, but without a terminal the answer counts as yes.
    QuestionAtTerminal(String),
    /// The user reads the `warning` and types the `name`, or has `given` it with `--confirm`.
    Name { warning: String, name: String, given: Option<String> },
}

impl Default for Prompt {
    fn default() -> Self {
        Self::Question("Continue?".to_owned())
    }
}

/// The document of a command whose plan is only the preview.
#[derive(Debug, Serialize)]
pub(crate) struct NoDocument {}

impl Kind for NoDocument {
    const KIND: &'static str = "Preview";
}

/// A plan in JSON: the fields of the command's own document, and the preview that all have.
#[derive(Debug, Serialize)]
struct PlanDocument<'a, D> {
    #[serde(flatten)]
    document: &'a D,
    preview: &'a Preview,
}

impl<D: Kind> Kind for PlanDocument<'_, D> {
    const KIND: &'static str = D::KIND;
}

impl<'a> Proposal<'a, NoDocument> {
    /// A proposal that asks whether to continue.
    pub(crate) fn new(consent: &'a Consent, journal: Journal<'a>, preview: Preview) -> Self {
        let prompt = Prompt::default();
        Self { consent, journal, preview, prompt, details: String::new(), document: &NoDocument {} }
    }

    /// Sets the document whose fields the plan has with `--output json`.
    pub(crate) fn document<D>(self, document: &'a D) -> Proposal<'a, D> {
        let Self { consent, journal, preview, prompt, details, .. } = self;
        Proposal { consent, journal, preview, prompt, details, document }
    }
}

impl<D: Kind + Serialize> Proposal<'_, D> {
    pub(crate) fn prompt(self, prompt: Prompt) -> Self {
        Self { prompt, ..self }
    }

    /// Short for a [`Prompt::Question`].
    pub(crate) fn question(self, question: impl Into<String>) -> Self {
        self.prompt(Prompt::Question(question.into()))
    }

    /// Sets whole lines that follow the plan, such as a table.
    pub(crate) fn details(self, details: String) -> Self {
        Self { details, ..self }
    }

    /// As [`Self::carry_out_and_follow`], for a change that is complete when it was sent.
    pub(crate) async fn carry_out<T>(
        self,
        console: &Console,
        send: impl AsyncFnOnce() -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        self.carry_out_and_follow(console, send, async |sent: T| Ok(sent)).await
    }

    /// Shows the plan and asks. Then it calls `send`, records the change, and lets `follow` wait
    /// for its end.
    ///
    /// Returns `None` after a dry run, and if there is nothing to change. The plan is then the
    /// result of the command, and was shown.
    ///
    /// # Errors
    /// The plan has a refusal, the user did not confirm it, or one of the closures failed.
    pub(crate) async fn carry_out_and_follow<S, T>(
        self,
        console: &Console,
        send: impl AsyncFnOnce() -> Result<S, Failure>,
        follow: impl AsyncFnOnce(S) -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        let preview = &self.preview;
        let has_nothing_to_do = preview.changes.is_empty() && preview.refusals.is_empty();
        let only_plans = self.consent.dry_run || has_nothing_to_do;
        if only_plans {
            console.show(&PlanDocument { document: self.document, preview }, |_| self.text())?;
        } else if self.will_ask(console) {
            // The plan is part of the question, so `--quiet` does not suppress it.
            console.ask(format_args!("{}\n", self.text().trim_end()));
        } else if !matches!(self.prompt, Prompt::Nothing) {
            console.note(self.text().trim_end());
        }
        if let Some(refusal) = preview.refusals.first() {
            return Err(refusal.clone().into());
        }
        if let Some(reason) = self.consent.reason() {
            warn_of_long_reason(console, &reason);
        }
        if only_plans {
            return Ok(None);
        }
        self.ask(console)?;

        // The boxes keep the futures of all commands small.
        let sent = Box::pin(send()).await?;
        let note = JournalNote { change: preview.summary(), reason: self.consent.reason() };
        Box::pin(self.journal.record(console, note)).await;
        Box::pin(follow(sent)).await.map(Some)
    }

    fn text(&self) -> String {
        out::plan(&self.preview) + &self.details
    }

    /// Whether the user gets a question at the terminal.
    fn will_ask(&self, console: &Console) -> bool {
        let needs_answer = match &self.prompt {
            Prompt::Nothing | Prompt::PlanOnly => false,
            Prompt::Question(_) | Prompt::QuestionAtTerminal(_) => !self.consent.yes,
            Prompt::Name { given, .. } => given.is_none(),
        };
        needs_answer && self.preview.refusals.is_empty() && console.can_ask()
    }

    fn ask(&self, console: &Console) -> Result<(), Failure> {
        let yes = self.consent.yes;
        match &self.prompt {
            Prompt::Nothing | Prompt::PlanOnly => Ok(()),
            Prompt::Question(question) => confirm(console, yes, question),
            Prompt::QuestionAtTerminal(question) => {
                confirm(console, yes || !console.can_ask(), question)
            }
            Prompt::Name { warning, name, given } => {
                confirm_name(console, given.as_deref(), name, warning)
            }
        }
    }
}

/// Shows the result of a command that finds nothing to change: `text`, or in JSON the `document`
/// with an empty preview.
///
/// # Errors
/// Standard output is closed or fails.
pub(crate) fn show_unchanged<D: Kind + Serialize>(
    console: &Console,
    document: &D,
    text: &str,
) -> Result<(), Failure> {
    let preview = Preview::empty(Danger::Low);
    console.show(&PlanDocument { document, preview: &preview }, |_| text.to_owned())
}

/// Asks for confirmation, unless `yes` is set. The default answer is no.
///
/// # Errors
/// The user declined, or there is no terminal to ask on.
fn confirm(console: &Console, yes: bool, question: &str) -> Result<(), Failure> {
    if yes {
        return Ok(());
    }
    if !console.can_ask() {
        return Err(nobody("--yes"));
    }
    console.ask(format_args!("{question} [y/N] "));
    match answer()?.to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(declined()),
    }
}

/// Asks the user to type `name`, unless `given` has it.
///
/// # Errors
/// The name is a different one, or there is no terminal to ask on.
fn confirm_name(
    console: &Console,
    given: Option<&str>,
    name: &str,
    warning: &str,
) -> Result<(), Failure> {
    let typed = match given {
        Some(given) => given.to_owned(),
        None if !console.can_ask() => return Err(nobody(&format!("--confirm={name}"))),
        None => {
            console.ask(format_args!("{warning}\nType {name} to continue: "));
            answer()?
        }
    };
    if typed == name {
        return Ok(());
    }
    let why = format!("the confirmation was {typed:?}, expected {name}");
    Err(Failure::new(Exit::Usage, "nothing was changed", why))
}

fn nobody(flag: &str) -> Failure {
    let why = "the change needs confirmation, and there is no terminal to ask on";
    Failure::new(Exit::Usage, "nothing was changed", why)
        .next(format!("check the plan with --dry-run, then add {flag}"))
}

fn declined() -> Failure {
    Failure::new(Exit::Failed, "nothing was changed", "the answer was not yes")
}

fn answer() -> Result<String, Failure> {
    let mut line = String::new();
    let read = io::stdin().read_line(&mut line);
    read.map_err(|why| Failure::new(Exit::Failed, "the answer cannot be read", why))?;
    Ok(line.trim().to_owned())
}
