//! `phases` with their steps and random faults.

use std::time::Duration;

use walrus_settings_file::yaml::{Node, NodePosition, Value};
use walrus_types::internal_topics::is_internal;

use super::{
    load,
    mistake::nearest,
    reading::{Fields, Reading, shown},
    values, verbs,
};
use crate::{
    language::{FAULTS, Kind, PHASE, RANDOM, STEP},
    spec::{Action, Fault, Phase, Random, Step, Until, Who},
    timeline::RANDOM_GAP_MIN,
    witnessed::Witnessed,
};

/// Random faults in a phase. The timeline keeps them all in memory.
const RANDOM_MAX: u64 = 100_000;

/// Collects the names of the phases, to which workloads refer.
pub(super) fn learn_phases(reading: &mut Reading, node: Option<&Node>) {
    if let Some(Node { value: Value::Map(entries), .. }) = node {
        let names = entries.iter().filter_map(|(key, _)| key.text().and_then(values::text));
        reading.known.phases.extend(names);
    }
}

pub(super) fn phases(reading: &mut Reading, node: Option<&Node>, file: NodePosition) -> Vec<Phase> {
    let mut phases: Vec<Phase> = Vec::new();
    let Some(node) = node else { return phases };
    for (key, node) in reading.entries(node, Kind::Named(PHASE)) {
        let Some(name) = key.text().and_then(values::text) else {
            reading.refuse(key, "the name of a phase");
            continue;
        };
        if phases.iter().any(|phase| phase.name == name) {
            reading.wrong(key.place, format!("{} again", shown(key)), "each phase once", None);
        }
        let fields = reading.fields(node, PHASE, "a phase");
        let lasts = fields.value(reading, "lasts", values::duration);
        let steps = fields.node("steps").map(|node| steps(reading, node, lasts));
        let random = fields.node("random").and_then(|node| random(reading, node, lasts));
        let lasts = lasts.unwrap_or_default();
        let steps = steps.unwrap_or_default();
        let quiet = fields.value(reading, "quiet", values::flag).unwrap_or_default();
        let until = fields.value(reading, "until", values::until);
        if quiet && until == Some(Until::Progress) {
            let expected = "a phase with load, in which clients can make progress";
            reading.wrong(fields.place, "`until: progress` in a quiet phase", expected, None);
        }
        phases.push(Phase { name, lasts, steps, random, quiet, until });
    }
    if phases.is_empty() {
        reading.wrong(
            file,
            "a playbook without phases",
            "a phase, like `storm: {lasts: 1m}`",
            None,
        );
    }
    phases
}

fn steps(reading: &mut Reading, node: &Node, phase: Option<Duration>) -> Vec<Step> {
    let Value::List(items) = &node.value else {
        reading.refuse(node, Kind::Steps.expected());
        return Vec::new();
    };
    let mut steps = Vec::new();
    for item in items {
        let Some((name, fields)) = fault(reading, item, STEP, "a step") else { continue };
        let at = fields.value(reading, "at", values::since);
        if let (Some(at), Some(phase), Some(node)) = (at, phase, fields.node("at"))
            && at >= phase
        {
            reading.refuse(node, "a time before the end of the phase");
        }
        let action = action(reading, name, &fields);
        steps.extend(at.zip(action).map(|(at, action)| Step { at, action }));
    }
    steps
}

