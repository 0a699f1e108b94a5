//! Connects to the source of a link, with the TLS and the login of a Kafka client.

use std::path::{Path, PathBuf};

use walrus_admin_api::link::LinkStatus;
use walrus_kafka_client::{Client as Kafka, Limits, Topic};
use walrus_link::settings::Settings;

use crate::{
    cli::SourceLogin,
    failure::{Exit, Failure},
};

/// A cluster that has responded.
#[derive(Debug)]
pub(super) struct Source {
    pub client: Kafka,
    pub cluster_id: String,
    /// The topics that the user may describe.
    pub topics: Vec<Topic>,
}

/// Connects to the cluster at `addresses`. The file `properties` has the TLS and the login.
pub(super) async fn connect(addresses: &str, properties: Option<&Path>) -> Result<Source, Failure> {
    connect_with_token(addresses, properties, None).await
}

/// The same with a shell command that prints the token of the login.
pub(super) async fn connect_with_token(
    addresses: &str,
    properties: Option<&Path>,
    token_command: Option<&str>,
) -> Result<Source, Failure> {
    let next = "check the address, and TLS and login in the file of --source-config";
    let client = Kafka::of_source(addresses, None, Limits::default())
        .and_then(|open| match properties {
            Some(file) => open.with_properties_file(file, token_command),
            None if token_command.is_some() => Err("a token command needs properties".to_owned()),
            None => Ok(open),
        })
        .map_err(|why| Failure::new(Exit::Usage, "cannot connect to the source", why).next(next))?;
    // A property without effect is a likely reason for a failure.
    let next = [&[next.to_owned()][..], client.warnings()].concat().join("; ");
    let (cluster_id, topics) =
        client.cluster().await.map_err(|why| Failure::from(why).next(next))?;
    Ok(Source { client, cluster_id, topics })
}

/// Connects to the source of `link`.
///
/// # Errors
/// The source cannot be reached, or its address leads to another cluster from this machine.
pub(super) async fn of_link(link: &LinkStatus, login: &SourceLogin) -> Result<Kafka, Failure> {
    let Settings { source: addresses, source_config, .. } = Settings::of(&link.settings);
    // The link names a file on the nodes, which this machine need not have. So the flag wins.
    let properties = login.source_config.clone().or(source_config.map(PathBuf::from));
    let source = connect(&addresses, properties.as_deref()).await?;
    if link.cluster.as_ref().is_some_and(|recorded| *recorded != source.cluster_id) {
        return Err(Failure::new(
            Exit::Refused,
            format!("{addresses} is not the source of the link"),
            format!("it is cluster {}", source.cluster_id),
        ));
    }
    Ok(source.client)
}
