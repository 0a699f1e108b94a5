//! Schemas in three formats: when two are the same, whether one reads the records of another, and
//! records as JSON.
//!
//! Schemas and payloads come from outside. Each walk over one has a budget (`budget.rs`), and a
//! reference is resolved only among the imports that the caller passes. The libraries for Avro and
//! JSON Schema have no limit on their steps, so only Protobuf is parsed and decoded by one.

mod avro;
mod budget;
mod fault;
mod json;
mod ordered;
mod protobuf;
pub mod wire;

use std::{fmt, str::FromStr};

use crate::budget::Budget;
pub use crate::fault::Fault;

/// The schemas that one schema can refer to, directly or not.
pub const IMPORTS_MAX: usize = 1_000;
/// The longest chain of references.
pub const IMPORTS_DEPTH_MAX: usize = 32;
/// The size of a schema with all its imports.
pub const TEXT_BYTES_MAX: usize = 4 << 20;
/// The size of a record as JSON.
const JSON_BYTES_MAX: usize = 64 << 20;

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
        let found = Self::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(given));
        found.ok_or_else(|| Fault::new(format_args!("{given:?} is not AVRO, JSON or PROTOBUF")))
    }
}

/// A schema that another one refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Import {
    /// Avro's full name, Protobuf's path, or the `$ref`.
    pub name: String,
    pub text: String,
}

/// How JSON Schemas that allow additional properties are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    Strict,
    /// Producers are trusted to write only the properties that their schema names.
    Lenient,
}

#[derive(Debug)]
pub struct Parsed {
    /// Equal for schemas that differ only in layout.
    pub print: String,
    /// Also equal if they differ in an order that has no meaning.
    pub normal: String,
    /// Why it cannot be registered, although its records can be read. Old registries have such schemas.
    pub flaw: Option<Fault>,
    /// Of its text and its imports.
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
    /// Each of `imports` stands after those that it refers to.
    pub fn new(format: Format, text: &str, imports: &[Import]) -> Result<Self, Fault> {
        if bytes(text, imports) > TEXT_BYTES_MAX {
            return Err(Fault::new(format_args!(
                "with its references it exceeds {TEXT_BYTES_MAX} bytes"
            )));
        }
        Budget::for_schema(|budget| match format {
            Format::Avro => avro::parse(text, imports, budget),
            Format::Json => json::parse(text, imports, budget),
            Format::Protobuf => protobuf::parse(text, imports, budget),
        })
    }

    /// What a registry stores for the text `given`. A Protobuf file keeps its comments.
    pub fn stored<'a>(&'a self, given: &'a str, normalizes: bool) -> &'a str {
        match &self.model {
            Model::Protobuf(schema) if schema.is_from_text => given,
            Model::Avro(_) | Model::Json(_) if normalizes => &self.normal,
            _ => &self.print,
        }
    }

    /// Protobuf's `FileDescriptorProto` in base64.
    pub fn serialized(&self) -> Option<String> {
        if let Model::Protobuf(schema) = &self.model { Some(schema.serialized()) } else { None }
    }

    /// Whether this schema reads all that `writer` can write. The fault names a remedy.
    pub fn reads(&self, writer: &Self, policy: Policy) -> Result<(), Fault> {
        Budget::for_schema(|budget| match (&self.model, &writer.model) {
            (Model::Avro(reader), Model::Avro(writer)) => avro::reads(reader, writer, budget),
            (Model::Json(reader), Model::Json(writer)) => {
                json::reads(reader, writer, policy, budget)
            }
            (Model::Protobuf(reader), Model::Protobuf(writer)) => protobuf::reads(reader, writer),
            _ => Err(Fault::new("they have different formats; use another subject")),
        })
    }

    /// Appends the whole payload as one line of JSON.
    pub fn decode(&self, body: wire::Body<'_>, out: &mut Vec<u8>) -> Result<(), Fault> {
        Budget::for_payload(body.payload, |budget| match &self.model {
            Model::Avro(schema) => avro::decode(schema, body.payload, budget, out),
            Model::Json(_) => json::decode(body.payload, out),
            Model::Protobuf(schema) => schema.decode(body, budget, out),
        })
    }

    /// Whether the whole payload is a value of this schema.
    pub fn check(&self, body: wire::Body<'_>) -> Result<(), Fault> {
        Budget::for_payload(body.payload, |budget| match &self.model {
            Model::Avro(schema) => avro::decode(schema, body.payload, budget, &mut Vec::new()),
            Model::Json(schema) => schema.validate(&json::read(body.payload)?, budget),
            Model::Protobuf(schema) => schema.check(body, budget).map(drop),
        })
    }

    /// A key or value with its prefix, from JSON. Without a `message`, Protobuf takes the first one.
    pub fn encode(&self, id: i32, message: Option<&str>, text: &[u8]) -> Result<Vec<u8>, Fault> {
        let value = json::read(text)?;
        let mut out = wire::prefix(id);
        // Defaults take steps that the text has not paid for.
        Budget::for_schema(|budget| match &self.model {
            Model::Protobuf(schema) => schema.encode(message, &value, &mut out),
            _ if message.is_some() => Err(Fault::new("only Protobuf schemas have messages")),
            Model::Avro(schema) => avro::encode(schema, &value, budget, &mut out),
            Model::Json(schema) => schema.validate(&value, budget).map(|()| out.extend(text)),
        })?;
        Ok(out)
    }

    /// The name that subjects have under the strategies that go by the record.
    pub fn record_name(&self, body: wire::Body<'_>) -> Option<String> {
        match &self.model {
            Model::Avro(schema) => Some(schema.name().to_owned()),
            Model::Json(schema) => schema.title().map(str::to_owned),
            Model::Protobuf(schema) => Some(schema.message(body).ok()?.0.full_name().to_owned()),
        }
    }
}

fn bytes(text: &str, imports: &[Import]) -> usize {
    imports.iter().map(|it| it.text.len()).sum::<usize>() + text.len()
}

/// The text of a schema on several lines, for people.
pub fn pretty(text: &str) -> String {
    let json = ordered::parse(text).ok().and_then(|it| serde_json::to_string_pretty(&it).ok());
    json.as_deref().unwrap_or(text).lines().map(|line| line.replace('\t', "  ") + "\n").collect()
}
