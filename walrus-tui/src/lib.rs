//! `walrus-tui`: a live console of a Walrus cluster.
//!
//! [`source`] delivers data, [`model`] keeps it, [`app`] reacts to keys and [`ui`] draws; these do
//! no terminal I/O. [`runtime`] connects them to the terminal. Read next: `app/mod.rs`.

pub mod app;
pub mod args;
pub mod format;
pub mod input;
pub mod model;
pub mod once;
pub mod runtime;
pub mod screen;
pub mod source;
pub mod startup;
pub mod theme;
pub mod ui;
