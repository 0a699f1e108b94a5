//! Changes of the cluster: shows the plan, asks for confirmation, starts the operation and waits
//! for it with `--wait`. Also `walrusctl op`.

use std::time::Duration;

use walrus_admin_api::{
    Code,
    operation::{CancelRequest, Operation, OperationList, OperationState},
    plan::{Danger, Impact, Plan, RunRequest, Wanted},
    printable,
};
use walrus_admin_client::{Client, actor};
use walrus_types::OperationId;

use super::plan::{print_plan, refused};
use crate::{
    cli::{self, Follow, Order, Planned},
    consent::{confirm, confirm_name},
    failure::{Exit, Failure},
    follow::{Deadline, POLL_EVERY, follow},
    out::{Console, Flush, table},
    progress::Progress,
};

/// How the user confirms a change.
#[derive(Debug, Clone)]
pub(super) enum Agreed {
    /// With yes; true if `--yes` was given.
    Yes(bool),
    /// By typing the name of what is changed; `--confirm` may have it.
    Name(Option<String>),
}

/// A change that the command line requests.
#[derive(Debug, Clone)]
pub(super) struct Asked {
    pub(super) wanted: Wanted,
    pub(super) agreed: Agreed,
    pub(super) order: Order,
    pub(super) follow: Follow,
}

impl Asked {
    pub(super) fn new(wanted: Wanted, Planned { yes, order, follow }: Planned) -> Self {
        Self { wanted, agreed: Agreed::Yes(yes), order, follow }
    }

    /// As [`carry_out`], and shows the operation.
    pub(super) async fn run(self, client: &Client, console: &Console) -> Result<(), Failure> {
        let Some(operation) = carry_out(client, console, self).await? else { return Ok(()) };
        console.show(
            &operation,
            if operation.state == OperationState::Running { begun } else { ended },
        )
    }
}

/// Plans a change, asks for confirmation, starts the operation, and waits for it if requested.
/// Returns `None` if there was nothing to do, or with `--dry-run`.
///
/// # Errors
/// The cluster refused the change, the user declined, or the operation failed.
pub(super) async fn carry_out(
    client: &Client,
    console: &Console,
    asked: Asked,
) -> Result<Option<Operation>, Failure> {
    let Asked { wanted, agreed, order, follow } = asked;
    let plan = planned(client, &wanted, &order).await?;
    console.note(format_args!("{} {}:", words(&plan.wanted), plan.subject));
    print_plan(console, &plan.effects, &plan.warnings);
    if order.dry_run {
        console.show(&plan, |plan| {
            let mut text = String::new();
            // Giving up segments moves nothing.
            if !matches!(plan.wanted, Wanted::GiveUpSegments { .. }) {
                text += &impact_text(&plan.impact);
            }
            if plan.refusals.is_empty() {
                text += &format!("to carry it out: {}\n", plan.command);
            }
            text
        })?;
        return refused(&plan.refusals).map(|()| None);
    }
    refused(&plan.refusals)?;
    if !plan.changes {
        console.show(&plan, |_| "nothing to do\n".to_owned())?;
        return Ok(None);
    }
    confirm_plan(console, &plan, &agreed)?;
    let begun = run(client, console, &plan, order.reason, Deadline::after(follow.timeout)).await?;
    console.note(format_args!("operation {} has started", begun.id));
    let id = begun.id;
    console.goes_on(format!("operation {id} continues: walrusctl op wait {id}"));
    if !follow.wait {
        return Ok(Some(begun));
    }
    wait(client, console, id, Deadline::after(follow.timeout)).await.map(Some)
}

/// Returns the plan of `--plan`, if it is for the same change, or a new plan.
async fn planned(client: &Client, wanted: &Wanted, order: &Order) -> Result<Plan, Failure> {
    let Some(id) = order.plan else { return Ok(client.send("/v1/plans", wanted).await?) };
    let plan: Plan = client.get(&format!("/v1/plans/{id}")).await?;
    if plan.wanted == *wanted {
        return Ok(plan);
    }
    let why = format!("it is a plan to {} {}", words(&plan.wanted), plan.subject);
    let failure = Failure::new(Exit::Usage, format_args!("plan {id} is for another change"), why);
    Err(failure.next(plan.command))
}

