//! Chooses the actions that fit the selected row and the screen, the most common first.

use walrus_admin_api::{
    finding::{Object, ObjectKind},
    node::{Node, NodeState},
    operation::{Operation, OperationState},
    playbook::PlaybookRun,
    schema::SchemaReference,
    snapshot::Snapshot,
};
use walrus_schema_client::Label;

use super::{
    App, Location,
    lists::{Listing, RowOf, known_operations},
    menu::MenuItem,
    record::ChosenRecord,
    subject::ChosenSubject,
    topic::ChosenConfig,
};
use crate::{
    draft::Editable,
    model::{PartitionName, find},
    screen::Screen,
};

impl App {
    /// The actions for the selected row and for the screen.
    #[must_use]
    pub fn actions(&self) -> Vec<MenuItem> {
        let mut items = Vec::new();
        if *self.place() == Location::Screen(Screen::Topics) {
            items.push(MenuItem::form("topic create", &[]));
        }
        items.extend(self.of_selection());
        items.extend(self.of_screen());
        items.extend(self.chosen_editable().map(MenuItem::Edit));
        let kind = self.kind();
        items.retain(|item| kind.why_not_offered(item).is_none());
        items
    }

    /// The entry of the journal that is selected, if it can be undone.
    pub(super) fn chosen_entry(&self) -> Option<u64> {
        let changes = self.lists.of(Listing::Changes);
        changes.change(&self.model, changes.chosen_row()?.0)?.entry
    }

    fn of_selection(&self) -> Vec<MenuItem> {
        let Some(snapshot) = self.model.seen() else { return Vec::new() };
        match (self.chosen_row(), self.place()) {
            (Some(RowOf::Partition(name)), _) | (None, Location::Partition(name)) => {
                let mut items = vec![rollover(&name.to_string()), rollover(&name.topic)];
                items.extend(rescue(snapshot, name));
                items.push(MenuItem::form("segment move-leader", &[&name.to_string()]));
                items.push(MenuItem::form("produce", &[&name.to_string()]));
                items
            }
            (Some(RowOf::Node(id)), _) => {
                let entry = snapshot.nodes.iter().find(|entry| entry.node.node == *id);
                entry.map_or_else(Vec::new, |entry| of_node(&entry.node))
            }
            (Some(RowOf::Operation(id)), _) => {
                let all = known_operations(&self.model).iter();
                all.filter(|operation| operation.id == *id).filter_map(cancel).collect()
            }
            // Before a row is selected, actions apply to the first.
            (None, Location::Screen(Screen::Operations)) => {
                Vec::from_iter(known_operations(&self.model).first().and_then(cancel))
            }
            (Some(RowOf::Playbook(number)), _) => {
                let run = self.model.runs().iter().find(|run| run.run == *number);
                Vec::from_iter(run.and_then(stop))
            }
            (None, Location::Screen(Screen::Playbooks)) => {
                let first = self.lists.of(Listing::Playbooks).rows.first();
                Vec::from_iter(first.and_then(|row| self.model.runs().get(row.0)).and_then(stop))
            }
            (None, Location::Screen(Screen::Raft)) => {
                let nodes = snapshot.nodes.iter().map(|entry| &entry.node);
                nodes.filter(|node| node.state.serves()).filter_map(transfer).collect()
            }
            (_, Location::Topic(topic)) => {
                let mut items = of_topic(topic);
                if let Some(again) = self.chosen_record().as_ref().and_then(like_record) {
                    items.insert(1, again);
                }
                items
            }
            (_, Location::Records(name)) => {
                let again = self.chosen_record().as_ref().and_then(like_record);
                [MenuItem::form("produce", &as_name(&name.to_string()))]
                    .into_iter()
                    .chain(again)
                    .collect()
            }
            (_, Location::Partitions(topic)) => {
                let blocked = self.chosen_partition().and_then(|name| rescue(snapshot, &name));
                blocked.into_iter().chain(of_topic(topic)).collect()
            }
            (_, Location::Configs(topic)) => {
                let mut items = self.chosen_config().as_ref().map(of_config).unwrap_or_default();
                items.extend(of_topic(topic).into_iter().skip(1));
                items
            }
            (_, Location::Versions(_)) => self.of_subject(),
            (_, Location::Screen(Screen::Events)) => Vec::new(),
            _ => self.chosen_object().map_or_else(Vec::new, |object| of_object(&object)),
        }
    }

