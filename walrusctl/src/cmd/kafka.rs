//! Connects to the client port, and maps Kafka's errors to exit statuses.

use std::time::Duration;

use walrus_admin_api::cluster::ClusterStatus;
use walrus_admin_client::Client;
use walrus_kafka_client::{Error, Limits, ResponseError, Security};

use crate::{
    cli::Bootstrap,
    failure::{Exit, Failure, NextStep},
};

/// Returns a Kafka client for the given addresses, or for those that the admin API names.
///
/// # Errors
/// No admin port responds, or no node has a client port that can be reached from here.
pub(super) async fn connect(
    client: &Client,
    bootstrap: &Bootstrap,
) -> Result<walrus_kafka_client::Client, Failure> {
    if let Some(observer) = client.observer() {
        return Ok(observer.kafka());
    }
    let addresses = if bootstrap.addresses.is_empty() {
        client.kafka_addresses().await?
    } else {
        bootstrap.addresses.clone()
    };
    if addresses.is_empty() {
        let why = "no node advertises an address that can be reached from here";
        return Err(Failure::new(Exit::Unreachable, "no client port", why)
            .next("give an address: --bootstrap HOST:PORT"));
    }
    let answer = client.answer_max();
    let limits =
        Limits { answer, retry: answer.max(Duration::from_secs(1)) * 2, ..Limits::default() };
    Ok(walrus_kafka_client::Client::new(addresses, limits).secured(security_of(client)))
}

/// The same for a command that only looks, which the nodes then do not count as a client.
///
/// # Errors
/// Those of [`connect`].
pub(super) async fn connect_to_look(
    client: &Client,
    bootstrap: &Bootstrap,
) -> Result<walrus_kafka_client::Client, Failure> {
    Ok(connect(client, bootstrap).await?.only_looking())
}

/// Whether `client` is known to respond for the cluster of the client ports. With `--bootstrap`, an
/// admin port may belong to another one.
pub(super) const fn is_one_cluster(client: &Client, bootstrap: &Bootstrap) -> bool {
    client.observer().is_some() || bootstrap.addresses.is_empty()
}

/// For the commands that need the admin port and the client ports.
///
/// # Errors
/// The two belong to different clusters, or one of them does not respond.
pub(super) async fn check_one_cluster(
    client: &Client,
    bootstrap: &Bootstrap,
) -> Result<(), Failure> {
    if is_one_cluster(client, bootstrap) {
        return Ok(());
    }
    let of_admin_port = client.get::<ClusterStatus>("/v1/cluster").await?.cluster;
    let of_brokers = connect_to_look(client, bootstrap).await?.overview().await?.cluster_id;
    if of_admin_port == of_brokers {
        return Ok(());
    }
    let why = format!("the admin port is of {of_admin_port}, and --bootstrap of {of_brokers}");
    Err(Failure::new(Exit::Usage, "the flags name two clusters", why)
        .next("only a Walrus cluster has this command: name its admin port with --endpoint"))
}

/// TLS and login for the client port, as for the admin port.
pub(super) fn security_of(client: &Client) -> Security {
    client.credentials().for_kafka()
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        use ResponseError as E;
        let (exit, next) = match error.code() {
            Some(E::UnknownTopicOrPartition) => {
                (Exit::NotFound, Some("list the topics: walrusctl topic list".into()))
            }
            Some(E::GroupIdNotFound) => {
                (Exit::NotFound, Some("list the groups: walrusctl group list".into()))
            }
            Some(
                E::TopicAuthorizationFailed
                | E::GroupAuthorizationFailed
                | E::ClusterAuthorizationFailed,
            ) => (Exit::Forbidden, Some(NextStep::AddAcl)),
            Some(E::SaslAuthenticationFailed | E::IllegalSaslState) => {
                (Exit::Forbidden, Some(NextStep::CheckLogin))
            }
            Some(
                E::TopicAlreadyExists
                | E::NonEmptyGroup
                | E::UnknownMemberId
                | E::IllegalGeneration
                | E::RebalanceInProgress
                | E::PolicyViolation,
            ) => (Exit::Refused, None),
            Some(E::NotEnoughReplicas | E::LeaderNotAvailable | E::NotLeaderOrFollower) => {
                (Exit::Failed, Some("check the cluster: walrusctl cluster health".into()))
            }
            Some(_) => (Exit::Failed, None),
            None if error.is_unreachable() => (Exit::Unreachable, Some(NextStep::CheckAddress)),
            None => (Exit::Failed, None),
        };
        let code = error.name().map(|name| name.to_lowercase());
        let message = error.to_string();
        let code = code.unwrap_or_else(|| match exit {
            Exit::Unreachable => "unreachable".to_owned(),
            _ => "failed".to_owned(),
        });
        Self { exit, code, message, next, last_resorts: Vec::new() }
    }
}
