//! What keys and clicks mean.

pub mod hits;
pub mod keymap;
