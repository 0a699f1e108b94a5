//! Runs a command for a console, on a thread of its own.
//!
//! The command stops at its question, as it does at a terminal, and continues when the user
//! confirms. So it makes the change with the very offsets and ids that its plan has shown.

use std::{
    sync::{
        Arc, Mutex, PoisonError,
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use tokio::sync::{Semaphore, oneshot};
use walrus_admin_api::{edit::Edit, event::JournalNote, plan::Danger, preview::Preview};
use walrus_admin_client::Client;
use walrus_login::Secret;

use super::{
    intent,
    invocation::{Invocation, matches_of},
};
use crate::{
    caller::{Caller, Event, Outcome, PlanAgain, ShownPlan, expired},
    cli::{Command, Consent, Output},
    cmd,
    failure::{Exit, Failure},
    journal::Journal,
    out::Console,
};

/// Each open plan has a thread and some connections.
const JOBS_MAX: usize = 128;
static JOBS: Semaphore = Semaphore::const_new(JOBS_MAX);
/// An older plan says little about the cluster.
const PLAN_AGE_MAX: Duration = Duration::from_secs(10 * 60);
/// The console waits this long for the end of a confirmed command.
const OUTCOME_WAIT_MAX: Duration = Duration::from_secs(20);
/// A command that takes longer writes its end to the journal. This is less than the console waits,
/// so that no end is lost between the two.
const LONG_COMMAND: Duration = Duration::from_secs(15);
/// As much as the main thread of `walrusctl` has.
const STACK_BYTES: usize = 8 << 20;

/// A change that a console asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Job {
    Command(Invocation),
    /// What an edited YAML text means.
    Edits(Vec<Edit>),
}

/// Who asks for a change.
#[derive(Debug, Clone)]
pub struct Operator {
    pub client: Client,
    /// The name under which operations are recorded.
    pub name: String,
    /// The `restart-command` of the context.
    pub restart_command: Option<String>,
}

/// A command that waits for the confirmation of its plan. It ends without a change when the last
/// clone is dropped.
#[derive(Debug, Clone)]
pub struct Waiting(Arc<Mutex<Option<Question>>>);

#[derive(Debug)]
struct Question {
    confirmation: oneshot::Sender<()>,
    events: Receiver<Event>,
    confirmed_at: Arc<Mutex<Option<Instant>>>,
}

impl PartialEq for Waiting {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Waiting {}

impl Job {
    /// Starts the command, and blocks until it has a plan. Nothing waits if the plan is rejected,
    /// or has nothing to do.
    ///
    /// # Errors
    /// The command has failed before it had a plan, so nothing was changed.
    pub fn plan(self, operator: Operator) -> Result<(ShownPlan, Option<Waiting>), Failure> {
        let not_started =
            |why: &dyn std::fmt::Display| Failure::new(Exit::Failed, "cannot make a plan", why);
        let place = JOBS.try_acquire().map_err(|_full| {
            not_started(&format!("{JOBS_MAX} plans are open")).next("try again in some minutes")
        })?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|why| not_started(&why))?;
        let (sender, events) = mpsc::channel();
        let confirmed_at = Arc::new(Mutex::new(None));
        let since = Arc::clone(&confirmed_at);
        let run = move || {
            runtime.block_on(Box::pin(self.attend(operator, sender, &since)));
            // Does not wait for a DNS lookup that hangs.
            runtime.shutdown_background();
            drop(place);
        };
        let named = thread::Builder::new().name("action".to_owned()).stack_size(STACK_BYTES);
        named.spawn(run).map_err(|why| not_started(&why))?;

        let first = events.recv().map_err(|_ended| not_started(&"the command has crashed"))?;
        let (plan, confirmation) = plan_in(first)?;
        let waiting = confirmation.map(|confirmation| {
            Waiting(Arc::new(Mutex::new(Some(Question { confirmation, events, confirmed_at }))))
        });
        Ok((plan, waiting))
    }

    /// Runs the command to its end, and reports that.
    async fn attend(
        self,
        operator: Operator,
        events: mpsc::Sender<Event>,
        confirmed_at: &Mutex<Option<Instant>>,
    ) {
        let Operator { client, name, restart_command } = operator;
        let console = console_for(Caller::new(name, self.password(), PLAN_AGE_MAX, events));
        if let Some(command) = restart_command {
            console.restart_command.get_or_init(|| command);
        }
        console.plan_again.get_or_init(|| self.clone().plan_again(&client, Front::Console));
        let ended = self.run(&client, &console, Front::Console).await;

        let confirmed_at = *confirmed_at.lock().unwrap_or_else(PoisonError::into_inner);
        if confirmed_at.is_some_and(|at| at.elapsed() > LONG_COMMAND) {
            let change = match &ended {
                Ok(()) => format!("{} has ended", self.name()),
                Err(why) => format!("{} has failed: {}", self.name(), why.message),
            };
            Journal::Note(&client).record(&console, JournalNote { change, reason: None }).await;
        }
        report_end(&console, ended);
    }

    async fn run(&self, client: &Client, console: &Console, front: Front) -> Result<(), Failure> {
        let command = match self {
            Self::Command(invocation) => invocation.command(),
            Self::Edits(edits) => {
                return cmd::edit::run(client, console, edits.clone(), &Consent::default()).await;
            }
        };
        if let (Command::Topic { verb }, Front::Console) = (&command, front)
            && client.observer().is_none()
            && let Some((edits, consent)) = intent::topic_edits(verb)
        {
            return cmd::edit::run(client, console, edits, consent).await;
        }
        Box::pin(cmd::run(command, client, console)).await
    }

    /// What runs this job as far as its question, and gives no answer.
    fn plan_again(self, client: &Client, front: Front) -> PlanAgain {
        let client = client.clone();
        PlanAgain(Box::new(move || {
            let job = self.clone();
            let client = client.clone();
            Box::pin(async move {
                let (sender, events) = mpsc::channel();
                let console =
                    console_for(Caller::new(String::new(), job.password(), Duration::ZERO, sender));
                let ended = job.run(&client, &console, front).await;
                report_end(&console, ended);
                let first = events.try_recv().expect("the end was reported");
                Ok(plan_in(first)?.0)
            })
        }))
    }

    fn password(&self) -> Option<Secret> {
        match self {
            Self::Command(invocation) => invocation.password.clone(),
            Self::Edits(_) => None,
        }
    }

    fn name(&self) -> String {
        match self {
            Self::Command(invocation) => {
                format!("{} {}", invocation.action.name, invocation.subject())
            }
            Self::Edits(edits) => format!("the edit of {}", cmd::edit::subject(edits)),
        }
    }
}

/// Where the user has asked for a change.
#[derive(Debug, Clone, Copy)]
enum Front {
    Shell,
    Console,
}

/// Lets the command of this process make its plan again when the user has confirmed it.
pub(crate) fn allow_planning_again(client: &Client, console: &Console) {
    let words: Option<Vec<String>> =
        std::env::args_os().skip(1).map(|word| word.into_string().ok()).collect();
    if let Some(words) = words
        && let Ok(matches) = matches_of(&words)
        && let Some(invocation) = Invocation::of_own_command_line(&matches, words)
    {
        console
            .plan_again
            .get_or_init(|| Job::Command(invocation).plan_again(client, Front::Shell));
    }
}

/// It is quiet, so that no progress bar is drawn over the console.
fn console_for(caller: Caller) -> Console {
    let mut console = Console::new(Output::Table, true);
    console.caller = Some(caller);
    console
}

fn report_end(console: &Console, ended: Result<(), Failure>) {
    if let Some(caller) = &console.caller {
        caller.send(Event::Ended(ended.map(|()| caller.take_outcome())));
    }
}

/// A command that ends without a plan has found nothing to do.
fn plan_in(first: Event) -> Result<(ShownPlan, Option<oneshot::Sender<()>>), Failure> {
    match first {
        Event::Planned(plan, confirmation) => Ok((*plan, confirmation)),
        Event::Ended(outcome) => {
            let plan = ShownPlan {
                preview: Preview::empty(Danger::Low),
                notes: String::new(),
                details: outcome?.text,
                subject: None,
                impact: None,
                basis: vec!["nothing to do".to_owned()],
            };
            Ok((plan, None))
        }
    }
}

impl Waiting {
    /// Lets the command make its change, and blocks until it has ended or has turned out to be long.
    ///
    /// # Errors
    /// The plan was confirmed before, has expired or is out of date, or the change has failed.
    pub fn confirm(&self) -> Result<Outcome, Failure> {
        let question = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Question { confirmation, events, confirmed_at } = question.ok_or_else(expired)?;
        *confirmed_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        confirmation.send(()).map_err(|()| expired())?;
        match events.recv_timeout(OUTCOME_WAIT_MAX) {
            Ok(Event::Ended(outcome)) => outcome,
            Err(RecvTimeoutError::Timeout) => Ok(Outcome { continues: true, ..Outcome::default() }),
            Ok(Event::Planned(..)) | Err(RecvTimeoutError::Disconnected) => {
                let why = "the command has stopped half way";
                Err(Failure::new(Exit::Failed, "the outcome is unknown", why)
                    .next("check the journal"))
            }
        }
    }
}
