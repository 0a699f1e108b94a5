//! The REST API on the real metadata.

mod api;
mod contexts;
mod known;
mod world;
