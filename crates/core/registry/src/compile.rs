//! Parses a schema with the versions that it refers to, and gives it its identity.

use std::collections::BTreeSet;

use md5::{Digest as _, Md5};
use serde_json::Value;
use walrus_metadata::schemas::{
    Digest, Reference, Schema, SchemaId, SchemaRefusal, Schemas, SubjectVersion,
};
use walrus_schema::{Format, IMPORTS_DEPTH_MAX, IMPORTS_MAX, Import, Parsed, TEXT_BYTES_MAX};

use crate::error::{Code, Error};

/// Parses `schema` with the versions in `state` that it refers to. Only the context of `subject`
/// counts, so a context may stand in its place.
pub fn parsed(state: &Schemas, subject: &str, schema: &Schema) -> Result<Parsed, Error> {
    let mut imports = Imports::default();
    imports.collect(state, subject, schema, 0)?;
    let format = schema.format.parse()?;
    Ok(Parsed::new(format, &schema.text, &imports.ordered)?)
}

/// Prepares a schema of another registry for storage, with the `id` and the `guid` that it has
/// there. A text that cannot be parsed is accepted too, because records may name its id.
pub fn imported(
    state: &Schemas,
    id: &SchemaId,
    mut schema: Schema,
    guid: Option<Digest>,
) -> Result<Schema, Error> {
    let format: Format = schema.format.parse()?;
    schema.format = format.to_string();
    schema.metadata = imported_json(schema.metadata.as_deref())?;
    schema.rules = imported_json(schema.rules.as_deref())?;
    let parsed = parsed(state, &id.context, &schema).ok();
    // The text stays as the other registry has it. Only a descriptor is turned into text.
    if format == Format::Protobuf
        && let Some(parsed) = &parsed
    {
        schema.text = parsed.stored(&schema.text, false).to_owned();
    }
    // Another release may have computed other digests for this text, and the id must keep those.
    if let Some(known) = state.get(id)
        && has_same_content(known, &schema)
    {
        return Ok(Schema::clone(known));
    }
    let Some(parsed) = parsed else {
        let identity = PrintDigest::of(&schema.text).with(&schema.references, &schema);
        return Ok(Schema { identity, normal: None, guid: guid.unwrap_or(identity), ..schema });
    };
    let schema = with_digests(schema, &parsed, &parsed.print);
    Ok(Schema { guid: guid.unwrap_or(schema.guid), ..schema })
}

fn has_same_content(first: &Schema, second: &Schema) -> bool {
    first.format == second.format
        && first.text == second.text
        && first.references == second.references
        && first.metadata == second.metadata
        && first.rules == second.rules
}

/// Sets the digests of `schema`. Its identity is that of `print`, one of the prints of `parsed`.
pub(crate) fn with_digests(schema: Schema, parsed: &Parsed, print: &str) -> Schema {
    let identity = PrintDigest::of(print).with(&schema.references, &schema);
    let normal = PrintDigest::of(&parsed.normal).with(&sorted_references(&schema), &schema);
    Schema { identity, normal: Some(normal), guid: identity, ..schema }
}

/// The references in the order in which they go into the digest after normalisation.
pub(crate) fn sorted_references(schema: &Schema) -> Vec<Reference> {
    let mut sorted = schema.references.clone();
    sorted.sort();
    sorted
}

/// The first part of a digest, with which a print is read only once for many comparisons. Digests
/// are stored, so the bytes that go into one must never change.
pub(crate) struct PrintDigest(Md5);

impl PrintDigest {
    pub(crate) fn of(print: &str) -> Self {
        Self(Md5::new_with_prefix(print))
    }

    /// The digest of the print and `references`, and of the metadata and rules of `schema`.
    pub(crate) fn with(&self, references: &[Reference], schema: &Schema) -> Digest {
        let mut md5 = self.0.clone();
        for Reference { name, subject, version } in references {
            md5.update(name);
            md5.update(subject);
            md5.update(version.to_be_bytes());
        }
        for json in schema.metadata.iter().chain(&schema.rules) {
            md5.update([1]);
            md5.update(json);
        }
        md5.finalize().into()
    }
}

/// Reads stored metadata, rules or a setting. The result is null without a text, or for one that
/// is not JSON.
pub(crate) fn from_stored(text: Option<&str>) -> Value {
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// The text that is stored for metadata or rules. Clients write what is absent as null, `[]` or
/// `{}`, or not at all. Those parts are removed, so that all clients send the same schema.
pub(crate) fn to_stored(mut value: Value) -> Option<String> {
    remove_empty_parts(&mut value);
    if is_empty(&value) { None } else { Some(value.to_string()) }
}

/// The text that is stored for the metadata or rules that another registry has.
fn imported_json(text: Option<&str>) -> Result<Option<String>, Error> {
    let Some(text) = text else { return Ok(None) };
    let value = serde_json::from_str(text).map_err(|why| {
        Code::BadRequest.because(format_args!("metadata and rules must be JSON: {why}"))
    })?;
    Ok(to_stored(value))
}

fn remove_empty_parts(value: &mut Value) {
    match value {
        Value::Array(elements) => {
            elements.iter_mut().for_each(remove_empty_parts);
            elements.retain(|element| !is_empty(element));
        }
        Value::Object(entries) => {
            entries.values_mut().for_each(remove_empty_parts);
            entries.retain(|_, value| !is_empty(value));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(elements) => elements.is_empty(),
        Value::Object(entries) => entries.is_empty(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// The schemas that one schema refers to, directly or not.
#[derive(Default)]
struct Imports {
    /// Each import stands after those that it refers to.
    ordered: Vec<Import>,
    /// A version is imported once for each name under which it is referred to.
    seen: BTreeSet<(String, SubjectVersion)>,
    text_bytes: usize,
}

impl Imports {
    /// Adds what `schema` refers to. `depth` is the number of references that have led to it.
    fn collect(
        &mut self,
        state: &Schemas,
        subject: &str,
        schema: &Schema,
        depth: usize,
    ) -> Result<(), Error> {
        self.text_bytes += schema.text.len();
        let is_within_limits = depth <= IMPORTS_DEPTH_MAX
            && self.seen.len() <= IMPORTS_MAX
            && self.text_bytes <= TEXT_BYTES_MAX;
        if !is_within_limits {
            return Err(Code::TooLarge.because(format_args!(
                "its references exceed {IMPORTS_DEPTH_MAX} levels, {IMPORTS_MAX} schemas or \
                 {TEXT_BYTES_MAX} bytes"
            )));
        }
        for (reference, place) in schema.references.iter().zip(schema.needs(subject)) {
            if !self.seen.insert((reference.name.clone(), place.clone())) {
                continue;
            }
            let Some((_, target)) = state.at(&place) else {
                return Err(SchemaRefusal::NoReference(place).into());
            };
            let (target_subject, _) = &place;
            self.collect(state, target_subject, target, depth + 1)?;
            self.ordered.push(Import { name: reference.name.clone(), text: target.text.clone() });
        }
        Ok(())
    }
}
