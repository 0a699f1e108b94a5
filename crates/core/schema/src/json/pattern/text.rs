//! The text in which a pattern is searched, and the payment for the search. Positions count bytes.

use super::sets::{Property, Set, cases};
use crate::{
    budget::{Budget, SCANNED_PER_STEP},
    fault::Fault,
};

/// A look-behind reads backward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Forward,
    Backward,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Exact,
    Ignored,
}

/// A condition for a position.
#[derive(Debug, Clone, Copy)]
pub(super) enum Anchor {
    Start,
    End,
    LineStart,
    LineEnd,
    WordEdge,
    NoWordEdge,
}

/// A character, and the position after reading it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Read {
    pub(super) character: char,
    pub(super) position: usize,
}

pub(super) struct Text<'a> {
    text: &'a str,
    pub(super) budget: &'a Budget,
    /// The work that does not yet amount to a step of the budget.
    unpaid: usize,
}

impl<'a> Text<'a> {
    pub(super) fn new(text: &'a str, budget: &'a Budget) -> Self {
        Self { text, budget, unpaid: 0 }
    }

    /// Pays for work that takes about as long as this number of `instructions`.
    pub(super) fn pay(&mut self, instructions: usize) -> Result<(), Fault> {
        self.unpaid += instructions;
        if self.unpaid >= SCANNED_PER_STEP {
            self.budget.spend(self.unpaid / SCANNED_PER_STEP)?;
            self.unpaid %= SCANNED_PER_STEP;
        }
        Ok(())
    }

    pub(super) fn read(&self, position: usize, direction: Direction) -> Option<Read> {
        match direction {
            Direction::Forward => {
                let character = self.text.get(position..)?.chars().next()?;
                Some(Read { character, position: position + character.len_utf8() })
            }
            Direction::Backward => {
                let character = self.text.get(..position)?.chars().next_back()?;
                Some(Read { character, position: position - character.len_utf8() })
            }
        }
    }

    /// Whether `set` has `character`. The instruction itself has paid for one search.
    pub(super) fn is_in(&mut self, character: char, set: &Set) -> Result<bool, Fault> {
        self.pay(set.cost().saturating_sub(1))?;
        Ok(set.contains(character))
    }

    pub(super) fn is_at(&self, position: usize, anchor: Anchor) -> bool {
        let has = |direction, property: Property| {
            self.read(position, direction).is_some_and(|read| property.holds(read.character))
        };
        let is_word_edge =
            || has(Direction::Backward, Property::Word) != has(Direction::Forward, Property::Word);
        let is_end = position == self.text.len();
        match anchor {
            Anchor::Start => position == 0,
            Anchor::End => is_end,
            Anchor::LineStart => position == 0 || has(Direction::Backward, Property::LineEnd),
            Anchor::LineEnd => is_end || has(Direction::Forward, Property::LineEnd),
            Anchor::WordEdge => is_word_edge(),
            Anchor::NoWordEdge => !is_word_edge(),
        }
    }

    pub(super) fn between(&self, start: usize, end: usize) -> &'a str {
        self.text.get(start..end).unwrap_or_default()
    }

    /// The position after reading `expected`, if the text has it at `position`.
    pub(super) fn read_again(
        &mut self,
        expected: &str,
        mut position: usize,
        direction: Direction,
        case: Case,
    ) -> Result<Option<usize>, Fault> {
        let mut characters = expected.chars();
        loop {
            self.pay(1)?;
            let wanted = match direction {
                Direction::Forward => characters.next(),
                Direction::Backward => characters.next_back(),
            };
            let Some(wanted) = wanted else { return Ok(Some(position)) };
            let Some(found) = self.read(position, direction) else { return Ok(None) };
            let is_equal = found.character == wanted
                || (case == Case::Ignored && cases(found.character).any(|other| other == wanted));
            if !is_equal {
                return Ok(None);
            }
            position = found.position;
        }
    }
}
