//! Parses a schema with the versions that it refers to, and gives it its identity.

use std::collections::BTreeSet;

use md5::{Digest as _, Md5};
use serde_json::Value;
use walrus_metadata::schemas::{Digest, Place, Reference, Schema, SchemaRefusal, Schemas};
use walrus_schema::{Format, IMPORTS_DEPTH_MAX, IMPORTS_MAX, Import, Parsed, TEXT_BYTES_MAX};

use crate::error::{Code, Error};

/// `subject` may also be a context.
pub fn parsed(state: &Schemas, subject: &str, schema: &Schema) -> Result<Parsed, Error> {
    let mut imports = Imports::default();
    imports.add(state, subject, schema, 0)?;
    Ok(Parsed::new(schema.format.parse()?, &schema.text, &imports.all)?)
}

/// A schema of another registry. Its text stays as it is, also if it cannot be parsed.
pub fn imported(
    state: &Schemas,
    subject: &str,
    mut schema: Schema,
    guid: Option<Digest>,
) -> Result<Schema, Error> {
    schema.format = schema.format.parse::<Format>()?.to_string();
    for json in [&mut schema.metadata, &mut schema.rules] {
        let read = json.as_deref().map(serde_json::from_str).transpose();
        *json = read
            .map_err(|why| {
                Code::BadRequest.because(format_args!("metadata and rules must be JSON: {why}"))
            })?
            .and_then(text_of);
    }
    let parsed = parsed(state, subject, &schema).ok();
    if let Some(parsed) = parsed.as_ref().filter(|_| schema.format == Format::Protobuf.name()) {
        schema.text = parsed.stored(&schema.text, false).to_owned();
    }
    let schema = identified(schema, parsed.as_ref(), false);
    Ok(Schema { guid: guid.unwrap_or(schema.guid), ..schema })
}

/// Sets the digests.
pub(crate) fn identified(schema: Schema, parsed: Option<&Parsed>, is_normal: bool) -> Schema {
    let mut sorted = schema.references.clone();
    sorted.sort();
    let print = parsed.map_or(&schema.text, |it| if is_normal { &it.normal } else { &it.print });
    let identity = digest(print, &schema.references, &schema);
    Schema {
        identity,
        guid: identity,
        normal: parsed.map(|it| digest(&it.normal, &sorted, &schema)),
        ..schema
    }
}

fn digest(print: &str, references: &[Reference], of: &Schema) -> Digest {
    let mut md5 = Md5::new_with_prefix(print);
    for Reference { name, subject, version } in references {
        md5 = md5.chain_update(name).chain_update(subject).chain_update(version.to_be_bytes());
    }
    of.metadata
        .iter()
        .chain(&of.rules)
        .fold(md5, |md5, it| md5.chain_update([1]).chain_update(it))
        .finalize()
        .into()
}

/// Stored metadata or rules; null without any.
pub(crate) fn json_of(text: Option<&str>) -> Value {
    text.and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default()
}

/// Clients write what is absent as null, `[]` or `{}`, or not at all.
pub(crate) fn text_of(mut value: Value) -> Option<String> {
    fn has_content(value: &mut Value) -> bool {
        match value {
            Value::Array(all) => {
                all.retain_mut(has_content);
                !all.is_empty()
            }
            Value::Object(all) => {
                all.retain(|_, it| has_content(it));
                !all.is_empty()
            }
            other => !other.is_null(),
        }
    }
    has_content(&mut value).then(|| value.to_string())
}

#[derive(Default)]
struct Imports {
    all: Vec<Import>,
    seen: BTreeSet<(String, Place)>,
    bytes: usize,
}

impl Imports {
    fn add(
        &mut self,
        state: &Schemas,
        subject: &str,
        of: &Schema,
        depth: usize,
    ) -> Result<(), Error> {
        self.bytes += of.text.len();
        if depth > IMPORTS_DEPTH_MAX || self.seen.len() > IMPORTS_MAX || self.bytes > TEXT_BYTES_MAX
        {
            return Err(Code::TooLarge.because(format_args!("its references exceed {IMPORTS_DEPTH_MAX} levels, {IMPORTS_MAX} schemas or {TEXT_BYTES_MAX} bytes")));
        }
        for (Reference { name, .. }, place) in of.references.iter().zip(of.needs(subject)) {
            if self.seen.insert((name.clone(), place.clone())) {
                let (_, schema) =
                    state.at(&place).ok_or_else(|| SchemaRefusal::NoReference(place.clone()))?;
                self.add(state, &place.0, schema, depth + 1)?;
                self.all.push(Import { name: name.clone(), text: schema.text.clone() });
            }
        }
        Ok(())
    }
}
