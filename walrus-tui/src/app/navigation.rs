//! Navigation between screens.

use walrus_admin_api::finding::{Object, ObjectKind};

use super::{
    App, Effect, Typing,
    lists::{Listing, RowOf},
    records::{Records, Scope},
    step::Step,
};
use crate::{
    model::{Fetched, flow, verdict::verdict},
    place::{Link, Location},
    screen::Screen,
    source::{DataRequest, Detail, tape::Direction},
};

/// The list of brokers asks for this many whether they are safe to stop, and for the selected one.
const IMPACTS_MAX: usize = 24;

/// The neighbour of an index among `count`, in a circle.
pub(super) const fn beside(at: usize, count: usize, way: Direction) -> usize {
    match way {
        Direction::On => (at + 1) % count,
        Direction::Back => (at + count - 1) % count,
    }
}

impl App {
    /// The current screen.
    ///
    /// # Panics
    /// Never: the path is not empty.
    #[must_use]
    pub fn place(&self) -> &Location {
        self.places.last().expect("the path is never empty")
    }

    /// The screen whose tab is marked.
    #[must_use]
    pub fn screen(&self) -> Screen {
        self.place().screen()
    }

    /// The list of the current screen.
    #[must_use]
    pub fn listing(&self) -> Option<Listing> {
        match self.place() {
            Location::Screen(screen) => Listing::of(*screen),
            Location::Configs(_) => Some(Listing::Configs),
            _ => None,
        }
    }

    /// The detail data that the current screen needs in addition to the snapshot.
    #[must_use]
    pub fn details(&self) -> Vec<Detail> {
        let kind = self.kind();
        let mut details =
            if kind.is_kafka() { self.kafka_details() } else { self.walrus_details() };
        if let Some(RowOf::Group(name)) = self.chosen_row() {
            details.push(Detail::Group(name.clone()));
        }
        details.extend(self.charts_detail());
        let is_finding = matches!(self.typing, Some(Typing::Command(_)));
        if is_finding || matches!(self.dialog, Some(super::Dialog::Form(_))) {
            for more in kind.finder_details() {
                if !details.contains(more) {
                    details.push(more.clone());
                }
            }
        }
        details
    }

    /// The data without which the current screen is empty.
    fn main_detail(&self) -> Option<Detail> {
        match self.place() {
            // Leaving the records returns to the partition.
            Location::Partition(name) | Location::Records(name) => {
                Some(Detail::Chain(name.clone()))
            }
            Location::Group(name) => Some(Detail::Group(name.clone())),
            Location::Topic(name) | Location::Partitions(name) | Location::Configs(name) => {
                Some(Detail::Topic(name.clone()))
            }
            Location::Versions(_) => Some(Detail::Definition),
            Location::Why(object) => Some(Detail::Why(object.clone())),
            Location::Impact(node) => Some(Detail::Impact(*node)),
            Location::Timeline(object) => Some(Detail::Timeline(Some(object.clone()))),
            Location::Instances(object) => Some(Detail::Instances(Some(object.clone()))),
            Location::Followed(record) => Some(Detail::Followed(record.clone())),
            Location::Trace(name) => Some(Detail::Trace(name.clone())),
            Location::Moment(moment) => Some(Detail::Moment(moment.clone())),
            Location::Screen(Screen::Timeline) => Some(Detail::Timeline(None)),
            Location::Screen(Screen::Instances) => Some(Detail::Instances(None)),
            Location::Screen(Screen::Segments) => self.chosen_partition().map(Detail::Chain),
            Location::Screen(Screen::Acls | Screen::Quotas | Screen::Schemas) => {
                Some(Detail::Definition)
            }
            Location::Screen(Screen::Settings) => Some(Detail::Settings),
            Location::Screen(Screen::Whoami) => Some(Detail::Whoami),
            Location::Screen(Screen::Rejections) => Some(Detail::Rejections),
            Location::Screen(Screen::Overview | Screen::Topics) => Some(Detail::Topics),
            Location::Screen(Screen::Groups) => Some(Detail::Groups),
            Location::Screen(Screen::Clients) => Some(Detail::Clients),
            Location::Screen(Screen::Playbooks) => Some(Detail::Playbooks),
            Location::Screen(Screen::Security) => Some(Detail::Users),
            Location::Screen(_) => None,
        }
    }

