//! Schemas in three formats: when two are the same, whether one reads the records of another, and
//! records as JSON.
//!
//! Schemas and payloads come from outside. Each walk over one has a budget (`budget.rs`), and a
//! reference is resolved only among the imports that the caller passes. The libraries for Avro and
//! JSON Schema have no limit on their steps, so only Protobuf is parsed and decoded by one.
//!
//! The words of this crate:
//!
//! | word | meaning |
//! |---|---|
//! | print | a schema as text in one fixed layout, which is compared in place of the given text |
//! | writer | the schema with which a record was written |
//! | reader | the schema with which that record is to be read |
//! | fault | why a schema or a payload is rejected |
//! | flaw | a fault that prevents the registration of a schema, but not its use |

mod avro;
mod budget;
mod fault;
mod json;
mod ordered;
mod protobuf;
pub mod rounding;
pub mod wire;

use std::{fmt, str::FromStr};

pub use crate::fault::{Doubt, Fault};
use crate::{budget::Budget, fault::require};

/// The number of schemas that one schema can refer to, directly or not.
pub const IMPORTS_MAX: usize = 1_000;
/// The longest chain of references.
pub const IMPORTS_DEPTH_MAX: usize = 32;
/// The size of a schema with all its imports.
pub const TEXT_BYTES_MAX: usize = 4 << 20;

/// The language in which a schema is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Avro,
    Json,
    Protobuf,
}

impl Format {
    pub const ALL: [Self; 3] = [Self::Avro, Self::Json, Self::Protobuf];

    /// The `schemaType` of the REST API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Format {
    type Err = Fault;

    fn from_str(given: &str) -> Result<Self, Fault> {
        let found = Self::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(given));
        found.ok_or_else(|| Fault::new(format_args!("{given:?} is not AVRO, JSON or PROTOBUF")))
    }
}

/// A schema that another one refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Import {
    /// Avro's full name, Protobuf's path, or the `$ref` of JSON Schema.
    pub name: String,
    pub text: String,
}

/// How JSON Schemas that allow additional properties are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    /// A producer may write any property that its schema allows, with any type.
    Strict,
    /// Producers are trusted to write only the properties that their schema names.
    Lenient,
}

/// A schema that is ready to be compared with others, and to read and write records.
#[derive(Debug)]
pub struct Parsed {
    /// The schema in a fixed layout. Schemas that differ only in layout have the same print.
    pub print: String,
    /// The print with everything sorted whose order has no meaning.
    pub normal: String,
    /// Why the schema cannot be registered, although its records can be read. Old registries have
    /// such schemas, and they can be imported.
    pub flaw: Option<Fault>,
    /// The rules of the schema that validation cannot check, as one sentence each.
    pub unchecked: Vec<String>,
    /// The size of the text and of its imports.
    pub bytes: usize,
    model: Model,
}

#[derive(Debug)]
enum Model {
    Avro(avro::Schema),
    Json(json::Schema),
    Protobuf(protobuf::Schema),
}

impl Parsed {
    /// Parses `text`. Each of `imports` must stand after the imports that it refers to.
    pub fn new(format: Format, text: &str, imports: &[Import]) -> Result<Self, Fault> {
        require!(
            text_bytes(text, imports) <= TEXT_BYTES_MAX,
            "with its references it exceeds {TEXT_BYTES_MAX} bytes"
        );
        Budget::for_schema(|budget| match format {
            Format::Avro => avro::parse(text, imports, budget),
            Format::Json => json::parse(text, imports, budget),
            Format::Protobuf => protobuf::parse(text, imports, budget),
        })
    }

    /// An estimate of the memory that the schema keeps, for caches.
    pub const fn memory_bytes(&self) -> usize {
        // The factors are those of texts that have only short fields.
        match &self.model {
            Model::Avro(_) => self.bytes * 16,
            Model::Json(_) => self.bytes * 48,
            // Most of a real file is comments, which are not kept.
            Model::Protobuf(schema) => self.bytes * 2 + schema.declarations * 1_536,
        }
    }

    /// What a registry stores for the text `given`, from which this schema was parsed.
    pub fn stored<'a>(&'a self, given: &'a str, normalizes: bool) -> &'a str {
        match &self.model {
            // The print of a Protobuf file lacks its comments.
            Model::Protobuf(schema) if schema.is_from_text => given,
            Model::Avro(_) | Model::Json(_) if normalizes => &self.normal,
            Model::Avro(_) | Model::Json(_) | Model::Protobuf(_) => &self.print,
        }
    }

    /// The print of an Avro schema with each type of its imports written in at its first use. It
    /// equals the print of the same schema sent in one piece.
    ///
    /// Returns `None` for the other formats, and for a schema that cannot be written in one piece:
    /// its files define one name differently, or its types would be nested too deeply.
    pub fn resolved(&self, normalizes: bool) -> Option<&str> {
        let Model::Avro(schema) = &self.model else { return None };
        schema.resolved(if normalizes { &self.normal } else { &self.print }, normalizes)
    }

