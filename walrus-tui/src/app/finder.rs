//! Finds screens, objects and actions by a few letters of their names.

use clap::ValueEnum as _;
use walrus_admin_api::finding::ObjectKind;

use super::{
    App,
    command::{self, Goal},
    menu::MenuItem,
    usage::{self, VIEWS, Verb},
};
use crate::{
    model::Fetched,
    place::{Link, Location},
    screen::Screen,
};

/// More matches than anybody reads.
const MATCHES_MAX: usize = 30;

/// Something that was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Match {
    /// `screen`, `topic`, `action` and so on.
    pub kind: &'static str,
    pub name: String,
    pub about: String,
    pub goal: Goal,
}

/// How well a name matches, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Whole,
    Beginning,
    Part,
    /// The description has the text.
    Description,
    /// The name has the letters in this order.
    Letters,
}

/// The best matches of a text so far.
struct Search {
    /// In lower case.
    typed: String,
    found: Vec<(Fit, Match)>,
}

impl Search {
    fn fit(&self, name: &str, about: &str) -> Option<Fit> {
        let name = name.trim_end().to_lowercase();
        let mut letters = name.chars();
        Some(match name.find(&self.typed) {
            Some(0) if name.len() == self.typed.len() => Fit::Whole,
            Some(0) => Fit::Beginning,
            Some(_) => Fit::Part,
            None if about.to_lowercase().contains(&self.typed) => Fit::Description,
            // People type "create topic" for "topic create", and "reset offsets" for a description.
            None if self
                .typed
                .split(' ')
                .all(|word| name.contains(word) || about.contains(word)) =>
            {
                Fit::Description
            }
            None if self.typed.chars().all(|wanted| letters.any(|letter| letter == wanted)) => {
                Fit::Letters
            }
            None => return None,
        })
    }

    /// Of equal matches, the one that is offered first comes first.
    fn offer(&mut self, kind: &'static str, name: &str, about: &str, goal: impl FnOnce() -> Goal) {
        let Some(fit) = self.fit(name, about) else { return };
        let at = self.found.partition_point(|(other, _)| *other <= fit);
        if at < MATCHES_MAX {
            let found =
                Match { kind, name: name.to_owned(), about: about.to_owned(), goal: goal() };
            self.found.insert(at, (fit, found));
            self.found.truncate(MATCHES_MAX);
        }
    }

    fn offer_object(&mut self, kind: ObjectKind, name: &str) {
        self.offer(kind.name(), name, "", || Goal::Open(Link::to(kind, name)));
    }

    fn offer_row(&mut self, kind: &'static str, screen: Screen, name: &str, about: &str) {
        self.offer(kind, name, about, || Goal::Open(Link::row(screen, name)));
    }
}

/// Whether `timeline bill` is meant to find `timeline group billing`.
fn fits_without_kind(command: &str, typed: &str) -> bool {
    let mut words = command.splitn(3, ' ');
    match (words.next(), words.next(), words.next()) {
        (Some(verb @ ("timeline" | "instances")), Some(_kind), Some(name)) => {
            format!("{verb} {name}").starts_with(typed)
        }
        _ => false,
    }
}

impl App {
    /// What a text can mean, the best match first.
    #[must_use]
    pub fn matches(&self, typed: &str) -> Vec<Match> {
        let typed = typed.trim_start();
        let goal_of = |command: &str| command::goal(&self.model, &self.contexts, command);
        let cluster = self.kind();
        // After the verb of an action, only its targets can be meant.
        if let Some(verb) = Verb::of(typed) {
            let is_offered = match verb {
                Verb::View(view) => cluster.has_command(view.start),
                Verb::Action(action, _) => cluster.why_no_action(action).is_none(),
            };
            if !is_offered {
                return Vec::new();
            }
            let targets = verb.targets(&self.model).into_iter();
            let action = |name: String| {
                // A setting without a value would be unset.
                let whole = goal_of(&name).filter(|_| !name.ends_with('='));
                let goal = whole.unwrap_or_else(|| Goal::Type(name.clone()));
                Match { kind: "action", name, about: String::new(), goal }
            };
            return targets
                .filter(|name| name.starts_with(typed) || fits_without_kind(name, typed))
                .take(MATCHES_MAX)
                .map(action)
                .collect();
        }
        let mut search = Search { typed: typed.trim_end().to_lowercase(), found: Vec::new() };
        for screen in Screen::value_variants() {
            let place = Location::Screen(*screen);
            if cluster.shows(&place) {
                let title = cluster.title(&place).to_lowercase();
                search
                    .offer("screen", &title, &cluster.about(*screen), || Goal::Open(place.into()));
            }
        }
        self.offer_objects(&mut search);
        for found in walrusctl::actions::all() {
            if cluster.why_no_action(found).is_some() {
                continue;
            }
            let kind = if found.action.only_in_a_shell.is_some() { "shell" } else { "action" };
            let goal = || Goal::Do(MenuItem::form(&found.name, &[]));
            search.offer(kind, &format!("{} ", found.name), found.action.title, goal);
        }
        for view in VIEWS.iter().filter(|view| cluster.has_command(view.start)) {
            search.offer("action", view.start, view.what, || Goal::Type(view.start.to_owned()));
        }
        search.offer("action", "safe to stop?", "the impact of a node", || {
            Goal::Type("impact ".to_owned())
        });
        for name in &self.contexts {
            let goal = || Goal::Context(name.clone());
            search.offer("cluster", &format!("context {name}"), "switch to this cluster", goal);
        }
        search.offer("action", "rw", "allow changes", || Goal::Unlock);
        search.offer("action", "ro", "make the console read-only", || Goal::Shut);
        search.found.into_iter().map(|(_, found)| found).collect()
    }

    fn offer_objects(&self, search: &mut Search) {
        let model = &self.model;
        if let Some(snapshot) = model.seen() {
            for topic in &snapshot.topics {
                search.offer_object(ObjectKind::Topic, &topic.topic);
            }
            for entry in &snapshot.nodes {
                search.offer_object(ObjectKind::Node, &entry.node.node.to_string());
            }
        }
        // A cluster may have a great many partitions, so only those of one topic are offered.
        let topic = search.typed.rsplit_once('/').and_then(|(name, _)| {
            model.seen()?.topics.iter().find(|topic| topic.topic.eq_ignore_ascii_case(name))
        });
        if let Some(topic) = topic {
            for entry in &topic.partitions {
                search.offer_object(
                    ObjectKind::Partition,
                    &format!("{}/{}", topic.topic, entry.partition),
                );
            }
        }
        for group in model.group_list().iter().flat_map(|list| &list.items) {
            search.offer_object(ObjectKind::Group, &group.group);
        }
        for client in usage::client_ids(model) {
            search.offer_object(ObjectKind::Client, client);
        }
        if let Some(definition) = model.defined() {
            for subject in definition.schemas.keys().filter(|name| !name.is_empty()) {
                search.offer_row("subject", Screen::Schemas, subject, "");
            }
            for user in definition.users.keys() {
                search.offer_row("user", Screen::Security, user, "");
            }
        }
        if let Some(settings) = model.settings.as_ref().and_then(Fetched::known) {
            for values in settings.items.chunk_by(|one, other| one.key == other.key) {
                let kafka_name = values[0].kafka_name.as_deref().unwrap_or_default();
                search.offer_row("setting", Screen::Settings, &values[0].key, kafka_name);
            }
        }
    }
}
