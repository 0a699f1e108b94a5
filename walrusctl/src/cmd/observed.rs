//! What all commands need on a cluster that is observed with Kafka's protocol: whose view they
//! show, what that view lacks, and next steps that fit Kafka.

use std::time::Duration;

use tokio::time::sleep;
use walrus_admin_api::{observed::Fact, printable, snapshot::Snapshot};
use walrus_admin_client::Client;
use walrus_kafka_client::{Client as Kafka, Error, ResponseError, Topic};

use crate::{
    failure::{Exit, Failure, NextStep},
    out::Console,
    progress::Countdown,
};

/// The observer responds from memory, so asking it often costs the cluster nothing.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// How often a topic is asked for again that Kafka may be creating.
const CREATION_POLLS_MAX: u32 = 10;

const CHECK_BROKERS: &str = "check the address, and that the brokers advertise addresses that can \
    be reached from here; a listener with TLS or SASL needs --client-config FILE";
const CHECK_PROPERTIES: &str = "check the login in the file of --client-config";
const ASK_FOR_ACL: &str = "ask an administrator of the cluster for an ACL that allows it";

/// The failure of a command that needs an admin port.
pub(crate) fn only_walrus() -> Failure {
    let why = "this cluster is asked with Kafka's protocol";
    Failure::new(Exit::Refused, "only a Walrus cluster has this command", why).next(
        "for a Walrus cluster use --endpoint HOST:ADMINPORT or its context; walrusctl help kafka \
         lists the commands that work on Kafka",
    )
}

pub(crate) fn nothing_to_compare_with() -> Failure {
    Failure::new(Exit::Usage, "--compare needs a Walrus cluster", "the context is a Kafka cluster")
        .next(
            "name the Walrus cluster with --endpoint or --context, and the source with --bootstrap",
        )
}

/// Replaces the next steps that are only right for a Walrus cluster.
pub(super) fn fitted(mut failure: Failure) -> Failure {
    if let Some(rest) = failure.message.strip_prefix("no node responds") {
        failure.message = format!("no broker responds{rest}");
    }
    match failure.next {
        Some(NextStep::CheckEndpoint | NextStep::CheckAddress) => failure.next(CHECK_BROKERS),
        Some(NextStep::CheckLogin) => failure.next(CHECK_PROPERTIES),
        Some(NextStep::AddAcl) => failure.next(ASK_FOR_ACL),
        _ => failure,
    }
}

/// Names the properties of `--client-config` that have no effect.
pub(crate) fn warn_of_properties(client: &Client, console: &Console) {
    let Some(observer) = client.observer() else { return };
    for warning in observer.kafka().warnings() {
        console.note(format_args!("warning: {warning}"));
    }
}

/// Says whose view a result is, and why it lacks any of these facts. It says nothing for a Walrus
/// cluster.
pub(super) async fn note_view(client: &Client, console: &Console, facts: &[Fact]) {
    if client.observer().is_none() {
        return;
    }
    // The result has come from the same memory, so a failure here is a newer one than the result.
    let Ok(Snapshot { observed: Some(observed), .. }) = client.get("/v1/snapshot").await else {
        return;
    };
    for gap in observed.gaps.iter().filter(|gap| facts.contains(&gap.fact)) {
        console.note(format_args!("not seen: {}", printable(&gap.to_string())));
    }
    console.note(format_args!(
        "this is the view of {}; Kafka hides what it may not describe",
        printable(&observed.viewer)
    ));
}

/// A topic, which the cluster creates if its settings allow that. Kafka reports a topic as unknown
/// while it creates it, exactly as if it refused to.
pub(super) async fn topic_or_created(
    client: &Client,
    kafka: &Kafka,
    name: &str,
) -> Result<Topic, Error> {
    let mut polls_left = if client.observer().is_some() { CREATION_POLLS_MAX } else { 0 };
    loop {
        match kafka.topic_or_created(name).await {
            Err(why)
                if polls_left > 0 && why.code() == Some(ResponseError::UnknownTopicOrPartition) =>
            {
                polls_left -= 1;
                sleep(POLL_EVERY).await;
            }
            found => return found,
        }
    }
}

/// Waits until the observer has the offsets of all groups. Kafka before 3.0 reports them for one
/// group at a time.
///
/// # Errors
/// No broker responds.
pub(super) async fn until_groups_are_measured(
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let Some(observer) = client.observer() else { return Ok(()) };
    let mut countdown = Countdown::new(console, "reading the offsets of groups");
    loop {
        // This waits for the first round, and fails if the cluster has stopped responding.
        super::brokers::of(client).await?;
        match observer.unmeasured_groups() {
            0 => return Ok(()),
            left => countdown.at(left as u64, ""),
        }
        sleep(POLL_EVERY).await;
    }
}
