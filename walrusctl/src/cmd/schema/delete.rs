//! `walrusctl schema delete`: shows which records depend on a version or a subject, and deletes it.

use serde_json::Value;
use walrus_admin_api::{escape, printable, topic::TopicStatus};
use walrus_admin_client::{Client, Method};
use walrus_schema_client::Registry;

use super::show::{self, SchemaList};
use crate::{
    cli::{Consent, Versioned},
    consent::confirm,
    failure::Failure,
    out::{self, Console},
};

/// A registry deletes in two steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Deletion {
    /// The version is hidden, but its id still finds the schema.
    Soft,
    /// The registry forgets a version that is hidden already.
    Permanent,
}

/// Deletes one version, or the whole subject if `schema` names no version.
pub(super) async fn run(
    client: &Client,
    registry: &Registry,
    console: &Console,
    schema: &Versioned,
    deletion: Deletion,
    consent: Consent,
) -> Result<(), Failure> {
    let versions = match (schema.version, deletion) {
        (Some(_), _) => vec![schema.clone()],
        (None, Deletion::Soft) => show::versions(registry, &schema.subject).await?,
        (None, Deletion::Permanent) => {
            show::versions_with_deleted(registry, &schema.subject).await?
        }
    };
    let list = SchemaList::read(registry, console, versions).await?;
    console.note(match deletion {
        Deletion::Soft => "Records with these ids stay readable.",
        Deletion::Permanent => {
            "Records with these ids cannot be decoded any more, unless another subject has the id."
        }
    });
    note_topic(client, console, &schema.subject).await;
    if !consent.dry_run {
        let ids = out::list(list.items.iter().map(|label| label.id));
        confirm(
            console,
            consent.yes,
            format_args!("Delete {}, with the ids {ids}?", printable(&schema.to_string())),
        )?;
        registry.send::<Value>(Method::DELETE, &path(schema, deletion), None).await?;
    }
    console.show(&list, SchemaList::text)
}

/// Shows the records and the schemas of the topic after which serializers name `subject`.
///
/// Shows nothing after an error, because a subject need not have a topic.
async fn note_topic(client: &Client, console: &Console, subject: &str) {
    let Some((topic, "key" | "value")) = subject.rsplit_once('-') else { return };
    let path = format!("/v1/topics/{}", escape(topic));
    let Ok(status) = client.get::<TopicStatus>(&path).await else { return };
    let records = status.at_least(status.records);
    console.note(format_args!("Topic {} has {records} records.", status.topic));
    for (label, line) in status.schema_lines() {
        console.note(format_args!("  {label} {}", printable(&line)));
    }
}

fn path(schema: &Versioned, deletion: Deletion) -> String {
    let version = schema.version.map(|version| format!("/versions/{version}")).unwrap_or_default();
    let is_permanent = deletion == Deletion::Permanent;
    format!("/subjects/{}{version}?permanent={is_permanent}", escape(&schema.subject))
}
