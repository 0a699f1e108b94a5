//! Opens the records screen: with the latest records, at a group's next one, or with a search.

use std::{collections::HashMap, sync::Arc};

use walrus_admin_api::finding::{ObjectKind, RecordAt};
use walrus_types::{PartitionIndex, TimestampMs};

use super::{
    App, Effect, Place, Typing,
    records::{BYTES_MAX, RECORDS_MAX, Records},
};
use crate::{
    format::payload::Format,
    input::keymap::Action,
    model::PartitionName,
    screen::Screen,
    source::{
        latest::{Item, Page, Reading},
        query::Query,
    },
};

impl App {
    pub(super) fn open_records(&mut self) -> Vec<Effect> {
        if self.records.is_some() {
            return Vec::new();
        }
        match (self.next_record(), self.chosen_partition()) {
            (Some(record), _) => self.find(&format!("@{}", record.offset)),
            (None, Some(_)) => self.show_records(None),
            (None, None) => self.find("follow"),
        }
    }

    pub(super) fn ask_what_to_find(&mut self) {
        match self.readable() {
            Ok(_) => self.typing = Some(Typing::Find(String::new())),
            Err(why) => self.tell(why),
        }
    }

    pub(super) fn find(&mut self, typed: &str) -> Vec<Effect> {
        match Query::parse(typed, self.wall_now().unwrap_or(TimestampMs(0))) {
            Ok(query) => self.show_records(Some(query).filter(|query| !query.typed.is_empty())),
            Err(why) => {
                self.tell(why);
                Vec::new()
            }
        }
    }

    /// The partition whose records or whose topic a key opens, or why there is none.
    fn readable(&self) -> Result<PartitionName, String> {
        if self.is_replay() {
            return Err("recordings do not contain the records of topics".to_owned());
        }
        if self.past.is_some() {
            let live = self.keys.key_of(Action::Live);
            return Err(format!("records can only be read in the present: {live} returns to it"));
        }
        let next = self
            .next_record()
            .map(|RecordAt { topic, partition, .. }| PartitionName { topic, partition });
        let topic = self.chosen_object().filter(|object| object.kind == ObjectKind::Topic);
        let first =
            topic.map(|topic| PartitionName { topic: topic.name, partition: PartitionIndex(0) });
        let topics = self.keys.key_of(Action::Go(Screen::Topics));
        next.or(self.chosen_partition())
            .or(first)
            .ok_or(format!("select a topic first: {topics} lists them"))
    }

    fn show_records(&mut self, query: Option<Query>) -> Vec<Effect> {
        let name = match self.readable() {
            Ok(name) => name,
            Err(why) => {
                self.tell(why);
                return Vec::new();
            }
        };
        if self.records.is_none() {
            self.places.push(Place::Records(name.clone()));
            self.format = Format::Text;
        }
        self.records = Some(Records { query: query.map(Arc::new), ..Records::new(name) });
        std::iter::once(self.ask()).chain(self.read_records(None)).collect()
    }
}

impl Records {
    /// Adds the results of a step of the search, and returns the next step.
    pub(super) fn found(&mut self, step: &Reading, mut read: Page) -> Option<Reading> {
        let query = self.query.clone()?;
        let chosen = self.window.chosen;
        let was_last = self.window.chosen + 1 >= self.rows.len();
        if query.offset.is_none() && !query.latest {
            read.items.sort_by_key(|item| item.timestamp);
        }
        let page = self.page.get_or_insert_default();
        page.items.append(&mut read.items);
        page.cursor.clone_from(&read.cursor);
        if query.latest {
            keep_newest(&mut page.items, &query);
        }
        let mut dropped = 0;
        if query.follows && !query.latest {
            dropped = page.items.len() - fitting(page.items.iter().rev());
            page.items.drain(..dropped);
        } else {
            let room = fitting(page.items.iter());
            self.is_full |= room < page.items.len();
            page.items.truncate(room);
        }
        self.failed = None;
        self.relist(None);
        if !(query.follows && was_last && self.open.is_none()) {
            self.window.chosen = self.window.chosen.min(chosen.saturating_sub(dropped));
        }
        // The keys that are loaded may have newer values up to the end.
        let cursor = read
            .cursor
            .filter(|it| query.follows || (it.left() > 0 && (query.latest || !self.is_full)))?;
        self.reading = Some(Reading { search: Some((query, Some(cursor))), ..step.clone() });
        self.reading.clone()
    }
}

/// How many of them are within the limits.
fn fitting<'a>(items: impl Iterator<Item = &'a Item>) -> usize {
    let before = items.scan(0, |bytes, item| Some(std::mem::replace(bytes, *bytes + item.bytes())));
    before.take(RECORDS_MAX).take_while(|bytes| *bytes < BYTES_MAX).count()
}

fn keep_newest(items: &mut Vec<Item>, query: &Query) {
    let key = |item: &Item| Some((item.partition, item.key.as_ref()?.bytes.clone()));
    let newest: HashMap<_, i64> =
        items.iter().filter_map(|item| Some((key(item)?, item.offset))).collect();
    items.retain(|item| {
        key(item).is_some_and(|key| newest[&key] == item.offset)
            && item.value.is_some()
            && item.is_wanted(query)
    });
}
