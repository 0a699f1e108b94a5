//! Edits of settings, topics, ACLs, quotas and users: the plan, the question, the change.

use walrus_admin_api::{
    edit::{Edit, EditPlan, EditRequest, Edited},
    finding::count,
    printable,
};
use walrus_admin_client::{Client, ClientError};

use super::plan::{print_plan, refused};
use crate::{
    cli::{Bootstrap, Consent},
    consent::confirm,
    failure::Failure,
    out::{Console, sections},
};

/// Edits in one request, so that each is answered in time.
const PART_MAX: usize = 200;

pub(super) async fn plan(client: &Client, edits: Vec<Edit>) -> Result<EditPlan, ClientError> {
    client.send("/v1/edits/plan", &EditRequest { edits }).await
}

pub(super) fn text(plan: &EditPlan) -> String {
    let refusals: Vec<String> = plan.refusals.iter().map(ToString::to_string).collect();
    sections(&[
        ("Changes", &plan.changes),
        ("Effects", &plan.effects),
        ("Not known", &plan.unknown),
        ("Refused", &refusals),
    ])
}

/// Plans, asks and changes.
pub(super) async fn run(
    client: &Client,
    console: &Console,
    edits: Vec<Edit>,
    consent: Consent,
) -> Result<(), Failure> {
    let plan = plan(client, edits).await?;
    carry_out(client, console, &plan, consent.dry_run, || confirm(console, consent.yes, "Go on?"))
        .await
}

/// Shows a plan, and carries it out if `agree` succeeds.
pub(super) async fn carry_out(
    client: &Client,
    console: &Console,
    plan: &EditPlan,
    dry_run: bool,
    agree: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    for other in plan.refusals.iter().skip(1) {
        console.note(format_args!("  also refused: {}", printable(&other.message)));
    }
    refused(&plan.refusals)?;
    if dry_run {
        return console.show(plan, text);
    }
    let mut done = Edited { changes: Vec::new() };
    if plan.edits.is_empty() {
        return console.show(&done, |_| text(plan));
    }
    console.note(text(plan).trim_end());
    agree()?;
    let repeat = "a part of the plan may be done; it is safe to repeat the command";
    console.goes_on(repeat);
    for (number, edits) in plan.edits.chunks(PART_MAX).enumerate() {
        if number > 0 {
            console.note(format_args!("{} of {} are done", done.changes.len(), plan.changes.len()));
        }
        match client.send::<Edited>("/v1/edits", &EditRequest { edits: edits.to_vec() }).await {
            Ok(part) => done.changes.extend(part.changes),
            Err(why) if number > 0 || why.is_passing() => {
                return Err(Failure::from(why).next(repeat));
            }
            Err(why) => return Err(why.into()),
        }
    }
    console.show(&done, |done| format!("done: {}\n", count(done.changes.len(), "change")))
}

/// Shows the effects of a change that needs no plan: it works with ACLs alone, and with older nodes.
pub(super) async fn advise(
    client: &Client,
    console: &Console,
    bootstrap: &Bootstrap,
    edits: Vec<Edit>,
) -> Option<EditPlan> {
    if console.is_quiet() && !console.is_json() {
        return None;
    }
    let why = if bootstrap.addresses.is_empty() {
        match plan(client, edits).await {
            Ok(plan) if plan.refusals.is_empty() => {
                print_plan(console, &plan.effects, &plan.unknown);
                return Some(plan);
            }
            Ok(plan) => plan.refusals[0].to_string(),
            Err(why) => why.to_string(),
        }
    } else {
        "with --bootstrap the admin port is not asked".to_owned()
    };
    print_plan(console, &[], &[format!("the effects on records and clients are not known: {why}")]);
    None
}
