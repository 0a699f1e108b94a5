//! The rules and simulations of the write-ahead log and the store.
//!
//! `descriptor_rules.rs` and `wal_callers.rs` are programs of their own beside this one, because each
//! depends on state that the whole process shares.

#[cfg(test)]
mod deletion_rules;
#[cfg(test)]
mod disks_simulation;
#[cfg(test)]
mod embedded_rules;
#[cfg(test)]
mod store_disks;
#[cfg(test)]
mod store_rules;
#[cfg(test)]
mod store_simulation;
#[cfg(test)]
mod store_support;
#[cfg(test)]
mod wal_files;
#[cfg(test)]
mod wal_hostile;
#[cfg(test)]
mod wal_image;
#[cfg(test)]
mod wal_mend;
#[cfg(test)]
mod wal_model;
#[cfg(test)]
mod wal_overlap;
#[cfg(test)]
mod wal_recycling;
#[cfg(test)]
mod wal_rules;
#[cfg(test)]
mod wal_simulation;
