//! Parses and completes commands after `:`, such as a screen, a partition or `node drain 2`.

use std::path::PathBuf;

use clap::ValueEnum as _;
use walrus_admin_api::{
    finding::{Object, ObjectKind},
    follow::RecordPlace,
};
use walrus_types::Offset;
use walrusctl::actions;

use super::{menu::MenuItem, old_spellings, usage};
use crate::{
    draft::Editable,
    model::{Model, PartitionName},
    place::{Link, Location, partition},
    screen::Screen,
    source::{RecordName, TraceName},
    words,
};

/// A parsed command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Goal {
    /// Show a screen or an object.
    Open(Link),
    /// Continue typing after this beginning of a command.
    Type(String),
    /// Write a bundle to this file.
    Bundle(PathBuf),
    /// Switch to another context.
    Context(String),
    /// A change of the cluster.
    Do(MenuItem),
    /// `:rw`: allow changes.
    Unlock,
    /// `:ro`: forbid changes.
    Shut,
    /// End the console.
    Quit,
}

/// Prefix of the command that switches the context.
const CONTEXT: &str = "context ";

/// Parses a command; `None` if it matches nothing.
#[must_use]
pub fn goal(model: &Model, contexts: &[String], typed: &str) -> Option<Goal> {
    // Advice names commands with their program, and people paste them.
    let typed = typed.trim();
    let typed = typed.strip_prefix("walrusctl ").unwrap_or(typed);
    let open = |place: Location| Some(Goal::Open(place.into()));
    match typed {
        "q" | "quit" => return Some(Goal::Quit),
        "rw" => return Some(Goal::Unlock),
        "ro" => return Some(Goal::Shut),
        _ => {}
    }
    if let Some(name) = typed.strip_prefix(CONTEXT).map(str::trim) {
        let known = contexts.iter().find(|context| *context == name);
        return known.map(|name| Goal::Context(name.clone()));
    }
    if let Some((kind, name)) = typed.strip_prefix("why ").and_then(|rest| rest.split_once(' ')) {
        return open(Location::Why(kind.parse::<ObjectKind>().ok()?.named(name)));
    }
    if let Some(place) = story(typed) {
        return open(place);
    }
    if let Some(node) = typed.strip_prefix("impact ") {
        return open(Location::Impact(node.trim().parse().ok()?));
    }
    if let Some(file) = typed.strip_prefix("bundle ") {
        return Some(Goal::Bundle(crate::words::value(file.trim_start())?.into()));
    }
    // A single word is the name of a topic or a group first.
    if typed.contains(' ')
        && let Some(item) = change(model, typed)
    {
        return Some(Goal::Do(item));
    }
    if let Ok(screen) = Screen::from_str(typed, true) {
        return open(Location::Screen(screen));
    }
    if let Some(name) = partition(typed)
        && model.seen().is_some_and(|snapshot| crate::model::find(snapshot, &name).is_some())
    {
        return open(Location::Partition(name));
    }
    let topics = model.seen().map(|snapshot| snapshot.topics.as_slice()).unwrap_or_default();
    if topics.iter().any(|topic| topic.topic == typed) {
        return open(Location::Topic(typed.to_owned()));
    }
    let groups = model.group_list().map(|list| list.items.as_slice()).unwrap_or_default();
    if groups.iter().any(|group| group.group == typed) {
        return open(Location::Group(typed.to_owned()));
    }
    place_of_command(model, typed).map(Goal::Open).or_else(|| change(model, typed).map(Goal::Do))
}

/// Parses the commands that show what has happened.
fn story(typed: &str) -> Option<Location> {
    let (verb, rest) = typed.split_once(' ')?;
    let rest = rest.trim_start();
    let object = || -> Option<Object> {
        let (kind, name) = rest.split_once(' ')?;
        Some(kind.parse::<ObjectKind>().ok()?.named(name))
    };
    Some(match verb {
        "timeline" => Location::Timeline(object()?),
        "instances" => Location::instances(Some(object()?)),
        "trace" => Location::Trace(TraceName::of(rest)),
        "follow" => {
            let (name, offset) = rest.split_once(' ')?;
            let PartitionName { topic, partition } = partition(name)?;
            let offset =
                offset.trim().trim_start_matches('@').parse().ok().filter(|at| *at >= 0)?;
            let place = RecordPlace { partition, offset: Offset(offset), producer_id: None };
            Location::Followed(RecordName { topic, place })
        }
        _ => return None,
    })
}

/// Parses a change: a command of `walrusctl`, an old spelling of one, or `edit`.
fn change(model: &Model, typed: &str) -> Option<MenuItem> {
    if let Some(of) = typed.strip_prefix("edit ") {
        return Editable::parse(of).map(MenuItem::Edit);
    }
    if let Some(item) = old_spellings::parse(model, typed) {
        return Some(item);
    }
    let words = words::split(typed)?;
    actions::find(&words)?;
    Some(MenuItem::typed(words))
}

