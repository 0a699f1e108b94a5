//! `kafka-consumer-groups`.

use std::collections::BTreeMap;

use clap::{ArgGroup, Parser};
use walrus_kafka_client::{At, Client, GroupOffset, reset::Position};

use super::common::Connection;
use crate::{
    cluster::indexes,
    failure::{Failure, Result},
    output::{Table, joined, note, print},
};

/// List, describe and delete consumer groups, and reset their offsets. It waits up to 60 s for a
/// broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true, allow_negative_numbers = true)]
#[command(group = ArgGroup::new("action").required(true))]
#[command(group = ArgGroup::new("groups").conflicts_with("list"))]
#[command(group = ArgGroup::new("topics").conflicts_with_all(["list", "describe", "delete"]))]
#[command(group = ArgGroup::new("to").conflicts_with_all(["list", "describe", "delete"]))]
#[command(group = ArgGroup::new("mode").conflicts_with_all(["list", "describe", "delete"]))]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// List the names of groups
    #[arg(long, group = "action")]
    list: bool,
    /// Show offsets and lag
    #[arg(long, group = "action", requires = "groups")]
    describe: bool,
    /// Delete groups that have no members
    #[arg(long, group = "action", requires = "groups")]
    delete: bool,
    /// Show new offsets for groups that have no members
    #[arg(long, group = "action", requires_all = ["groups", "topics", "to"])]
    reset_offsets: bool,
    /// Name of a group; may be repeated
    #[arg(long, group = "groups")]
    group: Vec<String>,
    /// All consumer groups
    #[arg(long, group = "groups")]
    all_groups: bool,
    /// Reset this topic; may be repeated
    #[arg(long, group = "topics")]
    topic: Vec<String>,
    /// Reset all topics for which the group has offsets
    #[arg(long, group = "topics")]
    all_topics: bool,
    /// Reset to the first record
    #[arg(long, group = "to")]
    to_earliest: bool,
    /// Reset to the end
    #[arg(long, group = "to")]
    to_latest: bool,
    /// Reset to this offset
    #[arg(long, group = "to", value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Reset by this number of records
    #[arg(long, group = "to", value_name = "N")]
    shift_by: Option<i64>,
    /// Commit the new offsets
    #[arg(long, group = "mode")]
    execute: bool,
    /// Only show the new offsets, which is the default
    #[arg(long = "dry-run", group = "mode")]
    _dry_run: bool,
}

pub(super) async fn run(args: Args) -> Result<()> {
    let client = args.connection.open().await?;
    let mut existing = Vec::new();
    for group in client.groups().await? {
        if !matches!(group.kind.as_str(), "share" | "streams") {
            existing.push(group.name);
        }
    }
    existing.sort();
    if args.list {
        return print(joined(existing.iter().map(|name| format!("{name}\n")), ""));
    }
    for group in if args.all_groups { &existing } else { &args.group } {
        if args.reset_offsets {
            reset(&client, group, &args).await?;
        } else if !existing.contains(group) {
            let failure = Failure::new(format!("Consumer group '{group}' does not exist."));
            return Err(failure.next("list the groups with --list"));
        } else if args.describe {
            describe(&client, group).await?;
        } else {
            client.delete_group(group).await?;
            print(format!("Deletion of requested consumer groups ('{group}') was successful.\n"))?;
        }
    }
    Ok(())
}

async fn describe(client: &Client, group: &str) -> Result<()> {
    if !client.has_members(group).await? {
        note(format_args!("\nConsumer group '{group}' has no active members."));
    }
    let mut table = Table::titled("GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG");
    for GroupOffset { topic, partition, offset, .. } in client.group_offsets(group).await? {
        let end = client.offset(&topic, partition, At::End).await?.0;
        table.row(&[&group, &topic, &partition, &offset, &end, &end.saturating_sub(offset)]);
    }
    print(format!("\n{}", table.text()))
}

async fn reset(client: &Client, group: &str, args: &Args) -> Result<()> {
    if client.has_members(group).await? {
        let failure = Failure::new(format!("group {group} has members, so nothing was reset"));
        return Err(failure.next("stop its consumers first"));
    }
    let to = match (args.to_offset, args.shift_by) {
        (Some(offset), _) => Position::Offset(offset),
        (_, Some(count)) => Position::Shift(count),
        _ if args.to_earliest => Position::Earliest,
        _ => Position::Latest,
    };
    let committed = client.group_offsets(group).await?;
    let mut topics = args.topic.clone();
    if args.all_topics {
        topics = committed.iter().map(|offset| offset.topic.clone()).collect();
        topics.dedup();
    }
    let mut table = Table::titled("GROUP TOPIC PARTITION NEW-OFFSET");
    let mut new_offsets = BTreeMap::<&str, BTreeMap<i32, i64>>::new();
    for topic in &topics {
        let partitions = indexes(&client.topic(topic).await?);
        for (index, bounds) in client.bounds(topic, &partitions, &committed, to).await? {
            let no_offset = || Failure::new(format!("{topic}/{index} has no offset to shift"));
            let offset = bounds.target(to).ok_or_else(no_offset)?;
            table.row(&[&group, topic, &index, &offset]);
            new_offsets.entry(topic).or_default().insert(index, offset);
        }
    }
    if args.execute {
        for (topic, offsets) in &new_offsets {
            client.commit_offsets(group, topic, offsets).await?;
        }
    } else {
        note("nothing is changed without --execute");
    }
    print(format!("\n{}", table.text()))
}