fn random(reading: &mut Reading, node: &Node, phase: Option<Duration>) -> Option<Random> {
    let fields = reading.fields(node, RANDOM, "`random`");
    let quiet = fields.value(reading, "quiet", values::durations);
    let node = fields.node("any-of")?;
    let mut items = Vec::new();
    flatten(node, &mut items);
    if items.is_empty() || !matches!(node.value, Value::List(_)) {
        reading.refuse(node, Kind::Actions.expected());
        return None;
    }
    let mut any_of = Vec::new();
    for item in items {
        any_of.extend(single(reading, item));
    }
    let least = any_of.iter().map(|action| action.lasts.unwrap_or_default().max(RANDOM_GAP_MIN));
    if let (Some(phase), Some((quiet, _)), Some(least)) = (phase, quiet, least.min())
        && quiet + least > phase
    {
        reading.wrong(node.place, "faults that take longer than the phase", "a longer phase", None);
    }
    if let (Some(phase), Some((quiet, _))) = (phase, quiet)
        && phase.as_secs() / quiet.max(RANDOM_GAP_MIN).as_secs() > RANDOM_MAX
    {
        let found = format!("a phase with more than {RANDOM_MAX} random faults");
        reading.wrong(fields.place, found, "a shorter phase, or a longer `quiet`", None);
    }
    Some(Random { quiet: quiet?, any_of })
}

/// A fault without a time.
pub(super) fn single(reading: &mut Reading, node: &Node) -> Option<Action> {
    let (name, fields) = fault(reading, node, &[], "a fault")?;
    action(reading, name, &fields)
}

/// Flattens nested lists, so that `[*processes, *network]` joins two lists.
fn flatten<'n>(node: &'n Node, items: &mut Vec<&'n Node>) {
    if let Value::List(inner) = &node.value {
        for item in inner {
            flatten(item, items);
        }
    } else {
        items.push(node);
    }
}

fn fault<'n>(
    reading: &mut Reading,
    node: &'n Node,
    common: &'static [crate::language::Key],
    what: &str,
) -> Option<(&'static str, Fields<'n>)> {
    verbs::read(reading, node, FAULTS, common, what).map(|(verb, fields)| (verb.name, fields))
}

fn action(reading: &mut Reading, name: &'static str, fields: &Fields<'_>) -> Option<Action> {
    let is_done_to_nodes = FAULTS.iter().any(|verb| verb.name == name && verb.kind == Kind::Who);
    let on = if is_done_to_nodes { who(reading, fields, name) } else { None };
    let lasts = fields.value(reading, "for", values::duration);
    reading.known.grows |= matches!(name, "join" | "replace");
    let fault = match name {
        "kill" => Fault::Kill,
        "restart" => Fault::Restart,
        "rolling-restart" => Fault::RollingRestart,
        "upgrade" => Fault::Upgrade { walrusd: fields.value(reading, "to", values::text)? },
        "finish-upgrade" => Fault::FinishUpgrade,
        "pause" => Fault::Pause,
        "isolate" => {
            Fault::Isolate { direction: fields.value(reading, "direction", values::direction)? }
        }
        "cut" => Fault::Cut,
        "unreachable" => Fault::Unreachable,
        "delay" => Fault::Delay { by: fields.value(reading, "by", values::duration)? },
        "reset" => Fault::Reset { every: fields.value(reading, "every", values::duration)? },
        "loss" => Fault::Loss { per_million: fields.value(reading, "share", values::share)? },
        "throttle" => {
            Fault::Throttle { bytes_per_second: fields.value(reading, "to", values::bandwidth)? }
        }
        "slow-disk" => Fault::SlowDisk { by: fields.value(reading, "by", values::duration)? },
        "full-disk" => Fault::FullDisk,
        "failing-disk" => Fault::FailingDisk,
        "add-disk" => Fault::AddDisk,
        "replace-disk" => Fault::ReplaceDisk,
        "clock" => Fault::Clock { seconds: fields.value(reading, "by", values::shift)? },
        "limit-cpu" => Fault::LimitCpu { per_million: fields.value(reading, "to", values::share)? },
        "limit-memory" => Fault::LimitMemory { bytes: fields.value(reading, "to", values::bytes)? },
        "careless-clients" => {
            Fault::CarelessClients { habit: fields.value(reading, name, values::habit)? }
        }
        "join" => Fault::Join,
        "drain" => Fault::Drain,
        "remove" => Fault::Remove,
        "replace" => Fault::Replace,
        "recover" => Fault::Recover,
        "rollover" => Fault::Rollover { per_second: fields.value(reading, name, values::pace)? },
        "transfer-controller" => Fault::TransferController,
        "move-leaders" => Fault::MoveLeaders { topic: load::topic(reading, fields, name)? },
        "retention" => {
            let topic = load::topic(reading, fields, name);
            let bytes = fields.value(reading, "to", values::bytes);
            Fault::Retention { topic: topic?, bytes: bytes? }
        }
        "configure" => Fault::Configure {
            key: fields.value(reading, name, values::text)?,
            value: fields.value(reading, "to", values::text)?,
        },
        "restore" => Fault::Restore { case: fields.value(reading, name, values::restore_case)? },
        _ => Fault::Witnessed(witnessed(reading, name, fields)?),
    };
    Some(Action { fault, on, lasts })
}

