//! The thread that runs one round after the other.

use std::{
    sync::Arc,
    thread,
    time::{Duration, SystemTime},
};

use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};
use walrus_admin_api::{ApiError, Code};
use walrus_kafka_client::{Client, Error, Limits, ResponseError};
use walrus_types::UptimeMs;

use crate::{
    Latest, Unanswered,
    facts::{Facts, Moment},
    focus::Focus,
    picture::Memory,
    round::Asker,
};

/// A broker that takes longer counts as silent for the rest of the round.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// The shortest time between the beginnings of two rounds.
const EVERY_MIN: Duration = Duration::from_secs(2);
/// The time between two rounds grows by the greater of these two.
const PER_REQUEST: Duration = Duration::from_millis(125);
const PER_PARTITION: Duration = Duration::from_millis(1);
/// A rejected login is tried again only after this time, because each attempt is logged.
const LOGIN_AGAIN: Duration = Duration::from_secs(30);

/// Starts the thread. It ends when the last receiver is dropped.
pub(crate) fn start(kafka: &Client, focus: Focus) -> watch::Receiver<Latest> {
    let limits = Limits { answer: kafka.limits().answer.min(ANSWER_MAX), ..kafka.limits() };
    let client = kafka.with_limits(limits).only_looking();
    let (publish, latest) = watch::channel(None);
    let run = move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
            return;
        };
        runtime.block_on(async {
            tokio::select! {
                () = Box::pin(watch(client, &focus, &publish)) => {}
                () = publish.closed() => {}
            }
        });
        // Does not wait for a DNS lookup that hangs.
        runtime.shutdown_background();
    };
    // Without the thread the sender is dropped, and each question says that the observer has stopped.
    drop(thread::Builder::new().name("observer".to_owned()).spawn(run));
    latest
}

async fn watch(client: Client, focus: &Focus, publish: &watch::Sender<Latest>) {
    let began = Instant::now();
    let moment =
        || Moment { uptime: UptimeMs(millis(began.elapsed())), wall: SystemTime::now().into() };
    let viewer = client.viewer();
    let mut memory = Memory::new(viewer.clone());
    let mut facts = Facts::default();
    let asker = Asker::new(client);
    let mut every = EVERY_MIN;
    loop {
        let round_began = Instant::now();
        match asker.begin_round().await {
            Ok((overview, topics)) => {
                // The addresses lead to another cluster now.
                if !facts.cluster.is_empty() && facts.cluster != overview.cluster_id {
                    memory = Memory::new(viewer.clone());
                    facts = Facts::default();
                }
                facts.take_metadata(overview, topics);
                if let Some(outline) = memory.outline(&facts, moment(), millis(every)) {
                    publish.send_replace(Some(Ok(Arc::new(outline))));
                }
                let measured = asker.finish_round(&mut facts, &focus.groups(), moment).await;
                let partitions = u32::try_from(facts.logs.len()).unwrap_or(u32::MAX);
                every =
                    EVERY_MIN.max(PER_REQUEST * asker.requests()).max(PER_PARTITION * partitions);
                publish.send_replace(Some(Ok(memory.picture(&facts, measured, millis(every)))));
                sleep_until(round_began + every).await;
            }
            Err(why) => {
                let pause = if is_login_failure(&why) { LOGIN_AGAIN } else { EVERY_MIN };
                memory.note_silence(&why.to_string(), moment());
                publish.send_replace(Some(Err(unanswered(&why))));
                sleep_until(Instant::now() + pause).await;
            }
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn is_login_failure(why: &Error) -> bool {
    use ResponseError::{IllegalSaslState, SaslAuthenticationFailed, UnsupportedSaslMechanism};
    matches!(
        why.code(),
        Some(SaslAuthenticationFailed | UnsupportedSaslMechanism | IllegalSaslState)
    )
}

fn unanswered(why: &Error) -> Unanswered {
    if is_login_failure(why) {
        let next =
            "check security.protocol, sasl.mechanism and the login in the client's properties";
        return ApiError::new(Code::NotLoggedIn, why.to_string()).hint(next).into();
    }
    Unanswered::Unreachable(match why {
        Error::Connect { why, .. } => why.clone(),
        // A broker gives no reason when a client lacks TLS or a login.
        Error::Lost { .. } | Error::Malformed { .. } => format!(
            "{why}; if this port needs TLS or a login, give a client's properties with \
             --client-config"
        ),
        _ => why.to_string(),
    })
}
