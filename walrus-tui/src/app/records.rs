//! The records of a topic or of a partition. They are read when their screen is opened and on a key
//! press, and dropped when the screen is closed.

mod topic;

use std::sync::Arc;

use walrus_types::TimestampMs;

use super::{App, Effect, Location, lists::passes, step::Step};
use crate::{
    format::{
        export::{Export, ExportError},
        outline::Folded,
        payload::{Format, whole},
    },
    model::PartitionName,
    source::{
        latest::{Item, Page, ReadError, Reading},
        query::Query,
    },
    window::Window,
};

/// Maximum number of loaded records.
pub const RECORDS_MAX: usize = 1_000;
/// Size of the loaded records from which on no older ones are read.
pub const BYTES_MAX: usize = 16 << 20;

/// Whose records a screen shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Those of one partition, or of a search that began there. The newest is last.
    Partition,
    /// Those of all partitions together. The newest is first.
    Topic,
}

/// Why no file of records was made.
#[derive(Debug, thiserror::Error)]
pub enum NoFile {
    #[error("no records are loaded; open the records of a topic first")]
    NotLoaded,
    /// They could not be read.
    #[error("{0}")]
    Unread(String),
    #[error(transparent)]
    Export(#[from] ExportError),
}

/// State of the records screen.
#[derive(Debug, Clone)]
pub struct Records {
    pub of: PartitionName,
    pub scope: Scope,
    /// The loaded records.
    pub page: Option<Page>,
    /// When the latest records were read, by the cluster's clock.
    pub read_at: Option<TimestampMs>,
    /// Why the last read failed.
    pub failed: Option<ReadError>,
    /// The read in progress.
    pub reading: Option<Reading>,
    /// Text that a record must contain; after `!`, must not contain.
    pub filter: String,
    /// Indexes of the records that match the filter.
    pub rows: Vec<usize>,
    /// The visible rows and the selected one.
    pub window: Window,
    /// The position in the record that is shown on the whole screen: the line of the cursor in a
    /// tree, and otherwise the first visible line.
    pub open: Option<usize>,
    /// What is folded in the tree of the open record.
    pub folded: Folded,
    /// The search whose results are shown, if they are not the latest records.
    pub query: Option<Arc<Query>>,
    /// Whether it has found more than can be loaded.
    pub is_full: bool,
}

impl Records {
    #[must_use]
    pub fn new(of: PartitionName, query: Option<Query>) -> Self {
        Self {
            of,
            scope: Scope::Partition,
            folded: Folded::new(),
            page: None,
            read_at: None,
            failed: None,
            reading: None,
            filter: String::new(),
            rows: Vec::new(),
            window: Window::default(),
            open: None,
            query: query.map(Arc::new),
            is_full: false,
        }
    }

    /// The records that a place shows for a query, which may be empty.
    #[must_use]
    pub fn at_place(place: &Location, query: Query) -> Option<Self> {
        let query = Some(query).filter(|query| !query.typed.is_empty());
        match place {
            Location::Records(name) => Some(Self::new(name.clone(), query)),
            Location::Topic(topic) => Some(Self::of_topic(topic.clone(), query)),
            _ => None,
        }
    }

    /// The format with which a terminal opens the records of a place.
    pub(super) const fn first_format(place: &Location) -> Format {
        if let Location::Topic(_) = place { Format::Json } else { Format::Text }
    }

    /// The screen that shows them.
    #[must_use]
    pub fn place(&self) -> Location {
        match self.scope {
            Scope::Partition => Location::Records(self.of.clone()),
            Scope::Topic => Location::Topic(self.of.topic.clone()),
        }
    }

    /// The query, unless the newest records of a topic answer it.
    #[must_use]
    pub fn search(&self) -> Option<&Arc<Query>> {
        if self.newest().is_some() { None } else { self.query.as_ref() }
    }

    /// Whether a page, or the first step of a search, is on its way.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        self.reading.is_some() && (self.page.is_none() || self.search().is_none())
    }

    /// The loaded records, oldest first.
    #[must_use]
    pub fn items(&self) -> &[Item] {
        self.page.as_ref().map_or(&[], |page| &page.items)
    }

    #[must_use]
    pub fn at(&self, row: usize) -> Option<&Item> {
        self.items().get(*self.rows.get(row)?)
    }

    #[must_use]
    pub fn chosen(&self) -> Option<&Item> {
        self.at(self.window.chosen)
    }

