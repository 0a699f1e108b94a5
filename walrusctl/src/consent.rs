//! The way of every change: show its plan, ask, send it, record it in the journal, follow it.
//!
//! A command finds out what it would do, and describes that in a [`Proposal`]. It makes the change
//! only in the closure that it passes on. A dry run never calls that closure, so it does not depend
//! on what the version of a node does with a flag.
//!
//! A person may leave a plan open for minutes, so it is checked again after the confirmation.

use std::io;

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    event::JournalNote,
    plan::{Danger, Impact},
    preview::Preview,
};

use crate::{
    caller::ShownPlan,
    cli::Consent,
    failure::{Exit, Failure},
    journal::{Journal, warn_of_long_reason},
    out::{self, Console},
};

/// A console shows this many effects of a plan, and as many lines of its details.
const CONSOLE_LINES_MAX: usize = 200;

/// A change that is planned and not yet made.
#[derive(Debug)]
pub(crate) struct Proposal<'a, D> {
    consent: &'a Consent,
    journal: Journal<'a>,
    preview: Preview,
    prompt: Prompt,
    details: String,
    recheck: Recheck,
    subject: Option<String>,
    impact: Option<Impact>,
    document: &'a D,
}

/// How a confirmed plan is found to be out of date.
#[derive(Debug)]
pub(crate) enum Recheck {
    /// The command makes its plan again, which must have the same changes and no greater danger.
    Changes,
    /// The same with these facts, for changes whose text has numbers that move all the time.
    Facts(Vec<String>),
    /// The closure that sends the change checks it, or the cluster does.
    WhenSent,
}

impl Consent {
    /// Whether somebody reads the plan even of a command that does not ask. Only then is it worth
    /// requests of its own.
    pub(crate) const fn shows_plan(&self, console: &Console) -> bool {
        self.dry_run || console.caller.is_some()
    }

    /// Whether a command that asks waits for a person, so that its plan can become old.
    pub(crate) fn waits_for_answer(&self, console: &Console) -> bool {
        console.caller.is_some() || (!self.yes && console.can_ask())
    }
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
    pub(crate) fn new(consent: &'a Consent, journal: Journal<'a>, mut preview: Preview) -> Self {
        if !preview.changes.is_empty() {
            preview.warnings.extend(journal.warning().map(str::to_owned));
        }
        Self {
            consent,
            journal,
            preview,
            prompt: Prompt::default(),
            details: String::new(),
            recheck: Recheck::Changes,
            subject: None,
            impact: None,
            document: &NoDocument {},
        }
    }

    /// Sets the document whose fields the plan has with `--output json`.
    pub(crate) fn document<D>(self, document: &'a D) -> Proposal<'a, D> {
        let Self { consent, journal, preview, prompt, details, recheck, subject, impact, .. } =
            self;
        Proposal { consent, journal, preview, prompt, details, recheck, subject, impact, document }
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

    pub(crate) fn recheck(self, recheck: Recheck) -> Self {
        Self { recheck, ..self }
    }

    /// Sets the name that the user of a console types to confirm a dangerous change.
    pub(crate) fn subject(self, subject: impl Into<String>) -> Self {
        Self { subject: Some(subject.into()), ..self }
    }

    /// Sets the numbers that a console shows below the plan.
    pub(crate) fn impact(self, impact: Option<Impact>) -> Self {
        Self { impact, ..self }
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
        if !self.is_agreed(console).await? {
            return Ok(None);
        }
        // The boxes keep the futures of all commands small.
        let sent = Box::pin(send()).await?;
        let note = JournalNote { change: self.preview.summary(), reason: self.consent.reason() };
        Box::pin(self.journal.record(console, note)).await;
        Box::pin(follow(sent)).await.map(Some)
    }

    /// Shows the plan and asks. Returns false if the plan is the result of the command.
    async fn is_agreed(&self, console: &Console) -> Result<bool, Failure> {
        let preview = &self.preview;
        let has_nothing_to_do = preview.changes.is_empty() && preview.refusals.is_empty();
        let only_plans = self.consent.dry_run || has_nothing_to_do;
        if let Some(caller) = &console.caller {
            let plan = self.for_console(caller.take_outcome().text);
            if only_plans || !preview.refusals.is_empty() {
                caller.show(plan);
                return Ok(false);
            }
            caller.confirm(plan).await?;
            self.check_again(console).await?;
            return Ok(true);
        }
        let will_ask = self.will_ask(console);
        if only_plans {
            console.show(&PlanDocument { document: self.document, preview }, |_| self.text())?;
        } else if will_ask {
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
            return Ok(false);
        }
        self.ask(console)?;
        if will_ask {
            self.check_again(console).await?;
        }
        Ok(true)
    }

    /// # Errors
    /// A new plan differs from the one that the user has confirmed, or cannot be made.
    async fn check_again(&self, console: &Console) -> Result<(), Failure> {
        if matches!(self.recheck, Recheck::WhenSent) {
            return Ok(());
        }
        let Some(plan_again) = console.plan_again.get() else { return Ok(()) };
        let confirmed = self.for_console(String::new());
        let current = match plan_again.0().await {
            Ok(current) => current,
            Err(why) => {
                return Err(Failure {
                    message: format!("nothing was changed: {}", why.message),
                    ..why
                });
            }
        };
        if let Some(refusal) = current.preview.refusals.first() {
            return Err(refusal.clone().into());
        }
        compare(&confirmed.basis, confirmed.preview.danger, &current.basis, current.preview.danger)
    }

    fn for_console(&self, notes: String) -> ShownPlan {
        let mut preview = self.preview.clone();
        // A console asks for the name whenever a change is severe.
        if let Prompt::Name { warning, .. } = &self.prompt {
            preview.danger = Danger::Severe;
            if preview.warnings.is_empty() && self.subject.is_none() {
                preview.warnings.push(warning.clone());
            }
        }
        let basis = match &self.recheck {
            Recheck::Facts(facts) => facts.clone(),
            Recheck::Changes | Recheck::WhenSent => preview.changes.clone(),
        };
        preview.effects = shortened(self.preview.effects.iter().map(String::as_str));
        ShownPlan {
            preview,
            notes,
            details: shortened(self.details.lines()).join("\n"),
            subject: self.subject.clone(),
            impact: self.impact,
            basis,
        }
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

/// # Errors
/// A new plan has other facts than the confirmed one, or is more dangerous.
pub(crate) fn compare(
    confirmed: &[String],
    confirmed_danger: Danger,
    current: &[String],
    current_danger: Danger,
) -> Result<(), Failure> {
    if current != confirmed {
        return Err(outdated("its objects have changed"));
    }
    if current_danger > confirmed_danger {
        return Err(outdated(
            "it may now delete records, or a node that knows that does not respond",
        ));
    }
    Ok(())
}

/// Nobody reads more lines, and the question would be far below them.
fn shortened<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut lines = lines.map(str::to_owned);
    let mut shown: Vec<String> = lines.by_ref().take(CONSOLE_LINES_MAX).collect();
    let more = lines.count();
    if more > 0 {
        shown.push(format!("and {more} more lines, which the command shows with --dry-run"));
    }
    shown
}

/// The failure of a change whose plan no longer holds.
pub(crate) fn outdated(why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Refused, "the plan is out of date, so nothing was changed", why)
        .next("make a new plan")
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
