//! What one site has, in the words of a comparison. Equal things get equal words.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::link::{LinkPartition, LinkState};
use walrus_link::{access::Access, schemas::Summary, topics::SourceWriter};
use walrus_metadata::schemas::DIVERGED;
use walrus_types::Offset;

/// What one site has of one kind: a description of each thing, by its name.
pub(super) type Inventory = BTreeMap<String, String>;

/// What only this site and what only the source has at the end of a partition, and whether a link
/// is about to copy it. `None` if that is not known.
pub(super) fn of_ends(
    ours: Option<&LinkPartition>,
    source_end: Offset,
    writer: SourceWriter,
) -> Option<([Option<String>; 2], bool)> {
    let split = |from: Offset| {
        let sides = ["its own records", "other records"]
            .map(|what| format!("{what} from offset {from} on"));
        Some((sides.map(Some), false))
    };
    let Some(ours) = ours else {
        return match writer {
            // The link of the source watches this partition, and only lacks its newest records.
            SourceWriter::LinkFromHere => Some(([None, None], true)),
            SourceWriter::Clients => {
                let sides = ["records of its clients", "records of other clients"];
                Some((sides.map(|what| Some(what.to_owned())), false))
            }
            SourceWriter::Unknown | SourceWriter::OtherLink => None,
        };
    };
    if ours.state == LinkState::SourceWrittenAfterCut
        && let Some(cut) = ours.cut
    {
        return split(cut);
    }
    if ours.state == LinkState::Diverged {
        let why = ours.problem.clone().unwrap_or_default();
        return Some(([Some(format!("diverged records: {why}")), None], false));
    }
    let end = ours.end?;
    let is_copied = if ours.is_mirror {
        ours.state < LinkState::Paused
    } else {
        writer == SourceWriter::LinkFromHere || ours.state == LinkState::Reversed
    };
    Some(([offsets(source_end, end, "newer"), offsets(end, source_end, "newer")], is_copied))
}

/// The names of the users and ACLs that belong to an administrator of either site.
pub(super) fn of_admins(sites: &[Access; 2], super_users: &[String]) -> BTreeSet<String> {
    let principals: BTreeSet<String> =
        sites.iter().flat_map(|site| site.administrators(super_users)).collect();
    let mut names = BTreeSet::new();
    for site in sites {
        let rules = site.rules.iter().filter(|rule| principals.contains(&rule.principal));
        names.extend(rules.map(ToString::to_string));
        let users = site.users.keys().filter(|name| principals.contains(&site.principal_of(name)));
        names.extend(users.cloned());
    }
    names
}

/// The offsets from `start` to before `end` in words, if there are any.
pub(super) fn offsets(start: Offset, end: Offset, age: &str) -> Option<String> {
    (start < end).then(|| format!("the {age} offsets {start} to {}", end.plus(-1)))
}

pub(super) fn of_subject(summary: &Summary, name: &str) -> Inventory {
    let mut inventory = Inventory::new();
    let Some(subject) = summary.0.get(name) else { return inventory };
    let scope = if name.is_empty() { "the registry" } else { name };
    for (key, value) in &subject.config {
        inventory.insert(format!("config {key} of {scope}"), value.clone());
    }
    for (number, version) in &subject.versions {
        let state = if version.is_deleted { ", deleted" } else { "" };
        if name.ends_with(DIVERGED) {
            // The number of such a version is its id.
            inventory.insert(format!("id {} in {name}", version.id), String::new());
        } else {
            inventory.insert(format!("{name}@{number}"), format!("id {}{state}", version.id));
        }
    }
    inventory
}

/// A password that was set at each site by itself has another salt, even if it is the same one.
pub(super) fn of_users(access: &Access) -> Inventory {
    let mut inventory = Inventory::new();
    for (name, user) in &access.users {
        let salts =
            user.credentials.values().flat_map(|credential| credential.salt.iter().copied());
        let mark = walrus_types::batch::crc32c(&salts.collect::<Vec<u8>>());
        let password = if user.credentials.is_empty() {
            "no password".to_owned()
        } else {
            format!("password #{mark:08x}")
        };
        let role = user.role.map(|role| format!(", role {role}")).unwrap_or_default();
        inventory.insert(name.clone(), password + &role);
    }
    inventory
}

pub(super) fn of_rules(access: &Access) -> Inventory {
    access.rules.iter().map(|rule| (rule.to_string(), String::new())).collect()
}

pub(super) fn of_quotas(access: &Access) -> Inventory {
    let mut inventory = Inventory::new();
    for (entity, rates) in &access.quotas {
        for (kind, rate) in rates {
            inventory.insert(format!("{} of {entity}", kind.name()), rate.get().to_string());
        }
    }
    inventory
}
