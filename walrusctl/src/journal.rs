//! Puts a change and its reason into the journal of the cluster.

use std::time::Duration;

use tokio::time::timeout;
use walrus_admin_api::{
    Code,
    event::{JournalNote, Noted},
};
use walrus_admin_client::Client;
use walrus_metadata::journal::TEXT_BYTES_MAX;

use crate::{cli::Bootstrap, out::Console};

const ROUTE: &str = "/v1/journal";
/// The change is made, so its result must not wait long for the journal.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// How a change gets into the journal.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Journal<'a> {
    /// The change is an operation, which records its author and its reason. A command that takes
    /// a route instead of its operation records the change itself.
    Operation,
    /// The cluster records the change. Only a reason needs a note.
    Automatic(&'a Client),
    /// The change is not in the metadata, so only a note records it.
    Note(&'a Client),
    /// The change has several entries after this metadata version. A note lets `undo` find them all.
    Several(&'a Client, u64),
    /// No journal belongs to what is changed, for this reason.
    Missing(&'static str),
}

impl<'a> Journal<'a> {
    /// For a change that is made with Kafka's protocol.
    pub(crate) const fn of_client_port(client: &'a Client, bootstrap: &Bootstrap) -> Self {
        if bootstrap.addresses.is_empty() || client.observer().is_some() {
            Self::Automatic(client)
        } else {
            Self::Missing("with --bootstrap the admin port may belong to another cluster")
        }
    }

    /// The warning that the plan of a change needs, if the cluster has no journal.
    pub(crate) const fn warning(self) -> Option<&'static str> {
        match self {
            Self::Automatic(client) | Self::Note(client) | Self::Several(client, _)
                if client.observer().is_some() =>
            {
                Some("through Kafka's protocol there is no journal and no undo")
            }
            _ => None,
        }
    }

    /// Records a change that was made. This never fails, because a failure would let the user
    /// repeat the change. A reason that is lost gets a warning.
    pub(crate) async fn record(self, console: &Console, note: JournalNote) {
        let written = match self {
            _ if self.warning().is_some() => Err("Kafka's protocol has none".to_owned()),
            Self::Operation => return,
            Self::Automatic(_) if note.reason.is_none() => return,
            Self::Automatic(client) | Self::Note(client) => send(client, ROUTE, &note).await,
            Self::Several(client, after) => {
                send(client, &format!("{ROUTE}?after={after}"), &note).await
            }
            Self::Missing(why) => Err(why.to_owned()),
        };
        let Err(why) = written else { return };
        if note.reason.is_some() {
            console.note(format_args!("warning: the reason is not in the journal: {why}"));
        }
        if matches!(self, Self::Several(..)) {
            console.note(format_args!("warning: undo will take back only the last change: {why}"));
        }
    }
}

/// Warns if a journal entry cannot keep the whole reason.
pub(crate) fn warn_of_long_reason(console: &Console, reason: &str) {
    if reason.len() > TEXT_BYTES_MAX {
        console.note(format_args!(
            "warning: the reason has {} bytes; a journal entry keeps the first \
             {TEXT_BYTES_MAX}, and only an operation keeps all",
            reason.len()
        ));
    }
}

/// The error is a text for the warning.
async fn send(client: &Client, path: &str, note: &JournalNote) -> Result<(), String> {
    let why = match timeout(WAIT_MAX, client.send::<Noted>(path, note)).await {
        Ok(Ok(_noted)) => return Ok(()),
        Ok(Err(why)) => why,
        Err(_elapsed) => return Err(format!("no node has responded within {WAIT_MAX:?}")),
    };
    // An older node lacks the route.
    let code = why.refusal().map(|refusal| refusal.code);
    if matches!(code, Some(Code::NotFound | Code::OlderNodes)) {
        return Err("that needs a finished upgrade: walrusctl cluster features".to_owned());
    }
    Err(why.to_string())
}
