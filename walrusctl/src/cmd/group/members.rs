//! Finds out whether a group exists and has members, before its offsets are changed.

use walrus_admin_api::{
    Code, escape,
    group::{GroupMember, GroupStatus},
};
use walrus_admin_client::{Client, ClientError};
use walrus_kafka_client::{Client as Kafka, GroupOffset};

use crate::{
    cli::Bootstrap,
    cmd::kafka,
    failure::{Exit, Failure},
};

/// Returns whether the group exists.
///
/// # Errors
/// The group has members.
pub(super) async fn check_members(
    client: &Client,
    group: &str,
    bootstrap: &Bootstrap,
) -> Result<bool, Failure> {
    // The admin port may belong to another cluster, and what an observer knows is seconds old.
    if !bootstrap.addresses.is_empty() || client.observer().is_some() {
        return check_at_brokers(client, group, bootstrap).await;
    }
    match status(client, group).await {
        Ok(status) if status.member_list.is_empty() => Ok(true),
        Ok(status) => Err(has_members(group, &who(&status.member_list))),
        Err(why) if why.refusal().is_some_and(|refusal| refusal.code == Code::NotFound) => {
            Ok(false)
        }
        Err(why) => Err(why.into()),
    }
}

async fn check_at_brokers(
    client: &Client,
    group: &str,
    bootstrap: &Bootstrap,
) -> Result<bool, Failure> {
    let kafka = kafka::connect_to_look(client, bootstrap).await?;
    if is_absent(&kafka, group).await {
        return Ok(false);
    }
    if !kafka.has_members(group).await? {
        return Ok(true);
    }
    if kafka::check_one_cluster(client, bootstrap).await.is_ok()
        && let Ok(status) = status(client, group).await
        && !status.member_list.is_empty()
    {
        return Err(has_members(group, &who(&status.member_list)));
    }
    Err(has_members(group, "it has members"))
}

async fn status(client: &Client, group: &str) -> Result<GroupStatus, ClientError> {
    client.get(&format!("/v1/groups/{}", escape(group))).await
}

/// False if a broker does not respond, because the coordinator of the group may be another one.
async fn is_absent(kafka: &Kafka, group: &str) -> bool {
    kafka.groups().await.is_ok_and(|all| all.iter().all(|listed| listed.name != group))
}

/// The committed offsets of a group. Kafka creates its offsets topic when it is first asked for a
/// coordinator, so a plan does not ask for that of a group that does not exist.
pub(super) async fn committed(
    client: &Client,
    kafka: &Kafka,
    group: &str,
) -> Result<Vec<GroupOffset>, Failure> {
    if client.observer().is_some() && is_absent(kafka, group).await {
        return Ok(Vec::new());
    }
    Ok(kafka.group_offsets(group).await?)
}

/// Formats the first few members by client ID and host.
fn who(members: &[GroupMember]) -> String {
    const SHOWN: usize = 3;
    let name = |member: &GroupMember| format!("{} at {}", member.client_id, member.client_host);
    let mut names: Vec<String> = members.iter().take(SHOWN).map(name).collect();
    if members.len() > SHOWN {
        names.push(format!("{} more", members.len() - SHOWN));
    }
    let number = walrus_admin_api::finding::count(members.len(), "member");
    format!("it has {number}: {}", names.join(", "))
}

pub(super) fn has_members(group: &str, who: &str) -> Failure {
    Failure::new(Exit::Refused, format_args!("group {group} is in use"), who).next(format!(
        "stop its consumers, wait until walrusctl group get {group} shows no members (a killed \
         consumer stays for its session.timeout.ms), then repeat the command"
    ))
}
