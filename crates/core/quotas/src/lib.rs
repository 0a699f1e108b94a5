//! Client quotas: who may use how much, and how long a client waits when it has used more.
//!
//! [`Quotas`] is part of the metadata, the same on every node. [`Meters`] measures on one node, so a
//! client of three nodes gets three times its rate, as in Kafka. There are no clocks here: the time is
//! an argument.

#![warn(clippy::wildcard_enum_match_arm)]

pub mod cpu;
pub mod memory;
mod meters;
mod table;

pub use meters::{METERS_MAX, Meters};
pub use table::{
    Applied, Client, ENTITIES_MAX, Entity, Kind, NAME_BYTES_MAX, Name, QuotaRefusal, Quotas, Rate,
    SetQuotas,
};