    fn walrus_details(&self) -> Vec<Detail> {
        let mut details = Vec::from_iter(self.main_detail());
        if let Location::Partition(name) = self.place() {
            details.push(Detail::Topic(name.topic.clone()));
        }
        if let Location::Why(Object { kind: ObjectKind::Client, .. }) = self.place() {
            details.push(Detail::Clients);
        }
        if let Location::Configs(_) = self.place() {
            details.push(Detail::Settings);
        }
        if *self.place() == Location::Screen(Screen::Overview) {
            details.push(Detail::Journeys);
        }
        details
    }

    fn kafka_details(&self) -> Vec<Detail> {
        match self.place() {
            _ if self.why_hidden().is_some() => Vec::new(),
            Location::Screen(Screen::Overview) => {
                vec![Detail::Topics, Detail::Groups, Detail::Timeline(None)]
            }
            Location::Screen(Screen::Nodes) => {
                let brokers = self.model.observed().into_iter().flat_map(|all| &all.brokers);
                let mut details = Vec::new();
                for broker in brokers.filter(|broker| broker.is_listed) {
                    if details.len() < IMPACTS_MAX
                        || self.chosen_row() == Some(&RowOf::Node(broker.node))
                    {
                        details.push(Detail::Impact(broker.node));
                    }
                }
                details
            }
            Location::Partition(name) | Location::Records(name) => {
                vec![Detail::Topic(name.topic.clone())]
            }
            _ => Vec::from_iter(self.main_detail()),
        }
    }

    /// The request for the data of the current screen.
    #[must_use]
    pub fn ask(&self) -> Effect {
        Effect::Ask(DataRequest { details: self.details(), refreshes: self.refreshes })
    }

    /// Number of rows on a screen without a list.
    pub(super) fn links(&self) -> usize {
        match self.place() {
            Location::Partition(_) => {
                let chain = self.model.chain.as_ref().and_then(Fetched::known);
                chain.map_or(0, |chain| chain.items.len())
            }
            Location::Group(_) => {
                let group = self.model.group.as_ref().and_then(Fetched::known);
                group.map_or(0, |group| group.items.len())
            }
            Location::Versions(subject) => self.versions(&subject.name).len(),
            Location::Topic(name) | Location::Partitions(name) => {
                self.model.topic_entry(name).map_or(0, |topic| topic.partitions.len())
            }
            Location::Why(_) => {
                self.model.why.as_ref().and_then(Fetched::known).map_or(0, |why| why.evidence.len())
            }
            Location::Screen(Screen::Overview) => {
                verdict(&self.model, self.now).facts.len() + flow::topics(&self.model).len()
            }
            Location::Timeline(_) | Location::Moment(_) | Location::Screen(Screen::Timeline) => {
                self.timeline().map_or(0, |timeline| timeline.items.len())
            }
            Location::Instances(_) | Location::Screen(Screen::Instances) => {
                self.instances().map_or(0, |list| list.items.len())
            }
            Location::Followed(record) => {
                let followed = Fetched::about(self.model.followed.as_ref(), record);
                followed.and_then(|all| all.items.first()).map_or(0, |one| one.sentences().len())
            }
            Location::Trace(name) => Fetched::about(self.model.trace.as_ref(), name)
                .map_or(0, |trace| trace.page.items.len()),
            Location::Screen(_)
            | Location::Records(_)
            | Location::Configs(_)
            | Location::Impact(_) => 0,
        }
    }

    pub(super) fn go(&mut self, screen: Screen) -> Vec<Effect> {
        self.places = vec![Location::Screen(screen)];
        self.typing = None;
        self.link = 0;
        // The list comes first, because a preview needs the data of the selected row.
        self.relist();
        self.look_up();
        self.relist();
        vec![self.ask()]
    }

