//! `walrusctl client rejections`.

use walrus_admin_api::{
    escape,
    finding::count,
    login::with_readable_name,
    rejection::{Caller, Class, Rejection, RejectionList},
};
use walrus_admin_client::Client;

use crate::{
    failure::Failure,
    out::{Console, Flush, Table, clock},
};

pub(super) async fn list(
    client: &Client,
    console: &Console,
    name: Option<&str>,
    with_routine: bool,
) -> Result<(), Failure> {
    let query = name.map_or_else(String::new, |name| format!("?name={}", escape(name)));
    let mut list: RejectionList = client.get(&format!("/v1/rejections{query}")).await?;
    list.items.retain(|rejection| with_routine || rejection.class != Class::Routine);
    console.list(&list, table)?;
    if list.left_out > 0 {
        let entries = count(list.left_out, "older line");
        console.note(format_args!("the list leaves out {entries}: give a NAME to see them"));
    }
    for missing in &list.missing {
        let node = missing.node;
        console.note(format_args!("the rejections of {node} are not listed: {}", missing.why));
    }
    Ok(())
}

fn table(list: &RejectionList) -> Table {
    let head = [
        ("LAST", Flush::Left),
        ("FIRST", Flush::Left),
        ("COUNT", Flush::Right),
        ("NODE", Flush::Left),
        ("CLIENT", Flush::Left),
        ("USER", Flush::Left),
        ("ADDRESS", Flush::Left),
        ("REQUEST", Flush::Left),
        ("RESOURCE", Flush::Left),
        ("ERROR", Flush::Left),
        ("WHY", Flush::Left),
    ];
    let spare = ["FIRST", "ADDRESS", "NODE", "REQUEST", "USER", "COUNT", "WHY", "RESOURCE"];
    Table::new(&head, list.items.iter().map(row).collect()).spare(&spare)
}

fn row(rejection: &Rejection) -> Vec<String> {
    let (client, user, address) = match rejection.caller.clone() {
        Some(Caller { client, user, readable_name, address }) => {
            let user = user.as_deref().map(|user| user.trim_start_matches("User:"));
            (client, user.map(|user| with_readable_name(user, readable_name.as_deref())), address)
        }
        None => (Some("(other clients)".to_owned()), None, String::new()),
    };
    vec![
        clock(rejection.last_at_ms),
        clock(rejection.first_at_ms),
        rejection.count.to_string(),
        rejection.node.to_string(),
        client.unwrap_or_default(),
        user.unwrap_or_default(),
        address,
        rejection.request.clone(),
        rejection.resource.as_ref().map(ToString::to_string).unwrap_or_default(),
        rejection.reason.clone(),
        rejection.why.clone(),
    ]
}
