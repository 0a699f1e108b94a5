//! `walrusctl topic`.

mod editor;
mod records;
mod show;
mod units;

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use walrus_admin_api::{
    Kind, bucket::BucketStatus, edit::Edit, escape, finding::ObjectKind, observed::Fact,
    plan::Danger, preview::Preview, topic::TopicList,
};
use walrus_admin_client::Client;
use walrus_diagnosis::why::nearest;
use walrus_kafka_client::{At, Client as Kafka, Config, ConfigChange, NewTopic, ResponseError};

use self::show::{Change, Described, Listed};
use super::{
    bucket, edit,
    kafka::{check_one_cluster, connect, connect_to_look, is_one_cluster},
    keys::{self, HotKeys},
    observed, segment, why,
};
use crate::{
    cli::{Bootstrap, ConfigChanges, Consent, Position, Topic},
    consent::{Prompt, Proposal, Recheck, show_unchanged},
    failure::{Exit, Failure},
    journal::Journal,
    out::Console,
};

/// Runs a verb of `walrusctl topic`.
///
/// # Errors
/// The topic does not exist, the user declined, or the cluster refused.
pub(super) async fn run(verb: Topic, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Topic::List { internal, bootstrap } => list(client, console, &bootstrap, internal).await,
        Topic::Describe { topic, all_configs, bootstrap } => {
            get(client, &bootstrap, console, &topic, all_configs).await
        }
        Topic::Keys { place, bootstrap } => {
            let (topic, partition) = segment::one(&place, "topic keys")?;
            console.show(&keys::sample(client, &bootstrap, topic, partition).await?, HotKeys::text)
        }
        Topic::Create {
            topic,
            partitions,
            replication_factor,
            set,
            if_not_exists,
            consent,
            bootstrap,
        } => {
            let configs = set.into_iter().collect();
            let new = NewTopic { name: topic, partitions, replication_factor, configs };
            create(client, &bootstrap, console, &new, if_not_exists, &consent).await
        }
        Topic::Alter { topic, configs, consent, bootstrap } => {
            let ConfigChanges { set, unset } = configs;
            let set =
                set.into_iter().map(|(name, value)| ConfigChange { name, value: Some(value) });
            let unset = unset.into_iter().map(|name| ConfigChange { name, value: None });
            let changes: Vec<ConfigChange> = set.chain(unset).collect();
            alter(client, &bootstrap, console, &topic, &changes, &consent).await
        }
        Topic::AddPartitions { topic, to, consent, bootstrap } => {
            add_partitions(client, &bootstrap, console, &topic, to, &consent).await
        }
        Topic::Delete { topics, purge, consent, bootstrap } => {
            if purge {
                check_one_cluster(client, &bootstrap).await?;
            }
            // Without a bucket the deletion leaves nothing to purge.
            let purge = purge && client.get::<BucketStatus>("/v1/bucket").await?.url.is_some();
            delete(client, &bootstrap, console, &topics, purge, &consent).await
        }
        Topic::ReplicationFactor { topic, to, consent } => {
            edit::run(client, console, vec![Edit::ReplicationFactor { topic, to }], &consent).await
        }
        Topic::DeleteRecords { place, before, consent, bootstrap } => {
            records::delete(client, &bootstrap, console, place, before, &consent).await
        }
        Topic::Empty { place, consent, bootstrap } => {
            records::delete(client, &bootstrap, console, place, Position::Latest, &consent).await
        }
        Topic::Undelete { topic, name, how } => {
            bucket::fork(client, console, &topic, name.as_ref().unwrap_or(&topic), true, &how).await
        }
        Topic::Fork { source, name, how } => {
            bucket::fork(client, console, &source, &name, false, &how).await
        }
        Topic::Edit { topic, consent, bootstrap } => {
            let send = async |changes: &[ConfigChange]| {
                alter(client, &bootstrap, console, &topic, changes, &consent).await
            };
            Box::pin(editor::run(client, &bootstrap, console, &topic, &consent, send)).await
        }
    }
}

