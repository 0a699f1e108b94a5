//! Replicas with real stores, one file for each part.

mod appends;
mod ends;
mod fences;
mod leaders;
mod repairs;
mod seal_copies;
mod states;
mod surplus;
mod world;
