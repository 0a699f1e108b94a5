//! What people type out of habit from Kafka's tools, rpk or kubectl. It works, or it gets a tip.

use clap::{Arg, ArgAction, Command};

use super::verbs;

/// Flags that mean the same as one of ours: the command (empty for any), our flag, and the others.
const SAME_FLAGS: [(&str, &str, &[&str]); 6] = [
    ("", "bootstrap", &["bootstrap-server", "broker-list", "brokers"]),
    ("", "client-config", &["command-config"]),
    ("consume", "from", &["offset"]),
    ("consume", "count", &["max-messages", "num"]),
    ("consume", "isolation", &["isolation-level"]),
    ("produce", "compression", &["compression-codec"]),
];

const ADDRESS: &str = "use --bootstrap HOST:9092 for Kafka, or --endpoint HOST:7071 for Walrus";
const LOGIN: &str = "--client-config FILE reads the TLS settings and the login of such a file";

/// The start of the command (empty for any), its unknown flags, and the tip. The first match counts.
const FLAG_TIPS: &[(&str, &[&str], &str)] = &[
    ("", &["zookeeper"], ADDRESS),
    ("", &["consumer.config", "producer.config"], LOGIN),
    ("topic alter", &["partitions"], "use walrusctl topic add-partitions TOPIC --to N"),
    ("topic alter", &["replication-factor"], "use walrusctl topic replication-factor TOPIC --to N"),
    ("topic add-partitions", &["partitions", "num"], "give the new total: --to N"),
    ("topic create", &["replicas"], "use --replication-factor N"),
    ("topic", &["add-config", "topic-config"], "use --set CONFIG=VALUE, once for each config"),
    ("topic", &["delete-config"], "use --unset CONFIG, once for each config"),
    (
        "topic",
        &["under-replicated-partitions"],
        "use walrusctl topic list --filter under-replicated!=0",
    ),
    ("topic", &["unavailable-partitions"], "use walrusctl topic list --filter leaderless!=0"),
    ("topic list", &["exclude-internal"], "leave it out: only --internal lists internal topics"),
    ("config", &["add-config"], "use walrusctl config set, or for a topic walrusctl topic alter"),
    (
        "config",
        &["entity-type", "entity-name", "topic"],
        "use --node or --group, or for a topic walrusctl topic get TOPIC --all-configs",
    ),
    ("group", &["reset-offsets"], "use walrusctl group reset GROUP --to POSITION"),
    ("group", &["all-groups"], "walrusctl group list shows the lag of all groups"),
    (
        "group get",
        &["members", "offsets", "state", "verbose"],
        "leave it out: all of that is shown",
    ),
    ("group reset", &["to-earliest"], "use --to earliest"),
    ("group reset", &["to-latest"], "use --to latest"),
    ("group reset", &["to-offset"], "use --to with the offset, like --to 1200"),
    ("group reset", &["to-datetime"], "use --to with the time, like --to 2026-01-31T08:00:00Z"),
    ("group reset", &["by-duration"], "use --to with the duration, like --to 2h"),
    ("group reset", &["shift-by"], "use --to with a sign, like --to -100 or --to +1"),
    (
        "group reset",
        &["all-topics"],
        "leave it out: without --topic, all topics of the group are reset",
    ),
    ("consume", &["property"], "--key-separator shows the keys, and --format json everything"),
    ("produce", &["property"], "--key-separator reads keys, and --header adds headers"),
    (
        "acl",
        &["allow-principal", "operation"],
        "use walrusctl acl allow USER read,write topic:NAME",
    ),
    ("acl", &["deny-principal"], "use walrusctl acl deny USER read,write topic:NAME"),
    ("", &["execute"], "--yes makes the change without a question, and --dry-run only shows it"),
];

