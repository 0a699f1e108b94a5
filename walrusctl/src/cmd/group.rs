//! `walrusctl group`.

mod change;
pub(super) mod delete_offsets;
mod letters;
mod members;
mod next_records;
mod queue;
mod resend;

use walrus_admin_api::finding::{ObjectKind, count};
use walrus_admin_api::{
    escape,
    group::{GROUPS_PAGE_MAX, GroupList, GroupStatus, GroupSummary, PartitionLag, ReadState, Risk},
    observed::{Fact, NO_GENERATION},
    printable,
};
use walrus_admin_client::Client;

use super::{observed, why};
use crate::{
    failure::Failure,
    out::{Console, Flush, Table, age, bytes, table},
};

pub(super) use self::{
    change::{chosen, copy, delete, reset},
    queue::release,
    resend::{Selection, resend},
};

/// Lists the groups of the cluster with their lag.
///
/// # Errors
/// No node responds.
pub(super) async fn list(client: &Client, console: &Console) -> Result<(), Failure> {
    observed::until_groups_are_measured(client, console).await?;
    let mut all = GroupList { items: Vec::new(), next: None, missing: Vec::new() };
    let mut after = String::new();
    loop {
        let path = format!("/v1/groups?limit={GROUPS_PAGE_MAX}{after}");
        let page: GroupList = client.get(&path).await?;
        all.items.extend(page.items);
        // Each page names the missing nodes again, so only those of the first one count.
        if after.is_empty() {
            all.missing.extend(page.missing);
        }
        let Some(next) = page.next else { break };
        after = format!("&after={}", escape(&next));
    }
    let unfilled: &[&str] = if client.observer().is_some() { &["BYTES"] } else { &[] };
    console.list(&all, |all| list_table(all).without(unfilled))?;
    for missing in &all.missing {
        console
            .note(format_args!("the groups of {} are not listed: {}", missing.node, missing.why));
    }
    if all.items.iter().any(|group| group.lag_ms_is_minimum) {
        console
            .note("? and > in BEHIND: the next record was not read; try walrusctl group get NAME");
    }
    let facts = [Fact::Groups, Fact::Members, Fact::Commits, Fact::Offsets, Fact::Records];
    observed::note_view(client, console, &facts).await;
    Ok(())
}

fn list_table(list: &GroupList) -> Table {
    let head = [
        ("GROUP", Flush::Left),
        ("STATE", Flush::Left),
        ("TYPE", Flush::Left),
        ("MEMBERS", Flush::Right),
        ("COORDINATOR", Flush::Left),
        ("LAG", Flush::Right),
        ("BYTES", Flush::Right),
        ("BEHIND", Flush::Right),
        ("RISK", Flush::Left),
    ];
    let rows: Vec<Vec<String>> = list
        .items
        .iter()
        .map(|group| {
            let at_least = |text: String| match group.gap(Fact::Commits) {
                Some(_) => "?".to_owned(),
                None if group.unknown > 0 && !text.starts_with(['>', '?']) => text + "+",
                None => text,
            };
            let members = match group.gap(Fact::Members) {
                Some(_) => "?".to_owned(),
                None => group.members.to_string(),
            };
            vec![
                group.group.clone(),
                group.state.clone(),
                group.protocol_type.clone(),
                members,
                group.coordinator.to_string(),
                at_least(group.lag_records.to_string()),
                group.lag_bytes.map(bytes).map(at_least).unwrap_or_default(),
                at_least(group.behind(age)),
                group.risk.as_ref().map_or_else(String::new, |risk| risk_text(risk, group)),
            ]
        })
        .collect();
    Table::new(&head, rows).spare(&["TYPE", "COORDINATOR", "BYTES", "MEMBERS", "STATE"])
}

