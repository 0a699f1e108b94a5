//! Which ports each command needs, and so whether it works on a Kafka cluster.

use super::{Acl, Cluster, Command, Group, Link, Node, Quarantine, Quota, Schema, Topic};

/// The commands that work on Kafka, by name, for callers that have no parsed command. A test keeps
/// this list equal to [`Command::reach`].
const ON_KAFKA: [(&str, &[&str]); 15] = [
    ("acl", &["list", "get"]),
    ("cluster", &["health", "status"]),
    ("consume", &[]),
    ("export", &[]),
    ("group", &["list", "get", "reset", "copy", "delete", "delete-offsets"]),
    ("health", &[]),
    ("impact", &[]),
    ("link", &["assess"]),
    ("node", &["list", "get"]),
    ("produce", &[]),
    ("quota", &["list", "get"]),
    ("schema", &["list", "get", "diff", "check", "register", "config", "delete"]),
    ("status", &[]),
    (
        "topic",
        &[
            "list",
            "get",
            "keys",
            "create",
            "alter",
            "edit",
            "add-partitions",
            "delete-records",
            "empty",
            "delete",
        ],
    ),
    ("why", &[]),
];

/// What a command needs of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The client ports are enough. The command has `--bootstrap` for a Walrus cluster too.
    ClientPort,
    /// It asks the admin port of a Walrus cluster, and Kafka's requests can replace that.
    EitherPort,
    /// It needs the admin port, and `--bootstrap` names the client ports of the same cluster.
    BothPorts,
    AdminPort,
}

impl Command {
    /// Whether it works on a cluster that is asked only with Kafka's protocol.
    pub const fn works_on_kafka(&self) -> bool {
        matches!(self.reach(), Reach::ClientPort | Reach::EitherPort)
    }

    pub(crate) const fn reach(&self) -> Reach {
        match self {
            Self::Topic {
                verb: Topic::ReplicationFactor { .. } | Topic::Undelete { .. } | Topic::Fork { .. },
            }
            | Self::Group { verb: Group::Release { .. } }
            | Self::Schema { verb: Schema::Import(_) } => Reach::AdminPort,
            Self::Topic { verb: Topic::Delete { purge: true, .. } }
            | Self::Group { verb: Group::Resend { .. } }
            | Self::Quarantine { verb: Quarantine::Recover(_) }
            | Self::Follow(_) => Reach::BothPorts,
            Self::Group { verb: Group::List | Group::Get { .. } }
            | Self::Cluster { verb: Cluster::Health(_) | Cluster::Status }
            | Self::Node { verb: Node::List { .. } | Node::Get { .. } }
            | Self::Acl { verb: Acl::List { .. } | Acl::Get { .. } }
            | Self::Quota { verb: None | Some(Quota::List | Quota::Get { .. }) }
            | Self::Link { verb: Link::Assess(_) }
            | Self::Schema { .. }
            | Self::Health(_)
            | Self::Status
            | Self::Why(_)
            | Self::Impact(_) => Reach::EitherPort,
            Self::Topic { .. }
            | Self::Group { .. }
            | Self::Produce(_)
            | Self::Consume(_)
            | Self::Export(_) => Reach::ClientPort,
            _ => Reach::AdminPort,
        }
    }
}

/// Whether the command with this name, like `topic create`, works on Kafka.
pub(crate) fn name_works_on_kafka(name: &str) -> bool {
    let (noun, verb) = name.split_once(' ').unwrap_or((name, ""));
    let verbs = ON_KAFKA.iter().find(|(known, _)| *known == noun).map(|(_, verbs)| *verbs);
    verbs.is_some_and(|verbs| verbs.is_empty() || verbs.contains(&verb))
}

/// Whether this first word of a command begins any that works on Kafka.
pub(crate) fn noun_works_on_kafka(noun: &str) -> bool {
    ON_KAFKA.iter().any(|(known, _)| *known == noun)
}

/// A line for each noun that works on Kafka, with its verbs that do.
pub(crate) fn on_kafka_text() -> String {
    let mut text = String::new();
    for (noun, verbs) in ON_KAFKA {
        // These two are old spellings.
        if noun == "health" || noun == "status" {
            continue;
        }
        text += format!("  {noun:<9}{}", verbs.join(" ")).trim_end();
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser as _};

    use super::*;
    use crate::cli::Args;

    /// The first example in the help of a command that can be split at its blanks.
    fn example(command: &clap::Command) -> Option<Command> {
        let help = command.get_after_help()?.to_string();
        let lines = help.lines().map(str::trim).filter(|line| line.starts_with("walrusctl "));
        let lines = lines.filter_map(|line| line.split(['>', '|']).next()).map(str::trim);
        let mut parsed = lines.filter_map(|line| Args::try_parse_from(line.split(' ')).ok());
        parsed.next().map(|args| args.command)
    }

    #[test]
    fn the_names_that_work_on_kafka_are_those_of_the_commands_that_do() {
        let root = Args::command();
        let mut working = 0;
        for noun in root.get_subcommands() {
            let mut commands = Vec::new();
            for verb in noun.get_subcommands() {
                commands.push((format!("{} {}", noun.get_name(), verb.get_name()), verb));
            }
            if commands.is_empty() {
                commands.push((noun.get_name().to_owned(), noun));
            }
            for (name, command) in commands {
                let works = example(command).is_some_and(|parsed| parsed.works_on_kafka());
                assert_eq!(name_works_on_kafka(&name), works, "{name}");
                working += usize::from(works);
            }
        }
        assert_eq!(working, ON_KAFKA.iter().map(|(_, verbs)| verbs.len().max(1)).sum::<usize>());
    }
}
