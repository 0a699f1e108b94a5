//! Lists the actions with their fields, from the definition of the command line.

use std::{any::TypeId, collections::BTreeMap, path::PathBuf, sync::LazyLock};

use clap::{
    Arg, ArgAction, Command, CommandFactory as _, builder::ValueParser, parser::ValueSource,
};

use crate::{
    cli::{Action, Args, InForm, name_works_on_kafka},
    cmd::completions::{names::Kind as Names, values::Words},
};

/// The command line. It takes milliseconds to build, and the finder needs it at each key.
pub(super) static COMMAND_LINE: LazyLock<Command> = LazyLock::new(|| {
    let mut command = Args::command();
    command.build();
    command
});

static ACTIONS: LazyLock<Vec<Described>> = LazyLock::new(|| {
    let mut found = Vec::new();
    collect(&COMMAND_LINE, &[], &mut found);
    found
});

/// What was entered into the fields, by their ids. A switch that is on has one value.
pub type Values = BTreeMap<String, Vec<String>>;

/// An action with its fields.
#[derive(Debug)]
pub struct Described {
    /// Its words on the command line, like `topic create`.
    pub name: String,
    /// The first line of its help.
    pub about: String,
    /// The rest of its help, as far as it applies to a form.
    pub explanation: String,
    pub action: Action,
    pub fields: Vec<Field>,
    pub(super) command: &'static Command,
}

impl PartialEq for Described {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Described {}

/// An argument, as a form shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    pub id: String,
    /// The beginning of its help.
    pub label: String,
    /// The rest of its help.
    pub hint: String,
    /// What applies if it is left empty.
    pub default: Option<String>,
    /// Its flag without the dashes; `None` for a positional argument.
    pub flag: Option<String>,
    /// What the help calls its value, like `TOPIC`.
    pub value_name: String,
    pub kind: FieldKind,
    /// The objects of the cluster that it names.
    pub names: Option<Names>,
    /// Its usual values.
    pub words: Option<Words>,
    pub is_required: bool,
    pub is_repeated: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldKind {
    Switch,
    Choice(Vec<String>),
    Line,
    /// `NAME=VALUE`.
    Pair,
    /// Several lines.
    Text,
    Password,
}

/// All actions, also those that only a shell can run.
pub fn all() -> &'static [Described] {
    &ACTIONS
}

/// The action with which the words begin, in any of its spellings, and the words after its name.
pub fn find(words: &[String]) -> Option<(&'static Described, &[String])> {
    let mut command: &Command = &COMMAND_LINE;
    for (at, word) in words.iter().enumerate() {
        command = command.find_subcommand(word)?;
        if let Some(found) = all().iter().find(|found| std::ptr::eq(found.command, command)) {
            return Some((found, &words[at + 1..]));
        }
    }
    None
}

fn collect(command: &'static Command, path: &[&str], found: &mut Vec<Described>) {
    for below in command.get_subcommands().filter(|below| below.get_name() != "help") {
        let path = [path, &[below.get_name()]].concat();
        let Some(action) = below.get::<Action>() else {
            collect(below, &path, found);
            continue;
        };
        let about = below.get_about().map(ToString::to_string).unwrap_or_default();
        let long = below.get_long_about().map(ToString::to_string).unwrap_or_default();
        // A form has no standard input, which the help of such a command is about.
        let explanation =
            if action.needs_one_of.is_empty() { for_forms(&long) } else { String::new() };
        let mut fields: Vec<Field> =
            below.get_arguments().filter_map(|arg| field(path[0], arg)).collect();
        // The reason is the same in all forms, and the least important.
        fields.sort_by_key(|field| field.id == "reason");
        let name = path.join(" ");
        found.push(Described { name, about, explanation, action: *action, fields, command: below });
    }
}

/// The sentences after the first line of a help, without those about flags and exit statuses.
fn for_forms(help: &str) -> String {
    let rest = help.split_once("\n\n").map_or("", |(_, rest)| rest);
    let applies = |sentence: &&str| !sentence.contains("--") && !sentence.contains("status");
    rest.split_inclusive(". ").filter(applies).collect()
}

/// How a console treats an argument that is no plain field.
pub(super) fn in_form(arg: &Arg) -> Option<InForm> {
    if let Some(declared) = arg.get::<InForm>() {
        return Some(*declared);
    }
    // The global flags choose another cluster or login, or a format that a console does not show.
    if is_path(arg) || arg.is_global_set() {
        return Some(InForm::Never);
    }
    if matches!(arg.get_action(), ArgAction::Help | ArgAction::HelpShort | ArgAction::HelpLong) {
        return Some(InForm::Hidden);
    }
    None
}

pub(super) fn is_path(arg: &Arg) -> bool {
    arg.get_value_parser().type_id() == TypeId::of::<PathBuf>()
}

