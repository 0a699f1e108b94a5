//! Opens the records screen: with the latest records, at a group's next one, or with a search.

use std::collections::HashMap;

use walrus_admin_api::finding::{Object, ObjectKind, RecordAt};
use walrus_types::TimestampMs;

use super::{
    App, Effect, Location, Typing,
    records::{BYTES_MAX, RECORDS_MAX, Records, Scope},
};
use crate::{
    input::keymap::Action,
    model::PartitionName,
    screen::Screen,
    source::{
        latest::{Item, Page, Reading},
        query::Query,
    },
};

impl App {
    /// Opens the records screen for the selection: at a group's next record, with the latest records
    /// of a partition, or following a whole topic.
    pub(super) fn open_records(&mut self) -> Vec<Effect> {
        if self.records.is_some() {
            return Vec::new();
        }
        match (self.next_record(), self.chosen_partition()) {
            (Some(record), _) => self.find(&format!("@{}", record.offset)),
            (None, Some(_)) => self.find(""),
            (None, None) => self.find("follow"),
        }
    }

    /// Opens the prompt for a search, or says why no records can be read.
    pub(super) fn ask_what_to_find(&mut self) {
        match self.readable() {
            Ok(_) => self.typing = Some(Typing::Find(String::new())),
            Err(why) => self.tell(why),
        }
    }

    /// Starts the search that the user has typed. An empty one shows the latest records.
    pub(super) fn find(&mut self, typed: &str) -> Vec<Effect> {
        match Query::parse(typed, self.wall_now().unwrap_or(TimestampMs(0))) {
            Ok(query) => self.show_records(query),
            Err(why) => {
                self.tell(why);
                Vec::new()
            }
        }
    }

    /// Why no records can be read at the time that is shown.
    #[must_use]
    pub fn why_no_records(&self) -> Option<String> {
        if self.is_replay() {
            return Some("recordings do not contain the records of topics".to_owned());
        }
        self.past.as_ref().map(|_| "records can only be read in the present".to_owned())
    }

    /// The records that a key opens, or why there are none.
    fn readable(&self) -> Result<Location, String> {
        if let Some(why) = self.why_no_records() {
            if self.is_replay() {
                return Err(why);
            }
            let live = self.keys.key_of(Action::Live);
            return Err(format!("{why}: {live} returns to it"));
        }
        if let Some(RecordAt { topic, partition, .. }) = self.next_record() {
            return Ok(Location::Records(PartitionName { topic, partition }));
        }
        if let Some(name) = self.chosen_partition() {
            return Ok(Location::Records(name));
        }
        if let Some(Object { kind: ObjectKind::Topic, name }) = self.chosen_object() {
            return Ok(Location::Topic(name));
        }
        let topics = self.keys.key_of(Action::Go(Screen::Topics));
        Err(format!("select a topic first: {topics} lists them"))
    }

    fn show_records(&mut self, query: Query) -> Vec<Effect> {
        let place = match self.readable() {
            Ok(place) => place,
            Err(why) => {
                self.tell(why);
                return Vec::new();
            }
        };
        self.records = Records::at_place(&place, query);
        if *self.place() != place {
            self.format = Records::first_format(&place);
            if place.topic_of_tab().is_some() && place.topic_of_tab() == self.place().topic_of_tab()
            {
                drop(self.show_tab(place));
            } else {
                self.places.push(place);
            }
        }
        std::iter::once(self.ask()).chain(self.read_records(None)).collect()
    }
}

impl Records {
    /// Adds the results of a step of the search, and returns the next step.
    pub(super) fn found(&mut self, step: &Reading, mut read: Page) -> Option<Reading> {
        let query = self.query.clone()?;
        let held = self.held();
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
        if self.scope == Scope::Topic {
            self.relist_topic(held);
        } else {
            self.relist(None);
            let moves_to_newest = query.follows && was_last && self.open.is_none();
            if !moves_to_newest {
                self.window.chosen = self.window.chosen.min(chosen.saturating_sub(dropped));
            }
        }
        let cursor = read.cursor?;
        // `latest` continues with a full list, because the keys in it may have newer values.
        let wants_more = query.latest || !self.is_full;
        let continues = query.follows || (cursor.left() > 0 && wants_more);
        if !continues {
            return None;
        }
        self.reading = Some(Reading { search: Some((query, Some(cursor))), ..step.clone() });
        self.reading.clone()
    }
}

/// How many of the records are within the limits. The last one may exceed the limit of bytes.
fn fitting<'a>(items: impl Iterator<Item = &'a Item>) -> usize {
    let mut records = 0;
    let mut bytes = 0;
    for record in items.take(RECORDS_MAX) {
        if bytes >= BYTES_MAX {
            break;
        }
        records += 1;
        bytes += record.bytes();
    }
    records
}

/// Keeps the newest record of each key, unless it is a tombstone or the query does not want it.
fn keep_newest(items: &mut Vec<Item>, query: &Query) {
    let key = |item: &Item| Some((item.partition, item.key.as_ref()?.bytes.clone()));
    let newest: HashMap<_, i64> =
        items.iter().filter_map(|item| Some((key(item)?, item.offset))).collect();
    items.retain(|item| {
        let is_newest = key(item).is_some_and(|key| newest[&key] == item.offset);
        let is_tombstone = item.value.is_none();
        is_newest && !is_tombstone && item.is_wanted(query)
    });
}
