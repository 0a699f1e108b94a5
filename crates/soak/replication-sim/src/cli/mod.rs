//! The command line.

pub(crate) mod playbook;
pub(crate) mod worlds;

use clap::{Parser, Subcommand};

/// Simulates clusters with the real decisions of Walrus, one cluster for each seed
#[derive(Debug, Parser)]
#[command(name = "walrus-sim", version, args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    #[command(flatten)]
    pub(crate) worlds: worlds::Arguments,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Simulate a playbook with one seed after another until a check fails
    Playbook(playbook::Arguments),
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_consistent() {
        super::Arguments::command().debug_assert();
    }
}
