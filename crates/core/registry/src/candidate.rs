//! The schema that a request carries, and what the registry would store for it.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::Value;
use walrus_metadata::{
    limits::SCHEMA_BYTES_MAX,
    schemas::{Reference, Schema, SubjectVersion, context_of, qualified},
};
use walrus_schema::{Format, Parsed};

use crate::{
    compile::{from_stored, parsed, to_stored, with_digests},
    error::{Code, Error},
    request::{Include, Request},
    settings::Key,
    view::Registry,
};

/// In a reference, this version stands for the latest one.
const LATEST: i32 = -1;

/// The body of a request with a schema.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Body {
    schema: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    metadata: Value,
    rule_set: Value,
    id: Option<i32>,
    version: Option<i32>,
}

impl Body {
    /// The id that the client asks for. Clients write 0 or -1 for none.
    pub(crate) fn id(&self) -> Option<i32> {
        self.id.filter(|id| *id > 0)
    }

    /// The same for the number of the version.
    pub(crate) fn version(&self) -> Option<i32> {
        self.version.filter(|version| *version > 0)
    }
}

/// The schema of a request, parsed and with its digests.
pub(crate) struct Candidate {
    pub(crate) parsed: Parsed,
    /// The schema as the client has sent it.
    pub(crate) as_sent: Schema,
    /// The schema as it would be stored: with the metadata and rules that it inherits.
    pub(crate) as_stored: Schema,
    /// Whether a schema that differs only in a meaningless order counts as the same.
    pub(crate) normalizes: bool,
}

impl<'a> Registry<'a> {
    /// The schema in `body`, without its digests. The client must be allowed to read the versions
    /// that it refers to.
    pub(crate) fn sent_schema(self, subject: &str, body: Body) -> Result<Schema, Error> {
        let format = match body.schema_type.as_deref() {
            None | Some("") => Format::Avro,
            Some(name) => name.parse()?,
        };
        let mut schema = Schema {
            format: format.to_string(),
            text: body.schema.unwrap_or_default(),
            references: body.references.unwrap_or_default(),
            metadata: to_stored(body.metadata),
            rules: to_stored(body.rule_set),
            ..Schema::default()
        };
        if schema.bytes() > SCHEMA_BYTES_MAX {
            let why = format!("a schema has {SCHEMA_BYTES_MAX} bytes at most");
            return Err(Code::TooLarge.because(why));
        }
        // A request without a text changes only the metadata or the rules of the latest version.
        if schema.text.is_empty()
            && (schema.metadata.is_some() || schema.rules.is_some())
            && let Some(latest) = self.latest_schema(subject)
        {
            schema = Schema { metadata: schema.metadata, rules: schema.rules, ..latest.clone() };
        }
        for reference in &mut schema.references {
            self.pin_to_latest(subject, reference);
        }
        for place in schema.needs(subject) {
            self.authorize_read_version(&place)?;
        }
        Ok(schema)
    }

    /// Gives a reference to the latest version that version's number, so that the schema keeps its
    /// meaning. Without such a version it stays, and is rejected later like any missing one.
    fn pin_to_latest(self, subject: &str, reference: &mut Reference) {
        if reference.version != LATEST {
            return;
        }
        let target = qualified(context_of(subject), &reference.subject);
        if let Some((_, number)) = self.newest_version(&target, Include::LiveOnly) {
            reference.version = number;
        }
    }

    /// The candidate in the body of `request`.
    pub(crate) fn candidate_in(self, request: &Request, subject: &str) -> Result<Candidate, Error> {
        let sent = self.sent_schema(subject, request.body()?)?;
        self.candidate(request, subject, sent)
    }

    pub(crate) fn candidate(
        self,
        request: &Request,
        subject: &str,
        sent: Schema,
    ) -> Result<Candidate, Error> {
        let normalizes =
            request.flag("normalize") || self.setting(subject, Key::Normalize) == "true";
        let parsed = parsed(self.state, subject, &sent)?;
        let text = parsed.stored(&sent.text, normalizes).to_owned();
        // The identity must be that of the stored text, so that an import of that text finds it.
        let stored_print = if text == parsed.normal { &parsed.normal } else { &parsed.print };

        // A schema without metadata or rules of its own takes those of the latest version.
        let latest = self.latest_schema(subject);
        let metadata = sent.metadata.as_deref().or_else(|| latest?.metadata.as_deref());
        let rules = sent.rules.as_deref().or_else(|| latest?.rules.as_deref());
        let setting = |key| Some(self.setting(subject, key));
        let as_stored = Schema {
            text,
            metadata: layered([
                setting(Key::DefaultMetadata),
                metadata,
                setting(Key::OverrideMetadata),
            ]),
            rules: layered([setting(Key::DefaultRuleSet), rules, setting(Key::OverrideRuleSet)]),
            ..sent.clone()
        };
        Ok(Candidate {
            as_stored: with_digests(as_stored, &parsed, stored_print),
            as_sent: with_digests(sent, &parsed, &parsed.print),
            parsed,
            normalizes,
        })
    }

    /// The first of `places` that has the same schema as `schema`.
    pub(crate) fn find_same<'p>(
        self,
        places: &'p [SubjectVersion],
        schema: &Schema,
        normalizes: bool,
    ) -> Option<&'p SubjectVersion> {
        places.iter().find(|place| {
            self.schema_at(place).is_some_and(|known| known.is_same(schema, normalizes))
        })
    }

    fn latest_schema(self, subject: &str) -> Option<&'a Schema> {
        self.schema_at(&self.newest_version(subject, Include::LiveOnly)?)
    }
}

/// Merges layers of metadata or of rules. Each layer wins over those before it.
fn layered(layers: [Option<&str>; 3]) -> Option<String> {
    to_stored(layers.into_iter().map(from_stored).fold(Value::Null, merged))
}

/// Objects are merged key by key, and lists are joined. Otherwise `over` wins, unless it is null.
fn merged(under: Value, over: Value) -> Value {
    match (under, over) {
        (Value::Object(mut under), Value::Object(over)) => {
            for (key, value) in over {
                let slot = under.entry(key).or_insert(Value::Null);
                *slot = merged(slot.take(), value);
            }
            Value::Object(under)
        }
        (Value::Array(mut under), Value::Array(over)) => {
            let replaced: BTreeSet<String> = over.iter().map(element_name).collect();
            under.retain(|element| !replaced.contains(&element_name(element)));
            under.extend(over);
            Value::Array(under)
        }
        (under, Value::Null) => under,
        (_, over) => over,
    }
}

/// A rule replaces the one with the same `name`. Any other element replaces only its equal.
fn element_name(element: &Value) -> String {
    element.get("name").unwrap_or(element).to_string()
}
