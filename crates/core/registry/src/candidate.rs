//! The schema that a request carries, and what the registry would store for it.

use serde::Deserialize;
use serde_json::Value;
use walrus_metadata::{
    limits::SCHEMA_BYTES_MAX,
    schemas::{Reference, Schema, context_of, qualified},
};
use walrus_schema::{Format, Parsed, rounding::marked_as_exact};

use crate::{
    attachments::Attachments,
    compile::{parsed, to_stored, with_digests},
    error::{Code, Error},
    request::{Include, Request},
    settings::Key,
    view::Registry,
};

/// In a reference or a registration, this version stands for the latest one.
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

    /// The version that the client asks for. Clients write 0 for none.
    pub(crate) const fn version(&self) -> WantedVersion {
        match self.version {
            Some(LATEST) => WantedVersion::Latest,
            Some(number @ 1..) => WantedVersion::Number(number),
            Some(_) | None => WantedVersion::Any,
        }
    }
}

/// Which version of its subject the schema of a request is to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WantedVersion {
    Any,
    Latest,
    Number(i32),
}

impl WantedVersion {
    pub(crate) const fn number(self) -> Option<i32> {
        if let Self::Number(number) = self { Some(number) } else { None }
    }
}

/// The schema of a request, parsed.
pub(crate) struct Candidate {
    pub(crate) parsed: Parsed,
    /// The schema as it would be stored: with its digests, and the metadata and rules it inherits.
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

    pub(crate) fn candidate(
        self,
        request: &Request,
        subject: &str,
        sent: &Schema,
    ) -> Result<Candidate, Error> {
        let normalizes =
            request.flag("normalize") || self.setting(subject, Key::Normalize) == "true";
        let parsed = parsed(self.state, subject, sent)?;
        let mut text = parsed.stored(&sent.text, normalizes).to_owned();
        // The identity must be that of the stored text, so that an import of that text finds it.
        let stored_print = if text == parsed.normal { &parsed.normal } else { &parsed.print };
        if sent.format != Format::Protobuf.name() {
            text = marked_as_exact(&text);
        }

        // A schema without metadata or rules of its own takes those of the latest version.
        let latest = self.latest_schema(subject).map(Attachments::of).unwrap_or_default();
        let Attachments { metadata, rules } = self
            .configured(subject, &Attachments::of(sent).or(latest))
            .with_version(Some(self.next_version(subject)));
        let as_stored = Schema { text, metadata, rules, ..sent.clone() };
        Ok(Candidate {
            as_stored: with_digests(as_stored, &parsed, stored_print),
            parsed,
            normalizes,
        })
    }

    fn latest_schema(self, subject: &str) -> Option<&'a Schema> {
        self.schema_at(&self.newest_version(subject, Include::LiveOnly)?)
    }
}