/// Formats the records that retention deletes first.
fn risk_text(risk: &Risk, group: &GroupSummary) -> String {
    let Risk { topic, partition, in_ms, from, .. } = risk;
    match in_ms {
        0 if group.lost_records > 0 => {
            format!("retention has deleted {} unread", count(group.lost_records, "record"))
        }
        // Only Kafka reports no bytes. It deletes whole segments, and does not say where they end.
        ms if group.lag_bytes.is_none() => {
            format!("{topic}/{partition} from offset {from}: deleted in {} or later", age(*ms))
        }
        0 => format!("{topic}/{partition} from offset {from}: deleted now"),
        ms => format!("{topic}/{partition} from offset {from}: deleted in {}", age(*ms)),
    }
}

/// Shows a group: its members, and its lag in each partition.
///
/// # Errors
/// The group does not exist, or no node responds.
pub(super) async fn get(client: &Client, console: &Console, name: &str) -> Result<(), Failure> {
    let group: GroupStatus = client.get(&format!("/v1/groups/{}", escape(name))).await?;
    let trouble = why::trouble_lines(&ObjectKind::Group.named(name), client, console).await;
    console.show(&group, |group| group_text(group) + &trouble)?;
    observed::note_view(client, console, &[Fact::Records, Fact::Transactions]).await;
    Ok(())
}

/// The lag of a whole group in records, bytes and time, as far as these are known.
fn lag_text(group: &GroupSummary) -> String {
    if let Some(why) = group.gap(Fact::Commits) {
        return format!("? ({})", printable(why));
    }
    let at_least = if group.unknown > 0 { "at least " } else { "" };
    let size = group.lag_bytes.map(|lag| format!("{}, ", bytes(lag))).unwrap_or_default();
    let records = count(group.lag_records, "record");
    format!("{at_least}{records}, {size}{} behind", group.behind(age))
}

fn group_text(status: &GroupStatus) -> String {
    let GroupStatus { group, protocol, generation, .. } = status;
    let members = match group.gap(Fact::Members) {
        Some(why) => format!("? members ({})", printable(why)),
        None => count(group.members, "member"),
    };
    let generation = if *generation == NO_GENERATION && status.watched_ms.is_some() {
        String::new()
    } else {
        format!(", generation {generation}")
    };
    // The members of a share group do not choose an assignor, so its name tells the reader nothing.
    let kind = if status.is_share_group() {
        ", share group".to_owned()
    } else if protocol.is_empty() {
        String::new()
    } else {
        format!(", {}", printable(protocol))
    };
    let mut text = format!(
        "group        {}, {}, {members}{generation}{kind}\n\
         coordinator  {}\n\
         lag          {}\n",
        printable(&group.group),
        group.state,
        group.coordinator,
        lag_text(group),
    );
    if let Some(risk) = &group.risk {
        text += &format!("risk         {}\n", risk_text(risk, group));
    }
    if let Some(why) = &status.not_ready {
        text += &format!("not ready    {}\n", printable(why));
    }
    text += "\n";
    text += &partitions_text(status);
    let shown = u64::try_from(status.items.len()).unwrap_or(u64::MAX);
    if group.partitions > shown {
        text += &format!("not checked: {}\n", count(group.partitions - shown, "more partition"));
    }
    for lag in &status.items {
        for why in &lag.unknown {
            text += &format!("{}/{}: {why}\n", lag.topic, lag.partition);
        }
    }
    for lag in &status.items {
        for line in status.queue_lines(lag) {
            text += &format!("{}\n", printable(&line));
        }
        if let Some(queue) = &lag.queue
            && let Some(why) = &queue.letters_stalled
        {
            text += &format!("dead letters wait: {}\n", printable(why));
        }
    }
    if !status.member_list.is_empty() {
        text += "\n";
        text += &members_text(status);
    }
    text
}