async fn get(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    topic: &str,
    all_configs: bool,
) -> Result<(), Failure> {
    let kafka = connect_to_look(client, bootstrap).await?;
    let configs = match kafka.topic_configs(topic).await {
        // Kafka has a permission of its own for configs, and the rest is useful without them.
        Err(why)
            if client.observer().is_some()
                && why.code() == Some(ResponseError::TopicAuthorizationFailed) =>
        {
            None
        }
        configs => Some(configs),
    };
    let found = kafka.topic(topic).await?;
    if configs.is_none() {
        console.note("not seen: its configs: that needs DescribeConfigs on the topic");
    }
    let mut described = describe(&kafka, &found, &configs.transpose()?.unwrap_or_default()).await?;
    described.status =
        figures(client, console, bootstrap, &format!("/v1/topics/{}", escape(topic))).await;
    let mut trouble = String::new();
    if is_one_cluster(client, bootstrap) {
        trouble = why::trouble_lines(&ObjectKind::Topic.named(topic), client, console).await;
    }
    console.show(&described, |topic| show::described(topic, all_configs) + &trouble)?;
    observed::note_view(client, console, &[Fact::Sizes, Fact::Groups, Fact::Commits]).await;
    Ok(())
}

async fn describe(
    kafka: &Kafka,
    topic: &walrus_kafka_client::Topic,
    configs: &[Config],
) -> Result<Described, Failure> {
    let name = &topic.name;
    // A partition without a leader has no offsets; everything else is still shown.
    let led = topic.partitions.iter().filter(|partition| partition.leader.is_some());
    let led: Vec<i32> = led.map(|partition| partition.index).collect();
    let begins = kafka.offsets(name, &led, At::Beginning).await?;
    let ends = kafka.offsets(name, &led, At::End).await?;
    Ok(Described::of(topic, configs, &begins, &ends))
}

async fn create(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    new: &NewTopic,
    if_not_exists: bool,
    consent: &Consent,
) -> Result<(), Failure> {
    let kafka = &connect(client, bootstrap).await?;
    let name = &new.name;
    // Returns false if the topic exists, and that is no error.
    let request = async |validate_only: bool| match kafka.create_topic(new, validate_only).await {
        Ok(()) => Ok(true),
        Err(why) if if_not_exists && why.code() == Some(ResponseError::TopicAlreadyExists) => {
            Ok(false)
        }
        Err(why) => Err(Failure::from(why)),
    };
    // The journal must not get a reason for a topic that is there already.
    let validates = consent.shows_plan(console) || consent.reason().is_some();
    let mut is_new = !validates || request(true).await?;
    if is_new {
        let plan = Change::new(name, "can be created", true);
        let preview = Preview::new(Danger::Low, creation_text(new));
        let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
            .document(&plan)
            .prompt(Prompt::Nothing);
        let created = proposal.carry_out(console, async || request(false).await).await?;
        let Some(created) = created else { return Ok(()) };
        is_new = created;
    }
    let what = if is_new { "created" } else { "exists already" };
    let mut change = Change::new(name, what, consent.dry_run);
    if !consent.dry_run
        && let Ok(topic) = kafka.topic(name).await
    {
        let copies = topic.replication_factor().unwrap_or(0);
        let partitions = topic.partitions.len();
        change.detail = Some(format!("partitions {partitions}, replication factor {copies}"));
    }
    console.show(&change, show::change)
}

/// The change in the plan of `topic create`, with the values that the user has given.
fn creation_text(new: &NewTopic) -> String {
    let partitions = new.partitions.map_or_else(|| "default".to_owned(), |count| count.to_string());
    let factor =
        new.replication_factor.map_or_else(|| "default".to_owned(), |count| count.to_string());
    let mut text =
        format!("create topic {}: partitions {partitions}, replication factor {factor}", new.name);
    for (name, value) in &new.configs {
        text += &format!(", {name}={}", units::readable(name, value));
    }
    text
}

async fn alter(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    topic: &str,
    changes: &[ConfigChange],
    consent: &Consent,
) -> Result<(), Failure> {
    let kafka = &connect(client, bootstrap).await?;
    let configs = kafka.topic_configs(topic).await?;
    let changes_text = changes_text(&configs, changes)?;
    // The cluster validates the values before the user is asked.
    kafka.alter_topic(topic, changes, true).await?;
    let mut preview = Preview::empty(Danger::Moderate);
    for line in &changes_text {
        preview.changes.push(format!("topic {topic}: {line}"));
    }
    let values = changes.iter().map(|config| (config.name.clone(), config.value.clone())).collect();
    let edit = Edit::TopicConfigs { topic: topic.into(), values };
    let mut change = Change::new(topic, "can be altered", consent.dry_run);
    change.detail = Some(changes_text.join(", "));
    change.plan = edit::advise(client, bootstrap, vec![edit], &mut preview).await;
    // The described configs may be stale, so only the cluster's plan can spare the request.
    if change.plan.as_ref().is_some_and(|plan| plan.edits.is_empty()) {
        if !consent.dry_run {
            "altered".clone_into(&mut change.change);
        }
        let text = format!("nothing to do: topic {topic} has these configs already\n");
        return show_unchanged(console, &change, &text);
    }
    let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
        .document(&change)
        .question(format!("Alter topic {topic}?"));
    let send = async || kafka.alter_topic(topic, changes, false).await.map_err(Failure::from);
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    "altered".clone_into(&mut change.change);
    console.show(&change, show::change)
}

