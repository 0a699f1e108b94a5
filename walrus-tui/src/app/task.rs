//! Parses the commands that change topics, settings, quotas, ACLs, groups and transactions. Words
//! are quoted as in a shell. The cluster checks names and values when it makes the plan.

use walrus_admin_api::{
    acl,
    definition::{QuotaEntity, TopicDefinition},
    edit::{Edit, Values},
};

use crate::source::change::{NewRecord, Task};

/// How each command begins, and what follows.
pub const FORMS: [(&str, &str); 12] = [
    ("topic create ", "TOPIC [partitions=N] [replication-factor=N] [CONFIG=VALUE]"),
    ("topic alter ", "TOPIC CONFIG=VALUE, CONFIG= to unset, partitions=N, replication-factor=N"),
    ("topic delete ", "TOPIC"),
    ("config ", "KEY=VALUE, KEY= to unset [node=N] [group=GROUP]"),
    ("quota ", "user=USER, client-id=ID or ip=IP, and producer_byte_rate=10MiB; KEY= to unset"),
    ("acl allow ", "USER read,write topic:NAME"),
    ("acl deny ", "USER read,write topic:NAME"),
    ("acl remove ", "USER read,write topic:NAME"),
    ("acl remove-deny ", "USER read,write topic:NAME"),
    ("group reset ", "GROUP earliest|latest|1200|-100|+1|2h [TOPIC[/PARTITION]]"),
    ("txn abort ", "TRANSACTIONAL-ID"),
    ("produce ", "TOPIC[/PARTITION] [key=KEY] 'VALUE'"),
];

/// What follows in the command that is being typed.
#[must_use]
pub fn form(typed: &str) -> Option<&'static str> {
    FORMS.iter().find(|(start, _)| typed.starts_with(start)).map(|(_, rest)| *rest)
}

#[must_use]
pub fn parse(typed: &str) -> Option<Task> {
    let words = shlex::split(typed)?;
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    Some(match words[..] {
        ["group", "reset", group, to] => {
            Task::Reset { group: group.into(), to: to.into(), place: None }
        }
        ["group", "reset", group, to, of] => {
            Task::Reset { group: group.into(), to: to.into(), place: Some(place(of)?) }
        }
        ["txn", "abort", id] => Task::Abort(id.into()),
        ["produce", to, ref key @ .., value] => {
            let (topic, partition) = place(to)?;
            let key = match key {
                [] => None,
                [key] => Some(key.strip_prefix("key=")?.to_owned()),
                _ => return None,
            };
            Task::Write(NewRecord { topic, partition, key, value: value.into() })
        }
        _ => Task::Edit(edits(&words).filter(|all| !all.is_empty())?),
    })
}

fn place(given: &str) -> Option<(String, Option<i32>)> {
    match given.split_once('/') {
        Some((topic, index)) => Some((topic.into(), Some(index.parse().ok()?))),
        None => Some((given.into(), None)),
    }
}

fn pairs(words: &[&str]) -> Option<Values> {
    let pair = |(key, value): (&str, &str)| {
        (key.to_owned(), (!value.is_empty()).then(|| value.to_owned()))
    };
    words.iter().map(|word| word.split_once('=').map(pair)).collect()
}

/// Takes a value out, unless it is invalid: then the cluster names it.
fn take<T: std::str::FromStr>(values: &mut Values, key: &str) -> Option<T> {
    let value = values.get(key)?.as_ref()?.parse().ok()?;
    values.remove(key);
    Some(value)
}

fn edits(words: &[&str]) -> Option<Vec<Edit>> {
    Some(match *words {
        ["topic", "delete", topic] => vec![Edit::DeleteTopic { topic: topic.into(), id: None }],
        ["topic", "create", topic, ref rest @ ..] => {
            let mut values = pairs(rest)?;
            let definition = TopicDefinition {
                partitions: take(&mut values, "partitions"),
                replication_factor: take(&mut values, "replication-factor"),
                config: values
                    .into_iter()
                    .map(|(key, it)| Some((key, it?)))
                    .collect::<Option<_>>()?,
            };
            vec![Edit::CreateTopic { topic: topic.into(), definition }]
        }
        ["topic", "alter", topic, ref rest @ ..] => {
            let mut values = pairs(rest)?;
            let all = [
                take(&mut values, "partitions")
                    .map(|to| Edit::Partitions { topic: topic.into(), to }),
                take(&mut values, "replication-factor")
                    .map(|to| Edit::ReplicationFactor { topic: topic.into(), to }),
                (!values.is_empty()).then(|| Edit::TopicConfigs { topic: topic.into(), values }),
            ];
            all.into_iter().flatten().collect()
        }
        ["config", _, ..] => {
            let mut values = pairs(&words[1..])?;
            vec![match take(&mut values, "group") {
                Some(group) => Edit::GroupConfigs { group, values },
                None => Edit::Settings { node: take(&mut values, "node"), values },
            }]
        }
        ["quota", _, ..] => {
            let mut values = pairs(&words[1..])?;
            let [user, client_id, ip] =
                ["user", "client-id", "ip"].map(|key| take(&mut values, key));
            vec![Edit::Quotas { entity: QuotaEntity { user, client_id, ip }, values }]
        }
        [
            "acl",
            verb @ ("allow" | "deny" | "remove" | "remove-deny"),
            user,
            operations,
            ref resources @ ..,
        ] => {
            let permission = if verb.ends_with("deny") { "deny" } else { "allow" };
            let edits = acl::rules(permission, user, operations, resources, "*")
                .ok()?
                .into_iter()
                .map(|rule| {
                    if verb == permission {
                        acl::check_matches(&rule).ok().map(|()| Edit::AddAcl { rule })
                    } else {
                        Some(Edit::RemoveAcl { rule })
                    }
                });
            edits.collect::<Option<_>>()?
        }
        _ => return None,
    })
}
