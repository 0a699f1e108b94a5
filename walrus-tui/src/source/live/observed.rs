//! Follows a Kafka cluster. The observer of the client sends the requests, and responds from its
//! memory. So this source looks for a new round every second, and then loads the detail data once.

use std::{
    sync::{Arc, mpsc::SyncSender},
    time::{Duration, Instant},
};

use tokio::{sync::watch, time::timeout_at};
use walrus_admin_api::snapshot::Snapshot;
use walrus_admin_client::Client;
use walrus_types::UptimeMs;

use super::{
    EVERY, Unheard, definition,
    details::{self, Loader},
};
use crate::source::{DataRequest, Detail, Update};

/// Until the first round is complete, the source looks this often.
const FIRST_EVERY: Duration = Duration::from_millis(200);
/// ACLs, quotas and schemas cost requests of their own, and a denial is written to the broker's
/// audit log. While their screen stays open, they are read again only after this time.
const DEFINITION_EVERY: Duration = Duration::from_secs(120);
/// The charts and the recording have these lists whichever screen is open. They cost no request.
const ALWAYS: [Detail; 2] = [Detail::Topics, Detail::Groups];

struct Rounds {
    client: Client,
    /// The snapshot of the last round; `None` while the cluster does not respond.
    known: Option<Arc<Snapshot>>,
    wanted: watch::Receiver<DataRequest>,
    tell: SyncSender<Update>,
    /// The request that the loaders were started for.
    request: DataRequest,
    /// Each with the time of its start. One that has finished stays until its data is due again.
    loaders: Vec<(Loader, Instant)>,
}

/// Follows the cluster until the receiver is dropped. `began` is the start of the console's clock.
pub(super) async fn follow(
    client: Client,
    began: Instant,
    wanted: watch::Receiver<DataRequest>,
    tell: SyncSender<Update>,
) -> Result<(), Unheard> {
    let request = DataRequest::default();
    let mut rounds = Rounds { client, known: None, wanted, tell, request, loaders: Vec::new() };
    loop {
        rounds.look(began).await?;
        rounds.load_details();
        let is_partial = rounds.known.as_ref().is_some_and(|known| known.health.is_none());
        let next = Instant::now() + if is_partial { FIRST_EVERY } else { EVERY };
        while let Ok(changed) = timeout_at(next.into(), rounds.wanted.changed()).await {
            changed.map_err(|_gone| Unheard)?;
            rounds.load_details();
        }
    }
}

impl Rounds {
    /// Forwards a round only once, so that the age on the screen is that of the data.
    async fn look(&mut self, began: Instant) -> Result<(), Unheard> {
        let update = match self.client.get::<Snapshot>("/v1/snapshot").await {
            Ok(snapshot) => {
                let round = |snapshot: &Snapshot| (snapshot.at_ms, snapshot.health.is_some());
                let snapshot = match self.known.as_deref() {
                    Some(known) if round(known) == round(&snapshot) => return Ok(()),
                    Some(known) => snapshot.sharing(known),
                    None => snapshot,
                };
                self.loaders.retain(|(loader, since)| !is_due(loader, *since));
                Update::Snapshot(Arc::clone(self.known.insert(Arc::new(snapshot))))
            }
            Err(why) => {
                self.known = None;
                let next_ms = (began.elapsed() + EVERY).as_millis();
                let next_at = UptimeMs(u64::try_from(next_ms).unwrap_or(u64::MAX));
                Update::Lost { why: why.to_string(), next_at }
            }
        };
        self.tell.send(update).map_err(|_gone| Unheard)
    }

    /// Starts and stops loaders, so that there is one for each detail that is wanted.
    fn load_details(&mut self) {
        let request = self.wanted.borrow_and_update().clone();
        let before = std::mem::replace(&mut self.request, request.clone());
        // A screen that has just been opened waits for its data, even if that was sent before.
        let stays = |detail: &Detail| {
            let is_wanted = request.details.contains(detail);
            let is_new = is_wanted && !before.details.contains(detail);
            (is_wanted || ALWAYS.contains(detail)) && !is_new
        };
        let is_reload = before.refreshes != request.refreshes;
        self.loaders.retain(|(loader, _)| !is_reload && stays(&loader.detail));
        if self.known.is_none() {
            return;
        }
        for detail in request.details.into_iter().chain(ALWAYS) {
            if self.loaders.iter().all(|(loader, _)| loader.detail != detail) {
                let update = load(self.client.clone(), detail.clone());
                let loader = Loader::once(detail, update, self.tell.clone());
                self.loaders.push((loader, Instant::now()));
            }
        }
    }
}

/// Whether a new round makes a loader start again.
fn is_due(loader: &Loader, since: Instant) -> bool {
    let must_wait = loader.detail == Detail::Definition && since.elapsed() < DEFINITION_EVERY;
    loader.is_finished() && !must_wait
}

async fn load(client: Client, detail: Detail) -> Update {
    match (detail, client.endpoints().first()) {
        (Detail::Definition, _) => Update::Definition(definition::read(&client).await),

        (detail @ Detail::Trace(_), _) | (detail, None) => {
            Update::failed(detail, "only a Walrus cluster has this".to_owned())
        }
        (detail, Some(at)) => details::ask(&client, at, detail).await,
    }
}
