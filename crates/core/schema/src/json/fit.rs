//! What validation knows about a value that a node has not rejected.

use crate::{budget::Budget, fault::Fault};

/// A rule that cannot be checked must not reject a value, not even from below a `not` or a `oneOf`.
/// So a fault always means that the value is invalid, and a fit says whether it is certain.
#[derive(Debug)]
pub(super) struct Fit {
    pub(super) is_certain: bool,
    /// For each position, whether a keyword has or may have checked that item or property.
    /// `unevaluatedItems` and `unevaluatedProperties` apply to all others. The list is empty if the
    /// schema has neither.
    evaluated: Vec<bool>,
}

impl Fit {
    /// Keeps track of this number of `positions`.
    pub(super) fn new(positions: usize, budget: &Budget) -> Result<Self, Fault> {
        budget.spend(positions / 64)?;
        Ok(Self { is_certain: true, evaluated: vec![false; positions] })
    }

    pub(super) fn is_evaluated(&self, position: usize) -> bool {
        self.evaluated.get(position) == Some(&true)
    }

    pub(super) fn mark_evaluated(&mut self, position: usize) {
        if let Some(is_evaluated) = self.evaluated.get_mut(position) {
            *is_evaluated = true;
        }
    }

    /// Adds the fit of another node for the same value.
    pub(super) fn merge(&mut self, other: &Self) {
        self.is_certain &= other.is_certain;
        for (own, other) in self.evaluated.iter_mut().zip(&other.evaluated) {
            *own |= other;
        }
    }

    /// Adds an unknown node for the same value, which may evaluate all of it.
    pub(super) fn merge_unknown(&mut self) {
        self.is_certain = false;
        self.evaluated.fill(true);
    }
}
