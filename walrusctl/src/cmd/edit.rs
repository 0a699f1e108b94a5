//! Edits of settings, topics, ACLs, quotas and users: their plan, and the requests that make them.

use std::collections::BTreeSet;

use walrus_admin_api::{
    cluster::ClusterStatus,
    edit::{Edit, EditPlan, EditRequest, Edited, Values},
    event::JournalNote,
    finding::count,
    preview::Preview,
};
use walrus_admin_client::{Client, ClientError};

use super::passwords::Password;
use crate::{
    cli::{Bootstrap, Consent},
    consent::{Prompt, Proposal, Recheck, compare},
    failure::Failure,
    journal::Journal,
    out::{self, Console},
    progress::Progress,
};

/// The most edits in one request, so that each request gets its response in time.
const PART_MAX: usize = 200;
const REPEAT: &str = "a part of the plan may be done; it is safe to repeat the command";

/// The values of an edit that sets these keys.
pub(crate) fn to_set(values: impl IntoIterator<Item = (String, String)>) -> Values {
    values.into_iter().map(|(key, value)| (key, Some(value))).collect()
}

/// The values of an edit that removes these keys.
pub(crate) fn to_unset(keys: Vec<String>) -> Values {
    keys.into_iter().map(|key| (key, None)).collect()
}

/// Asks the cluster what the edits would do. This changes nothing.
pub(super) async fn plan(client: &Client, edits: Vec<Edit>) -> Result<EditPlan, ClientError> {
    client.send("/v1/edits/plan", &EditRequest { edits }).await
}

/// A plan as text.
pub(super) fn text(plan: &EditPlan) -> String {
    out::plan(&Preview::of_edits(plan))
}

/// Plans the edits, and carries them out after a yes.
pub(crate) async fn run(
    client: &Client,
    console: &Console,
    edits: Vec<Edit>,
    consent: &Consent,
) -> Result<(), Failure> {
    let plan = plan(client, edits).await?;
    carry_out(client, console, &plan, consent, Prompt::default()).await
}

/// Carries out a plan that the caller has requested.
pub(super) async fn carry_out(
    client: &Client,
    console: &Console,
    plan: &EditPlan,
    consent: &Consent,
    prompt: Prompt,
) -> Result<(), Failure> {
    carry_out_with_passwords(client, console, plan, &[], consent, prompt).await
}

/// As [`carry_out`], for a plan that also lists these passwords. They are set last, so that a new
/// user cannot log in before its ACLs and quotas apply.
pub(super) async fn carry_out_with_passwords(
    client: &Client,
    console: &Console,
    plan: &EditPlan,
    passwords: &[Password],
    consent: &Consent,
    prompt: Prompt,
) -> Result<(), Failure> {
    // For edits, scripts rely on getting a document only if the cluster accepts them.
    if let Some(refusal) = plan.refusals.first()
        && consent.dry_run
        && console.is_json()
    {
        return Err(refusal.clone().into());
    }
    if plan.edits.is_empty() && passwords.is_empty() && plan.refusals.is_empty() && !consent.dry_run
    {
        return console.show(&Edited { changes: Vec::new() }, |_| text(plan));
    }
    let preview = Preview::of_edits(plan);
    let is_several = plan.edits.len() + passwords.len() > 1;
    let note = JournalNote { change: preview.summary(), reason: consent.reason() };
    // The note for several changes is written below, also if only some of them are made.
    let journal = if is_several { Journal::Operation } else { Journal::Automatic(client) };
    let proposal = Proposal::new(consent, journal, preview)
        .document(plan)
        .prompt(prompt)
        .subject(subject(&plan.edits))
        .recheck(Recheck::WhenSent);
    let send = async || {
        if consent.waits_for_answer(console) {
            check_again(client, plan, passwords).await?;
        }
        if !is_several {
            return send_all(client, console, plan, passwords).await;
        }
        let before = client.get::<ClusterStatus>("/v1/cluster").await?.metadata_version;
        let done = send_all(client, console, plan, passwords).await;
        let change =
            if done.is_ok() { note.change } else { format!("not finished: {}", note.change) };
        Journal::Several(client, before).record(console, JournalNote { change, ..note }).await;
        done
    };
    let Some(done) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&done, |done| match done.changes.as_slice() {
        // At a terminal the plan is still visible, but in a console it is gone.
        [only] if console.caller.is_some() => format!("{only}\n"),
        changes => format!("done: {}\n", count(changes.len(), "change")),
    })
}

