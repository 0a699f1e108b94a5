//! Habits that no compiler holds: sizes, floors, import circles, maps, words, and documents that
//! point at what is there.
//!
//! Each rule has a short list of exceptions by name. Such a list may only shrink: an entry that is
//! no longer needed fails the test as well.

mod features;
mod floors;
mod imports;
mod last_resorts;
mod links;
mod manual;
mod packing;
mod sizes;
mod sources;
mod targets;
mod words;