    pub(super) fn go_to_tab(&mut self, way: Direction) -> Vec<Effect> {
        let (tabs, current) = self.tabs();
        self.go(tabs[beside(current, tabs.len(), way)].screens[0])
    }

    pub(super) fn go_within_tab(&mut self, way: Direction) -> Vec<Effect> {
        if let Some(effects) = self.move_moment(way) {
            return effects;
        }
        if let Some(effects) = self.go_to_topic_tab(way) {
            return effects;
        }
        let (tabs, current) = self.tabs();
        let screens = tabs[current].screens;
        if screens.len() == 1 {
            return self.go_to_tab(way);
        }
        let at = screens.iter().position(|screen| *screen == self.screen()).unwrap_or(0);
        self.go(screens[beside(at, screens.len(), way)])
    }

    /// Shows the place of a link above the screen that lists it, and selects its row.
    pub fn follow(&mut self, link: &Link) -> Vec<Effect> {
        if self.refuses(&link.place) {
            return Vec::new();
        }
        let effects = self.go(link.place.screen());
        match &link.place {
            Location::Screen(screen) => {
                if let (Some(listing), Some(name)) = (Listing::of(*screen), &link.row) {
                    self.lists.of_mut(listing).filter.clear();
                    self.relist();
                    self.select(name);
                }
                effects
            }
            Location::Records(name) => {
                drop(self.open_place(Location::Partition(name.clone())));
                self.find(link.find.as_deref().unwrap_or_default())
            }
            place => vec![self.open_place(place.clone())],
        }
    }

    /// The name of a row of the table whose rows can be selected. It stays valid while the rows of
    /// a list change their order.
    #[must_use]
    pub fn row_name(&self, row: usize) -> Option<String> {
        match (self.listing(), &self.records) {
            (Some(listing), _) => {
                self.lists.row_of(listing, &self.model, row).map(|row| row.name())
            }
            (None, Some(records)) => records.name_of(row),
            (None, None) if let Some(version) = self.version_at(row) => {
                Some(version.version.to_string())
            }
            (None, None) => match self.instances() {
                Some(list) => Some(list.items.get(row)?.name.clone()),
                None => Some(row.to_string()),
            },
        }
    }

    /// Selects the row with this name. Returns false if there is none.
    pub fn select(&mut self, name: &str) -> bool {
        let rows = match (self.listing(), &self.records) {
            (Some(listing), _) => self.lists.of(listing).rows.len(),
            (None, Some(records)) => records.rows.len(),
            (None, None) => self.links(),
        };
        let found = (0..rows).find(|row| self.row_name(*row).is_some_and(|other| other == name));
        if let Some(row) = found {
            let wanted = self.details();
            drop(self.step(Step::To(row)));
            if self.details() != wanted {
                self.look_up();
            }
        }
        found.is_some()
    }

    pub(super) fn open(&mut self) -> Vec<Effect> {
        if let Some(records) = &mut self.records {
            records.open = records.open.or(records.chosen().map(|_| 0));
            return Vec::new();
        }
        if let Location::Configs(_) = self.place() {
            return Vec::new();
        }
        let place = match (self.chosen_partition(), self.chosen_object()) {
            (Some(name), _) => Location::Partition(name),
            (_, Some(Object { kind: ObjectKind::Group, name })) => Location::Group(name),
            (_, Some(Object { kind: ObjectKind::Topic, name })) => Location::Topic(name),
            (_, Some(object)) => Location::Why(object),
            (None, None) => return Vec::new(),
        };
        self.open_new(place)
    }

    pub(super) fn explain(&mut self) -> Vec<Effect> {
        let Some(object) = self.chosen_object() else {
            self.tell("select a group, client, topic, partition or node first".to_owned());
            return Vec::new();
        };
        self.open_new(Location::Why(object))
    }

    pub(super) fn ask_impact(&mut self) -> Vec<Effect> {
        let node = self.chosen_object().filter(|object| object.kind == ObjectKind::Node);
        match node.and_then(|node| node.name.parse().ok()) {
            Some(node) => self.open_new(Location::Impact(node)),
            None => {
                self.typing = Some(Typing::Command("impact ".to_owned()));
                Vec::new()
            }
        }
    }