    /// The name of a row: partition and offset.
    #[must_use]
    pub fn name_of(&self, row: usize) -> Option<String> {
        self.at(row).map(|item| format!("{}/{}", item.partition, item.offset))
    }

    /// The request for the latest records, for those before an offset, or for the search.
    pub fn begin_reading(&mut self, number: u64, before: Option<i64>) -> Reading {
        let search = self.search().map(|query| (Arc::clone(query), None));
        if search.is_some() {
            self.page = None;
            self.rows = Vec::new();
            self.is_full = false;
        }
        let reading =
            Reading { number, of: self.of.clone(), before, search, newest: self.newest() };
        self.reading = Some(reading.clone());
        reading
    }

    /// Takes the result of a request at the time `wall`, and returns the next step of a search.
    pub fn received(
        &mut self,
        reading: &Reading,
        read: Result<Page, ReadError>,
        wall: Option<TimestampMs>,
    ) -> Option<Reading> {
        self.reading.take_if(|wanted| *wanted == *reading)?;
        match read {
            Ok(page) if reading.search.is_some() => {
                return self.found(reading, page);
            }
            Ok(page) => {
                let continues =
                    reading.newest.as_ref().is_some_and(|newest| newest.older.is_some());
                let is_older = reading.before.is_some() || continues;
                if !is_older {
                    self.read_at = wall;
                }
                self.failed = None;
                match self.scope {
                    Scope::Partition => self.take(page, is_older),
                    Scope::Topic => self.take_newest(page, is_older),
                }
            }
            Err(why) => self.failed = Some(why),
        }
        None
    }

    /// Adds records that were read.
    fn take(&mut self, mut read: Page, is_older: bool) {
        let chosen = self.chosen().map(|item| item.offset);
        match &mut self.page {
            Some(page) if is_older => {
                drop(page.items.splice(0..0, read.items));
                page.from = read.from;
                page.begin = read.begin;
                let rows = self.rows.len();
                self.relist(chosen);
                // Completes the step up that caused the read of older records.
                let new = self.rows.len() - rows;
                self.window.top = self.window.top.saturating_add(new);
                if self.window.chosen == new {
                    self.window.chosen = new.saturating_sub(1);
                }
            }
            page => {
                read.items.shrink_to_fit();
                *page = Some(read);
                let is_last = self.window.chosen + 1 >= self.rows.len();
                self.relist(if is_last { None } else { chosen });
                // Drawing reduces this to the last possible position.
                self.window.top = usize::MAX;
            }
        }
    }

    /// Applies the filter. Selects the record at or after the offset `chosen`, otherwise the last.
    pub(super) fn relist(&mut self, chosen: Option<i64>) {
        let rows = self.passing();
        let items = self.items();
        let after = |offset| rows.partition_point(|row| items[*row].offset < offset);
        let last = rows.len().saturating_sub(1);
        let at = chosen.map_or(last, after).min(last);
        self.window.chosen = at;
        self.rows = rows;
    }

    /// The indexes of the records that match the filter.
    fn passing(&self) -> Vec<usize> {
        let all = self.items().iter().enumerate();
        let kept = all.filter(|(_, item)| passes(&self.filter, |text| item.contains(text)));
        kept.map(|(at, _)| at).collect()
    }

    pub fn edit_filter(&mut self, change: impl FnOnce(&mut String)) {
        let held = self.held();
        let chosen = self.chosen().map(|item| item.offset);
        change(&mut self.filter);
        match self.scope {
            Scope::Partition => self.relist(chosen),
            Scope::Topic => self.relist_topic(held),
        }
    }

    /// Closes the open record, ends the search or clears the filter. Returns false if there was none.
    pub(super) fn back(&mut self) -> bool {
        if self.open.take().is_some() {
            self.folded.clear();
            return true;
        }
        if self.search().is_some() && self.reading.take().is_some() {
            return true;
        }
        let is_filtered = !self.filter.is_empty();
        if is_filtered {
            self.edit_filter(String::clear);
        }
        is_filtered
    }

    /// Whether there are older records, and room for them.
    #[must_use]
    pub fn has_older(&self) -> bool {
        matches!(self.older(), Older::Readable)
    }

    fn older(&self) -> Older {
        let Some(page) = &self.page else { return Older::None };
        let has_rest = page.cursor.as_ref().is_some_and(|cursor| cursor.left() > 0);
        if self.search().is_some() || (page.from <= page.begin && !has_rest) {
            return Older::None;
        }
        let bytes: usize = page.items.iter().map(Item::bytes).sum();
        if page.items.len() >= RECORDS_MAX || bytes >= BYTES_MAX {
            Older::OverLimit
        } else {
            Older::Readable
        }
    }
}

