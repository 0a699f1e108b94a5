//! The store and its disk: direct writes, failing operations, damage.

mod direct;
mod ends;
mod failing;
mod failures;
mod healing;
mod kept;
mod lagging;
mod page_cache;
mod quarantine;
