//! Draws the console: functions from the state to the cells of a frame, without I/O.

pub mod chain;
mod dialog;
mod footer;
pub mod frame;
mod heat;
mod overlay;
pub mod paint;
pub mod screens;
pub mod scrubber;
pub mod spark;
pub mod table;
mod terms;

pub use crate::{
    format::{payload, text},
    input::{hits, keymap},
    theme,
};
