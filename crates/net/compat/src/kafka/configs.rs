//! `kafka-configs`: configs of topics, groups and brokers, passwords of users, and quotas.

use std::collections::BTreeMap;

use clap::{ArgGroup, Parser, ValueEnum};
use walrus_admin_api::definition::{DEFAULT_NAME, QuotaEntity};
use walrus_kafka_client::{Client, ConfigChange, Configured};
use walrus_login::{Mechanism, Secret};

use super::common::Connection;
use crate::{
    failure::{Failure, Result},
    output::{joined, print},
};

/// Kafka's tool hashes a password this often, unless the config says otherwise.
const ITERATIONS_DEFAULT: u16 = 4096;

/// Alter and describe configs, passwords for SCRAM, and quotas. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true))]
#[command(group = ArgGroup::new("entity").required(true))]
#[command(group = ArgGroup::new("changes").multiple(true).conflicts_with("describe"))]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// Change configs
    #[arg(long, group = "action", requires = "changes")]
    alter: bool,
    /// Show the configs that are set
    #[arg(long, group = "action")]
    describe: bool,
    /// Show the defaults too
    #[arg(long, conflicts_with = "alter")]
    all: bool,
    /// Configs to set; a value with commas stands in [ ]
    #[arg(long, group = "changes", value_name = "NAME=VALUE,...")]
    add_config: Vec<String>,
    /// Configs to remove
    #[arg(long, group = "changes", value_name = "NAME,...", value_delimiter = ',')]
    delete_config: Vec<String>,
    /// What has the configs
    #[arg(long, group = "entity", value_name = "TYPE")]
    entity_type: Option<Kind>,
    /// Its name
    #[arg(long, requires = "entity_type", value_name = "NAME")]
    entity_name: Option<String>,
    /// The default for all brokers, users or clients
    #[arg(long, requires = "entity_type", conflicts_with = "entity_name")]
    entity_default: bool,
    /// Short for --entity-type topics --entity-name
    #[arg(long, group = "entity")]
    topic: Option<String>,
    /// Short for --entity-type groups --entity-name
    #[arg(long, group = "entity")]
    group: Option<String>,
    /// Short for --entity-type brokers --entity-name
    #[arg(long, group = "entity")]
    broker: Option<String>,
    /// Short for --entity-type users --entity-name
    #[arg(long, group = "entity")]
    user: Option<String>,
    /// Short for --entity-type clients --entity-name
    #[arg(long, group = "entity")]
    client: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    Topics,
    Groups,
    Brokers,
    Users,
    Clients,
}

impl Kind {
    const fn singular(self) -> &'static str {
        match self {
            Self::Topics => "topic",
            Self::Groups => "group",
            Self::Brokers => "broker",
            Self::Users => "user",
            Self::Clients => "client",
        }
    }

    /// `None` for users and clients, whose configs are passwords and quotas.
    fn configured(self, name: &str) -> Result<Option<Configured<'_>>> {
        Ok(match self {
            Self::Topics => Some(Configured::Topic(name)),
            Self::Groups => Some(Configured::Group(name)),
            Self::Brokers if name == DEFAULT_NAME => Some(Configured::Cluster),
            Self::Brokers => {
                let wrong = |_| Failure::new(format!("{name} is not the id of a broker"));
                Some(Configured::Broker(name.parse().map_err(wrong)?))
            }
            Self::Users | Self::Clients => None,
        })
    }
}

impl Args {
    fn entity(&self) -> (Kind, Option<&str>) {
        for (kind, name) in [
            (Kind::Topics, &self.topic),
            (Kind::Groups, &self.group),
            (Kind::Brokers, &self.broker),
            (Kind::Users, &self.user),
            (Kind::Clients, &self.client),
        ] {
            if name.is_some() {
                return (kind, name.as_deref());
            }
        }
        let name =
            if self.entity_default { Some(DEFAULT_NAME) } else { self.entity_name.as_deref() };
        (self.entity_type.unwrap_or(Kind::Topics), name)
    }

    fn changes(&self) -> Result<Vec<ConfigChange>> {
        let mut changes = Vec::new();
        for list in &self.add_config {
            for (name, value) in pairs(list)? {
                changes.push(ConfigChange { name: name.to_owned(), value: Some(value.to_owned()) });
            }
        }
        for name in &self.delete_config {
            changes.push(ConfigChange { name: name.trim().to_owned(), value: None });
        }
        Ok(changes)
    }
}

/// Splits `a=1,b=[2,3]`. The error repeats nothing of the text, which may have a password.
fn pairs(list: &str) -> Result<Vec<(&str, &str)>> {
    let wrong = || Failure::new("--add-config must have the form NAME=VALUE,NAME=[VALUE,VALUE]");
    let mut pairs = Vec::new();
    let mut rest = list.trim();
    while !rest.is_empty() {
        let (name, after) = rest.split_once('=').ok_or_else(wrong)?;
        let (value, after) = match after.trim_start().strip_prefix('[') {
            Some(inner) => inner.split_once(']').ok_or_else(wrong)?,
            None => after.split_once(',').unwrap_or((after, "")),
        };
        if name.contains(',') {
            return Err(wrong());
        }
        pairs.push((name.trim(), value.trim()));
        rest = after.trim_start_matches([',', ' ']);
    }
    Ok(pairs)
}

