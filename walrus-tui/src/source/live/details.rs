//! Loads the detail data that the screens need, with a task for each. The lists of groups and
//! clients come through a stream, and everything else is polled.

use std::{
    sync::{Arc, mpsc::SyncSender},
    time::{Duration, Instant},
};

use serde::de::DeserializeOwned;
use tokio::{task::JoinHandle, time::sleep};
use walrus_admin_api::{Endpoint, Kind, escape};
use walrus_admin_client::{
    Client,
    stream::{Following, News, SILENT_MAX},
};

use super::{
    super::{CHAIN_LINKS, Detail, Update},
    ANSWER_MAX, charts, story,
};
use crate::model::PartitionName;

/// The pause after a request is at least this many times as long as the request took, so that a
/// console does not keep a large cluster busy.
const PAUSE_FACTOR: u32 = 3;

/// Loads one kind of detail data until it is dropped.
pub(super) struct Loader {
    pub(super) detail: Detail,
    task: JoinHandle<()>,
}

impl Loader {
    pub(super) fn start(
        client: Client,
        at: Endpoint,
        detail: Detail,
        tell: SyncSender<Update>,
    ) -> Self {
        Self { task: tokio::spawn(load(client, at, detail.clone(), tell)), detail }
    }

    /// Sends one update.
    pub(super) fn once(
        detail: Detail,
        update: impl Future<Output = Update> + Send + 'static,
        tell: SyncSender<Update>,
    ) -> Self {
        Self { task: tokio::spawn(async move { drop(tell.send(update.await)) }), detail }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.task.is_finished()
    }
}

impl Drop for Loader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn load(client: Client, at: Endpoint, detail: Detail, tell: SyncSender<Update>) {
    if let Detail::Trace(name) = detail {
        return story::trace(&client, &at, name, &tell).await;
    }
    let mut stream = match detail {
        Detail::Groups => Some("kinds=group"),
        Detail::Clients => Some("kinds=client"),
        _ => None,
    };
    loop {
        if let Some(kinds) = stream {
            match Following::begin(client.port(&at), kinds, None, (ANSWER_MAX, SILENT_MAX)).await {
                Ok(following) => forward(following, &tell).await,
                // The node has an older version, or has reached its limit of streams.
                Err(_) => stream = None,
            }
        }
        let began = Instant::now();
        if tell.send(ask(&client, &at, detail.clone()).await).is_err() {
            return;
        }
        let took = began.elapsed();
        let every = Duration::from_millis(detail.every_ms());
        sleep(every.saturating_sub(took).max(took * PAUSE_FACTOR)).await;
    }
}

/// Forwards the lists of a stream until it ends.
async fn forward(mut following: Following, tell: &SyncSender<Update>) {
    while let Ok(news) = following.next().await {
        let told = match news {
            News::Groups(groups) => Update::Groups(Ok(Arc::new(groups))),
            News::Clients(clients) => Update::Clients(Ok(Arc::new(clients))),
            News::Snapshot(_) | News::Events(_) | News::NodeStats(_) => continue,
        };
        if tell.send(told).is_err() {
            return;
        }
    }
}

pub(super) async fn ask(client: &Client, at: &Endpoint, detail: Detail) -> Update {
    match detail {
        Detail::Chain(name) => {
            let PartitionName { topic, partition } = &name;
            let topic = escape(topic);
            let path =
                format!("/v1/topics/{topic}/partitions/{partition}/segments?limit={CHAIN_LINKS}");
            let chain = get(client, at, &path).await;
            Update::Chain { name, chain }
        }
        Detail::Groups => Update::Groups(get(client, at, "/v1/groups").await),
        Detail::Clients => Update::Clients(get(client, at, "/v1/clients").await),
        Detail::Playbooks => Update::Playbooks(get(client, at, "/v1/playbooks").await),
        Detail::Topics => Update::Topics(get(client, at, "/v1/topics").await),
        Detail::Topic(name) => {
            let topic = get(client, at, &format!("/v1/topics/{}", escape(&name))).await;
            Update::Topic(name, topic)
        }
        Detail::Why(object) => {
            let why = get(client, at, &object.path()).await;
            Update::Why(object, why)
        }
        Detail::Definition => Update::Definition(get(client, at, "/v1/definition").await),
        Detail::Settings => Update::Settings(get(client, at, "/v1/settings").await),
        Detail::Whoami => Update::Whoami(get(client, at, "/v1/whoami").await),
        Detail::Rejections => Update::Rejections(get(client, at, "/v1/rejections").await),
        Detail::Impact(node) => {
            Update::Impact(node, get(client, at, &format!("/v1/impact?nodes={node}")).await)
        }
        Detail::Timeline(of) => {
            let timeline = story::timeline(client, at, of.as_ref(), None).await;
            Update::Timeline(of, timeline)
        }
        Detail::Instances(of) => {
            let name = of.as_ref().map(|object| object.name.as_str());
            let list = story::instances(client, at, name).await.map(Arc::new);
            Update::Instances(of, list)
        }
        Detail::Journeys => Update::Journeys(story::journeys(client, at).await),
        Detail::Followed(record) => {
            let followed = story::follow(client, at, &record).await;
            Update::Followed(record, followed)
        }
        Detail::Charts(name) => {
            Update::Charts(name.clone(), charts::charts(client, at, &name).await)
        }
        Detail::Moment(moment) => {
            let timeline = story::timeline(client, at, moment.of.as_ref(), Some(moment.at)).await;
            Update::Moment(moment, timeline)
        }
        Detail::Trace(_) => unreachable!("a trace has its own loop"),
        Detail::Users => Update::Users(get(client, at, "/v1/users").await),
        Detail::Group(name) => {
            let group = get(client, at, &format!("/v1/groups/{}", escape(&name))).await;
            Update::Group { name, group }
        }
    }
}

async fn get<T: Kind + DeserializeOwned>(
    client: &Client,
    at: &Endpoint,
    path: &str,
) -> Result<Arc<T>, String> {
    client.get_at(at, path).await.map(Arc::new).map_err(|why| why.to_string())
}
