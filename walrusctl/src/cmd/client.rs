//! `walrusctl client`.

use walrus_admin_api::connection::{CLIENTS_PAGE_MAX, Client as Connected, ClientList};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use super::{instances, rejections};
use crate::{
    cli,
    failure::Failure,
    out::{Console, Flush, Table, age, bytes},
};

pub(super) async fn run(
    verb: cli::Client,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    match verb {
        cli::Client::List { node, limit } => list(client, console, node, limit).await,
        cli::Client::Get { name } => instances::get(&name, client, console).await,
        cli::Client::Rejections { name, all } => {
            rejections::list(client, console, name.as_deref(), all).await
        }
    }
}

/// Lists client connections of the cluster, or of one node.
///
/// # Errors
/// No node responds, or the node does not exist.
async fn list(
    client: &Client,
    console: &Console,
    node: Option<NodeId>,
    limit: usize,
) -> Result<(), Failure> {
    let only = node.map_or_else(String::new, |node| format!("&node={node}"));
    let mut all: Option<ClientList> = None;
    let mut after = String::new();
    loop {
        let told = all.as_ref().map_or(0, |all| all.items.len());
        let room = limit.max(1).saturating_sub(told).min(CLIENTS_PAGE_MAX);
        let path = format!("/v1/clients?limit={room}{only}{after}");
        let page: ClientList = client.get(&path).await?;
        let next = page.next.clone();
        match &mut all {
            Some(all) => {
                all.items.extend(page.items);
                let is_new = |missing: &_| !all.missing.contains(missing);
                let missing: Vec<_> = page.missing.into_iter().filter(is_new).collect();
                all.missing.extend(missing);
                all.next = page.next;
            }
            None => all = Some(page),
        }
        let told = all.as_ref().map_or(0, |all| all.items.len());
        if told >= limit {
            break;
        }
        let Some(next) = next else { break };
        after = format!("&after={next}");
    }
    let Some(all) = all else { return Ok(()) };
    console.list(&all, list_table)?;
    if all.next.is_some() {
        console.note(format_args!("there are more connections: use --limit {}", limit * 2));
    }
    for missing in &all.missing {
        console
            .note(format_args!("the clients of {} are not listed: {}", missing.node, missing.why));
    }
    Ok(())
}

fn list_table(list: &ClientList) -> Table {
    let head = [
        ("NODE", Flush::Left),
        ("CONNECTION", Flush::Right),
        ("CLIENT", Flush::Left),
        ("SOFTWARE", Flush::Left),
        ("ADDRESS", Flush::Left),
        ("USER", Flush::Left),
        ("TLS", Flush::Left),
        ("CONNECTED", Flush::Right),
        ("MOSTLY", Flush::Left),
        ("REQUESTS", Flush::Right),
        ("IN FLIGHT", Flush::Right),
        ("IN", Flush::Right),
        ("OUT", Flush::Right),
        ("LAST REQUEST", Flush::Left),
        ("IDLE", Flush::Right),
        ("THROTTLED BY", Flush::Left),
    ];
    let spare = [
        "CONNECTION",
        "IN FLIGHT",
        "LAST REQUEST",
        "REQUESTS",
        "TLS",
        "IDLE",
        "CONNECTED",
        "SOFTWARE",
        "MOSTLY",
        "OUT",
        "IN",
        "ADDRESS",
    ];
    Table::new(&head, list.items.iter().map(row).collect()).spare(&spare)
}

fn row(client: &Connected) -> Vec<String> {
    let software =
        client.software.iter().chain(&client.software_version).cloned().collect::<Vec<_>>();
    vec![
        client.node.to_string(),
        client.connection.to_string(),
        client.client_id.clone().unwrap_or_default(),
        software.join(" "),
        client.address.clone(),
        client.shown_user().unwrap_or_default(),
        client.tls.map_or("", |tls| if tls { "yes" } else { "no" }).to_owned(),
        age(client.for_ms),
        client.mostly.map_or_else(String::new, |mostly| mostly.word().to_owned()),
        client.requests.to_string(),
        client.under_way.to_string(),
        bytes(client.bytes_in),
        bytes(client.bytes_out),
        client.last.clone().unwrap_or_default(),
        client.idle_ms.map_or_else(String::new, age),
        client.throttled_by().unwrap_or_default().to_owned(),
    ]
}