pub(super) async fn run(args: Args) -> Result<()> {
    let (kind, name) = args.entity();
    let changes = args.changes()?;
    let client = args.connection.open().await?;
    if args.describe {
        return print(describe(&client, kind, name, args.all).await?);
    }
    let name =
        name.ok_or_else(|| Failure::new("--alter needs --entity-name or --entity-default"))?;
    match kind.configured(name)? {
        Some(configured) => client.alter_configs(configured, &changes, false).await?,
        None => alter_access(&client, kind, name, &changes).await?,
    }
    let singular = kind.singular();
    if name == DEFAULT_NAME {
        print(format!("Completed updating default config for {singular}s in the cluster.\n"))
    } else {
        print(format!("Completed updating config for {singular} {name}.\n"))
    }
}

async fn alter_access(
    client: &Client,
    kind: Kind,
    name: &str,
    changes: &[ConfigChange],
) -> Result<()> {
    let is_user = kind == Kind::Users && name != DEFAULT_NAME;
    let mut passwords = Vec::new();
    let mut quotas = BTreeMap::new();
    for change in changes {
        let value = change.value.as_deref();
        match Mechanism::ALL.into_iter().find(|mechanism| mechanism.name() == change.name) {
            Some(mechanism) if is_user => {
                passwords.push((mechanism, value.map(password).transpose()?));
            }
            _ => {
                let wrong = |_| Failure::new(format!("the quota {} must be a number", change.name));
                quotas
                    .insert(change.name.clone(), value.map(str::parse).transpose().map_err(wrong)?);
            }
        }
    }
    if !quotas.is_empty() {
        let mut entity = QuotaEntity::default();
        let part = if kind == Kind::Users { &mut entity.user } else { &mut entity.client_id };
        *part = Some(name.to_owned());
        client.alter_quotas(&entity, &quotas).await?;
    }
    // A request may name a user only once.
    for (mechanism, password) in passwords {
        match password {
            Some((secret, iterations)) => {
                client.set_password(name, mechanism, &secret, iterations).await?;
            }
            None => client.delete_password(name, mechanism).await?,
        }
    }
    Ok(())
}

/// Reads `iterations=8192,password=secret`, in which the iterations are optional.
fn password(value: &str) -> Result<(Secret, u16)> {
    let wrong = || Failure::new("a password has the form [iterations=8192,password=TEXT]");
    let (iterations, rest) = match value.strip_prefix("iterations=") {
        Some(after) => {
            let (number, rest) = after.split_once(',').ok_or_else(wrong)?;
            (number.parse().ok().ok_or_else(wrong)?, rest)
        }
        None => (ITERATIONS_DEFAULT, value),
    };
    let password = rest.strip_prefix("password=").ok_or_else(wrong)?;
    Ok((Secret::new(password.to_owned()), iterations))
}

async fn describe(client: &Client, kind: Kind, name: Option<&str>, all: bool) -> Result<String> {
    let names = match (name, kind) {
        (_, Kind::Users | Kind::Clients) => return describe_access(client, kind, name).await,
        (Some(name), _) => vec![name.to_owned()],
        (None, Kind::Topics) => {
            client.topics().await?.into_iter().map(|topic| topic.name).collect()
        }
        (None, Kind::Groups) => {
            client.groups().await?.into_iter().map(|group| group.name).collect()
        }
        (None, Kind::Brokers) => client.nodes().await?.keys().map(ToString::to_string).collect(),
    };
    let mut text = String::new();
    for name in &names {
        let Some(configured) = kind.configured(name)? else { continue };
        text += &match configured {
            Configured::Cluster => "Default configs for brokers in the cluster are:\n".to_owned(),
            _ if all => format!("All configs for {configured} are:\n"),
            _ => format!("Dynamic configs for {configured} are:\n"),
        };
        for config in client.configs(configured).await? {
            if all || config.is_set {
                let value = config.value.as_deref().unwrap_or("null");
                text += &format!("  {}={value}\n", config.name);
            }
        }
    }
    Ok(text)
}

async fn describe_access(client: &Client, kind: Kind, name: Option<&str>) -> Result<String> {
    let mut text = String::new();
    for quota in client.quotas().await? {
        let (label, owner) = match (kind, quota.entity.user, quota.entity.client_id) {
            (Kind::Users, Some(user), None) => ("user-principal", user),
            (Kind::Clients, None, Some(client_id)) => ("client-id", client_id),
            _ => continue,
        };
        if name.is_none_or(|name| name == owner) {
            let limits = quota.limits.iter().map(|(key, value)| format!("{key}={value}"));
            text += &format!("Quota configs for {label} '{owner}' are {}\n", joined(limits, ", "));
        }
    }
    if kind != Kind::Users {
        return Ok(text);
    }
    for (user, mechanisms) in client.mechanisms().await? {
        if name.is_none_or(|name| name == user) {
            let each = mechanisms.iter().map(|(mechanism, iterations)| {
                format!("{}=iterations={iterations}", mechanism.name())
            });
            let each = joined(each, ", ");
            text += &format!("SCRAM credential configs for user-principal '{user}' are {each}\n");
        }
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_keep_the_commas_of_a_value() {
        let read = pairs("a=1, b=[x,y],c=[password=p=q],d=").unwrap();
        assert_eq!(read, [("a", "1"), ("b", "x,y"), ("c", "password=p=q"), ("d", "")]);
        for wrong in ["a", "a=x,y", "a=x,y,b=1", "a=[x"] {
            assert!(pairs(wrong).is_err(), "{wrong}");
        }
    }
}