fn words(wanted: &Wanted) -> &'static str {
    match wanted {
        Wanted::Drain { .. } => "drain",
        Wanted::Undrain { .. } => "undrain",
        Wanted::Remove { .. } => "remove",
        Wanted::Rollover { .. } => "rollover",
        Wanted::TransferRaft { .. } => "transfer the metadata leader to",
        Wanted::UnsafeSeal { .. } => "unsafe-seal",
        Wanted::UnsafeSealWithout { .. } => "unsafe-seal without",
        Wanted::GiveUpSegments { .. } => "give up the lost segments of",
        Wanted::DrainLeaders { .. } => "drain the leaders of",
        Wanted::Relieve { .. } => "relieve",
        Wanted::MoveLeader { .. } => "move the leader of",
        Wanted::SetVoters { .. } => "set the voters to",
    }
}

fn impact_text(impact: &Impact) -> String {
    let Impact {
        leases_move,
        segments_roll,
        segments_copy,
        bytes_copy,
        topics_short,
        voters,
        quorum,
        clients,
    } = impact;
    let clients = clients.map_or_else(|| "unknown".to_owned(), |number| number.to_string());
    format!(
        "partition leaders that move  {leases_move}\n\
         segments to seal             {segments_roll}\n\
         segments to copy             {segments_copy}, {bytes_copy} bytes\n\
         under-replicated topics      {topics_short}\n\
         voters afterwards            {voters}, quorum {quorum}\n\
         client connections           {clients}\n"
    )
}

fn confirm_plan(console: &Console, plan: &Plan, how: &Agreed) -> Result<(), Failure> {
    match how {
        Agreed::Yes(yes) => confirm(console, *yes, "Go on?"),
        Agreed::Name(given) => {
            let question = match plan.warnings.first() {
                Some(first) => format!("{first}."),
                None => format!("{} {}.", words(&plan.wanted), plan.subject),
            };
            // `--confirm` takes a node ID with or without the n.
            let name = plan.subject.strip_prefix('n').filter(|rest| {
                matches!(plan.wanted, Wanted::Remove { .. } | Wanted::UnsafeSealWithout { .. })
                    && rest.parse::<i32>().is_ok()
            });
            confirm_name(console, given.as_deref(), name.unwrap_or(&plan.subject), question)
        }
    }
}

/// Carries a plan out. A request without a response is repeated: the cluster runs a plan once.
async fn run(
    client: &Client,
    console: &Console,
    plan: &Plan,
    reason: Option<String>,
    until: Deadline,
) -> Result<Operation, Failure> {
    let path = format!("/v1/plans/{}/run", plan.id);
    let confirm = (plan.danger >= Danger::Severe).then(|| plan.subject.clone());
    let request = RunRequest { actor: actor(), reason: reason.unwrap_or_default(), confirm };
    console.goes_on(format!("plan {} may have been started: walrusctl op list", plan.id));
    loop {
        match client.send::<Operation>(&path, &request).await {
            Ok(operation) => return Ok(operation),
            Err(why) if why.is_passing() && !until.is_past() => {
                tokio::time::sleep(POLL_EVERY).await;
            }
            Err(why) => {
                let stale = why
                    .refusal()
                    .is_some_and(|error| matches!(error.code, Code::Changed | Code::Expired));
                let failure = Failure::from(why);
                return Err(if stale {
                    failure.next(format!("{} --dry-run", plan.wanted.command()))
                } else {
                    failure
                });
            }
        }
    }
}

/// Waits until an operation ends.
///
/// # Errors
/// It failed, was cancelled, or still runs after the timeout.
pub(super) async fn wait(
    client: &Client,
    console: &Console,
    id: OperationId,
    until: Deadline,
) -> Result<Operation, Failure> {
    // The endpoint may be the node that this operation removes, so all nodes are candidates.
    let client = client.with_registered().await;
    let mut progress = None;
    let ends = |told: &Operation| {
        if told.state != OperationState::Running {
            return Some(told.clone());
        }
        let line = progress.get_or_insert_with(|| Progress::new(console, told.what(), told.total));
        line.at(told.done, &what_now(told));
        None
    };
    let left = |last: Option<&Operation>| {
        last.map_or_else(|| format!("the state of operation {id} is unknown"), what_now)
    };
    let path = format!("/v1/operations/{id}");
    let told = follow(until, || client.get(&path), ends, left).await;
    let told = told.map_err(|failure| match failure.exit {
        Exit::Running => failure.next(format!(
            "it continues in the cluster: walrusctl op wait {id}, or walrusctl op cancel {id}"
        )),
        _ => failure,
    })?;
    if told.state == OperationState::Done {
        return Ok(told);
    }
    let what = format!("operation {id} is {}", told.state.name());
    Err(Failure::new(Exit::Failed, what, &told.now).next(format!("walrusctl op get {id}")))
}

