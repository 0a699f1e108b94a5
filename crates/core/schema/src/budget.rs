//! Limits the steps and the depth of a walk. Types that refer to each other can make both far larger
//! than their text.

use std::{
    cell::{Cell, OnceCell},
    collections::BTreeSet,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
};

use crate::fault::{Fault, require};

pub(crate) const DEPTH_MAX: usize = 100;
const STEPS_MAX: usize = 2_000_000;
const PAYLOAD_BYTES_MAX: usize = 4 << 20;
const PAYLOAD_STEPS_MIN: usize = 2_000;
const STEPS_PER_BYTE: usize = 64;
/// Bytes that are copied, or entries that are compared, for one step.
const SCANNED_PER_STEP: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Budget {
    steps_max: usize,
    steps: Cell<usize>,
    depth: Cell<usize>,
    /// Final, also if the walk takes it for the failure of one alternative.
    ended: OnceCell<Fault>,
}

/// One level of depth, until it is dropped.
pub(crate) struct Level<'a>(&'a Budget);

impl Drop for Level<'_> {
    fn drop(&mut self) {
        self.0.depth.update(|depth| depth - 1);
    }
}

impl Budget {
    pub(crate) fn for_schema<T>(walk: impl FnOnce(&Self) -> Result<T, Fault>) -> Result<T, Fault> {
        Self::run(STEPS_MAX, walk)
    }

    pub(crate) fn for_payload<T>(
        payload: &[u8],
        walk: impl FnOnce(&Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        require!(
            payload.len() <= PAYLOAD_BYTES_MAX,
            "it exceeds the limit of {PAYLOAD_BYTES_MAX} bytes"
        );
        Self::run(STEPS_MAX.min(PAYLOAD_STEPS_MIN + payload.len() * STEPS_PER_BYTE), walk)
    }

    fn run<T>(steps_max: usize, walk: impl FnOnce(&Self) -> Result<T, Fault>) -> Result<T, Fault> {
        let budget = Self { steps_max, ..Self::default() };
        // The Protobuf library trusts descriptors. `parse.rs` refuses those that are known to make it panic.
        let result = catch_unwind(AssertUnwindSafe(|| walk(&budget))).unwrap_or_else(|panic| {
            if cfg!(debug_assertions) {
                resume_unwind(panic)
            }
            Err(Fault::new("it cannot be processed; please report it"))
        });
        budget.ended.into_inner().map_or(result, Err)
    }

    /// Ends the walk without a verdict.
    pub(crate) fn end(&self, why: impl std::fmt::Display) -> Fault {
        self.ended.get_or_init(|| Fault::new(why)).clone()
    }

    pub(crate) fn spend(&self, steps: usize) -> Result<(), Fault> {
        self.steps.update(|spent| spent.saturating_add(steps));
        if self.steps.get() > self.steps_max || self.ended.get().is_some() {
            return Err(self.end(format_args!("it exceeds the limit of {} steps", self.steps_max)));
        }
        Ok(())
    }

    pub(crate) fn scan(&self, length: usize) -> Result<(), Fault> {
        self.spend(length.div_ceil(SCANNED_PER_STEP))
    }

    pub(crate) fn enter(&self) -> Result<Level<'_>, Fault> {
        self.spend(1)?;
        if self.depth.get() == DEPTH_MAX {
            return Err(self.end(format_args!("it exceeds the limit of {DEPTH_MAX} nested levels")));
        }
        self.depth.update(|depth| depth + 1);
        Ok(Level(self))
    }
}

/// Pairs of types that count as compatible while they are compared, so that recursive types end.
#[derive(Debug, Default)]
pub(crate) struct Assumed {
    all: BTreeSet<(usize, usize)>,
    order: Vec<(usize, usize)>,
}

impl Assumed {
    /// A mark for [`Self::revoke`]; `None` if the pair is assumed already.
    pub(crate) fn add(&mut self, pair: (usize, usize)) -> Option<usize> {
        self.all.insert(pair).then(|| {
            self.order.push(pair);
            self.order.len() - 1
        })
    }

    /// Forgets a pair that has failed, and all that may have relied on it.
    pub(crate) fn revoke(&mut self, mark: usize) {
        for pair in self.order.drain(mark..) {
            self.all.remove(&pair);
        }
    }
}
