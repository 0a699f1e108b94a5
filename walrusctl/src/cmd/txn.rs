//! `walrusctl txn`.

use walrus_admin_api::{
    escape,
    plan::Danger,
    preview::Preview,
    printable,
    transaction::{
        AbortHangingRequest, AbortRequest, HangingTransaction, TransactionList, TransactionStatus,
    },
};
use walrus_admin_client::Client;

use crate::{
    cli::{Consent, PartitionSelector, Txn},
    consent::{Proposal, Recheck, show_unchanged},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, Table, age, table},
};

/// Runs a command about transactions.
///
/// # Errors
/// The command failed.
pub(super) async fn run(verb: Txn, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Txn::List { all } => console.list(&list(client, console, all).await?, list_table),
        Txn::Describe { id } => console.show(&describe(client, &id).await?, status_text),
        Txn::Abort { hanging: Some(place), consent, .. } => {
            abort_hanging(client, console, &place, &consent).await
        }
        Txn::Abort { id, consent, .. } => {
            abort(client, console, &id.unwrap_or_default(), &consent).await
        }
    }
}

async fn list(client: &Client, console: &Console, all: bool) -> Result<TransactionList, Failure> {
    let path = format!("/v1/transactions?all={}", u8::from(all));
    let mut list: TransactionList = client.get(&path).await?;
    while let Some(next) = list.next.take() {
        let page: TransactionList = client.get(&format!("{path}&after={}", escape(&next))).await?;
        list.items.extend(page.items);
        list.next = page.next;
        let new = page.missing.into_iter().filter(|missing| !list.missing.contains(missing));
        list.missing.extend(new.collect::<Vec<_>>());
    }
    for missing in &list.missing {
        console.note(format_args!(
            "the transactions of {} are not listed: {}",
            missing.node, missing.why
        ));
    }
    Ok(list)
}

async fn describe(client: &Client, id: &str) -> Result<TransactionStatus, Failure> {
    Ok(client.get(&format!("/v1/transactions/{}", escape(id))).await?)
}

async fn abort(
    client: &Client,
    console: &Console,
    id: &str,
    consent: &Consent,
) -> Result<(), Failure> {
    let status = describe(client, id).await?;
    let name = printable(id);
    let Some(started_ms) = status.started_ms else {
        let text = format!("nothing to do: {name} has no open transaction\n");
        return show_unchanged(console, &status, &text);
    };
    let preview = Preview::new(Danger::Severe, format!("abort the transaction of {id}"))
        .effect("its records are lost to read_committed consumers");
    let path = format!("/v1/transactions/{}/abort", escape(id));
    let request = AbortRequest { started_ms };
    let send =
        async || client.send::<TransactionStatus>(&path, &request).await.map_err(Failure::from);
    let proposal = Proposal::new(consent, Journal::Note(client), preview)
        .document(&status)
        .details(status_text(&status))
        .subject(id)
        .recheck(Recheck::WhenSent)
        .question("Abort this transaction?");
    let Some(status) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&status, |_| format!("the transaction of {name} is aborted\n"))
}

async fn abort_hanging(
    client: &Client,
    console: &Console,
    place: &PartitionSelector,
    consent: &Consent,
) -> Result<(), Failure> {
    let mut list = TransactionList { items: Vec::new(), ..list(client, console, false).await? };
    list.hanging.retain(|hanging| {
        hanging.topic == place.topic
            && place.partition.is_none_or(|index| index == hanging.partition.0)
    });
    if list.hanging.is_empty() {
        let why = "no transaction hangs there; one that has an id is aborted by that id";
        return Err(
            Failure::new(Exit::Failed, "nothing was changed", why).next("walrusctl txn list")
        );
    }
    let mut preview =
        Preview::empty(Danger::Severe).effect("their records are lost to read_committed consumers");
    for HangingTransaction { topic, partition, .. } in &list.hanging {
        preview.changes.push(format!("abort the hanging transaction in {topic}/{partition}"));
    }
    let send = async || -> Result<(), Failure> {
        for HangingTransaction { topic, partition, first_offset, .. } in &list.hanging {
            let path = format!("/v1/topics/{topic}/partitions/{partition}/abort-hanging");
            let request = AbortHangingRequest { first_offset: *first_offset };
            let _aborted: HangingTransaction = client.send(&path, &request).await?;
        }
        Ok(())
    };
    let proposal = Proposal::new(consent, Journal::Note(client), preview)
        .document(&list)
        .details(hanging_text(&list.hanging))
        .question("Abort these transactions?");
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    console.show(&list, |list| {
        let lines = list.hanging.iter().map(|hanging| {
            format!(
                "the hanging transaction in {}/{} is aborted\n",
                hanging.topic, hanging.partition
            )
        });
        lines.collect::<Vec<_>>().concat()
    })
}

fn list_table(list: &TransactionList) -> Table {
    let head = [
        ("ID", Flush::Left),
        ("STATE", Flush::Left),
        ("COORDINATOR", Flush::Left),
        ("PRODUCER", Flush::Right),
        ("EPOCH", Flush::Right),
        ("OPEN FOR", Flush::Right),
        ("TIMEOUT", Flush::Right),
        ("PARTITIONS", Flush::Left),
    ];
    let row = |status: &TransactionStatus| {
        vec![
            status.id.clone(),
            status.state.clone(),
            status.coordinator.to_string(),
            status.producer_id.to_string(),
            status.producer_epoch.to_string(),
            status.open_ms.map_or_else(String::new, age),
            age(status.timeout_ms.into()),
            partitions(status),
        ]
    };
    let rows = list.items.iter().map(row).collect();
    let open = Table::new(&head, rows).spare(&["EPOCH", "PRODUCER", "COORDINATOR"]);
    match list.hanging.first() {
        None => open,
        Some(HangingTransaction { topic, partition, .. }) => open.footer(&format!(
            "\n{}next: walrusctl txn abort --hanging {topic}/{partition} --dry-run\n",
            hanging_text(&list.hanging)
        )),
    }
}

fn hanging_text(hanging: &[HangingTransaction]) -> String {
    let head = [
        ("HANGS IN", Flush::Left),
        ("PRODUCER", Flush::Right),
        ("FROM OFFSET", Flush::Right),
        ("SEEN FOR", Flush::Right),
    ];
    let row = |transaction: &HangingTransaction| {
        let HangingTransaction { topic, partition, producer_id, first_offset, for_ms } =
            transaction;
        vec![
            format!("{topic}/{partition}"),
            producer_id.to_string(),
            first_offset.to_string(),
            age(*for_ms),
        ]
    };
    table(&head, &hanging.iter().map(row).collect::<Vec<_>>())
}

fn status_text(status: &TransactionStatus) -> String {
    let TransactionStatus { id, coordinator, state, producer_id, producer_epoch, .. } = status;
    let open = status.open_ms.map_or_else(String::new, |ms| {
        format!("open for     {}\npartitions   {}\n", age(ms), partitions(status))
    });
    format!(
        "id           {}\nstate        {state}\ncoordinator  {coordinator}\n\
         producer     {producer_id}, epoch {producer_epoch}\ntimeout      {}\n{open}",
        printable(id),
        age(status.timeout_ms.into())
    )
}

fn partitions(status: &TransactionStatus) -> String {
    let named = status.partitions.join(", ");
    match status.partitions_more {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
