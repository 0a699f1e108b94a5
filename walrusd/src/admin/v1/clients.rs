//! Client connections of all nodes. The node that receives the request asks the others.

use std::sync::Arc;

use axum::http::Uri;
use futures::future::join_all;
use walrus_admin_api::{
    ApiError, Code,
    connection::{CLIENTS_PAGE_MAX, Client, ClientList},
    group::Missing,
    rejection::RejectionList,
};
use walrus_metadata::NodeState;
use walrus_operator::{
    Operator, node_stats, node_stats::others::ClientPage, unavailable::Unavailable,
};
use walrus_types::NodeId;

use super::answer::{Answer, Live, Reply, node_id, parameter, parameters};

/// The last connection of the previous page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct After {
    node: NodeId,
    connection: u64,
}

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<ClientList> {
    let given = parameters(&uri, &["node", "after", "limit"])?;
    let limit = parameter(&given, "limit")?.unwrap_or(CLIENTS_PAGE_MAX).clamp(1, CLIENTS_PAGE_MAX);
    let after = given.get("after").map(|after| after_of(after)).transpose()?;
    let only = given.get("node").map(|node| node_id(node)).transpose()?;
    Ok(Reply(page(&operator, only, after, limit).await?))
}

pub(super) async fn rejections(Live(operator): Live, uri: Uri) -> Answer<RejectionList> {
    let given = parameters(&uri, &["name"])?;
    let name = given.get("name").map(String::as_str);
    Ok(Reply(walrus_operator::rejections::list(&operator, name).await))
}

pub(super) async fn page(
    operator: &Arc<Operator>,
    only: Option<NodeId>,
    after: Option<After>,
    limit: usize,
) -> Result<ClientList, ApiError> {
    let nodes = nodes(operator, only, after)?;
    let requests = nodes.into_iter().map(|node| {
        let after = after.filter(|after| after.node == node).map(|after| after.connection);
        let operator = Arc::clone(operator);
        async move { (node, node_stats::others::clients_of(&operator, node, after, limit).await) }
    });
    let (items, next, missing) = joined(join_all(requests).await, limit);
    let mut usage = if after.is_none() {
        walrus_operator::usage::clients(operator, None).await.0
    } else {
        Vec::new()
    };
    usage.retain(|client| only.is_none_or(|only| only == client.node));
    Ok(ClientList { answered_by: operator.broker.identity.node, items, next, missing, usage })
}

fn after_of(given: &str) -> Result<After, ApiError> {
    let wrong = || {
        let why = format!("after: {given:?} is not NODE/CONNECTION, like n1/57");
        ApiError::new(Code::BadRequest, why).hint("use the `next` of the previous page")
    };
    let (node, connection) = given.split_once('/').ok_or_else(wrong)?;
    let connection = connection.parse().map_err(|_not_a_number| wrong())?;
    Ok(After { node: node_id(node)?, connection })
}

/// The nodes to ask, in the order of the list.
fn nodes(
    operator: &Operator,
    only: Option<NodeId>,
    after: Option<After>,
) -> Result<Vec<NodeId>, ApiError> {
    let metadata = operator.broker.metadata();
    if let Some(only) = only.filter(|only| metadata.node(*only).is_none()) {
        let error = ApiError::new(Code::NotFound, format!("there is no node {only}"));
        return Err(error.hint("walrusctl node list"));
    }
    let known = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
    let wanted = known.map(|(id, _)| *id).filter(|id| only.is_none_or(|only| only == *id));
    Ok(wanted.filter(|id| after.is_none_or(|after| *id >= after.node)).collect())
}

type Joined = (Vec<Client>, Option<String>, Vec<Missing>);

/// Merges the responses of the nodes into one page.
fn joined(pages: Vec<(NodeId, Result<ClientPage, Unavailable>)>, limit: usize) -> Joined {
    let mut items = Vec::new();
    let mut missing = Vec::new();
    let mut more = false;
    for (node, page) in pages {
        match page {
            Ok(page) => {
                let room = limit - items.len();
                more |= page.items.len() > room || page.more;
                items.extend(page.items.into_iter().take(room));
                if more {
                    // The following connections belong to the next page.
                    break;
                }
            }
            Err(why) => missing.push(Missing { node, why: why.into() }),
        }
    }
    let last = if more { items.last() } else { None };
    let next = last.map(|last| format!("{}/{}", last.node, last.connection));
    (items, next, missing)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use walrus_frontend::net::clients::Clients;
    use walrus_types::UptimeMs;

    use super::*;

    fn page(node: i32, count: u16, more: bool) -> (NodeId, Result<ClientPage, Unavailable>) {
        let clients = Clients::default();
        let runtime = walrus_host::local_runtime().build().unwrap();
        let _inside = runtime.enter();
        let overload = walrus_frontend::overload::Overload::new(&walrus_config::Config::default());
        let at = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let listed: Vec<_> = (0..count)
            .map(|port| clients.enter(at(port), false, overload.pools(), UptimeMs(0)))
            .collect();
        let look = |listed: &walrus_frontend::net::clients::Listed<'_>| {
            listed.connection().statistics(NodeId(node), UptimeMs(0))
        };
        (NodeId(node), Ok(ClientPage { items: listed.iter().map(look).collect(), more }))
    }

    #[test]
    fn a_page_ends_where_it_is_full_and_says_where_the_next_one_begins() {
        let silent = (NodeId(2), Err(Unavailable::because("refused")));
        for (what, pages, limit, count, next, missing) in [
            ("all fit", vec![page(1, 2, false), page(3, 1, false)], 3, 3, None, 0),
            ("one is silent", vec![page(1, 1, false), silent, page(3, 1, false)], 9, 2, None, 1),
            ("cut in a node", vec![page(1, 2, false), page(3, 2, false)], 3, 3, Some("n3/1"), 0),
            ("cut between", vec![page(1, 2, false), page(3, 2, false)], 2, 2, Some("n1/2"), 0),
            ("a node has more", vec![page(1, 2, true), page(3, 2, false)], 2, 2, Some("n1/2"), 0),
            ("the last has more", vec![page(1, 2, true)], 2, 2, Some("n1/2"), 0),
            ("nobody", vec![], 2, 0, None, 0),
        ] {
            let (items, found, silent) = joined(pages, limit);
            assert_eq!((items.len(), silent.len()), (count, missing), "{what}");
            assert_eq!(found.as_deref(), next, "{what}");
            let Some(next) = found else { continue };
            let after = after_of(&next).unwrap();
            let last = items.last().unwrap();
            assert_eq!((after.node, after.connection), (last.node, last.connection), "{what}");
        }
        for bad in ["", "n1", "n1/", "/5", "x/5", "n1/-5", "n1/5/6"] {
            assert!(after_of(bad).is_err(), "{bad:?}");
        }
    }
}