/// The place that shows what a command of `walrusctl` prints.
fn place_of_command(model: &Model, typed: &str) -> Option<Link> {
    let words = words::split(typed)?;
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let screen = |noun: &str| match noun {
        "op" => Some(Screen::Operations),
        "config" => Some(Screen::Settings),
        "cluster" => Some(Screen::Overview),
        noun => Screen::from_str(&format!("{noun}s"), true)
            .or_else(|_| Screen::from_str(noun, true))
            .ok(),
    };
    Some(match words[..] {
        ["health" | "status" | "why"] | ["cluster", "health"] => {
            Location::Screen(Screen::Overview).into()
        }
        ["client", "rejections"] => Location::Screen(Screen::Rejections).into(),
        [noun, "list" | "status"] => Location::Screen(screen(noun)?).into(),
        ["consume", name] | ["segment", "chain", name] => {
            let kind = if name.contains('/') { ObjectKind::Partition } else { ObjectKind::Topic };
            Link::to(kind, name)
        }
        [noun, "get" | "describe", name] => match noun.parse::<ObjectKind>() {
            Ok(kind) => Link::to(kind, name),
            Err(_) => Link::row(screen(noun)?, name),
        },
        ["why", name] => Location::Why(object_named(model, name)?).into(),
        ["timeline", name] => Location::Timeline(object_named(model, name)?).into(),
        _ => return None,
    })
}

/// The object with this name, unless objects of several kinds have it.
fn object_named(model: &Model, name: &str) -> Option<Object> {
    let mut groups = model.group_list().into_iter().flat_map(|list| &list.items);
    let kinds = [
        (ObjectKind::Group, groups.any(|group| group.group == name)),
        (ObjectKind::Topic, model.topic_entry(name).is_some()),
        (ObjectKind::Partition, partition(name).is_some()),
        (ObjectKind::Client, usage::client_ids(model).iter().any(|id| *id == name)),
    ];
    let mut found = kinds.into_iter().filter(|(_, exists)| *exists);
    let (kind, _) = found.next()?;
    found.next().is_none().then(|| kind.named(name))
}

/// The longest common prefix of the suggestions.
#[must_use]
pub fn completed(offers: &[String]) -> Option<String> {
    let (first, rest) = offers.split_first()?;
    let mut common = first.as_str();
    for other in rest {
        let same = common.char_indices().zip(other.chars()).take_while(|((_, a), b)| a == b);
        let end = same.last().map_or(0, |((at, c), _)| at + c.len_utf8());
        common = &common[..end];
    }
    Some(common.to_owned())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use walrus_types::{PartitionIndex, UptimeMs};

    use super::*;
    use crate::source::simulated::{Simulated, Size};

    #[test]
    fn names_lead_to_what_they_are_of() {
        let mut model = Model::default();
        let snapshot = Simulated::new(7, Size::default()).snapshot();
        model.snapshot(Arc::new(snapshot), UptimeMs(0));
        let orders = PartitionName { topic: "orders".into(), partition: PartitionIndex(3) };
        for (typed, expected) in [
            ("raft", Some(Goal::Open(Location::Screen(Screen::Raft).into()))),
            (" GC ", Some(Goal::Open(Location::Screen(Screen::Gc).into()))),
            ("q", Some(Goal::Quit)),
            ("orders", Some(Goal::Open(Location::Topic("orders".into()).into()))),
            ("orders/3", Some(Goal::Open(Location::Partition(orders).into()))),
            ("orders/99", None),
            ("group list", Some(Goal::Open(Location::Screen(Screen::Groups).into()))),
            ("walrusctl group get g", Some(Goal::Open(Location::Group("g".into()).into()))),
            (
                "why orders",
                Some(Goal::Open(Location::Why(ObjectKind::Topic.named("orders")).into())),
            ),
            ("walrusctl node drain 2", Some(Goal::Do(MenuItem::plan("node drain", &["2"])))),
            ("", None),
            ("rw", Some(Goal::Unlock)),
            ("ro", Some(Goal::Shut)),
            ("context prod", Some(Goal::Context("prod".into()))),
            ("context test", None),
        ] {
            assert_eq!(goal(&model, &["prod".to_owned()], typed), expected, "{typed:?}");
        }
    }

    #[test]
    fn tab_completes_as_far_as_all_offers_agree() {
        let words =
            |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        for (offers, expected) in [
            (words(&[]), None),
            (words(&["raft"]), Some("raft")),
            (words(&["overview", "operations"]), Some("o")),
            (words(&["日本", "日経"]), Some("日")),
            (words(&["a", "b"]), Some("")),
        ] {
            assert_eq!(completed(&offers).as_deref(), expected, "{offers:?}");
        }
    }
}
