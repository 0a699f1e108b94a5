//! Loads the detail data of the current screen. Segments and group details are polled once per
//! second. Lists of groups and clients come through a stream while their screen is open.

use std::{future::pending, pin::Pin, sync::Arc};

use serde::de::DeserializeOwned;
use walrus_admin_api::{Endpoint, Kind, escape};
use walrus_admin_client::{
    Client,
    stream::{Following, News, SILENT_MAX},
};

use super::{
    super::{CHAIN_LINKS, Detail, Update},
    ANSWER_MAX,
};
use crate::model::PartitionName;

/// A pending request.
pub(super) type Asking = Pin<Box<dyn Future<Output = Beside>>>;

/// A response, and the stream for the next ones.
pub(super) struct Beside {
    pub(super) told: Update,
    pub(super) following: Option<(Detail, Following)>,
    /// Whether the node sends lists through a stream.
    pub(super) tells_lists: bool,
}

/// Waits for the pending request; for ever if there is none.
pub(super) async fn asking(asking: &mut Option<Asking>) -> Beside {
    match asking {
        Some(asking) => asking.await,
        None => pending().await,
    }
}

/// Requests detail data.
pub(super) async fn begin(client: Client, at: Endpoint, wish: Detail, tells_lists: bool) -> Beside {
    let kinds = match &wish {
        Detail::Groups => Some("kinds=group"),
        Detail::Clients => Some("kinds=client"),
        _ => None,
    };
    let mut tells_lists = tells_lists;
    if tells_lists && let Some(kinds) = kinds {
        match Following::begin(client.port(&at), kinds, None, (ANSWER_MAX, SILENT_MAX)).await {
            Ok(following) => return next(client, at, wish, following).await,
            // An older version, or the limit of streams is reached: polls instead.
            Err(_) => tells_lists = false,
        }
    }
    Beside { told: ask(client, at, wish).await, following: None, tells_lists }
}

/// Waits for the next list from a stream. If the stream ends, the list is requested once, and the
/// next request starts a new stream.
pub(super) async fn next(
    client: Client,
    at: Endpoint,
    wish: Detail,
    mut following: Following,
) -> Beside {
    let tells_lists = true;
    loop {
        let told = match following.next().await {
            Ok(News::Groups(groups)) => Update::Groups(Ok(Arc::new(groups))),
            Ok(News::Clients(clients)) => Update::Clients(Ok(Arc::new(clients))),
            Ok(News::Snapshot(_) | News::Events(_) | News::NodeStats(_)) => continue,
            Err(_) => {
                return Beside { told: ask(client, at, wish).await, following: None, tells_lists };
            }
        };
        return Beside { told, following: Some((wish, following)), tells_lists };
    }
}

async fn ask(client: Client, at: Endpoint, wish: Detail) -> Update {
    match wish {
        Detail::Chain(name) => {
            let PartitionName { topic, partition } = &name;
            let path =
                format!("/v1/topics/{topic}/partitions/{partition}/segments?limit={CHAIN_LINKS}");
            let chain = get(&client, &at, &path).await;
            Update::Chain { name, chain }
        }
        Detail::Groups => Update::Groups(get(&client, &at, "/v1/groups").await),
        Detail::Clients => Update::Clients(get(&client, &at, "/v1/clients").await),
        Detail::Playbooks => Update::Playbooks(get(&client, &at, "/v1/playbooks").await),
        Detail::Topics => Update::Topics(get(&client, &at, "/v1/topics").await),
        Detail::Topic(name) => {
            let topic = get(&client, &at, &format!("/v1/topics/{}", escape(&name))).await;
            Update::Topic(name, topic)
        }
        Detail::Why(object) => {
            let why = get(&client, &at, &object.path()).await;
            Update::Why(object, why)
        }
        Detail::Users => Update::Users(get(&client, &at, "/v1/users").await),
        Detail::Group(name) => {
            let group = get(&client, &at, &format!("/v1/groups/{}", escape(&name))).await;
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
