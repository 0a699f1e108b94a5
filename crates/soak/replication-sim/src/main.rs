//! `walrus-sim`: simulates clusters, from seeds alone or with a playbook.

mod cli;

use std::process::ExitCode;

use clap::Parser as _;

fn main() -> ExitCode {
    let cli::Arguments { command, worlds } = cli::Arguments::parse();
    match command {
        Some(cli::Command::Playbook(arguments)) => cli::playbook::run(&arguments),
        None => cli::worlds::run(&worlds),
    }
}