    /// Whether the configuration file has a context besides the current one.
    #[must_use]
    pub fn has_other_context(&self) -> bool {
        self.contexts.iter().any(|name| Some(name) != self.target.context.as_ref())
    }

    /// Opens the finder with the list of contexts.
    pub(super) fn ask_context(&mut self) {
        if self.has_other_context() {
            self.typing = Some(Typing::Command("context ".to_owned()));
        } else {
            self.tell("the configuration file has no other context".to_owned());
        }
    }

    /// Opens a screen, or returns to it if it is on the path.
    pub(super) fn open_new(&mut self, place: Location) -> Vec<Effect> {
        if *self.place() == place || self.refuses(&place) {
            return Vec::new();
        }
        self.places
            .truncate(self.places.iter().position(|other| *other == place).unwrap_or(usize::MAX));
        vec![self.open_place(place)]
    }

    /// Opens a screen above the current one.
    pub fn open_place(&mut self, place: Location) -> Effect {
        self.link = 0;
        self.model.chain = None;
        self.model.group = None;
        self.model.topic = None;
        self.model.why = None;
        self.model.impacts.clear();
        self.model.trace = None;
        self.places.push(place);
        self.look_up();
        self.ask()
    }

    /// Clears the filter, or returns to the previous screen. On the first screen it does nothing,
    /// so that an extra key press does not end the console.
    pub(super) fn back(&mut self) -> Vec<Effect> {
        if self.records.as_mut().is_some_and(Records::back) {
            return Vec::new();
        }
        let is_topic_search =
            |records: &Records| records.scope == Scope::Topic && records.query.is_some();
        if self.records.as_ref().is_some_and(is_topic_search) {
            return self.find("");
        }
        let filtered = self.listing().filter(|listing| !self.lists.of(*listing).filter.is_empty());
        if let Some(listing) = filtered {
            self.lists.of_mut(listing).filter.clear();
            self.relist();
        } else if self.places.len() > 1 {
            if !matches!(self.places.pop(), Some(Location::Records(_))) {
                self.link = 0;
            }
            self.look_up();
            self.relist();
            return vec![self.ask()];
        } else if *self.place() != Location::Screen(Screen::Overview) {
            return self.go(Screen::Overview);
        }
        Vec::new()
    }

    /// The name of the selected row, for the clipboard.
    pub(super) fn chosen_name(&self) -> Option<String> {
        if let Some(listing) = self.listing() {
            return Some(match self.lists.of(listing).chosen.as_ref()? {
                RowOf::Deletions(_, name, _) => name.clone(),
                RowOf::Change(number) => {
                    let index = number.checked_sub(self.model.changes_dropped)?;
                    self.model.changes.get(usize::try_from(index).ok()?)?.subject.to_string()
                }
                row => row.name(),
            });
        }
        match self.place() {
            Location::Partition(name) => Some(name.to_string()),
            Location::Topic(name) => self.chosen_value().or_else(|| Some(name.clone())),
            Location::Group(name) | Location::Partitions(name) | Location::Configs(name) => {
                Some(name.clone())
            }
            Location::Versions(_) => {
                self.version_at(self.link).map(|version| version.schema.clone())
            }
            Location::Why(_) => self.chosen_finding().map(|cause| cause.one_line()),
            Location::Records(_) => self.chosen_value(),
            Location::Impact(node) => Some(node.to_string()),
            Location::Timeline(_) | Location::Moment(_) | Location::Screen(Screen::Timeline) => {
                self.chosen_line().map(|line| line.sentence())
            }
            Location::Instances(_) | Location::Screen(Screen::Instances) => {
                self.chosen_instance().map(|instance| instance.name.clone())
            }
            Location::Followed(record) => Some(record.to_string()),
            Location::Trace(name) => Some(name.client.clone()),
            Location::Screen(_) => None,
        }
    }
}