    fn of_screen(&self) -> Vec<MenuItem> {
        let Location::Screen(screen) = self.place() else { return Vec::new() };
        let forms = |names: &[&str]| names.iter().map(|name| MenuItem::form(name, &[])).collect();
        match screen {
            Screen::Nodes => forms(&["cluster restart"]),
            Screen::Storage => forms(&["disk add", "disk drain", "disk remove"]),
            Screen::Links => forms(&["link pause", "link resume", "link promote", "link delete"]),
            Screen::Quotas => forms(&["quota set", "quota unset"]),
            Screen::Security => {
                forms(&["user create", "acl allow", "user role", "user delete", "token create"])
            }
            Screen::Acls => self.of_acls(),
            Screen::Schemas => {
                [vec![MenuItem::form("schema register", &[])], self.of_subject()].concat()
            }
            Screen::Settings => match self.chosen_editable() {
                Some(Editable::Settings(Some(key))) => vec![
                    MenuItem::form("config set", &[&format!("{key}=")])
                        .named(format!("change {key}")),
                    MenuItem::plan("config unset", &[&key]).named(format!("unset {key}")),
                ],
                _ => forms(&["config set"]),
            },
            Screen::Events => {
                let chosen = self.chosen_entry().map(|entry| undo(Some(entry)));
                chosen.into_iter().chain([undo(None)]).collect()
            }
            _ => Vec::new(),
        }
    }

    fn of_acls(&self) -> Vec<MenuItem> {
        let mut items = vec![MenuItem::form("acl allow", &[]), MenuItem::form("acl deny", &[])];
        let rules = self.model.defined().map(|definition| &definition.acls);
        if let Some(rule) = self.chosen_index().and_then(|at| rules?.iter().nth(at)) {
            let resource = rule.shown_resource();
            let mut values = vec![rule.principal.as_str(), &rule.operation, &resource];
            if rule.permission == "deny" {
                values.push("--deny");
            }
            if rule.host != "*" {
                values.extend(["--host", &rule.host]);
            }
            items.push(MenuItem::plan("acl delete", &values).named("delete this ACL"));
        }
        items
    }

    fn of_subject(&self) -> Vec<MenuItem> {
        let Some(ChosenSubject { name, latest }) = self.chosen_subject() else { return Vec::new() };
        let mut words = vec!["schema".to_owned(), "register".to_owned()];
        if let Some(latest) = latest {
            words.push(format!("--text={}", walrus_schema_client::pretty(&latest.schema)));
            words.push(format!("--type={}", latest.format.to_lowercase()));
            for SchemaReference { name, subject, version } in latest.references {
                words.push(format!("--reference={name}={subject}@{version}"));
            }
        }
        words.extend(["--".to_owned(), name.clone()]);
        vec![
            MenuItem::Prefilled { name: "register a new version", words },
            MenuItem::form("schema config", &as_name(&name)),
            MenuItem::form("schema delete", &as_name(&name)),
        ]
    }
}

/// The form for a copy of a record, unless a form cannot hold the record exactly.
fn like_record(record: &ChosenRecord) -> Option<MenuItem> {
    if !record.is_whole {
        return None;
    }
    // A browser changes carriage returns, and drops other control characters.
    let is_lost = |sign: char| sign.is_control() && !matches!(sign, '\n' | '\t');
    let text = |bytes: &[u8]| {
        String::from_utf8(bytes.to_vec()).ok().filter(|text| !text.contains(is_lost))
    };
    let mut words = vec!["produce".to_owned()];
    let mut has_schema = false;
    for (part, flag, schema_flag) in
        [(&record.key, "key", "key-schema"), (&record.value, "value", "schema")]
    {
        let Some(part) = part else { continue };
        let content = part.json.clone().or_else(|| text(&part.bytes))?;
        // An empty field stands for no key or no value.
        if content.is_empty() {
            return None;
        }
        words.push(format!("--{flag}={content}"));
        if let Some(Label { subject: Some(subject), version: Some(version), .. }) = &part.schema {
            words.push(format!("--{schema_flag}={subject}@{version}"));
        }
        has_schema |= part.schema.is_some();
    }
    if !has_schema {
        words.push("--raw".to_owned());
    }
    if record.value.is_none() {
        words.push("--tombstone".to_owned());
    }
    for (name, value) in &record.headers {
        let name = text(name)?;
        if name.is_empty() || name.trim() != name || name.contains(['=', '\n']) {
            return None;
        }
        words.push(format!("--header={name}={}", text(value.as_deref()?)?));
    }
    words.extend(["--".to_owned(), record.topic.clone()]);
    Some(MenuItem::Prefilled { name: "write a record like this one", words })
}

fn of_config(config: &ChosenConfig) -> Vec<MenuItem> {
    let ChosenConfig { topic, name, .. } = config;
    let set = format!("--set={name}=");
    let unset = format!("--unset={name}");
    let with = |flag| [vec![flag], as_name(topic)].concat();
    vec![
        MenuItem::form("topic alter", &with(&set)).named(format!("change {name}")),
        MenuItem::plan("topic alter", &with(&unset)).named("return it to its default"),
    ]
}

