//! Navigation between screens.

use walrus_admin_api::finding::{Object, ObjectKind};

use super::{
    App, Effect,
    lists::{Listing, RowOf},
    records::Records,
};
use crate::{
    model::{Fetched, PartitionName, verdict::verdict},
    screen::Screen,
    source::{DataRequest, Detail},
};

/// A screen in the navigation path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// A screen of the whole cluster.
    Screen(Screen),
    /// The segments of a partition.
    Partition(PartitionName),
    Group(String),
    Topic(String),
    /// An explanation.
    Why(Object),
    /// The latest records of a partition.
    Records(PartitionName),
}

impl Place {
    /// The name in the header.
    #[must_use]
    pub fn title(&self) -> String {
        match self {
            Self::Screen(screen) => screen.title().to_owned(),
            Self::Partition(name) => name.to_string(),
            Self::Group(name) | Self::Topic(name) => name.clone(),
            Self::Why(object) => format!("why {}", object.name),
            Self::Records(_) => "records".to_owned(),
        }
    }
}

impl App {
    /// The current screen.
    ///
    /// # Panics
    /// Never: the path is not empty.
    #[must_use]
    pub fn place(&self) -> &Place {
        self.places.last().expect("the path is never empty")
    }

    /// The list of the current screen.
    #[must_use]
    pub fn listing(&self) -> Option<Listing> {
        match self.place() {
            Place::Screen(screen) => Listing::of(*screen),
            _ => None,
        }
    }

    /// The detail data that the current screen needs in addition to the snapshot.
    #[must_use]
    pub fn details(&self) -> Vec<Detail> {
        let detail = match self.place() {
            // Leaving the records returns to the partition.
            Place::Partition(name) | Place::Records(name) => Some(Detail::Chain(name.clone())),
            Place::Group(name) => Some(Detail::Group(name.clone())),
            Place::Topic(name) => Some(Detail::Topic(name.clone())),
            Place::Why(object) => Some(Detail::Why(object.clone())),
            Place::Screen(Screen::Topics) => Some(Detail::Topics),
            Place::Screen(Screen::Groups) => Some(Detail::Groups),
            Place::Screen(Screen::Clients) => Some(Detail::Clients),
            Place::Screen(Screen::Playbooks) => Some(Detail::Playbooks),
            Place::Screen(Screen::Security) => Some(Detail::Users),
            Place::Screen(_) => None,
        };
        detail.into_iter().collect()
    }

    /// The request for the data of the current screen.
    #[must_use]
    pub fn ask(&self) -> Effect {
        Effect::Ask(DataRequest { details: self.details(), refreshes: self.refreshes })
    }

    /// Number of rows on a screen without a list.
    pub(super) fn links(&self) -> usize {
        match self.place() {
            Place::Partition(_) => {
                let chain = self.model.chain.as_ref().and_then(Fetched::known);
                chain.map_or(0, |chain| chain.items.len())
            }
            Place::Group(_) => {
                let group = self.model.group.as_ref().and_then(Fetched::known);
                group.map_or(0, |group| group.items.len())
            }
            Place::Topic(name) => {
                self.model.topic_entry(name).map_or(0, |topic| topic.partitions.len())
            }
            Place::Why(_) => {
                self.model.why.as_ref().and_then(Fetched::known).map_or(0, |why| why.evidence.len())
            }
            Place::Screen(Screen::Overview) => verdict(&self.model, self.now).facts.len(),
            Place::Screen(_) | Place::Records(_) => 0,
        }
    }

    pub(super) fn go(&mut self, screen: Screen) -> Vec<Effect> {
        self.places = vec![Place::Screen(screen)];
        self.typing = None;
        self.link = 0;
        self.look_up();
        self.relist();
        vec![self.ask()]
    }

    pub(super) fn open(&mut self) -> Vec<Effect> {
        if let Some(records) = &mut self.records {
            records.open = records.open.or(records.chosen().map(|_| 0));
            return Vec::new();
        }
        let place = match (self.chosen_partition(), self.chosen_object()) {
            (Some(name), _) => Place::Partition(name),
            (_, Some(Object { kind: ObjectKind::Group, name })) => Place::Group(name),
            (_, Some(Object { kind: ObjectKind::Topic, name })) => Place::Topic(name),
            (_, Some(object)) => Place::Why(object),
            (None, None) => return Vec::new(),
        };
        self.open_new(place)
    }

    pub(super) fn explain(&mut self) -> Vec<Effect> {
        let Some(object) = self.chosen_object() else {
            self.tell("select a group, client, topic, partition or node first".to_owned());
            return Vec::new();
        };
        self.open_new(Place::Why(object))
    }

    /// Opens a screen, or returns to it if it is on the path.
    fn open_new(&mut self, place: Place) -> Vec<Effect> {
        if *self.place() == place {
            return Vec::new();
        }
        self.places
            .truncate(self.places.iter().position(|other| *other == place).unwrap_or(usize::MAX));
        vec![self.open_place(place)]
    }

    /// Opens a screen above the current one.
    pub fn open_place(&mut self, place: Place) -> Effect {
        self.link = 0;
        self.model.chain = None;
        self.model.group = None;
        self.model.topic = None;
        self.model.why = None;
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
        let filtered = self.listing().filter(|listing| !self.lists.of(*listing).filter.is_empty());
        if let Some(listing) = filtered {
            self.lists.of_mut(listing).filter.clear();
            self.relist();
        } else if self.places.len() > 1 {
            if !matches!(self.places.pop(), Some(Place::Records(_))) {
                self.link = 0;
            }
            self.look_up();
            self.relist();
            return vec![self.ask()];
        } else if *self.place() != Place::Screen(Screen::Overview) {
            return self.go(Screen::Overview);
        }
        Vec::new()
    }

    /// The name of the selected row, for the clipboard.
    pub(super) fn chosen_name(&self) -> Option<String> {
        if let Some(listing) = self.listing() {
            return Some(match self.lists.of(listing).chosen.as_ref()? {
                RowOf::Partition(name) => name.to_string(),
                RowOf::Node(node) => node.to_string(),
                RowOf::Topic(name) | RowOf::Group(name) | RowOf::Deletions(_, name, _) => {
                    name.clone()
                }
                RowOf::Client(node, connection) => format!("{node}/{connection}"),
                RowOf::Operation(id) => id.to_string(),
                RowOf::Playbook(run) => run.to_string(),
                RowOf::Change(number) => {
                    let index = number.checked_sub(self.model.changes_dropped)?;
                    self.model.changes.get(usize::try_from(index).ok()?)?.subject.to_string()
                }
            });
        }
        match self.place() {
            Place::Partition(name) => Some(name.to_string()),
            Place::Group(name) | Place::Topic(name) => Some(name.clone()),
            Place::Why(_) => self.chosen_finding().map(|cause| cause.message),
            Place::Records(_) => self.chosen_value(),
            Place::Screen(_) => None,
        }
    }
}
