//! Moves the selection and scrolls.

use super::{App, Effect, Location};
use crate::input::hits::Hits;

/// A step through rows or lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Down(usize),
    Up(usize),
    First,
    Last,
    To(usize),
}

impl Step {
    /// The new position.
    pub(super) fn leads_to(self, at: usize, last: usize) -> usize {
        let to = match self {
            Self::Down(rows) => at.saturating_add(rows),
            Self::Up(rows) => at.saturating_sub(rows),
            Self::First => 0,
            Self::Last => last,
            Self::To(row) => row,
        };
        to.min(last)
    }

    /// Whether the step goes up.
    pub(super) const fn is_up(self) -> bool {
        matches!(self, Self::Up(_) | Self::First)
    }
}

impl App {
    pub(super) fn step(&mut self, step: Step) -> Vec<Effect> {
        if let Some(listing) = self.listing() {
            self.lists.step(listing, &self.model, |at, last| step.leads_to(at, last));
        } else if self.records.is_some() {
            return self.step_records(step);
        } else {
            self.link = step.leads_to(self.link, self.links().saturating_sub(1));
        }
        Vec::new()
    }

    /// Takes over how far the last frame was scrolled, so that the next one begins there.
    pub fn drawn(&mut self, hits: Hits) {
        let top = hits.table.as_ref().map(|table| table.top);
        if let (Some(listing), Some(top)) = (self.listing(), top) {
            self.lists.of_mut(listing).window.top = top;
        } else if let Some(records) = &mut self.records {
            records.window.top = top.unwrap_or(records.window.top);
            records.open = records.open.map(|open| hits.scroll.unwrap_or(open));
        }
        self.hits = hits;
    }

    /// Updates the current list. The selected row stays selected.
    pub fn relist(&mut self) {
        if let Some(Location::Configs(topic)) = self.places.last() {
            self.model.keep_configs_of(topic, self.past.is_none());
        }
        if let Some(listing) = self.listing() {
            self.lists.refresh(listing, &self.model);
        }
    }
}