/// Takes back an entry of the journal, or the last change.
pub(super) fn undo(entry: Option<u64>) -> MenuItem {
    match entry {
        Some(entry) => MenuItem::plan("undo", &[&entry.to_string()]).named("undo this change"),
        None => MenuItem::plan("undo", &[]).named("undo the last change"),
    }
}

fn of_object(object: &Object) -> Vec<MenuItem> {
    let name = object.name.as_str();
    match object.kind {
        ObjectKind::Topic => of_topic(name),
        ObjectKind::Partition => vec![MenuItem::form("produce", &[name])],
        ObjectKind::Group => vec![
            MenuItem::form("group reset", &as_name(name)),
            MenuItem::form("group delete-offsets", &as_name(name)),
            MenuItem::plan("group delete", &as_name(name)),
            MenuItem::form("group copy", &as_name(name)),
            MenuItem::form("txn abort", &[]),
        ],
        ObjectKind::Client => vec![MenuItem::form("quota set", &[&format!("--client-id={name}")])],
        ObjectKind::Node => vec![MenuItem::form("config set", &["--node", name])],
    }
}

/// Clients choose names, and a name must not become a flag.
fn as_name(name: &str) -> Vec<&str> {
    if name.starts_with('-') { vec!["--", name] } else { vec![name] }
}

fn of_topic(topic: &str) -> Vec<MenuItem> {
    let name = as_name(topic);
    vec![
        MenuItem::form("produce", &name),
        MenuItem::form("topic alter", &name),
        MenuItem::form("topic add-partitions", &name),
        MenuItem::form("topic replication-factor", &name),
        MenuItem::form("schema register", &as_name(&format!("{topic}-value"))),
        MenuItem::form("topic delete-records", &name),
        MenuItem::plan("topic empty", &name),
        MenuItem::plan("topic delete", &name),
        rollover(topic),
    ]
}

fn rollover(place: &str) -> MenuItem {
    // After `--` a topic called `all` or `n1` is not taken for an old spelling.
    let is_old_spelling = place == "all" || place.parse::<walrus_types::NodeId>().is_ok();
    let name = if is_old_spelling { vec!["--", place] } else { as_name(place) };
    MenuItem::plan("rollover", &name).named(format!("roll over {place}"))
}

/// What lets a partition continue although it has lost replicas, if that may be needed.
fn rescue(snapshot: &Snapshot, name: &PartitionName) -> Option<MenuItem> {
    let (_, entry) = find(snapshot, name)?;
    let place = name.to_string();
    let is_down = |node: &Node| node.state != NodeState::Removed && !node.state.serves();
    if !entry.leader_serves {
        let item = MenuItem::plan("segment unsafe-seal", &as_name(&place));
        return Some(item.named(format!("unsafe-seal {place} without its lost replicas")));
    }
    // Only the plan knows whether a segment is lost.
    if entry.segments > 1 && snapshot.nodes.iter().any(|entry| is_down(&entry.node)) {
        let item = MenuItem::plan("segment give-up", &as_name(&place));
        return Some(item.named(format!("give up the lost records of {place}")));
    }
    None
}

fn of_node(node: &Node) -> Vec<MenuItem> {
    if node.state == NodeState::Removed {
        return Vec::new();
    }
    let id = node.node.to_string();
    let rollover = MenuItem::plan("rollover", &["--node", &id]);
    let mut items = vec![rollover.named(format!("roll over all partitions that {id} leads"))];
    items.extend(transfer(node));
    let verb = if node.drains || node.leaders_drained { "undrain" } else { "drain" };
    items.push(MenuItem::plan("node", &[verb, &id]).named(format!("{verb} {id}")));
    items.push(MenuItem::plan("node remove", &[&id]).named(format!("remove {id} permanently")));
    items.push(MenuItem::form("config set", &["--node", &id]));
    items
}

fn transfer(node: &Node) -> Option<MenuItem> {
    let raft = node.raft.as_ref()?;
    if !raft.votes || raft.leads {
        return None;
    }
    let id = node.node.to_string();
    Some(MenuItem::plan("raft transfer", &[&id]).named(format!("make {id} the controller")))
}

fn cancel(operation: &Operation) -> Option<MenuItem> {
    if operation.state != OperationState::Running {
        return None;
    }
    let Operation { id, verb, subject, .. } = operation;
    let item = MenuItem::plan("op cancel", &[&id.to_string()]);
    Some(item.named(format!("cancel {verb} {subject} ({id})")))
}

fn stop(run: &PlaybookRun) -> Option<MenuItem> {
    if !run.state.is_open() || run.stop.is_some() {
        return None;
    }
    let item = MenuItem::plan("playbook stop", &[&run.run.to_string()]);
    Some(item.named(format!("stop run {} of playbook {}", run.run, run.name)))
}