fn field(noun: &str, arg: &Arg) -> Option<Field> {
    let value_name = arg.get_value_names().and_then(<[_]>::first).map(ToString::to_string);
    let value_name = value_name.unwrap_or_default();
    let choices = arg.get_possible_values();
    let kind = match in_form(arg) {
        Some(InForm::Hidden | InForm::Never) => return None,
        Some(InForm::Text) => FieldKind::Text,
        Some(InForm::Password) => FieldKind::Password,
        None if !arg.get_action().takes_values() => FieldKind::Switch,
        None if !choices.is_empty() => {
            FieldKind::Choice(choices.iter().map(|choice| choice.get_name().to_owned()).collect())
        }
        None if value_name.contains('=') => FieldKind::Pair,
        None => FieldKind::Line,
    };
    let help = match kind {
        FieldKind::Password => "Password [default: one is made and shown once]".to_owned(),
        _ => arg.get_help().map(ToString::to_string).unwrap_or_default(),
    };
    let (help, stated) = help.split_once(" [default: ").unwrap_or((&help, ""));
    let default = match arg.get_default_values().first() {
        _ if kind == FieldKind::Switch => None,
        Some(value) => Some(value.to_string_lossy().into_owned()),
        None => stated.strip_suffix(']').map(str::to_owned),
    };
    let (label, hint) = label_and_hint(&help.replace('`', ""));
    Some(Field {
        id: arg.get_id().to_string(),
        label,
        hint,
        default,
        flag: arg.get_long().map(str::to_owned),
        value_name,
        kind,
        names: Names::of(noun, arg),
        words: Words::of(noun, arg),
        is_required: arg.is_required_set(),
        is_repeated: matches!(arg.get_action(), ArgAction::Append),
    })
}

/// Splits the help of an argument after its first phrase.
fn label_and_hint(help: &str) -> (String, String) {
    // A form has a row for each value.
    let help = help.trim_end_matches("; may be repeated");
    let end = [": ", "; ", ", like "].iter().filter_map(|mark| help.find(mark)).min();
    let (label, hint) = help.split_at(end.unwrap_or(help.len()));
    (label.to_owned(), hint.trim_start_matches([':', ';', ',', ' ']).to_owned())
}

impl Described {
    /// Whether it works on a cluster that is asked only with Kafka's protocol.
    pub fn works_on_kafka(&self) -> bool {
        name_works_on_kafka(&self.name)
    }

    /// The values in the words after the name, as far as they can be read. They need not be valid
    /// or complete, because they only fill a form.
    pub fn values(&self, words: &[String]) -> Values {
        let any_text = |arg: Arg| {
            if arg.get_action().takes_values() {
                arg.value_parser(ValueParser::string())
            } else {
                arg
            }
        };
        let lenient = Command::new("form")
            .no_binary_name(true)
            .disable_help_flag(true)
            .ignore_errors(true)
            .args(self.command.get_arguments().cloned().map(any_text))
            .groups(self.command.get_groups().cloned());
        let mut values = Values::new();
        let Ok(matches) = lenient.try_get_matches_from(words) else { return values };
        for field in self.fields.iter().filter(|field| field.kind != FieldKind::Password) {
            if matches.value_source(&field.id) == Some(ValueSource::CommandLine) {
                let given = matches.get_raw(&field.id).into_iter().flatten();
                let given = given.map(|value| value.to_string_lossy().into_owned());
                values.insert(field.id.clone(), given.collect());
            }
        }
        values
    }

    /// The words after `walrusctl` for these values. A password is not among them.
    pub fn words(&self, values: &Values) -> Vec<String> {
        let mut flags = Vec::new();
        let mut positional = Vec::new();
        for field in &self.fields {
            for value in values.get(&field.id).into_iter().flatten() {
                match (&field.flag, &field.kind) {
                    (None, _) => positional.push(value.clone()),
                    (Some(flag), FieldKind::Switch) => flags.push(format!("--{flag}")),
                    (Some(flag), FieldKind::Password) => flags.push(format!("--{flag}=-")),
                    (Some(flag), _) if value.starts_with('-') => {
                        flags.push(format!("--{flag}={value}"));
                    }
                    (Some(flag), _) => flags.extend([format!("--{flag}"), value.clone()]),
                }
            }
        }
        let name = self.name.split(' ').map(str::to_owned).collect();
        // A name must not become a flag.
        if positional.iter().any(|value| value.starts_with('-')) {
            return [name, flags, vec!["--".to_owned()], positional].concat();
        }
        [name, positional, flags].concat()
    }

    /// Its arguments in one line, like `GROUP --to POSITION [--topic TOPIC]`.
    pub fn usage(&self) -> String {
        let mut parts = Vec::new();
        for field in self.fields.iter().filter(|field| field.id != "reason") {
            let part = match (&field.flag, &field.kind) {
                (_, FieldKind::Password) => continue,
                (None, _) => field.value_name.clone(),
                (Some(flag), FieldKind::Switch) => format!("--{flag}"),
                (Some(flag), _) => format!("--{flag} {}", field.value_name),
            };
            parts.push(if field.is_required { part } else { format!("[{part}]") });
        }
        parts.join(" ")
    }
}
