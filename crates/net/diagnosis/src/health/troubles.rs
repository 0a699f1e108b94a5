//! Trouble of clients, and what will become trouble. The node that can see a trouble reports it.
//! The troubles of groups are found by [`crate::why`].

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use walrus_admin_api::{
    acl,
    finding::{Finding, FindingCode, Object, ObjectKind, Severity, lasting, note, warning},
    in_shell,
    topic::listed,
    transaction::Hold,
};
use walrus_types::NodeId;

/// The most troubles that are listed. Further ones are only counted.
pub const TROUBLES_MAX: usize = 50;
/// A younger transaction is no trouble, because its producer is probably still at work.
pub const HOLD_MS_MIN: u64 = 10_000;
/// A loss or a full disk is trouble if it comes sooner.
pub const SOON_MS: u64 = 3_600_000;

/// Each trouble once, the worst first.
pub fn merged(mut all: Vec<Finding>) -> Vec<Finding> {
    let mut seen = BTreeSet::new();
    all.retain(|trouble| seen.insert((trouble.code.clone(), trouble.subject.clone())));
    all.sort_by_key(|trouble| Reverse(trouble.severity));
    if all.len() > TROUBLES_MAX {
        let what = format!("and at least {} more", all.len() - TROUBLES_MAX);
        let next = "walrusctl group list, client list and txn list";
        all.truncate(TROUBLES_MAX);
        all.push(note(FindingCode::More, "cluster", what).next(next));
    }
    all
}

/// The finding among `causes` that explains why a group makes no progress. Its consumers are not to
/// blame then.
pub fn explanation<'a>(effect: &Finding, causes: &'a [Finding]) -> Option<&'a Finding> {
    use FindingCode::{GroupNoMembers, GroupNotCommitting, GroupSlow, GroupStuck};
    if !matches!(effect.known_code()?, GroupStuck | GroupSlow | GroupNotCommitting | GroupNoMembers)
    {
        return None;
    }
    causes.iter().find(|cause| {
        let shares = |kind| effect.objects().any(|own| own.kind == kind && cause.is_about(own));
        match cause.known_code() {
            Some(FindingCode::ClientRejected) => {
                shares(ObjectKind::Group)
                    || (shares(ObjectKind::Client) && shares(ObjectKind::Topic))
            }
            Some(FindingCode::AddressUnreachable | FindingCode::PartitionFailing) => {
                effect.code == GroupStuck && shares(ObjectKind::Node)
            }
            Some(FindingCode::Overloaded) => {
                let is_at_leader = effect
                    .objects()
                    .any(|own| own.kind == ObjectKind::Node && own.name == cause.subject);
                // A note reports only a delay. That can slow a group down, but cannot stop it.
                let can_stop = cause.severity > Severity::Note;
                let explains = effect.code == GroupSlow || (effect.code == GroupStuck && can_stop);
                explains && is_at_leader
            }
            _ => false,
        }
    })
}

pub fn throttled(client: &str, quota: &str) -> Finding {
    let what = format!("is throttled by its quota {quota}");
    let found = ObjectKind::Client.named(client).says(
        Severity::Warning,
        FindingCode::ClientThrottled,
        what,
    );
    found.next("slow the client down, or raise the quota: walrusctl quota list")
}

/// `applies` is the value that all nodes use meanwhile, if there is one.
pub fn settings_differ(
    key: &str,
    values: &BTreeMap<String, BTreeSet<NodeId>>,
    applies: Option<&str>,
) -> Finding {
    let each = values.iter().map(|(value, nodes)| {
        let value = if value.is_empty() { "empty" } else { value };
        format!("{value} on {}", listed(nodes.iter().map(NodeId::to_string), ""))
    });
    let effect = match applies {
        Some("") => "all nodes use the empty value, which deletes least".to_owned(),
        Some(value) => format!("all nodes use {value}, which deletes least"),
        None => "each node uses its own value".to_owned(),
    };
    let what = format!("{key} is {}: {effect}", each.collect::<Vec<_>>().join(" and "));
    warning(FindingCode::SettingsDiffer, key, what)
        .next(format!("give the cluster one value: walrusctl config set {key}=VALUE"))
}

/// `names` are those of the setting `node.unkept-promises`.
pub fn promises_not_kept(node: NodeId, names: &[String]) -> Option<Finding> {
    if names.is_empty() {
        return None;
    }
    let what = format!(
        "{node} does not obey {}, and runs only because it has data from an earlier version",
        names.join(", ")
    );
    let found = warning(FindingCode::PromiseNotKept, node, what).about(Some(Object::node(node)));
    Some(found.next("correct or remove these settings; the start of the node logs the reasons"))
}

pub fn internal_topic_factor(topic: &str, factor: i16, wanted: i16) -> Option<Finding> {
    if factor >= wanted {
        return None;
    }
    let what =
        format!("{topic} has the replication factor {factor}, and the settings ask for {wanted}");
    let next = format!("walrusctl topic replication-factor {topic} --to {wanted}");
    Some(warning(FindingCode::InternalTopicFactor, topic, what).next(next))
}

