//! What the screens about the past are about: timelines, instances, followed records and traces.

use walrus_admin_api::{
    finding::{Object, ObjectKind},
    follow::RecordPlace,
    instance::{ClientInstance, InstanceList},
    timeline::{Timeline, TimelineLine},
};
use walrus_types::{Offset, PartitionIndex};

use super::{App, Effect, Location, Typing};
use crate::{
    model::Fetched,
    screen::Screen,
    source::{RecordName, TraceName},
};

impl App {
    /// The timeline of the current screen.
    #[must_use]
    pub fn timeline(&self) -> Option<&Timeline> {
        let of = match self.place() {
            Location::Screen(Screen::Timeline) => None,
            Location::Timeline(object) => Some(object.clone()),
            Location::Moment(moment) => return Fetched::about(self.model.moment.as_ref(), moment),
            _ => return None,
        };
        Fetched::about(self.model.timeline.as_ref(), &of)
    }

    /// The instances of the current screen.
    #[must_use]
    pub fn instances(&self) -> Option<&InstanceList> {
        let of = match self.place() {
            Location::Screen(Screen::Instances) => None,
            Location::Instances(object) => Some(object.clone()),
            _ => return None,
        };
        Fetched::about(self.model.instances.as_ref(), &of)
    }

    /// The screen has the newest line first.
    pub(super) fn chosen_line(&self) -> Option<&TimelineLine> {
        self.timeline()?.items.iter().rev().nth(self.link)
    }

    #[must_use]
    pub fn chosen_instance(&self) -> Option<&ClientInstance> {
        let items = &self.instances()?.items;
        items.get(self.link).or(items.last())
    }

    /// The object whose timeline, instances or trace a key opens.
    #[must_use]
    pub fn subject(&self) -> Option<Object> {
        // Many instances share a client id, so the name of the instance is more exact.
        if let Some(instance) = self.chosen_instance() {
            return Some(ObjectKind::Client.named(&instance.name));
        }
        match self.place() {
            Location::Topic(name) | Location::Partitions(name) => {
                Some(ObjectKind::Topic.named(name))
            }
            Location::Why(object) => Some(object.clone()),
            Location::Trace(name) => Some(ObjectKind::Client.named(&name.client)),
            _ => self.chosen_object(),
        }
    }

    pub(super) fn instances_place(&self) -> Location {
        match self.instances() {
            Some(_) => self.place().clone(),
            None => Location::instances(self.subject()),
        }
    }

    /// Where the trace key leads: to the way of the selected record, or to a trace of the client.
    #[must_use]
    pub fn trace_place(&self) -> Option<Location> {
        if let Some(records) = &self.records {
            let item = records.chosen()?;
            let place = RecordPlace {
                partition: PartitionIndex(item.partition),
                offset: Offset(item.offset),
                producer_id: item.producer_id,
            };
            return Some(Location::Followed(RecordName { topic: records.of.topic.clone(), place }));
        }
        let client = self.subject().filter(|object| object.kind == ObjectKind::Client)?;
        Some(Location::Trace(TraceName::of(client.name)))
    }

    pub(super) fn trace(&mut self) -> Vec<Effect> {
        match self.trace_place() {
            Some(place) => return self.open_new(place),
            None if self.records.is_some() => self.tell("select a record first".to_owned()),
            None => self.typing = Some(Typing::Command("trace ".to_owned())),
        }
        Vec::new()
    }
}
