//! Loads detail data without following the cluster, for a visitor who gets everything else from the
//! source that all visitors share.

use std::{
    sync::mpsc::SyncSender,
    time::{Duration, Instant},
};

use tokio::{sync::watch, time::timeout};
use walrus_admin_client::Client;

use super::{ANSWER_MAX, Cluster, details::Loader};
use crate::source::{DataRequest, Source, Update};

/// The loaders move to another node within this time if theirs has failed.
const CHOOSE_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct OwnDetails(pub Cluster);

impl Source for OwnDetails {
    fn run(
        self: Box<Self>,
        _began: Instant,
        mut wanted: watch::Receiver<DataRequest>,
        tell: SyncSender<Update>,
    ) {
        let Cluster { endpoints, credentials, .. } = self.0;
        let client = Client::new(endpoints, ANSWER_MAX).with_credentials(credentials);
        match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(load(&client, wanted, &tell)),
            Err(why) => {
                for detail in wanted.borrow_and_update().details.clone() {
                    drop(tell.send(Update::failed(detail, format!("cannot start: {why}"))));
                }
            }
        }
    }
}

/// Keeps one loader for each detail that is wanted, until the sender of the requests is dropped.
async fn load(
    client: &Client,
    mut wanted: watch::Receiver<DataRequest>,
    tell: &SyncSender<Update>,
) {
    let mut loaders: Vec<Loader> = Vec::new();
    let mut loaded_for = None;
    loop {
        let DataRequest { details, refreshes } = wanted.borrow_and_update().clone();
        loaders.retain(|loader| details.contains(&loader.detail));
        if !details.is_empty() {
            let at = client.endpoint_alive().await;
            if loaded_for.replace((at, refreshes)) != Some((at, refreshes)) {
                loaders.clear();
            }
            for detail in details {
                if loaders.iter().all(|loader| loader.detail != detail) {
                    loaders.push(Loader::start(client.clone(), at.clone(), detail, tell.clone()));
                }
            }
        }
        if let Ok(Err(_dropped)) = timeout(CHOOSE_EVERY, wanted.changed()).await {
            return;
        }
    }
}
