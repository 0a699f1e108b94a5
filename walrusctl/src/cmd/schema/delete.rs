//! `walrusctl schema delete`: shows which records depend on a version or a subject, and deletes it.

use serde_json::Value;
use walrus_admin_api::{
    escape, finding::count, plan::Danger, preview::Preview, topic::TopicStatus,
};
use walrus_admin_client::{Client, Method};
use walrus_schema_client::Registry;

use super::{
    alias::Target,
    show::{self, SchemaList},
};
use crate::{
    cli::{Consent, Versioned},
    consent::Proposal,
    failure::Failure,
    journal::Journal,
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
    consent: &Consent,
    journal: Journal<'_>,
) -> Result<(), Failure> {
    let versions = match (schema.version, deletion) {
        (Some(_), _) => {
            // This fails if only another context has the subject, whose version a read would find.
            show::versions_with_deleted(registry, &schema.subject).await?;
            vec![schema.clone()]
        }
        (None, Deletion::Soft) => show::versions(registry, &schema.subject).await?,
        (None, Deletion::Permanent) => {
            show::versions_with_deleted(registry, &schema.subject).await?
        }
    };
    let list = SchemaList::read(registry, console, versions).await?;
    let ids = out::list(list.items.iter().map(|label| label.id));
    let target = Target::of(registry, &schema.subject).await?;
    let deleted = Versioned { subject: target.subject.clone(), version: schema.version };
    let change = format!("delete {deleted}, with the ids {ids}{}", target.remark());
    let mut preview = match deletion {
        Deletion::Soft => {
            Preview::new(Danger::Moderate, change).effect("Records with these ids stay readable.")
        }
        Deletion::Permanent => Preview::new(Danger::Severe, change).warning(
            "Records with these ids cannot be decoded any more, unless another subject has the id.",
        ),
    };
    if schema.version.is_none() {
        preview = preview.effect(match deletion {
            Deletion::Soft => "The config of the subject stays, and applies to new versions.",
            Deletion::Permanent => "The config of the subject is deleted too.",
        });
    }
    preview = preview.unknown("whether a reference or the mode of the subject forbids that");
    describe_topic(client, &target.subject, &mut preview).await;
    if target.subject != schema.subject {
        describe_topic(client, &schema.subject, &mut preview).await;
    }
    let proposal = Proposal::new(consent, journal, preview).document(&list).details(list.text());
    let path = path(schema, deletion);
    let send =
        async || registry.send::<Value>(Method::DELETE, &path, None).await.map_err(Failure::from);
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    console.show(&list, SchemaList::text)
}

/// Adds the records and the schemas of the topic after which serializers name `subject`.
///
/// Adds nothing after an error, because a subject need not have a topic.
async fn describe_topic(client: &Client, subject: &str, preview: &mut Preview) {
    let Some((topic, "key" | "value")) = subject.rsplit_once('-') else { return };
    let path = format!("/v1/topics/{}", escape(topic));
    let Ok(status) = client.get::<TopicStatus>(&path).await else { return };
    let records = status.at_least(count(status.records, "record"));
    preview.effects.push(format!("Topic {} has {records}.", status.topic));
    for (label, line) in status.schema_lines() {
        preview.effects.push(format!("  {label} {line}"));
    }
}

fn path(schema: &Versioned, deletion: Deletion) -> String {
    let version = schema.version.map(|version| format!("/versions/{version}")).unwrap_or_default();
    let is_permanent = deletion == Deletion::Permanent;
    format!("/subjects/{}{version}?permanent={is_permanent}", escape(&schema.subject))
}