/// Whether the topic's own configs are the same after `change`. A value that equals the default is
/// a change, because it stays when the default changes.
fn is_repeat(configs: &[Config], change: &ConfigChange) -> bool {
    let own = configs.iter().find(|config| config.name == change.name && config.is_set);
    own.and_then(|config| config.value.as_deref()) == change.value.as_deref()
}

/// Formats each change, like `retention.ms: 604800000 (default) -> 1000`. Repeats are left out,
/// unless all changes are repeats.
fn changes_text(configs: &[Config], changes: &[ConfigChange]) -> Result<Vec<String>, Failure> {
    let known: BTreeMap<&str, &Config> =
        configs.iter().map(|config| (config.name.as_str(), config)).collect();
    let text = |change: &ConfigChange| {
        // Some configs are shown only when they are set.
        let old = known.get(change.name.as_str());
        if old.is_none() && walrus_config::topic::entry(&change.name).is_none() {
            let mut why = format!("topics have no config {:?}", change.name);
            if let Some(similar) = nearest(&change.name, known.keys().copied()) {
                why += &format!("; did you mean {similar}?");
            }
            return Err(Failure::new(Exit::Usage, "nothing was changed", why)
                .next("list all configs: walrusctl topic get TOPIC --all-configs"));
        }
        let value = old.and_then(|old| old.value.as_deref()).unwrap_or("not set");
        let default = if old.is_none_or(|old| old.is_set) { "" } else { " (default)" };
        let new = change.value.as_deref().unwrap_or("the default");
        let [value, new] = [value, new].map(|value| units::readable(&change.name, value));
        Ok(format!("{}: {value}{default} -> {new}", change.name))
    };
    let has_only_repeats = changes.iter().all(|change| is_repeat(configs, change));
    let mut lines = Vec::new();
    for change in changes {
        let line = text(change)?;
        if has_only_repeats || !is_repeat(configs, change) {
            lines.push(line);
        }
    }
    Ok(lines)
}

async fn add_partitions(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    topic: &str,
    to: i32,
    consent: &Consent,
) -> Result<(), Failure> {
    let kafka = &connect(client, bootstrap).await?;
    let has = kafka.topic(topic).await?.partitions.len();
    kafka.add_partitions(topic, to, true).await?;
    let what = format!("increase topic {topic} from {has} to {to} partitions");
    let mut preview = Preview::new(Danger::Moderate, what);
    let edit = Edit::Partitions { topic: topic.into(), to };
    let mut change = Change::new(topic, "can have more partitions", consent.dry_run);
    change.detail = Some(format!("{has} -> {to}"));
    change.plan = edit::advise(client, bootstrap, vec![edit], &mut preview).await;
    // The effects in the cluster's plan say the same, with the share of the keys.
    if preview.effects.is_empty() {
        preview = preview.warning(
            "this cannot be undone, and new records of most keys will go to other partitions than before",
        );
    }
    let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
        .document(&change);
    let send = async || kafka.add_partitions(topic, to, false).await.map_err(Failure::from);
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    "partitions added".clone_into(&mut change.change);
    console.show(&change, show::change)
}

