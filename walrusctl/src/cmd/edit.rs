//! Edits of settings, topics, ACLs, quotas and users: the plan, the question, the change.

use walrus_admin_api::{
    edit::{Edit, EditPlan, EditRequest, Edited, Values},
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

/// The most edits in one request, so that each request gets its response in time.
const PART_MAX: usize = 200;

/// The values of an edit that sets these keys.
pub(super) fn to_set(values: impl IntoIterator<Item = (String, String)>) -> Values {
    values.into_iter().map(|(key, value)| (key, Some(value))).collect()
}

/// The values of an edit that removes these keys.
pub(super) fn to_unset(keys: Vec<String>) -> Values {
    keys.into_iter().map(|key| (key, None)).collect()
}

/// Asks the cluster what the edits would do. This changes nothing.
pub(super) async fn plan(client: &Client, edits: Vec<Edit>) -> Result<EditPlan, ClientError> {
    client.send("/v1/edits/plan", &EditRequest { edits }).await
}

/// A plan as text, with a section for each of its lists.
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
    // The first refusal becomes the error of the command.
    for other in plan.refusals.iter().skip(1) {
        console.note(format_args!("  also refused: {}", printable(&other.message)));
    }
    refused(&plan.refusals)?;
    if dry_run {
        return console.show(plan, text);
    }
    if plan.edits.is_empty() {
        return console.show(&Edited { changes: Vec::new() }, |_| text(plan));
    }
    console.note(text(plan).trim_end());
    agree()?;
    let done = send_in_parts(client, console, plan).await?;
    console.show(&done, |done| format!("done: {}\n", count(done.changes.len(), "change")))
}

/// Sends the edits of a plan, [`PART_MAX`] at a time.
async fn send_in_parts(
    client: &Client,
    console: &Console,
    plan: &EditPlan,
) -> Result<Edited, Failure> {
    let repeat = "a part of the plan may be done; it is safe to repeat the command";
    console.goes_on(repeat);
    let mut done = Edited { changes: Vec::new() };
    for (parts_done, edits) in plan.edits.chunks(PART_MAX).enumerate() {
        if parts_done > 0 {
            console.note(format_args!("{} of {} are done", done.changes.len(), plan.changes.len()));
        }
        let request = EditRequest { edits: edits.to_vec() };
        match client.send::<Edited>("/v1/edits", &request).await {
            Ok(part) => done.changes.extend(part.changes),
            // After a temporary error, such as a timeout, even the first part may be done.
            Err(why) if parts_done > 0 || why.is_passing() => {
                return Err(Failure::from(why).next(repeat));
            }
            Err(why) => return Err(why.into()),
        }
    }
    Ok(done)
}

/// Shows the effects of a change that the caller makes through the client port.
///
/// This never fails, because such a change has to work for a user who has only ACLs, and with nodes
/// that make no plans.
pub(super) async fn advise(
    client: &Client,
    console: &Console,
    bootstrap: &Bootstrap,
    edits: Vec<Edit>,
) -> Option<EditPlan> {
    // Neither a note nor the result would show the plan.
    if console.is_quiet() && !console.is_json() {
        return None;
    }
    match plan_for_advice(client, bootstrap, edits).await {
        Ok(plan) => {
            print_plan(console, &plan.effects, &plan.unknown);
            Some(plan)
        }
        Err(why) => {
            let warning = format!("the effects on records and clients are not known: {why}");
            print_plan(console, &[], &[warning]);
            None
        }
    }
}

/// A plan without refusals, or why there is none.
async fn plan_for_advice(
    client: &Client,
    bootstrap: &Bootstrap,
    edits: Vec<Edit>,
) -> Result<EditPlan, String> {
    // The admin port may belong to another cluster than these addresses.
    if !bootstrap.addresses.is_empty() {
        return Err("with --bootstrap the admin port is not asked".to_owned());
    }
    let plan = plan(client, edits).await.map_err(|why| why.to_string())?;
    match plan.refusals.first() {
        Some(refusal) => Err(refusal.to_string()),
        None => Ok(plan),
    }
}
