//! `create-topics`: the topics of `KAFKA_CREATE_TOPICS`, for the start script of the image.
//!
//! It uses the admin port, because the Kafka ports may need a login that the container
//! does not have.

use std::{collections::BTreeMap, env, path::PathBuf, time::Duration};

use clap::Parser;
use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    definition::{Definition, TopicDefinition},
    edit::{Edit, EditRequest, Edited},
    topic,
};
use walrus_admin_client::{Client, ClientError};

use super::common::{ADMIN_URL, admin_client};
use crate::{
    cluster::POLL,
    failure::{Failure, Result},
    output::{joined, print},
};

const VARIABLE: &str = "KAFKA_CREATE_TOPICS";
/// How long the topics wait for the other brokers of their cluster.
const CLUSTER_WAIT: Duration = Duration::from_secs(30);

/// Create the topics of KAFKA_CREATE_TOPICS that do not exist.
#[derive(Debug, Parser)]
pub(super) struct Args {
    /// Only check the variable
    #[arg(long)]
    check: bool,
    /// URL of the admin port
    #[arg(long, value_name = "URL", default_value = ADMIN_URL)]
    admin: String,
    /// Directory with the administrator's certificate, for a URL with https
    #[arg(long, value_name = "DIR")]
    tls_dir: Option<PathBuf>,
}

pub(super) async fn run(args: Args) -> Result<()> {
    let list = env::var(VARIABLE).unwrap_or_default();
    let separator = env::var("KAFKA_CREATE_TOPICS_SEPARATOR").unwrap_or_default();
    let mut missing = parse(&list, &separator)?;
    if args.check {
        return Ok(());
    }
    let client = admin_client(&args.admin, args.tls_dir.as_deref())?;
    let started = Instant::now();
    loop {
        let mut causes = Vec::new();
        for (name, definition) in std::mem::take(&mut missing) {
            match create(&client, &name, &definition).await {
                Ok(result) => print(format!("{VARIABLE}: {result}\n"))?,
                Err(why) => {
                    causes.push(format!("{name} ({why})"));
                    missing.insert(name, definition);
                }
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        if started.elapsed() >= CLUSTER_WAIT {
            let what = format!("ERROR: {VARIABLE}: not created: {}", joined(causes, "; "));
            return Err(Failure::new(what).next("correct the variable, or start more brokers"));
        }
        sleep(POLL).await;
    }
}

/// Returns a sentence about the result.
async fn create(
    client: &Client,
    name: &str,
    definition: &TopicDefinition,
) -> Result<String, ClientError> {
    let existing: Definition = client.get("/v1/definition").await?;
    if let Some(topic) = existing.topics.get(name) {
        let partitions = topic.partitions.unwrap_or(0);
        return Ok(format!("topic {name} exists and stays as it is: partitions {partitions}"));
    }
    let edit = Edit::CreateTopic { topic: name.to_owned(), definition: definition.clone() };
    client.send::<Edited>("/v1/edits", &EditRequest { edits: vec![edit] }).await?;
    Ok(format!("Created topic {name}."))
}

/// Each character of `separators` ends an entry, as in the shell of wurstmeister's image.
fn parse(list: &str, separators: &str) -> Result<BTreeMap<String, TopicDefinition>> {
    let separators = match separators {
        "" => ",",
        // The manual of that image gives a line break in this form. Its quotes and its dollar
        // sign cannot occur in a list, and YAML may have replaced the escape already.
        given if given.contains("\\n") => "\n",
        given => given,
    };
    let mut topics = BTreeMap::new();
    for entry in list.split(|letter| letter == '\n' || separators.contains(letter)) {
        let entry = entry.trim_matches(|letter: char| letter.is_whitespace() || letter == '"');
        if entry.is_empty() {
            continue;
        }
        let (name, definition) = parse_entry(entry).map_err(|why| {
            Failure::new(format!("{VARIABLE} has the entry {entry:?}: {why}")).next(
                "write each as NAME:PARTITIONS:REPLICAS, with :compact or :delete if you wish",
            )
        })?;
        topics.entry(name).or_insert(definition);
    }
    Ok(topics)
}

fn parse_entry(entry: &str) -> Result<(String, TopicDefinition), String> {
    let mut fields = entry.split(':').map(str::trim);
    let name = topic::name(fields.next().unwrap_or_default())?;
    let mut count = || match fields.next() {
        None | Some("" | "-1") => Ok(None),
        Some(field) => match field.parse::<i16>() {
            Ok(count @ 1..) => Ok(Some(count)),
            _ => Err(format!("{field:?} is not a number of partitions or replicas")),
        },
    };
    let partitions = count()?.map(i32::from);
    let replication_factor = count()?;
    let mut config = BTreeMap::new();
    if let Some(policy) = fields.next().filter(|policy| !policy.is_empty()) {
        if !policy.split(',').all(|word| matches!(word, "compact" | "delete")) {
            return Err(format!("{policy:?} is not a cleanup policy"));
        }
        config.insert("cleanup.policy".to_owned(), policy.to_owned());
    }
    if fields.next().is_some() {
        return Err("it has more than four fields".into());
    }
    Ok((name, TopicDefinition { partitions, replication_factor, config }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_is_read_as_compose_files_write_it() {
        for (list, separator) in [
            ("a:2:1, b:1:3:compact,", ""),
            ("\"a:2:1,b:1:3:compact\"", ""),
            ("a:2:1;b:1:3:compact", ";"),
            ("a:2:1\nb:1:3:compact\n", "$'\\n'"),
            ("a:2:1\nb:1:3:compact\n", "$'\n'"),
        ] {
            let topics = parse(list, separator).unwrap();
            assert_eq!(joined(topics.keys(), " "), "a b", "{list:?}");
            assert_eq!(
                (topics["a"].partitions, topics["b"].replication_factor),
                (Some(2), Some(3))
            );
            assert_eq!(topics["b"].config["cleanup.policy"], "compact");
        }
    }

    #[test]
    fn an_entry_that_cannot_be_followed_is_an_error() {
        for list in ["a:x:1", "a:0:1", "a:1:1:keep", "a:1:1 b:1:1", "a b:1:1", "a:1:1:delete:5"] {
            assert!(parse(list, "").is_err(), "{list}");
        }
    }
}