/// The command (empty for none), unknown words after it, and the tip.
const COMMAND_TIPS: &[(&str, &[&str], &str)] = &[
    ("", &["logs", "log"], "use walrusctl node logs NODE"),
    ("", &["lag"], "use walrusctl group list"),
    ("", &["broker", "brokers"], "brokers are called nodes: walrusctl node list"),
    ("", &["consumer-group", "consumer-groups"], "use walrusctl group list"),
    ("group", &["lag", "offsets", "members"], "use walrusctl group get GROUP"),
    ("group", &["seek", "reset-offsets"], "use walrusctl group reset GROUP --to POSITION"),
    (
        "topic",
        &["config", "alter-config", "set"],
        "use walrusctl topic alter TOPIC --set CONFIG=VALUE",
    ),
    (
        "history",
        &["list", "get", "show"],
        "walrusctl timeline and walrusctl event list show the past of a cluster",
    ),
];

/// Adds the flags of other tools to the commands that have the same, without showing them in the help.
pub(super) fn add_aliases(command: Command) -> Command {
    let name = command.get_name().to_owned();
    let mut command = command.mut_args(|mut arg| {
        for (of, flag, others) in SAME_FLAGS {
            if (of.is_empty() || of == name) && arg.get_long() == Some(flag) {
                arg = arg.aliases(others);
            }
        }
        arg
    });
    if name == "consume" {
        // It needs no code, because the beginning is the default.
        let flag = Arg::new("from-beginning").long("from-beginning").action(ArgAction::SetTrue);
        command = command.arg(flag.hide(true).conflicts_with_all(["from", "queue"]));
    }
    command.mut_subcommands(add_aliases)
}

/// The tip for an unknown flag, given without its dashes, of the command at `path`.
pub(crate) fn flag_tip(path: &str, command: &Command, flag: &str) -> Option<String> {
    for (start, flags, tip) in FLAG_TIPS {
        if path.starts_with(start) && flags.contains(&flag) {
            return Some((*tip).to_owned());
        }
    }
    if let Some(verb) = command.find_subcommand(flag) {
        let words = format!("{path} {}", verb.get_name());
        return Some(format!("write it without dashes: walrusctl {}", words.trim_start()));
    }
    // Kafka's tools take the name with a flag, like --topic.
    let value_name = flag.to_uppercase();
    let names = command.get_positionals().filter_map(Arg::get_value_names).flatten();
    for name in names {
        if name.split(['[', '/']).next() == Some(&value_name) {
            return Some(format!("give the {flag} without a flag: walrusctl {path} {name}"));
        }
    }
    None
}

/// The tip for `words` that are no command below `path`.
pub(crate) fn command_tip(root: &Command, path: &str, words: &[String]) -> Option<String> {
    let (word, after) = words.split_first()?;
    for (of, known, tip) in COMMAND_TIPS {
        if *of == path && known.contains(&word.as_str()) {
            return Some((*tip).to_owned());
        }
    }
    let command = if path.is_empty() {
        noun_first(root, word, after)?
    } else if let Some(advice) = verbs::instead(path, word) {
        return Some(advice.to_owned());
    } else {
        // For example `topic consume`.
        let found = root.find_subcommand(word)?;
        if found.has_subcommands() || found.is_hide_set() {
            return None;
        }
        words.join(" ")
    };
    Some(format!("use walrusctl {command}"))
}

/// Turns `topics list` and `get topics` into `topic list`.
fn noun_first(root: &Command, word: &str, after: &[String]) -> Option<String> {
    let find_noun = |word: &str| {
        let singular = word.strip_suffix('s').unwrap_or(word);
        root.find_subcommand(word).or_else(|| root.find_subcommand(singular))
    };
    let (noun, verb, names) = match (find_noun(word), after.split_first()) {
        (Some(noun), None) => (noun, "list", after),
        (Some(noun), Some((verb, names))) => (noun, verb.as_str(), names),
        (None, Some((noun, names))) => (find_noun(noun)?, word, names),
        (None, None) => return None,
    };
    let wants_all = names.is_empty() && verbs::standard(verb) == Some("get");
    let verb = match noun.find_subcommand("list") {
        Some(list) if wants_all => list,
        Some(_) | None => noun.find_subcommand(verb)?,
    };
    let command = format!("{} {} {}", noun.get_name(), verb.get_name(), names.join(" "));
    Some(command.trim_end().to_owned())
}
