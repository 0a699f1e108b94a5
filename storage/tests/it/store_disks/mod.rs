//! The store and its disk: direct writes, failing operations, damage.

mod direct;
mod ends;
mod failing;
mod failures;
mod healing;
mod kept_migration;
mod lagging;
mod lost_files;
mod page_cache;
mod quarantine;
