//! The help: one screen for the program, and topics for everything else.

mod texts;

use clap::{Arg, Command, CommandFactory as _};

use crate::{
    cli::{Args, on_kafka_text, verb_rows},
    listing::{Flush, table},
};

/// The commands of every day, each with a line that fits a narrow terminal.
const DAILY: [(&str, &str); 8] = [
    ("topic", "List, show, create, alter and delete topics"),
    ("produce", "Write records to a topic"),
    ("consume", "Show, search and follow the records of a topic"),
    ("group", "Show the lag of consumer groups, and reset their offsets"),
    ("schema", "List, check and register schemas"),
    ("cluster", "Check the health of the cluster, restart and upgrade it"),
    ("why", "Explain what is wrong, since when, and what to do"),
    ("undo", "Take back a change"),
];

/// All other commands.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Investigate", &["client", "timeline", "follow", "trace", "event", "txn", "bundle"]),
    ("Configure", &["config", "quota", "export", "diff", "apply"]),
    ("Operate", &["node", "disk", "impact", "op", "link", "bucket", "raft"]),
    ("Secure", &["login", "logout", "whoami", "user", "acl", "token", "tls"]),
    ("Storage", &["segment", "rollover", "gc", "quarantine"]),
    ("Tools", &["context", "shell", "completions", "man", "version", "playbook", "history"]),
];

/// A name, and the function that makes its text.
pub type Topic = (&'static str, fn() -> String);

/// What can follow `walrusctl help` besides a command.
pub const TOPICS: [Topic; 8] = [
    ("commands", commands),
    ("options", options),
    ("verbs", verbs),
    ("lists", || texts::LISTS.to_owned()),
    ("kafka", kafka),
    ("examples", || texts::EXAMPLES.to_owned()),
    ("environment", || texts::ENVIRONMENT.to_owned()),
    ("exit-statuses", || texts::EXIT_STATUSES.to_owned()),
];

/// The text of a topic.
pub(crate) fn topic(name: &str) -> Option<String> {
    let (_, text) = TOPICS.iter().find(|(topic, _)| *topic == name)?;
    Some(format!("{}\n", text().trim_end()))
}

/// The command line for the man page, which has room for everything.
pub fn complete() -> Command {
    let topics = [texts::EXAMPLES, texts::LISTS, texts::ENVIRONMENT, texts::EXIT_STATUSES];
    Args::command().after_help(topics.join("\n\n"))
}

/// The command line with the short help. The global options are only named.
pub(crate) fn short() -> Command {
    let root = Args::command();
    let globals = root.get_arguments().filter(|arg| arg.is_global_set()).filter_map(Arg::get_long);
    let globals: Vec<String> = globals.map(|name| format!("--{name}")).collect();
    let footer = format!("Global options (see walrusctl help options):\n  {}", globals.join(" "));
    root.mut_args(|arg| arg.hide(true))
        .mut_subcommands(|command| with_footer(command, &footer))
        .override_help(overview(&globals))
        .override_usage("walrusctl [OPTIONS] <COMMAND>")
}

fn with_footer(command: Command, footer: &str) -> Command {
    let text = match command.get_after_help() {
        Some(examples) => format!("{examples}\n\n{footer}"),
        None => footer.to_owned(),
    };
    command.after_help(text).mut_subcommands(|below| with_footer(below, footer))
}

fn overview(globals: &[String]) -> String {
    let mut text =
        "Operate a Walrus cluster: walrusctl COMMAND [VERB] [NAME] [OPTIONS]\n\n".to_owned();
    for (name, about) in DAILY {
        text += &format!("  {name:<11}{about}\n");
    }
    text.push('\n');
    for (title, names) in GROUPS {
        text += &format!("{:<13}{}\n", format!("{title}:"), names.join("  "));
    }
    // They do not fit one line.
    let (first, rest) = globals.split_at(globals.len() / 2);
    let first = first.join(" ");
    let rest = rest.join(" ");
    let topics = TOPICS.map(|(name, _)| name).join("  ");
    text + &format!(
        "
Verbs:       list  get  create  alter  delete; changes: --dry-run --yes --reason
Options:     {first}
             {rest} --version
More:        walrusctl COMMAND --help, or walrusctl help with one of
  {topics}"
    )
}

/// Every command with its description, in the groups of the overview.
fn commands() -> String {
    let root = Args::command();
    let daily = DAILY.map(|(name, _)| name);
    let mut text = String::new();
    for (title, names) in [("Daily work", daily.as_slice())].into_iter().chain(GROUPS) {
        let of_group = names.iter().filter_map(|name| root.find_subcommand(name)).enumerate();
        let of_group = of_group.map(|(at, command)| command.clone().display_order(at));
        let mut page = page("{subcommands}").subcommands(of_group);
        text += &format!("{title}:\n{}\n", page.render_help());
    }
    text
}

fn options() -> String {
    let root = Args::command();
    let about = root.get_long_about().map(ToString::to_string).unwrap_or_default();
    let (_, about) = about.split_once("\n\n").unwrap_or_default();
    let page = page("{all-args}{after-help}").args(root.get_arguments().cloned());
    page.after_help(about.to_owned()).render_long_help().to_string()
}

/// A command that exists only so that clap formats a part of a help.
fn page(template: &'static str) -> Command {
    let page = Command::new("walrusctl").disable_help_flag(true).disable_help_subcommand(true);
    page.max_term_width(100).help_template(template)
}

fn kafka() -> String {
    format!("{}\n\n{}\n{}", texts::KAFKA, texts::ON_KAFKA, on_kafka_text())
}

fn verbs() -> String {
    let head = ["OBJECT", "LIST", "GET", "CREATE", "ALTER", "DELETE"];
    format!(
        "All objects have the same verbs. Where a more exact word exists, both work.\n\n{}",
        table(&head.map(|title| (title, Flush::Left)), &verb_rows())
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_fits_one_screen() {
        for help in [short().render_help(), short().render_long_help()] {
            let help = help.to_string();
            assert!(help.lines().count() < 24, "{help}");
            assert!(help.lines().all(|line| line.len() <= 80), "{help}");
        }
    }

    #[test]
    fn the_help_names_each_command_once_and_no_old_spelling() {
        let mut named: Vec<&str> = DAILY.map(|(name, _)| name).into();
        named.extend(GROUPS.iter().flat_map(|(_, names)| *names));
        named.sort_unstable();
        let root = Args::command();
        let shown = root.get_subcommands().filter(|command| !command.is_hide_set());
        let mut shown: Vec<&str> = shown.map(Command::get_name).collect();
        shown.sort_unstable();
        assert_eq!(named, shown);
    }

    #[test]
    fn no_topic_hides_the_help_of_a_command() {
        let root = Args::command();
        assert!(TOPICS.iter().all(|(name, _)| root.find_subcommand(name).is_none()));
    }
}
