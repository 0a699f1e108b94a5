//! `walrusctl completions`, and the hidden command that the shells call at each Tab.

use std::ffi::OsString;

use clap::{Args, ValueEnum};

/// A shell that completes command lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Shells {
    /// GNU Bash
    Bash,
    /// Z shell
    Zsh,
    /// Fish
    Fish,
}

/// `walrusctl __complete`.
#[derive(Debug, Args)]
pub struct Complete {
    /// The shell that calls this.
    pub shell: Shells,
    /// The words up to the cursor. Bash gives the line up to the cursor, and the part of its last
    /// word that it will replace.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub words: Vec<OsString>,
}