/// With `purge`, the topics are then deleted from the bucket too.
async fn delete(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    topics: &[String],
    purge: bool,
    consent: &Consent,
) -> Result<(), Failure> {
    let kafka = &connect(client, bootstrap).await?;
    let what = if consent.dry_run { "can be deleted" } else { "deleted" };
    let mut preview = Preview::empty(Danger::Severe);
    // Checks that all topics exist before the first is deleted.
    let mut changes = Vec::new();
    let mut ids = Vec::new();
    for topic in topics {
        let found = kafka.topic(topic).await?;
        ids.push(found.id.to_string());
        let size = describe(kafka, &found, &[]).await?.size_text();
        preview.changes.push(format!("delete topic {topic}: {size}"));
        let mut change = Change::new(topic, what, consent.dry_run);
        change.detail = Some(size);
        changes.push(change);
    }
    if purge {
        preview = preview.warning(bucket::NO_UNDELETE);
    }
    let edits = topics.iter().map(|topic| Edit::DeleteTopic { topic: topic.clone(), id: None });
    changes[0].plan = edit::advise(client, bootstrap, edits.collect(), &mut preview).await;
    let which = match topics {
        [only] => format!("topic {only}"),
        more => format!("these {} topics", more.len()),
    };
    let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
        .document(&changes[0])
        .recheck(Recheck::Facts(ids))
        .question(format!("Delete {which} with all records?"));
    let send = async || -> Result<(), Failure> {
        for (topic, change) in topics.iter().zip(&changes) {
            kafka.delete_topic(topic).await?;
            console.show(change, show::change)?;
        }
        Ok(())
    };
    let is_deleted = proposal.carry_out(console, send).await?.is_some();
    if is_deleted && purge {
        for topic in topics {
            bucket::purge(client, console, topic).await?;
        }
    }
    // In JSON each topic has a document, and the plan was that of the first.
    if !is_deleted && console.is_json() {
        for change in &changes[1..] {
            console.show(change, show::change)?;
        }
    }
    Ok(())
}

async fn list(
    client: &Client,
    console: &Console,
    bootstrap: &Bootstrap,
    internal: bool,
) -> Result<(), Failure> {
    let topics = connect_to_look(client, bootstrap).await?.topics().await?;
    let mut known = TopicList { next: Some(String::new()), ..TopicList::default() };
    let mut is_counted = false;
    while let Some(after) = known.next.take()
        && let Some(page) =
            figures::<TopicList>(client, console, bootstrap, &format!("/v1/topics?after={after}"))
                .await
    {
        known.items.extend(page.items);
        known.next = page.next;
        is_counted = true;
    }
    // Kafka's protocol leaves them out without a word. Who has no role cannot even count them.
    let hidden = known.items.len().saturating_sub(topics.len());
    let has_login = client.credentials().has_tls() || client.credentials().login().is_some();
    let may_hide = has_login && (hidden > 0 || !is_counted);
    let is_observed = client.observer().is_some();
    if may_hide {
        let more =
            if is_counted { format!("; the cluster has {hidden} more") } else { String::new() };
        console.note(format_args!(
            "the list has only the topics that ACLs let this user describe{more}"
        ));
    }
    let topics = topics.iter().filter(|topic| internal || !topic.is_internal);
    let items = topics.map(|topic| Listed::of(topic, known.get(&topic.name).cloned()));
    let list = show::TopicList { items: items.collect() };
    if list.items.is_empty() && !may_hide && !is_observed {
        console.note("there are no topics yet; to create one: walrusctl topic create NAME");
    }
    console.list(&list, show::list)?;
    let facts =
        [Fact::Topics, Fact::Configs, Fact::Offsets, Fact::Sizes, Fact::Groups, Fact::Commits];
    observed::note_view(client, console, &facts).await;
    Ok(())
}

/// What only the admin API knows. With `--bootstrap` the admin port may be that of another cluster.
async fn figures<T: Kind + DeserializeOwned>(
    client: &Client,
    console: &Console,
    bootstrap: &Bootstrap,
    path: &str,
) -> Option<T> {
    if !is_one_cluster(client, bootstrap) {
        return None;
    }
    client
        .get(path)
        .await
        .inspect_err(|why| console.note(format_args!("sizes and rates are missing: {why}")))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_a_config_shows_both_values() {
        let config = |name: &str, value: &str, is_set| Config {
            name: name.into(),
            value: Some(value.into()),
            is_set,
        };
        let configs =
            [config("retention.ms", "7", true), config("cleanup.policy", "delete", false)];
        let change = |name: &str, value: Option<&str>| ConfigChange {
            name: name.into(),
            value: value.map(Into::into),
        };
        let changes = [change("retention.ms", None), change("cleanup.policy", Some("compact"))];
        let expected =
            ["retention.ms: 7ms -> the default", "cleanup.policy: delete (default) -> compact"];
        assert_eq!(changes_text(&configs, &changes).unwrap(), expected);
        let equal = [change("retention.ms", Some("7")), change("cleanup.policy", Some("delete"))];
        let expected = ["cleanup.policy: delete (default) -> delete"];
        assert_eq!(changes_text(&configs, &equal).unwrap(), expected);
        let unknown = changes_text(&configs, &[change("retention", Some("1"))]).unwrap_err();
        assert!(unknown.message.contains("no config \"retention\""), "{unknown}");
    }
}
