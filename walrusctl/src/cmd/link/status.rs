//! `walrusctl link status`.

use walrus_admin_api::{
    link::{LinkList, LinkPartition, LinkStatus, LinkTopic},
    printable,
};
use walrus_admin_client::Client;

use crate::{
    failure::{Exit, Failure},
    out::{
        Console,
        Flush::{Left, Right},
        age, clock, table,
    },
};

pub(super) const ROUTE: &str = "/v1/links";

/// All links, or the one with this name.
pub(super) async fn list(client: &Client, only: Option<&str>) -> Result<LinkList, Failure> {
    let mut list: LinkList = client.get(ROUTE).await?;
    list.items.retain(|it| only.is_none_or(|name| it.link == name));
    match only.filter(|_| list.items.is_empty()) {
        Some(name) => Err(Failure::new(Exit::NotFound, "there is no such link", name)
            .next("walrusctl link status")),
        None => Ok(list),
    }
}

pub(super) async fn one(client: &Client, name: &str) -> Result<LinkStatus, Failure> {
    Ok(list(client, Some(name)).await?.items.remove(0))
}

pub(super) async fn run(
    client: &Client,
    console: &Console,
    only: Option<&str>,
    partitions: bool,
) -> Result<(), Failure> {
    console.show(&list(client, only).await?, |list| {
        let missing = list
            .missing
            .iter()
            .map(|it| format!("{} has not reported: {}\n", it.node, printable(&it.why)));
        let all: Vec<_> =
            list.items.iter().map(|link| text(link, partitions)).chain(missing).collect();
        if all.is_empty() {
            "there are no links; next: walrusctl link assess SOURCE\n".to_owned()
        } else {
            all.join("\n")
        }
    })
}

fn cell(value: Option<impl ToString>) -> String {
    value.map(|it| it.to_string()).unwrap_or_default()
}

fn text(link: &LinkStatus, by_partition: bool) -> String {
    let settings: Vec<_> =
        link.settings.iter().map(|(name, value)| format!("{name}={}", printable(value))).collect();
    let mut text = format!("link {}: {}\n\n", link.link, settings.join(" "));
    let each = || {
        link.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| (format!("{}/{}", topic.sum.topic, it.partition), it))
        })
    };
    text += &if by_partition {
        let head = [
            ("PARTITION", Left),
            ("STATE", Left),
            ("END", Right),
            ("SOURCE", Right),
            ("CUT", Right),
            ("LAG", Right),
            ("PROBLEM", Left),
        ];
        let row = |(name, it): (String, &LinkPartition)| {
            vec![
                name,
                it.state.word(),
                cell(it.end),
                cell(it.source_end),
                cell(it.cut),
                cell(it.lag),
                cell(it.problem.as_ref()),
            ]
        };
        table(&head, &each().map(row).collect::<Vec<_>>())
    } else {
        let head = [
            ("TOPIC", Left),
            ("STATE", Left),
            ("LAG", Right),
            ("BEHIND", Right),
            ("DONE IN", Right),
            ("OVERTAKEN IN", Right),
            ("VERIFIED", Left),
        ];
        table(&head, &link.topics.iter().map(row).collect::<Vec<_>>())
    };
    if !link.groups.is_empty() {
        let rows = link.groups.iter().map(|it| {
            vec![
                it.group.clone(),
                it.works_at.clone(),
                if it.is_current { "copied" } else { "behind" }.to_owned(),
            ]
        });
        text = text
            + "\n"
            + &table(
                &[("GROUP", Left), ("MEMBERS", Left), ("OFFSETS", Left)],
                &rows.collect::<Vec<_>>(),
            );
    }
    for finding in &link.findings {
        text += &format!("\n{}: {}\n", finding.severity.name(), printable(&finding.message));
        text.extend(finding.next.iter().map(|next| format!("  next: {}\n", printable(next))));
    }
    // A problem becomes a finding when it lasts.
    let first = each()
        .find_map(|(name, it)| Some(format!("\n{name}: {}\n", printable(it.problem.as_ref()?))));
    text.extend(first.filter(|_| link.findings.is_empty() && !by_partition));
    text
}

fn row(LinkTopic { sum, verified_at_ms, is_equal, partitions }: &LinkTopic) -> Vec<String> {
    vec![
        sum.topic.clone(),
        sum.state.word(),
        cell(sum.lag),
        cell((sum.lag_ms > 0).then(|| age(sum.lag_ms))),
        cell(partitions.iter().filter_map(|it| it.catch_up_ms).max().map(age)),
        cell(partitions.iter().filter_map(|it| it.overtaken_in_ms).min().map(age)),
        if *is_equal == Some(false) {
            "differs".to_owned()
        } else {
            cell(verified_at_ms.map(clock))
        },
    ]
}