fn partitions_text(status: &GroupStatus) -> String {
    let head = [
        ("TOPIC/P", Flush::Left),
        ("STATE", Flush::Left),
        ("COMMITTED", Flush::Right),
        ("END", Flush::Right),
        ("LAG", Flush::Right),
        ("BYTES", Flush::Right),
        ("BEHIND", Flush::Right),
        ("READS/S", Flush::Right),
        ("APPENDS/S", Flush::Right),
        ("DELETED IN", Flush::Right),
        ("RISK", Flush::Left),
        ("LEADER", Flush::Left),
        ("MEMBER", Flush::Left),
    ];
    let number = |number: Option<String>| number.unwrap_or_default();
    let row = |lag: &PartitionLag| {
        vec![
            format!("{}/{}", lag.topic, lag.partition),
            state_text(lag),
            number(lag.committed.map(|offset| offset.to_string())),
            number(lag.end.map(|offset| offset.to_string())),
            number(lag.lag_records.map(|records| records.to_string())),
            number(lag.lag_bytes.map(bytes)),
            number(lag.behind(age)),
            number(lag.reads_per_s.map(|rate| rate.to_string())),
            number(lag.appends_per_s.map(|rate| rate.to_string())),
            number(lag.deleted.as_ref().map(|deletion| age(deletion.in_ms))),
            number(lag.risk.as_ref().map(|risk| risk_text(risk, &status.group))),
            number(lag.leader.map(|node| node.to_string())),
            lag.member.clone().unwrap_or_default(),
        ]
    };
    let mut unfilled = Vec::new();
    if status.watched_ms.is_some() {
        unfilled.extend(["BYTES", "DELETED IN"]);
        // A rate needs two rounds of the observer.
        if status.items.iter().all(|lag| lag.reads_per_s.is_none() && lag.appends_per_s.is_none()) {
            unfilled.extend(["READS/S", "APPENDS/S"]);
        }
    }
    Table::new(&head, status.items.iter().map(row).collect()).without(&unfilled).to_string()
}

fn state_text(lag: &PartitionLag) -> String {
    match lag.state {
        ReadState::Read => "up to date".to_owned(),
        ReadState::Behind => "behind".to_owned(),
        ReadState::Lost => format!("lost {}", lag.lost_records.unwrap_or(0)),
        ReadState::NoCommit => "no commit".to_owned(),
        ReadState::PastEnd => "past the end".to_owned(),
        ReadState::Unknown => "unknown".to_owned(),
    }
}

fn members_text(status: &GroupStatus) -> String {
    let head = [
        ("MEMBER", Flush::Left),
        ("INSTANCE", Flush::Left),
        ("CLIENT", Flush::Left),
        ("HOST", Flush::Left),
        ("PARTITIONS", Flush::Right),
    ];
    let rows: Vec<Vec<String>> = status
        .member_list
        .iter()
        .map(|member| {
            vec![
                member.member.clone(),
                member.instance.clone().unwrap_or_default(),
                member.client_id.clone(),
                member.client_host.clone(),
                member.partitions.to_string(),
            ]
        })
        .collect();
    table(&head, &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_group_is_called_a_share_group() {
        let group = serde_json::json!({
            "group": "g", "state": "Stable", "protocol_type": "share", "members": 1,
            "coordinator": 1, "partitions": 0, "protocol": "simple", "generation": 3, "items": [],
            "lag_records": 0, "lag_bytes": 0, "lag_ms": 0, "lost_records": 0, "unknown": 0,
            "member_list": [],
        });
        let text = group_text(&serde_json::from_value(group).expect("all that a group has"));
        assert!(text.contains("g, Stable, 1 member, generation 3, share group\n"), "{text}");
    }

    #[test]
    fn a_group_is_shown_in_its_own_lines_whatever_it_is_called() {
        let shown = |name: &str| {
            let group = serde_json::json!({
                "group": name, "state": "Stable", "protocol_type": "consumer", "members": 1,
                "coordinator": 1, "partitions": 0, "protocol": name, "generation": 1, "items": [],
                "lag_records": 0, "lag_bytes": 0, "lag_ms": 0, "lost_records": 0, "unknown": 0,
                "member_list": [{ "member": name, "client_id": name, "client_host": name,
                    "partitions": 0 }],
            });
            group_text(&serde_json::from_value(group).expect("all that a group has"))
        };
        let plain = shown("g");
        let odd = shown("g\n\u{1b}[2J\u{202e}");
        assert_eq!(odd.lines().count(), plain.lines().count(), "{odd}");
        assert!(odd.contains(r"group        g\n\u{1b}[2J\u{202e}, Stable"), "{odd}");
    }
}
