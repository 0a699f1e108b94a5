//! `walrus-tui`: a live console of a Walrus cluster, in a terminal or in a browser.
//!
//! [`source`] delivers data, [`model`] keeps it, and [`app`] reacts to keys. [`screens`] describes
//! each screen as a [`view`], which [`ui`] draws for a terminal. These do no I/O. [`runtime`]
//! connects them to the terminal, and [`web`] serves the same views as HTML. Read next: `app/mod.rs`.

pub mod app;
pub mod args;
pub mod draft;
pub mod form;
pub mod format;
pub mod input;
pub mod model;
pub mod once;
pub mod place;
pub mod public_url;
pub mod runtime;
pub mod screen;
pub mod screens;
pub mod source;
pub mod startup;
pub mod theme;
pub mod ui;
pub mod view;
pub mod web;
pub mod window;
mod words;

use walrus_deps as _;