    /// Protobuf's `FileDescriptorProto` in base64. The other formats have no such form.
    pub fn serialized(&self) -> Option<String> {
        match &self.model {
            Model::Protobuf(schema) => Some(protobuf::serialize(schema)),
            Model::Avro(_) | Model::Json(_) => None,
        }
    }

    /// Checks that this schema reads all that `writer` can write. The fault names a remedy, unless
    /// it [is undecided](Fault::is_undecided).
    pub fn reads(&self, writer: &Self, policy: Policy) -> Result<(), Fault> {
        let bytes = self.bytes + writer.bytes;
        Budget::for_comparison(bytes, |budget| match (&self.model, &writer.model) {
            (Model::Avro(reader), Model::Avro(writer)) => avro::reads(reader, writer, budget),
            (Model::Json(reader), Model::Json(writer)) => {
                json::reads(reader, writer, policy, budget)
            }
            (Model::Protobuf(reader), Model::Protobuf(writer)) => protobuf::reads(reader, writer),
            _ => Err(Fault::new("they have different formats; use another subject")),
        })
    }

    /// Appends the whole payload to `out`, as one line of JSON.
    pub fn decode(&self, body: wire::Body<'_>, out: &mut Vec<u8>) -> Result<Option<Doubt>, Fault> {
        Budget::for_payload(body.payload, self.bytes, |budget| match &self.model {
            Model::Avro(schema) => avro::decode(schema, body.payload, budget, out).map(|()| None),
            Model::Json(_) => json::decode(body.payload, out).map(|()| None),
            Model::Protobuf(schema) => protobuf::decode(schema, body, budget, out),
        })
    }

    /// Checks that the whole payload is a value of this schema.
    pub fn check(&self, body: wire::Body<'_>) -> Result<(), Fault> {
        Budget::for_payload(body.payload, self.bytes, |budget| match &self.model {
            Model::Avro(schema) => avro::check(schema, body.payload, budget),
            Model::Json(schema) => json::validate(schema, body.payload, budget),
            Model::Protobuf(schema) => protobuf::check(schema, body, budget),
        })
    }

    /// Encodes the JSON in `text` as a key or value, with the prefix that names the schema `id`.
    /// Without a `message`, Protobuf takes the first one of the file.
    pub fn encode(&self, id: i32, message: Option<&str>, text: &[u8]) -> Result<Vec<u8>, Fault> {
        let is_protobuf = matches!(self.model, Model::Protobuf(_));
        require!(is_protobuf || message.is_none(), "only Protobuf schemas have messages");
        let mut out = wire::prefix(id);
        // The budget of a payload would be too small: defaults take steps, but no bytes of `text`.
        Budget::for_schema(|budget| match &self.model {
            Model::Avro(schema) => avro::encode(schema, text, budget, &mut out),
            Model::Json(schema) => {
                json::validate(schema, text, budget)?;
                out.extend(text);
                Ok(())
            }
            Model::Protobuf(schema) => protobuf::encode(schema, message, text, &mut out),
        })?;
        Ok(out)
    }

    /// The Protobuf message of a record, unless it is the one that [`Self::encode`] takes by default.
    pub fn other_message(&self, body: wire::Body<'_>) -> Option<String> {
        match &self.model {
            Model::Protobuf(schema) => protobuf::other_message(schema, body),
            Model::Avro(_) | Model::Json(_) => None,
        }
    }

    /// The name of the record's type, after which serializers name subjects under
    /// `RecordNameStrategy` and `TopicRecordNameStrategy`.
    pub fn record_name(&self, body: wire::Body<'_>) -> Option<String> {
        match &self.model {
            Model::Avro(schema) => Some(schema.name().to_owned()),
            Model::Json(schema) => schema.title().map(str::to_owned),
            Model::Protobuf(schema) => protobuf::message_name(schema, body),
        }
    }
}

/// The text of a schema on several lines, for people.
pub fn pretty(text: &str) -> String {
    // A text that is not JSON is a Protobuf file, which has its own lines.
    let json = ordered::parse(text).ok();
    let indented = json.and_then(|json| serde_json::to_string_pretty(&json).ok());
    let lines = indented.as_deref().unwrap_or(text).lines();
    lines.map(|line| line.replace('\t', "  ") + "\n").collect()
}

/// The text of a schema without its indentation. A Protobuf file stays as it is.
pub fn compact(format: Format, text: &str) -> Result<String, Fault> {
    match format {
        Format::Avro => ordered::print(&ordered::parse_leniently(text)?),
        Format::Json => ordered::print(&json::read_file(text)?),
        Format::Protobuf => Ok(text.to_owned()),
    }
}

fn text_bytes(text: &str, imports: &[Import]) -> usize {
    text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>()
}
