//! Replies and records, compared with those of kafka-protocol, and the table of served APIs.
//!
//! `guard` is a program of its own beside this one, because it replaces the global allocator.

#[cfg(test)]
mod fetch_reply;
#[cfg(test)]
mod page;
#[cfg(test)]
mod records;
