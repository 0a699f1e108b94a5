//! The rules of groups. Each is a table of events and responses; `play.rs` documents its syntax.

mod admin;
mod consumers;
mod cuts;
mod membership;
mod moves;
mod offsets;
mod play;
mod static_members;
mod transactions;
