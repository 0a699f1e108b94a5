//! What each kind of cluster can show and do. Every screen, tab, key, column and action that a Kafka
//! cluster lacks is hidden by a rule in this file.

use walrus_admin_api::finding::ObjectKind;
use walrus_admin_client::context::Context;
use walrusctl::actions::{self, Described};

use super::{App, menu::MenuItem};
use crate::{
    draft::Editable,
    input::keymap::Action,
    model::unread::Part,
    place::Location,
    screen::{Screen, TABS, Tab},
    source::Detail,
};

/// How the console learns about a cluster, and so what it can show of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClusterKind {
    /// Its nodes report through their admin ports.
    #[default]
    Walrus,
    /// It is asked with Kafka's protocol.
    Kafka { has_registry: bool },
}

const KAFKA_TABS: [Tab; 7] = {
    use Screen::*;
    [
        Tab { title: "Overview", screens: &[Overview] },
        Tab { title: "Topics", screens: &[Topics] },
        Tab { title: "Groups", screens: &[Groups] },
        Tab { title: "Schemas", screens: &[Schemas] },
        Tab { title: "Access", screens: &[Acls, Quotas] },
        Tab { title: BROKERS, screens: &[Nodes] },
        Tab { title: "Timeline", screens: &[Timeline] },
    ]
};

const BROKERS: &str = "Brokers";
const NO_REGISTRY: &str = "no schema registry is known for this cluster; add registry = \"URL\" \
                           to its context";

/// Says that a Kafka cluster lacks something.
#[must_use]
pub fn only_walrus(what: &str) -> String {
    format!("only a Walrus cluster has {what}; this one is asked with Kafka's protocol")
}

impl ClusterKind {
    #[must_use]
    pub const fn of(context: &Context) -> Self {
        match context.kafka {
            Some(_) => Self::Kafka { has_registry: context.login.registry.is_some() },
            None => Self::Walrus,
        }
    }

    #[must_use]
    pub const fn is_kafka(self) -> bool {
        matches!(self, Self::Kafka { .. })
    }

    const fn lacks_registry(self) -> bool {
        matches!(self, Self::Kafka { has_registry: false })
    }

    #[must_use]
    pub fn tabs(self) -> Vec<Tab> {
        let mut tabs = if self.is_kafka() { KAFKA_TABS.to_vec() } else { TABS.to_vec() };
        if self.lacks_registry() {
            tabs.retain(|tab| tab.screens != [Screen::Schemas]);
        }
        tabs
    }

    /// The name of a place in the header.
    #[must_use]
    pub fn title(self, place: &Location) -> String {
        match place {
            Location::Screen(screen) => self.screen_title(*screen).to_owned(),
            _ => place.title(),
        }
    }

