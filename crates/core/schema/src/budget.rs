//! Limits the steps and the depth of a walk over a schema or a payload. Types that refer to each
//! other can make both far larger than their text.

use std::{
    cell::{Cell, OnceCell},
    collections::BTreeSet,
    fmt::Display,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
};

use crate::fault::{Fault, require};

/// The levels of recursion in any walk.
const DEPTH_MAX: usize = 100;
/// The steps of any walk. A comparison gets one more for each byte of its schemas.
const STEPS_MAX: usize = 2_000_000;
const PAYLOAD_BYTES_MAX: usize = 4 << 20;
/// The size of a record as JSON.
pub(crate) const JSON_BYTES_MAX: usize = 64 << 20;
/// The steps that an empty payload gets.
const PAYLOAD_STEPS_MIN: usize = 2_000;
/// The steps that each byte of a payload adds, so that a small record cannot cause much work.
const STEPS_PER_BYTE: usize = 64;
/// A schema takes at least this many bytes for each step that it needs to check one value.
const SCHEMA_BYTES_PER_STEP: usize = 4;
/// The steps that a large schema can add to [`STEPS_PER_BYTE`].
const SCHEMA_STEPS_PER_BYTE_MAX: usize = 1_024;
/// One step pays for copying this many bytes, or for comparing this many entries.
pub(crate) const SCANNED_PER_STEP: usize = 16;

/// What one walk may still do.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    steps_max: usize,
    steps: Cell<usize>,
    depth: Cell<usize>,
    /// Why the walk was aborted. It replaces the result of the walk, which may have mistaken it for
    /// the failure of one alternative, or below `not` even for a success.
    aborted: OnceCell<Fault>,
}

/// Holds one level of depth until it is dropped.
pub(crate) struct DepthGuard<'a> {
    budget: &'a Budget,
}

impl Drop for DepthGuard<'_> {
    fn drop(&mut self) {
        self.budget.depth.update(|depth| depth - 1);
    }
}

impl Budget {
    /// Runs a walk with [`STEPS_MAX`] steps.
    pub(crate) fn for_schema<T>(walk: impl FnOnce(&Self) -> Result<T, Fault>) -> Result<T, Fault> {
        Self::run(STEPS_MAX, walk)
    }

    /// Runs the comparison of two schemas that have `schema_bytes` together.
    pub(crate) fn for_comparison(
        schema_bytes: usize,
        walk: impl FnOnce(&Self) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        Self::run(STEPS_MAX + schema_bytes, walk)
    }

    /// Runs a walk with a budget that grows with the sizes of `payload` and of its schema.
    ///
    /// Even the smallest payload may need one pass over the whole schema, to find its alternative.
    /// Each further value in it may need another pass. Those passes are limited for each byte, so
    /// that the work stays in proportion to what a client sends.
    pub(crate) fn for_payload<T>(
        payload: &[u8],
        schema_bytes: usize,
        walk: impl FnOnce(&Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        require!(
            payload.len() <= PAYLOAD_BYTES_MAX,
            "it exceeds the limit of {PAYLOAD_BYTES_MAX} bytes"
        );
        let schema_pass = schema_bytes / SCHEMA_BYTES_PER_STEP;
        let steps_per_byte = STEPS_PER_BYTE + schema_pass.min(SCHEMA_STEPS_PER_BYTE_MAX);
        let steps = PAYLOAD_STEPS_MIN + schema_pass + payload.len() * steps_per_byte;
        Self::run(steps.min(STEPS_MAX), walk)
    }

    /// Runs another walk with as many steps as this one has in all. Its abort does not end this one.
    pub(crate) fn run_beside<T>(
        &self,
        walk: impl FnOnce(&Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        Self::run(self.steps_max, walk)
    }

    fn run<T>(steps_max: usize, walk: impl FnOnce(&Self) -> Result<T, Fault>) -> Result<T, Fault> {
        let budget = Self { steps_max, ..Self::default() };
        // The Protobuf library trusts its descriptors. `protobuf/parse.rs` rejects those that are
        // known to make it panic, and an unknown one must not stop a node. Tests do see the panic.
        let result = match catch_unwind(AssertUnwindSafe(|| walk(&budget))) {
            Ok(result) => result,
            Err(panic) if cfg!(debug_assertions) => resume_unwind(panic),
            Err(_) => Err(Fault::new("it cannot be processed; please report it")),
        };
        match budget.aborted.into_inner() {
            Some(fault) => Err(fault),
            None => result,
        }
    }

    /// Ends the walk without a verdict. Returns the reason of the first abort.
    pub(crate) fn abort(&self, why: impl Display) -> Fault {
        self.aborted.get_or_init(|| Fault::undecided(why)).clone()
    }

    /// Pays for `steps`. After an abort this always fails, so that the walk ends soon.
    pub(crate) fn spend(&self, steps: usize) -> Result<(), Fault> {
        self.steps.update(|spent| spent.saturating_add(steps));
        if self.steps.get() > self.steps_max || self.aborted.get().is_some() {
            return Err(
                self.abort(format_args!("it exceeds the limit of {} steps", self.steps_max))
            );
        }
        Ok(())
    }

    /// Pays for one pass over `length` bytes or entries.
    pub(crate) fn scan(&self, length: usize) -> Result<(), Fault> {
        self.spend(length.div_ceil(SCANNED_PER_STEP))
    }

    /// Pays for one step and one level of recursion.
    pub(crate) fn enter(&self) -> Result<DepthGuard<'_>, Fault> {
        self.spend(1)?;
        if self.depth.get() == DEPTH_MAX {
            return Err(
                self.abort(format_args!("it exceeds the limit of {DEPTH_MAX} nested levels"))
            );
        }
        self.depth.update(|depth| depth + 1);
        Ok(DepthGuard { budget: self })
    }
}

/// A type of the reader and a type of the writer, each by a number that identifies it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypePair {
    pub(crate) reader: usize,
    pub(crate) writer: usize,
}

/// The pairs of types that count as compatible. A pair counts as soon as its comparison begins, so
/// that the comparison of recursive types ends.
#[derive(Debug, Default)]
pub(crate) struct Assumptions {
    pairs: BTreeSet<TypePair>,
    /// The same pairs, the oldest first.
    history: Vec<TypePair>,
}

impl Assumptions {
    /// Assumes that `pair` is compatible, and returns a mark for [`Self::revoke`]. Returns `None`
    /// if the pair is assumed already, and so needs no comparison.
    pub(crate) fn assume(&mut self, pair: TypePair) -> Option<usize> {
        if !self.pairs.insert(pair) {
            return None;
        }
        let mark = self.history.len();
        self.history.push(pair);
        Some(mark)
    }

    /// Forgets a pair that has failed, and all later ones, because they may have relied on it.
    pub(crate) fn revoke(&mut self, mark: usize) {
        for pair in self.history.drain(mark..) {
            self.pairs.remove(&pair);
        }
    }
}