/// What an operation does now, what blocks it, and how to unblock it.
fn what_now(told: &Operation) -> String {
    let mut text = told.now.clone();
    for blocker in &told.blockers {
        text += &format!("; {}", blocker.message);
        if let Some(hint) = &blocker.hint {
            text += &format!(" ({hint})");
        }
    }
    text
}

/// Runs a verb of `walrusctl op`.
///
/// # Errors
/// The operation does not exist, or no node responds.
pub(super) async fn op(verb: cli::Op, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        cli::Op::List { all } => {
            let mut list: OperationList = client.get("/v1/operations").await?;
            list.items.retain(|one| all || one.state == OperationState::Running);
            console.show(&list, |list| table_of(&list.items))
        }
        cli::Op::Get { id } => {
            let told: Operation = client.get(&format!("/v1/operations/{id}")).await?;
            console.show(&told, text)
        }
        cli::Op::Wait { id, timeout } => {
            console.goes_on(format!("operation {id} continues: walrusctl op wait {id}"));
            let told = wait(client, console, id, Deadline::after(timeout)).await?;
            console.show(&told, ended)
        }
        cli::Op::Cancel { id, yes } => {
            let told: Operation = client.get(&format!("/v1/operations/{id}")).await?;
            console.note(format_args!(
                "operation {id} ({}) will be cancelled; what it has done stays",
                told.what()
            ));
            confirm(console, yes, "Go on?")?;
            let request = CancelRequest { actor: actor() };
            let path = format!("/v1/operations/{id}/cancel");
            let told: Operation = client.send(&path, &request).await?;
            console.show(&told, |told| format!("operation {id} is {}\n", told.state.name()))
        }
    }
}

/// Formats an operation that has ended.
pub(super) fn ended(told: &Operation) -> String {
    format!("{} is {}{}\n", told.what(), told.state.name(), took(told))
}

fn took(told: &Operation) -> String {
    let Some(ended) = told.ended_at_ms else { return String::new() };
    let ms = ended.0.saturating_sub(told.began_at_ms.0).max(0);
    format!(" in {}.{:03} s", ms / 1_000, ms % 1_000)
}

/// Formats an operation that still runs.
pub(super) fn begun(told: &Operation) -> String {
    format!("operation {} is running; to wait for it: walrusctl op wait {}\n", told.id, told.id)
}

fn table_of(operations: &[Operation]) -> String {
    let head = [
        ("ID", Flush::Right),
        ("VERB", Flush::Left),
        ("SUBJECT", Flush::Left),
        ("STATE", Flush::Left),
        ("DONE", Flush::Right),
        ("TIME LEFT", Flush::Right),
        ("STARTED BY", Flush::Left),
        ("STATUS", Flush::Left),
    ];
    let rows: Vec<Vec<String>> = operations
        .iter()
        .map(|told| {
            let left = told.left_ms.map(Duration::from_millis);
            vec![
                told.id.to_string(),
                told.verb.clone(),
                told.subject.clone(),
                told.state.name().to_owned(),
                format!("{}/{}", told.done, told.total),
                left.map_or_else(String::new, |left| format!("{} s", left.as_secs())),
                told.actor.clone(),
                what_now(told),
            ]
        })
        .collect();
    table(&head, &rows)
}

fn text(told: &Operation) -> String {
    let reason = if told.reason.is_empty() { "none given" } else { &told.reason };
    let reason = printable(reason);
    format!(
        "operation   {} of plan {}\n\
         change      {}\n\
         state       {}{}, {} of {}\n\
         started by  {}\n\
         reason      {reason}\n\
         status      {}\n",
        told.id,
        told.plan,
        told.what(),
        told.state.name(),
        took(told),
        told.done,
        told.total,
        printable(&told.actor),
        printable(&what_now(told)),
    )
}