    #[must_use]
    pub fn screen_title(self, screen: Screen) -> &'static str {
        if self.is_kafka() && screen == Screen::Nodes { BROKERS } else { screen.title() }
    }

    /// What a screen shows.
    #[must_use]
    pub fn about(self, screen: Screen) -> String {
        match screen {
            Screen::Overview if self.is_kafka() => "Cluster health, brokers, topics, groups".into(),
            Screen::Nodes if self.is_kafka() => "Nodes with their log directories".into(),
            Screen::Topics if self.is_kafka() => "Topics with sizes, rates and groups".into(),
            Screen::Timeline if self.is_kafka() => "What this console has seen happen".into(),
            _ => screen.about(),
        }
    }

    #[must_use]
    pub fn shows(self, place: &Location) -> bool {
        self.why_hidden(place).is_none()
    }

    /// Why a place cannot be filled.
    #[must_use]
    pub fn why_hidden(self, place: &Location) -> Option<String> {
        if !self.is_kafka() {
            return None;
        }
        let screen = place.screen();
        let what = match place {
            _ if screen == Screen::Schemas && self.lacks_registry() => {
                return Some(NO_REGISTRY.to_owned());
            }
            Location::Instances(_) => "client instances".to_owned(),
            Location::Followed(_) => "the way of a record".to_owned(),
            Location::Trace(_) => "traces".to_owned(),
            Location::Moment(_) => "long charts".to_owned(),
            Location::Why(object) | Location::Timeline(object)
                if object.kind == ObjectKind::Client =>
            {
                "facts about clients".to_owned()
            }
            _ if KAFKA_TABS.iter().any(|tab| tab.screens.contains(&screen)) => return None,
            _ => format!("the screen {}", screen.title()),
        };
        Some(only_walrus(&what))
    }

    /// The tabs of a topic, each with its title.
    #[must_use]
    pub fn topic_tabs(self, topic: &str) -> Vec<(&'static str, Location)> {
        Location::topic_tabs(topic).into_iter().filter(|(_, place)| self.shows(place)).collect()
    }

    /// Why a key does nothing.
    #[must_use]
    pub fn why_no_key(self, action: Action) -> Option<String> {
        let what = match action {
            _ if !self.is_kafka() => return None,
            Action::Go(screen) => return self.why_hidden(&Location::Screen(screen)),
            Action::Instances => "client instances",
            Action::Trace => "traces",
            Action::Range | Action::Moment => "long charts",
            Action::Undo => "a journal and undo",
            Action::Bundle => "bundles",
            _ => return None,
        };
        Some(only_walrus(what))
    }

    #[must_use]
    pub fn has_key(self, action: Action) -> bool {
        self.why_no_key(action).is_none()
    }

    /// Whether the finder offers the command of the console that begins like this.
    #[must_use]
    pub fn has_command(self, start: &str) -> bool {
        !self.is_kafka() || matches!(start.trim_end(), "impact" | "why" | "timeline")
    }

    /// Whether a list can be sorted in the order of this name.
    #[must_use]
    pub fn has_order(self, order: &str) -> bool {
        !self.is_kafka() || !matches!(order, "bytes in" | "bytes out" | "CPU")
    }

    /// The columns that the tables of groups and configs lack.
    #[must_use]
    pub const fn hidden_columns(self) -> &'static [&'static str] {
        if self.is_kafka() { &["BYTES", "MEANING"] } else { &[] }
    }

    /// What the finder and the forms search besides the snapshot. They do not read the ACLs, quotas
    /// and schemas of a Kafka cluster, because that would send requests at each use.
    #[must_use]
    pub const fn finder_details(self) -> &'static [Detail] {
        const OF_WALRUS: &[Detail] =
            &[Detail::Groups, Detail::Clients, Detail::Definition, Detail::Settings];
        const OF_KAFKA: &[Detail] = &[Detail::Groups];
        if self.is_kafka() { OF_KAFKA } else { OF_WALRUS }
    }

    /// Why a command of `walrusctl` cannot be run.
    #[must_use]
    pub fn why_no_action(self, action: &Described) -> Option<String> {
        if self.is_kafka() && !action.works_on_kafka() {
            return Some(only_walrus(&format!("the action {}", action.name)));
        }
        let needs_registry = action.name.starts_with("schema ");
        (needs_registry && self.lacks_registry()).then(|| NO_REGISTRY.to_owned())
    }

    /// Why an entry is not in the menu.
    #[must_use]
    pub fn why_not_offered(self, item: &MenuItem) -> Option<String> {
        match item {
            _ if !self.is_kafka() => None,
            MenuItem::Command { words, .. }
            | MenuItem::Form { words, .. }
            | MenuItem::Prefilled { words, .. } => self.why_no_action(actions::find(words)?.0),
            MenuItem::Edit(_) => Some(only_walrus("a definition to edit")),
            MenuItem::Edits(_) => Some(only_walrus("this spelling of the command")),
        }
    }

    /// The action that does what the user has chosen. The YAML of a topic goes through the admin
    /// port, so on Kafka the form of `topic alter` takes its place.
    ///
    /// # Errors
    /// Why the cluster has no such action.
    pub fn adapt(self, item: MenuItem) -> Result<MenuItem, String> {
        let item = match item {
            MenuItem::Edit(Editable::Topic(topic)) if self.is_kafka() => {
                MenuItem::form("topic alter", &["--", &topic])
            }
            other => other,
        };
        self.why_not_offered(&item).map_or(Ok(item), Err)
    }
}

impl App {
    /// The data decides, so that a recording is shown as the cluster that it was made of.
    #[must_use]
    pub fn kind(&self) -> ClusterKind {
        let Some(snapshot) = self.model.seen() else { return self.target.kind };
        match (&snapshot.observed, self.target.kind) {
            (None, _) => ClusterKind::Walrus,
            // A recording has no context, and may contain schemas.
            (Some(_), ClusterKind::Walrus) => ClusterKind::Kafka { has_registry: true },
            (Some(_), kind) => kind,
        }
    }

    /// Why the current screen cannot be filled.
    #[must_use]
    pub fn why_hidden(&self) -> Option<String> {
        self.kind().why_hidden(self.place())
    }

    /// Why the list of the current screen is missing in the definition of a Kafka cluster.
    #[must_use]
    pub fn why_unread(&self) -> Option<&str> {
        let part = match self.screen() {
            Screen::Acls => Part::Acls,
            Screen::Quotas => Part::Quotas,
            Screen::Schemas => Part::Schemas,
            _ => return None,
        };
        part.why_missing(self.model.defined()?)
    }

    /// The tabs, and the index of the one that is marked.
    #[must_use]
    pub fn tabs(&self) -> (Vec<Tab>, usize) {
        let tabs = self.kind().tabs();
        let current = tabs.iter().position(|tab| tab.screens.contains(&self.screen()));
        (tabs, current.unwrap_or(0))
    }

    /// Says in the footer why a place cannot be opened, and returns whether it has done so.
    pub(super) fn refuses(&mut self, place: &Location) -> bool {
        let Some(why) = self.kind().why_hidden(place) else { return false };
        self.tell(why);
        true
    }
}
