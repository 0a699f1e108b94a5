//! Completes names of the cluster: of its objects, its settings and the configs of topics.
//!
//! Requests that fail or are slow return no names, so that the shell never blocks.

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use clap::Arg;
use clap_complete::engine::CompletionCandidate;
use tokio::time::{Instant, timeout_at};
use walrus_admin_api::{
    connection::ClientList,
    definition::Definition,
    escape,
    finding::ObjectKind,
    group::{GROUPS_PAGE_MAX, GroupList},
    node::{NodeList, NodeState},
    operation::OperationList,
    partition::{PAGE_MAX, PartitionList},
    security::TokenList,
    transaction::TransactionList,
};
use walrus_admin_client::Client;
use walrus_config::{dynamic, topic};

use super::{brokers, values};

/// How long a completion waits for the cluster.
pub(in crate::cmd) const NAMES_MAX: Duration = Duration::from_millis(400);
/// Maximum number of names in one completion.
const NAMES_COUNT_MAX: usize = 1_000;

/// The kind of name that an argument takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Topic,
    TopicOrPartition,
    /// A partition, like `orders/0`.
    Partition,
    Node,
    Group,
    /// A running operation.
    Operation,
    Client,
    User,
    Token,
    Transaction,
    /// The resource of an ACL, like `topic:orders`.
    Resource,
    Link,
    Subject,
    /// Whatever `why` explains.
    Object,
    /// The same, or one of the kinds that `why` takes before a name.
    FirstOfWhy,
    /// The key of a setting, followed by this text.
    Setting(&'static str),
    /// The name of a topic config, followed by this text.
    Config(&'static str),
}

impl Kind {
    /// Derives the kind from the argument's value name in the help, and the noun of its command.
    pub(crate) fn of(noun: &str, arg: &Arg) -> Option<Self> {
        match arg.get_value_names()?.first()?.as_str() {
            "TOPIC" => Some(Self::Topic),
            "TOPIC[/PARTITION]" | "TOPIC[/P]" => Some(Self::TopicOrPartition),
            "TOPIC/PARTITION" => Some(Self::Partition),
            "NODE" => Some(Self::Node),
            "GROUP" => Some(Self::Group),
            "ID" if noun == "op" => Some(Self::Operation),
            "ID" if noun == "txn" => Some(Self::Transaction),
            "ID" if noun == "quota" => Some(Self::Client),
            "NAME" if noun == "user" => Some(Self::User),
            "NAME" if noun == "token" => Some(Self::Token),
            "RESOURCE" => Some(Self::Resource),
            "CLIENT" => Some(Self::Client),
            "USER" => Some(Self::User),
            "LINK" => Some(Self::Link),
            "SUBJECT" | "SUBJECT[@VERSION]" => Some(Self::Subject),
            "OBJECT" => Some(Self::Object),
            "OBJECT|KIND" => Some(Self::FirstOfWhy),
            "SETTING" => Some(Self::Setting("")),
            "SETTING=VALUE" => Some(Self::Setting("=")),
            "CONFIG" => Some(Self::Config("")),
            "CONFIG=VALUE" => Some(Self::Config("=")),
            _ => None,
        }
    }

    /// Returns the names that start with `typed` and arrive in time.
    pub(super) async fn names(
        self,
        client: &Client,
        typed: &str,
        until: Instant,
    ) -> Vec<CompletionCandidate> {
        let names = match (self, typed.split_once('/')) {
            (
                Self::Partition | Self::TopicOrPartition | Self::Object | Self::FirstOfWhy,
                Some((topic, _)),
            ) => partitions(client, topic, until).await,
            (Self::Topic | Self::TopicOrPartition, _) => topics(client, typed, until).await,
            (Self::Partition, None) => {
                let topics = topics(client, typed, until).await;
                topics.into_iter().map(|(topic, about)| (topic + "/", about)).collect()
            }
            (Self::Node, _) => nodes(client, typed.starts_with('n'), until).await,
            (Self::Group, _) => groups(client, typed, until).await,
            (Self::Operation, _) => operations(client, until).await,
            (Self::Client, _) => clients(client, until).await,
            (Self::User | Self::Link | Self::Subject, _) => self.defined(client, until).await,
            (Self::Token, _) => tokens(client, until).await,
            (Self::Transaction, _) => transactions(client, until).await,
            (Self::Resource, _) => Box::pin(resources(client, typed, until)).await,
            (Self::Object, _) => Box::pin(objects(client, typed, until)).await,
            (Self::FirstOfWhy, _) => {
                let kinds = plain(ObjectKind::ALL.map(ObjectKind::name), "");
                [kinds, Box::pin(objects(client, typed, until)).await].concat()
            }
            (Self::Setting(end), _) => plain(dynamic::KEYS.iter().map(|(key, _)| *key), end),
            (Self::Config(end), _) => configs(typed, end),
        };
        let names = names.into_iter().filter(|(name, _)| name.starts_with(typed));
        // The shells read one name per line.
        let names = names.filter(|(name, _)| !name.chars().any(char::is_control));
        let names = names.take(NAMES_COUNT_MAX);
        names
            .map(|(name, about)| {
                let about = (!about.is_empty()).then(|| about.into());
                CompletionCandidate::new(name).help(about)
            })
            .collect()
    }

    /// The names of this kind in the definition of the cluster.
    async fn defined(self, client: &Client, until: Instant) -> Names {
        let definition = ask(until, client.get::<Definition>("/v1/definition")).await;
        let Some(Definition { users, links, schemas, .. }) = definition else {
            return Names::new();
        };
        match self {
            Self::User => plain(users.keys(), ""),
            Self::Link => plain(links.keys(), ""),
            _ => plain(schemas.keys(), ""),
        }
    }
}

/// Names without a description, each followed by `end`.
pub(super) fn plain(names: impl IntoIterator<Item = impl Display>, end: &str) -> Names {
    names.into_iter().map(|name| (format!("{name}{end}"), String::new())).collect()
}

/// The names of the topic configs, or after a `=` the values of one.
fn configs(typed: &str, end: &str) -> Names {
    if let Some((name, value)) = typed.split_once('=') {
        return plain(values::of_config(name, value), "");
    }
    let configs = topic::ENTRIES.iter();
    configs.map(|entry| (format!("{}{end}", entry.name), entry.doc.to_owned())).collect()
}

async fn resources(client: &Client, typed: &str, until: Instant) -> Names {
    let (kind, names) = match typed.split_once(':') {
        Some((kind @ "topic", start)) => (kind, topics(client, start, until).await),
        Some((kind @ "group", start)) => (kind, groups(client, start, until).await),
        Some(_) | None => return plain(["topic:", "group:", "cluster"], ""),
    };
    names.into_iter().map(|(name, about)| (format!("{kind}:{name}"), about)).collect()
}

async fn tokens(client: &Client, until: Instant) -> Names {
    let list = ask(until, client.get::<TokenList>("/v1/tokens")).await;
    plain(list.into_iter().flat_map(|list| list.items).map(|token| token.name), "")
}

async fn transactions(client: &Client, until: Instant) -> Names {
    let list = ask(until, client.get::<TransactionList>("/v1/transactions?all=1")).await;
    plain(list.into_iter().flat_map(|list| list.items).map(|transaction| transaction.id), "")
}

async fn objects(client: &Client, typed: &str, until: Instant) -> Names {
    let (topics, groups, clients, nodes) = tokio::join!(
        topics(client, typed, until),
        groups(client, typed, until),
        clients(client, until),
        nodes(client, true, until)
    );
    let mut all = [topics, groups, clients, nodes].concat();
    // A topic, its group and its client often have one name.
    all.sort();
    all.dedup_by(|one, other| one.0 == other.0);
    all
}

async fn clients(client: &Client, until: Instant) -> Names {
    let list = ask(until, client.get::<ClientList>("/v1/clients")).await;
    let connections = list.into_iter().flat_map(|list| list.items);
    plain(connections.filter_map(|one| one.client_id).collect::<BTreeSet<_>>(), "")
}

/// Names with a short description.
pub(super) type Names = Vec<(String, String)>;

pub(super) async fn ask<T, E>(
    until: Instant,
    asked: impl Future<Output = Result<T, E>>,
) -> Option<T> {
    timeout_at(until, asked).await.ok()?.ok()
}

/// Whether the text can be part of a topic name. Such text needs no escaping in a query.
fn is_of_topic(typed: &str) -> bool {
    typed.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-'))
}

async fn topics(client: &Client, typed: &str, until: Instant) -> Names {
    if let Some(observer) = client.observer() {
        return Box::pin(brokers::topics(&observer.kafka().only_looking(), until)).await;
    }
    let mut names = Names::new();
    if !is_of_topic(typed) {
        return names;
    }
    // Partition -1 sorts before every partition of a topic, i32::MAX after them.
    let mut after = format!("{typed}/-1");
    while names.len() < NAMES_COUNT_MAX {
        let path = format!("/v1/partitions?limit={PAGE_MAX}&after={after}");
        let Some(page) = ask(until, client.get::<PartitionList>(&path)).await else { break };
        for partition in page.items {
            if names.last().is_none_or(|(last, _)| *last != partition.topic) {
                names.push((partition.topic, String::new()));
            }
        }
        match names.last().filter(|(last, _)| page.next.is_some() && last.starts_with(typed)) {
            Some((last, _)) => after = format!("{last}/{}", i32::MAX),
            None => break,
        }
    }
    names
}

async fn partitions(client: &Client, topic: &str, until: Instant) -> Names {
    if !is_of_topic(topic) {
        return Names::new();
    }
    if let Some(observer) = client.observer() {
        return Box::pin(brokers::partitions(&observer.kafka().only_looking(), topic, until)).await;
    }
    let path = format!("/v1/partitions?limit={PAGE_MAX}&topic={topic}");
    let page = ask(until, client.get::<PartitionList>(&path)).await;
    let items = page.into_iter().flat_map(|page| page.items);
    items
        .map(|partition| {
            (
                format!("{}/{}", partition.topic, partition.partition),
                format!("led by {}", partition.leader),
            )
        })
        .collect()
}

async fn nodes(client: &Client, with_letter: bool, until: Instant) -> Names {
    if let Some(observer) = client.observer() {
        return Box::pin(brokers::nodes(&observer.kafka().only_looking(), with_letter, until))
            .await;
    }
    let list = ask(until, client.get::<NodeList>("/v1/nodes")).await;
    let nodes = list.into_iter().flat_map(|list| list.items);
    nodes
        .filter(|node| node.state != NodeState::Removed)
        .map(|node| {
            let name = if with_letter { node.node.to_string() } else { node.node.0.to_string() };
            (name, format!("{}, {}", node.state.name(), node.addresses.client))
        })
        .collect()
}

async fn groups(client: &Client, typed: &str, until: Instant) -> Names {
    if let Some(observer) = client.observer() {
        return Box::pin(brokers::groups(&observer.kafka().only_looking(), until)).await;
    }
    // A page starts after the given name, so the last letter is removed: a group whose name is
    // exactly the typed text belongs to the page.
    let mut before = typed.chars();
    before.next_back();
    let after = match before.as_str() {
        "" => String::new(),
        before => format!("&after={}", escape(before)),
    };
    let path = format!("/v1/groups?limit={GROUPS_PAGE_MAX}{after}");
    let list = ask(until, client.get::<GroupList>(&path)).await;
    let groups = list.into_iter().flat_map(|list| list.items);
    groups
        .map(|group| (group.group, format!("{}, lag {}", group.state, group.lag_records)))
        .collect()
}

async fn operations(client: &Client, until: Instant) -> Names {
    let list = ask(until, client.get::<OperationList>("/v1/operations")).await;
    let operations = list.into_iter().flat_map(|list| list.items);
    operations
        .map(|operation| {
            (operation.id.to_string(), format!("{} {}", operation.verb, operation.subject))
        })
        .collect()
}