/// The records before those that are loaded.
enum Older {
    None,
    Readable,
    OverLimit,
}

impl App {
    /// Reads the latest records, or those before an offset.
    pub(super) fn read_records(&mut self, before: Option<i64>) -> Option<Effect> {
        let records = self.records.as_mut()?;
        self.readings += 1;
        Some(Effect::Read(records.begin_reading(self.readings, before)))
    }

    /// Handles the result of a read, unless the screen was closed.
    pub(super) fn read(
        &mut self,
        reading: &Reading,
        read: Result<Page, ReadError>,
    ) -> Option<Effect> {
        let wall = self.wall_now();
        self.records.as_mut()?.received(reading, read, wall).map(Effect::Read)
    }

    /// Moves the selection, or scrolls the open record. A step beyond the oldest record reads older
    /// ones.
    pub(super) fn step_records(&mut self, step: Step) -> Vec<Effect> {
        let Some(records) = &mut self.records else { return Vec::new() };
        if let Some(top) = &mut records.open {
            // Drawing limits this to the length of the record.
            *top = step.leads_to(*top, usize::MAX);
            return Vec::new();
        }
        let last = records.rows.len().saturating_sub(1);
        let is_beyond = match records.scope {
            Scope::Partition => step.is_up() && records.window.chosen == 0,
            Scope::Topic => matches!(step, Step::Down(_)) && records.window.chosen == last,
        };
        if !is_beyond || records.reading.is_some() {
            records.window.chosen = step.leads_to(records.window.chosen, last);
            return Vec::new();
        }
        let from = records.page.as_ref().map(|page| page.from);
        match records.older() {
            Older::Readable if records.scope == Scope::Topic => {
                self.readings += 1;
                records.begin_reading_older(self.readings).map(Effect::Read).into_iter().collect()
            }
            Older::Readable => self.read_records(from).into_iter().collect(),
            Older::None => Vec::new(),
            Older::OverLimit => {
                let PartitionName { topic, partition } = &records.of;
                let mut why = format!(
                    "the limit of loaded records is reached; to see all: walrusctl consume {topic}"
                );
                if records.scope == Scope::Partition {
                    why += &format!(" --partition {partition}");
                }
                self.tell(why);
                Vec::new()
            }
        }
    }

    /// Drops the records when their screen is closed. While another screen covers it, they are put
    /// aside and their search stops.
    pub(super) fn forget_records(&mut self) -> Option<Effect> {
        let shown = if self.past.is_none() { self.places.last() } else { None };
        let is_shown = |records: &Records| shown == Some(&records.place());
        let mut left = self.records.take_if(|records| !is_shown(records));
        let reading = left.as_mut().and_then(|records| records.reading.take());
        // Records that have not arrived are read again when their screen returns.
        let left = left.filter(|records| records.page.is_some());
        let covered = left.or(self.covered_records.take());
        self.covered_records = covered.filter(|records| self.places.contains(&records.place()));
        let uncovered = self.covered_records.take_if(|records| is_shown(records));
        self.records = self.records.take().or(uncovered);
        reading.map(|_| Effect::StopReading)
    }

    /// Begins to read if the screen shows records, and has none.
    pub(super) fn read_missing_records(&mut self) -> Option<Effect> {
        if self.records.is_some() || self.past.is_some() {
            return None;
        }
        self.records = Some(Records::at_place(self.place(), Query::default())?);
        self.format = Records::first_format(self.place());
        self.read_records(None)
    }

    /// The listed records as a file, oldest first, so that they can be written again in their order.
    ///
    /// # Errors
    /// There are no records, or one is not loaded whole.
    pub fn export_records(&self, export: Export) -> Result<String, NoFile> {
        let records = self.records.as_ref().ok_or(NoFile::NotLoaded)?;
        if records.page.is_none() {
            let failed = records.failed.as_ref();
            return Err(failed.map_or(NoFile::NotLoaded, |error| NoFile::Unread(error.why.clone())));
        }
        let items = Vec::from_iter(records.passing().into_iter().map(|at| &records.items()[at]));
        Ok(export.write(&records.of.topic, &items)?)
    }

    /// The value of the selected record in the current format.
    pub(super) fn chosen_value(&self) -> Option<String> {
        let value = self.records.as_ref()?.chosen()?.value.as_ref()?;
        Some(whole(value, self.format))
    }
}