fn witnessed(reading: &mut Reading, name: &str, fields: &Fields<'_>) -> Option<Witnessed> {
    let like = load::topic(reading, fields, "like");
    Some(match name {
        "fork" => Witnessed::Fork { like },
        "undelete" => Witnessed::Undelete { like },
        "unsafe-seal" => Witnessed::UnsafeSeal,
        "lose-segment" => Witnessed::LoseSegment,
        "lose-disk" => Witnessed::LoseDisk,
        "bucket-skip" => Witnessed::BucketSkip,
        "link-failover" => Witnessed::LinkFailover,
        "link-switch" => Witnessed::LinkSwitch,
        "second-failure" => Witnessed::SecondFailure,
        "damage" => Witnessed::Damage { file: fields.value(reading, name, values::damaged)?, like },
        _ => return None,
    })
}

/// Reads a target, and checks that its topic, group, rack and nodes exist.
fn who(reading: &mut Reading, fields: &Fields<'_>, key: &str) -> Option<Who> {
    let who = fields.value(reading, key, values::who)?;
    let node = fields.node(key)?;
    match &who {
        Who::Leader(topic, partition) | Who::Follower(topic, partition) => {
            match reading.known.topics.get(topic) {
                Some(partitions) if i64::from(*partition) >= i64::from(*partitions) => {
                    let expected = format!("a partition from 0 to {}", partitions - 1);
                    reading.refuse(node, expected);
                }
                None if !is_internal(topic) => {
                    let known: Vec<String> = reading.known.topics.keys().cloned().collect();
                    refuse_unknown(reading, node, "a topic of this playbook", topic, &known);
                }
                _ => {}
            }
        }
        Who::Coordinator(group) if !reading.known.groups.contains(group) => {
            let known: Vec<String> = reading.known.groups.iter().cloned().collect();
            refuse_unknown(reading, node, "a group of `consume`", group, &known);
        }
        Who::Rack(rack) if reading.known.nodes.is_some() && !reading.known.racks.contains(rack) => {
            let known = reading.known.racks.clone();
            refuse_unknown(reading, node, "a rack of `cluster`", rack, &known);
        }
        Who::Random(count) => reading.known.needs.push((node.place, shown(node), *count)),
        Who::Nodes(ids) => {
            // Local nodes are numbered from 1, so 0 counts as an unknown node.
            let numbers = ids.iter().map(|id| u32::try_from(id.0).ok().filter(|id| *id > 0));
            let needed = numbers.map(|id| id.unwrap_or(u32::MAX)).max().unwrap_or_default();
            reading.known.needs.push((node.place, shown(node), needed));
        }
        Who::Coordinator(_) | Who::Rack(_) | Who::Controller | Who::All => {}
    }
    Some(who)
}

fn refuse_unknown(reading: &mut Reading, node: &Node, what: &str, given: &str, known: &[String]) {
    let expected = match known.join(", ") {
        none if none.is_empty() => format!("{what}, which has none"),
        known => format!("{what}: {known}"),
    };
    let nearest = nearest(given, known.iter().map(String::as_str));
    reading.wrong(node.place, shown(node), expected, nearest);
}
