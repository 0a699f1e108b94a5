//! Moves the selection and scrolls.

use super::{App, Effect, Place};

/// Height of everything around the rows of a list: box, titles, header and footer.
const AROUND: usize = 5;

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
        } else if let Place::Records(_) = self.place() {
            return self.step_records(step);
        } else {
            self.link = step.leads_to(self.link, self.links().saturating_sub(1));
        }
        Vec::new()
    }

    /// Scrolls so that the selected row is visible in a terminal of this size.
    pub fn fit(&mut self, columns: u16, rows: u16) {
        let columns = usize::from(columns);
        let rows = usize::from(rows);
        if let Some(listing) = self.listing() {
            let listed = self.lists.of_mut(listing);
            let seen = rows.saturating_sub(AROUND);
            listed.window = listed.window.fitted(listed.rows.len(), seen);
        } else if let Some(records) = &mut self.records {
            records.fit((columns, rows), self.format);
        }
    }

    /// Updates the current list. The selected row stays selected.
    pub(super) fn relist(&mut self) {
        if let Some(listing) = self.listing() {
            self.lists.refresh(listing, &self.model);
        }
    }
}
