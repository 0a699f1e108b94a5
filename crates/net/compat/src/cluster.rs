//! What all tools do with a cluster: wait for its brokers, and find and create topics.

use std::time::Duration;

use regex_lite::Regex;
use tokio::time::{Instant, sleep};
use walrus_kafka_client::{Client, Endpoint, Error, NewTopic, Overview, ResponseError, Topic};

use crate::failure::{Failure, Result};

/// The pause between two questions while a tool waits.
pub(crate) const POLL: Duration = Duration::from_millis(200);
/// The first node of Walrus serves before the others have joined, which Kafka's first broker does
/// not. So a new topic waits this long for as many brokers as it has replicas.
const JOIN_WAIT: Duration = Duration::from_secs(15);

/// Parses addresses with commas between them. The result is never empty.
///
/// As in Kafka, a prefix like `PLAINTEXT://` means nothing, and an empty host is this machine.
pub(crate) fn addresses(list: &str, default_port: Option<u16>) -> Result<Vec<Endpoint>> {
    let mut addresses = Vec::new();
    for given in list.split([',', ' ']).filter(|given| !given.is_empty()) {
        let wrong = || Failure::new(format!("'{given}' is not an address like kafka:9092"));
        let address = given.rsplit("://").next().unwrap_or(given).trim_end_matches('/');
        let (host, port) = match address.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => (host, port.parse().ok()),
            _ => (address, default_port),
        };
        let host = if matches!(host, "" | "0.0.0.0" | "[::]") { "localhost" } else { host };
        let port: u16 = port.ok_or_else(wrong)?;
        addresses.push(format!("{host}:{port}").parse().ok().ok_or_else(wrong)?);
    }
    if addresses.is_empty() {
        return Err(Failure::new("the list of addresses is empty"));
    }
    Ok(addresses)
}

/// Waits until the cluster has `count` brokers. When the time is over, it may have fewer.
///
/// # Errors
/// No broker has responded in this time, or one has rejected the login.
pub(crate) async fn await_brokers(
    client: &Client,
    count: usize,
    wait: Duration,
) -> Result<Overview> {
    let started = Instant::now();
    loop {
        let is_last = started.elapsed() >= wait;
        match client.overview().await {
            Ok(overview) if overview.brokers.len() >= count => return Ok(overview),
            Ok(overview) if is_last && overview.brokers.is_empty() => {
                let failure = Failure::new("the cluster has no broker that serves");
                return Err(failure.next("check the logs of the brokers"));
            }
            Ok(overview) if is_last => return Ok(overview),
            Err(why) if !why.is_unreachable() => return Err(why.into()),
            Err(why) if is_last => return Err(no_broker(&why)),
            Ok(_) | Err(_) => sleep(POLL).await,
        }
    }
}

fn no_broker(why: &Error) -> Failure {
    Failure::new(format!("no broker responds: {why}")).next(
        "check the address and the log of the broker's container; a listener with TLS or SASL \
         needs the properties of a client",
    )
}

/// Returns whether the topic is new. One that exists stays as it is.
pub(crate) async fn create_topic(client: &Client, new: &NewTopic) -> Result<bool, Error> {
    let replicas = usize::try_from(new.replication_factor.unwrap_or(1)).unwrap_or(1);
    let started = Instant::now();
    loop {
        let has_enough = client.overview().await?.brokers.len() >= replicas;
        let may_wait = !has_enough && started.elapsed() < JOIN_WAIT;
        match client.create_topic(new, false).await {
            Ok(()) => return Ok(true),
            Err(why) => match why.code() {
                Some(ResponseError::TopicAlreadyExists) => return Ok(false),
                Some(ResponseError::InvalidReplicationFactor) if may_wait => sleep(POLL).await,
                _ => return Err(why),
            },
        }
    }
}

/// The topics whose whole name matches one of these regular expressions.
pub(crate) async fn matching_topics(client: &Client, patterns: &[String]) -> Result<Vec<Topic>> {
    let mut expressions = Vec::new();
    for pattern in patterns {
        // A pattern like `a)|(b` is valid only between the parentheses below.
        let whole = Regex::new(pattern).and_then(|_valid| Regex::new(&format!("^(?:{pattern})$")));
        let wrong = |why| Failure::new(format!("{pattern} is not a regular expression: {why}"));
        expressions.push(whole.map_err(wrong)?);
    }
    let mut topics = client.topics().await?;
    topics.retain(|topic| expressions.iter().any(|expression| expression.is_match(&topic.name)));
    Ok(topics)
}

pub(crate) fn indexes(topic: &Topic) -> Vec<i32> {
    topic.partitions.iter().map(|partition| partition.index).collect()
}

pub(crate) fn is_unknown_topic(why: &Error) -> bool {
    why.code() == Some(ResponseError::UnknownTopicOrPartition)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::joined;

    #[test]
    fn addresses_are_read_as_the_original_tools_read_them() {
        for (given, port, expected) in [
            ("PLAINTEXT://a:1, b:2", None, Some("a:1 b:2")),
            (":1,0.0.0.0:2", None, Some("localhost:1 localhost:2")),
            ("http://a:1/,b,[::1]", Some(2), Some("a:1 b:2 [::1]:2")),
            ("a", None, None),
            ("a:http", Some(2), None),
            (",", Some(2), None),
        ] {
            let read = addresses(given, port).ok().map(|addresses| joined(addresses, " "));
            assert_eq!(read.as_deref(), expected, "{given}");
        }
    }
}
