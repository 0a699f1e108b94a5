//! Kept files: files of the write-ahead log that stay as the home of their batches, so that these are
//! written once. `docs/internals/storage.md` has the rules.
//!
//! ```text
//!  kept file   | A A B B C | A B B C C | ..      groups of the log, sorted by segment
//!                └─┬─┘       │
//!  A.log       |   hole   | hole | own bytes |   A.log.extents says what the holes stand for
//! ```
//!
//! ```text
//!  keeper.rs  heat.rs  choice.rs       when files are kept, and which batches stay in them
//!  disk.rs  logs.rs  log_file.rs       a log as one file, for all other code of the store
//!  map.rs  extents.rs  records.rs      the extents of one log, and their file
//!  files.rs  read_ahead.rs             the kept files, and how they are read
//!  reclaim.rs  ledger.rs  cleaning.rs  how they are cleaned, copied out and deleted
//!  reclaiming.rs                       wakes and stops the thread for that
//! ```

mod choice;
mod cleaning;
mod disk;
mod extents;
mod files;
mod heat;
mod keeper;
mod ledger;
mod log_file;
mod logs;
mod map;
mod read_ahead;
mod reclaim;
mod reclaiming;
mod records;

pub(crate) use self::{
    choice::Choice, keeper::Keeper, logs::Logs, reclaim::Reclaimer, reclaiming::Reclaiming,
};
pub use self::{choice::KeptTopics, heat::Keeping, ledger::KeptStats};