pub fn disk_filling(node: NodeId, full_in_ms: u64) -> Option<Finding> {
    if full_in_ms >= SOON_MS {
        return None;
    }
    let what = format!("the disk of {node} will be full in {} at this rate", lasting(full_in_ms));
    let filling = warning(FindingCode::DiskFilling, node, what).about(Some(Object::node(node)));
    Some(filling.next("give it more space").last_resort(
        "shorten a retention; walrusctl topic list shows the sizes",
        "the oldest records of that topic",
    ))
}

/// The first of these principals of ACLs that was probably meant as a group or a role.
pub fn foreign_principal<'a>(principals: impl IntoIterator<Item = &'a str>) -> Option<Finding> {
    let doubted = |principal| Some((principal, acl::doubt_about(principal)?));
    let (principal, doubt) = principals.into_iter().find_map(doubted)?;
    let what = format!("an ACL probably applies to nobody: {doubt}");
    let next = format!(
        "add the rules again for Group:NAME or for each user, and remove those that walrusctl acl list --user={} shows",
        in_shell(principal)
    );
    Some(warning(FindingCode::AclForForeignPrincipal, principal, what).next(next))
}

/// A node without `oauth.groups-claim`, in a cluster whose ACLs or roles name `user_group`.
pub fn user_groups_unused(node: NodeId, user_group: &str) -> Finding {
    let what = format!(
        "the ACLs and roles of user groups such as {user_group} apply to nobody at {node}, because \
         it does not read user groups from tokens"
    );
    warning(FindingCode::UserGroupsUnused, node, what)
        .next("set oauth.groups-claim and restart the node, or remove those ACLs and roles")
}

pub fn no_history(node: NodeId, why: &str) -> Finding {
    note(FindingCode::HistoryFailing, node, format!("{node} cannot write its history: {why}"))
        .next("check the directory history in its data directory")
}

/// A node whose stop hook waits at the gate.
pub fn stop_waits(node: NodeId, why: &str) -> Finding {
    warning(FindingCode::StopWaits, node, format!("{node} waits before it stops: {why}")).next(
        format!("fix that, and it continues; to stop it anyway: walrusctl node release {}", node.0),
    )
}

/// A node that was allowed to stop, and still runs.
pub fn stop_locked(node: NodeId) -> Finding {
    note(FindingCode::StopLocked, node, format!("{node} has the stop lock and is about to stop"))
        .next(format!("if it will not stop after all: walrusctl node unlock {}", node.0))
}

/// A transaction that holds `read_committed` consumers back, if it has done so for long enough.
pub fn holding(hold: &Hold) -> Option<Finding> {
    if hold.for_ms < HOLD_MS_MIN {
        return None;
    }
    let partition = format!("{}/{}", hold.topic, hold.partition);
    let what = format!("read_committed consumers of {partition} wait for {}", transaction(hold));
    let subject = hold.id.as_ref().unwrap_or(&partition);
    let found = note(FindingCode::TransactionHolds, subject, what).next(ending(hold));
    Some(found.about(Some(ObjectKind::Partition.named(partition))))
}

/// `transaction ledger-1 of client writer, open for 18 min`.
pub(crate) fn transaction(hold: &Hold) -> String {
    let mut text = match &hold.id {
        Some(id) => format!("transaction {id}"),
        // An observer that may not read the topic knows only for how long it has seen it.
        None if hold.producer_id < 0 => {
            return format!("a transaction, open for at least {}", lasting(hold.for_ms));
        }
        None => format!("a transaction of producer {}", hold.producer_id),
    };
    if let Some(client) = &hold.client {
        text += &format!(" of client {client}");
    }
    format!("{text}, open for {}", lasting(hold.for_ms))
}

/// The next step for a transaction that holds consumers back.
pub(crate) fn ending(hold: &Hold) -> String {
    match &hold.id {
        Some(id) => {
            format!("let its producer end it; to see it: walrusctl txn describe {}", in_shell(id))
        }
        None => "walrusctl txn list".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_of_the_leader_explains_a_slow_group_but_not_a_stuck_one() {
        let leader = NodeId(2);
        let delay = note(FindingCode::Overloaded, leader, "a round trip takes 239 ms");
        let shortage = warning(FindingCode::Overloaded, leader, "its CPU quota is used up");
        for (code, cause, is_explained) in [
            (FindingCode::GroupSlow, &delay, true),
            (FindingCode::GroupStuck, &delay, false),
            (FindingCode::GroupStuck, &shortage, true),
        ] {
            let mut effect = warning(code, "billing", "lags");
            effect.concerns = vec![Object::node(leader)];
            let found = explanation(&effect, std::slice::from_ref(cause));
            assert_eq!(found.is_some(), is_explained, "{}: {}", effect.code, cause.message);
        }
    }
}