/// The name of what is edited, which must not suggest less than the edits do.
pub fn subject(edits: &[Edit]) -> String {
    let mut subjects: BTreeSet<String> = edits.iter().map(Edit::subject).collect();
    match subjects.len() {
        0 | 1 => subjects.pop_first().unwrap_or_default(),
        several => count(several, "object"),
    }
}

/// # Errors
/// The edits would now do something else than the user has confirmed.
async fn check_again(
    client: &Client,
    confirmed: &EditPlan,
    passwords: &[Password],
) -> Result<(), Failure> {
    let current = plan(client, confirmed.edits.clone()).await?;
    if let Some(refusal) = current.refusals.first() {
        return Err(refusal.clone().into());
    }
    let of_passwords: BTreeSet<String> = passwords.iter().map(Password::change).collect();
    let mut expected = confirmed.changes.clone();
    expected.retain(|change| !of_passwords.contains(change));
    compare(&expected, confirmed.danger, &current.changes, current.danger)
}

async fn send_all(
    client: &Client,
    console: &Console,
    plan: &EditPlan,
    passwords: &[Password],
) -> Result<Edited, Failure> {
    let mut done = send_in_parts(client, console, plan).await?;
    for password in passwords {
        password.set(client).await.map_err(|failure| failure.next(REPEAT))?;
        done.changes.push(password.change());
    }
    Ok(done)
}

/// Sends the edits of a plan, [`PART_MAX`] at a time.
async fn send_in_parts(
    client: &Client,
    console: &Console,
    plan: &EditPlan,
) -> Result<Edited, Failure> {
    console.goes_on(REPEAT);
    let mut done = Edited { changes: Vec::new() };
    let mut progress = None;
    for (parts_done, edits) in plan.edits.chunks(PART_MAX).enumerate() {
        if parts_done > 0 {
            let new_line = || Progress::new(console, "changes", plan.changes.len() as u64);
            progress.get_or_insert_with(new_line).at(done.changes.len() as u64, "");
        }
        let request = EditRequest { edits: edits.to_vec() };
        match client.send::<Edited>("/v1/edits", &request).await {
            Ok(part) => done.changes.extend(part.changes),
            // After a temporary error, such as a timeout, even the first part may be done.
            Err(why) if parts_done > 0 || why.is_passing() => {
                return Err(Failure::from(why).next(REPEAT));
            }
            Err(why) => return Err(why.into()),
        }
    }
    Ok(done)
}

/// Adds to `preview` the effects of a change that the caller makes by another request.
///
/// This never fails, because such a change has to work for a user who has only ACLs, and with nodes
/// that make no plans.
pub(super) async fn advise(
    client: &Client,
    bootstrap: &Bootstrap,
    edits: Vec<Edit>,
    preview: &mut Preview,
) -> Option<EditPlan> {
    match plan_for_advice(client, bootstrap, edits).await {
        Ok(plan) => {
            preview.effects.extend_from_slice(&plan.effects);
            preview.unknowns.extend_from_slice(&plan.unknown);
            preview.danger = preview.danger.max(plan.danger);
            Some(plan)
        }
        Err(why) => {
            preview
                .unknowns
                .push(format!("the effects on records and clients are not known: {why}"));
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
    if client.observer().is_some() {
        return Err("only a Walrus cluster reports them".to_owned());
    }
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
