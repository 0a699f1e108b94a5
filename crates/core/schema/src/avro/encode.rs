//! From JSON to Avro's binary encoding. A union takes the branch that its value names, as in
//! `{"long":1}`, or else the first branch that fits.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::{
    logical::{Logical, is_big_decimal},
    model::{Field, Kind, Schema, Type, TypeIndex},
    numbers::{nearest, plain_integer, whole_number},
};
use crate::{
    budget::Budget,
    fault::{Fault, first_success},
    ordered::{self, Float, Mapping, Number, Ordered},
    wire::{write_count, write_zigzag},
};

/// Appends the encoding of the JSON in `text` to `out`.
pub(crate) fn encode(
    schema: &Schema,
    text: &[u8],
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let text =
        str::from_utf8(text).map_err(|why| Fault::new(format_args!("it is not JSON: {why}")))?;
    let value = &ordered::parse(text)?;
    let encoder = Encoder::new(schema, budget, Notation::Payload);
    if !schema.is_bare_bytes() {
        return encoder.value(schema.root, value, out);
    }
    let root = &schema.types[schema.root];
    let bytes =
        encoder.bytes_of(root, value, 0).ok_or_else(|| encoder.mismatch(&[schema.root], value))?;
    out.extend(bytes);
    Ok(())
}

/// How the value of a union is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Choice {
    pub branch: TypeIndex,
    /// Whether the value is taken as the name of the branch around the real value.
    pub is_named: bool,
}

/// How a payload's `value` would be written as one of `branches`, if it fits one.
pub(super) fn choice_for(
    schema: &Schema,
    branches: &[TypeIndex],
    value: &Ordered,
    budget: &Budget,
) -> Option<Choice> {
    Encoder::new(schema, budget, Notation::Payload).union(branches, value, &mut Vec::new()).ok()
}

/// Checks that each default fits the type of its field, in the records from `first` on.
pub(super) fn check_defaults(
    schema: &Schema,
    first: TypeIndex,
    budget: &Budget,
) -> Result<(), Fault> {
    let encoder =
        Encoder { takes_any_text: true, ..Encoder::new(schema, budget, Notation::Default) };
    for Type { kind, name: record, .. } in &schema.types[first..] {
        let Kind::Record(fields) = kind else { continue };
        for Field { name, type_index, default, .. } in fields {
            let Some(default) = default else { continue };
            encoder.value(*type_index, default, &mut Vec::new()).map_err(|fault| {
                Fault::new(format_args!("the default of {record}.{name} is invalid: {fault}"))
            })?;
        }
    }
    Ok(())
}

/// The two ways in which JSON stands for an Avro value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Notation {
    /// As `decode.rs` writes it: bytes are base64, and logical types are text.
    Payload,
    /// As a schema writes a default: each byte is one character, and logical types do not count.
    Default,
}

/// Whether a number may have the form of another type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Forms {
    Own,
    /// A payload may have `3.0` for an int, as many programs write it. A default may have `"1.5"`
    /// for a float, as Avro's Java library allows.
    Any,
}

/// One way to read the value of a union.
struct Attempt<'a> {
    position: usize,
    /// The key under which `value` stands, if the branch is named.
    name: Option<&'a str>,
    value: &'a Ordered,
}

#[derive(Clone, Copy)]
struct Encoder<'a> {
    schema: &'a Schema,
    budget: &'a Budget,
    notation: Notation,
    forms: Forms,
    /// Whether any string passes for bytes, a fixed or an enum. Avro's Java library checks no more
    /// of a default, so schemas with such defaults are in use.
    takes_any_text: bool,
}

impl<'a> Encoder<'a> {
    fn new(schema: &'a Schema, budget: &'a Budget, notation: Notation) -> Self {
        Self { schema, budget, notation, forms: Forms::Any, takes_any_text: false }
    }

    fn value(self, index: TypeIndex, value: &Ordered, out: &mut Vec<u8>) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        self.budget.scan(text_of(value).map_or(0, str::len))?;
        let expected = &self.schema.types[index];
        match (&expected.kind, value) {
            (Kind::Record(fields), Ordered::Object(given)) => self.record(fields, given, out),
            (Kind::Array(items), Ordered::Array(given)) => self.array(*items, given, out),
            (Kind::Map(values), Ordered::Object(given)) => self.map(*values, given, out),
            (Kind::Union(branches), _) => self.union(branches, value, out).map(drop),
            (Kind::Bytes | Kind::Fixed(_) | Kind::Enum(_), Ordered::String(_))
                if self.takes_any_text =>
            {
                Ok(())
            }
            _ => self.scalar(expected, value, out).ok_or_else(|| self.mismatch(&[index], value)),
        }
    }

    /// `3.0` is a double if the union has one, even if an int stands before it.
    fn union(
        self,
        branches: &[TypeIndex],
        value: &Ordered,
        out: &mut Vec<u8>,
    ) -> Result<Choice, Fault> {
        let start = out.len();
        if self.forms == Forms::Any
            && let Ok(choice) = (Self { forms: Forms::Own, ..self }).union(branches, value, out)
        {
            return Ok(choice);
        }
        let named = self.named_branch(branches, value)?;
        let bare = (0..branches.len()).map(|position| Attempt { position, name: None, value });
        let attempts = named.into_iter().chain(bare).map(|Attempt { position, name, value }| {
            // The attempt before this one may have failed halfway.
            out.truncate(start);
            write_count(position, out);
            let branch = branches[position];
            match (self.value(branch, value, out), name) {
                (Ok(()), _) => Ok(Choice { branch, is_named: name.is_some() }),
                (Err(fault), Some(name)) => Err(fault.at(name)),
                (Err(fault), None) => Err(fault),
            }
        });
        first_success(attempts, || self.mismatch(branches, value))
    }

    /// Reads an object with one key as the name of a branch and its value. Null has no name, as in
    /// Avro's own JSON encoding.
    fn named_branch<'v>(
        self,
        branches: &[TypeIndex],
        value: &'v Ordered,
    ) -> Result<Option<Attempt<'v>>, Fault> {
        let only_entry =
            value.as_object().filter(|given| given.len() == 1).and_then(Mapping::first);
        let Some((name, value)) = only_entry else { return Ok(None) };
        if self.notation == Notation::Default || value.is_null() {
            return Ok(None);
        }
        self.budget.scan(branches.len())?;
        let position = branches.iter().position(|branch| self.schema.types[*branch].name == *name);
        Ok(position.map(|position| Attempt { position, name: Some(name), value }))
    }

    fn record(self, fields: &[Field], given: &Mapping, out: &mut Vec<u8>) -> Result<(), Fault> {
        // In a payload an unknown key is probably misspelt, and its value would be lost silently.
        if self.notation == Notation::Payload
            && let Some(unknown) = self.unknown_key(fields, given)?
        {
            return Err(Fault::new("the schema has no such field").at(unknown));
        }
        for field in fields {
            self.field(field, given.get(&field.name), out)
                .map_err(|fault| fault.at(&field.name))?;
        }
        Ok(())
    }

    fn unknown_key<'k>(
        self,
        fields: &[Field],
        given: &'k Mapping,
    ) -> Result<Option<&'k String>, Fault> {
        self.budget.scan(fields.len())?;
        if fields.iter().filter(|field| given.contains_key(&field.name)).count() == given.len() {
            return Ok(None);
        }
        let names: BTreeSet<&String> = fields.iter().map(|field| &field.name).collect();
        Ok(given.keys().find(|key| !names.contains(key)))
    }

    fn field(self, field: &Field, given: Option<&Ordered>, out: &mut Vec<u8>) -> Result<(), Fault> {
        if let Some(value) = given {
            return self.value(field.type_index, value, out);
        }
        let Some(default) = &field.default else {
            return Err(Fault::new("it is missing, and has no default"));
        };
        Self { notation: Notation::Default, ..self }.value(field.type_index, default, out)
    }

    fn array(self, items: TypeIndex, given: &[Ordered], out: &mut Vec<u8>) -> Result<(), Fault> {
        if !given.is_empty() {
            write_count(given.len(), out);
        }
        for (position, value) in given.iter().enumerate() {
            self.value(items, value, out).map_err(|fault| fault.at(position))?;
        }
        end_blocks(out);
        Ok(())
    }

    fn map(self, values: TypeIndex, given: &Mapping, out: &mut Vec<u8>) -> Result<(), Fault> {
        if !given.is_empty() {
            write_count(given.len(), out);
        }
        for (key, value) in given {
            self.budget.scan(key.len())?;
            write_with_length(key.as_bytes(), out);
            self.value(values, value, out).map_err(|fault| fault.at(key))?;
        }
        end_blocks(out);
        Ok(())
    }

    /// Encodes a value that contains no others. Returns `None` if it does not fit the type.
    fn scalar(self, expected: &Type, value: &Ordered, out: &mut Vec<u8>) -> Option<()> {
        match &expected.kind {
            Kind::Null => value.is_null().then_some(())?,
            Kind::Boolean => {
                let Ordered::Bool(is_true) = value else { return None };
                out.push((*is_true).into());
            }
            Kind::Int => {
                let number = i32::try_from(self.integer_of(expected, value)?).ok()?;
                write_zigzag(number.into(), out);
            }
            Kind::Long => write_zigzag(self.integer_of(expected, value)?, out),
            Kind::Float => out.extend(self.float_of::<f32>(value)?.to_le_bytes()),
            Kind::Double => out.extend(self.float_of::<f64>(value)?.to_le_bytes()),
            Kind::String => write_with_length(value.as_str()?.as_bytes(), out),
            Kind::Bytes => write_with_length(&self.bytes_of(expected, value, 0)?, out),
            Kind::Fixed(size) => {
                let bytes = self.bytes_of(expected, value, *size)?;
                if bytes.len() != *size {
                    return None;
                }
                out.extend(bytes);
            }
            Kind::Enum(enumeration) => {
                self.budget.scan(enumeration.symbols.len()).ok()?;
                let given = value.as_str()?;
                let position = enumeration.symbols.iter().position(|symbol| symbol == given)?;
                write_count(position, out);
            }
            Kind::Array(_) | Kind::Map(_) | Kind::Union(_) | Kind::Record(_) => return None,
        }
        Some(())
    }

    /// A payload may have a date or time as text, or as the number that is encoded.
    fn integer_of(self, expected: &Type, value: &Ordered) -> Option<i64> {
        if self.notation == Notation::Payload
            && let Some(Logical::Temporal(temporal)) = expected.logical
            && let Some(text) = value.as_str()
        {
            return temporal.parse(text);
        }
        let number = value.as_number()?;
        if self.notation == Notation::Payload && self.forms == Forms::Any {
            return whole_number(number);
        }
        plain_integer(number)
    }

    /// Only a default is rounded, because all other readers of the schema round it too.
    fn float_of<F: Float>(self, value: &Ordered) -> Option<F> {
        match (value, self.notation) {
            // JSON has only finite numbers, so the others are written as words.
            (Ordered::String(word), _) if matches!(&**word, "NaN" | "Infinity" | "-Infinity") => {
                word.parse().ok()
            }
            (Ordered::Number(number), Notation::Payload) => {
                nearest::<F>(number).filter(|float| number.exact().is_kept_by(*float))
            }
            (Ordered::Number(number), Notation::Default) => nearest(number),
            (Ordered::String(text), Notation::Default) if self.forms == Forms::Any => {
                nearest(&Number::new(text)?)
            }
            _ => None,
        }
    }

    /// The bytes that `value` stands for. A decimal is padded to `size_min` bytes.
    fn bytes_of(self, expected: &Type, value: &Ordered, size_min: usize) -> Option<Vec<u8>> {
        if self.notation == Notation::Default {
            return value.as_str()?.chars().map(|character| u8::try_from(character).ok()).collect();
        }
        if let Some(Logical::Decimal(decimal)) = expected.logical {
            return decimal.parse(value, size_min);
        }
        let bytes = BASE64_STANDARD.decode(value.as_str()?).ok()?;
        let needs_scale = expected.meaning() == Some(Logical::BigDecimal);
        if needs_scale && !is_big_decimal(&bytes) { None } else { Some(bytes) }
    }

    /// The fault for a value that fits none of the `expected` types.
    fn mismatch(self, expected: &[TypeIndex], value: &Ordered) -> Fault {
        let types: Vec<&Type> = expected.iter().map(|index| &self.schema.types[*index]).collect();
        let descriptions: Vec<String> = types.iter().map(|each| self.describe(each)).collect();
        let found = match value {
            Ordered::Array(_) => "an array".to_owned(),
            Ordered::Object(_) => "an object".to_owned(),
            Ordered::Number(number) => number.as_str().to_owned(),
            _ => ordered::print(value).unwrap_or_default(),
        };
        let remedy = self.remedy(&types, value).unwrap_or_default();
        Fault::new(format_args!("expected {}, found {found}{remedy}", descriptions.join(" or ")))
    }

    /// What to write instead of `value`, where the descriptions of the types do not say it.
    fn remedy(self, expected: &[&Type], value: &Ordered) -> Option<String> {
        let has = |kind: Kind| expected.iter().any(|each| each.kind == kind);
        match (value, expected) {
            (Ordered::Object(_), [_, .., last]) if self.notation == Notation::Payload => Some(
                format!("; to name a branch, use its full name, as in {{{:?}: ...}}", last.name),
            ),
            (Ordered::Number(number), _) if has(Kind::Double) => rounding_remedy::<f64>(number),
            (Ordered::Number(number), _) if has(Kind::Float) => rounding_remedy::<f32>(number),
            _ => None,
        }
    }

    /// Says how a value of this type is written in JSON.
    fn describe(self, expected: &Type) -> String {
        if let Kind::Enum(_) = expected.kind {
            return format!("a symbol of {}", expected.name);
        }
        if self.notation == Notation::Default {
            return expected.name.clone();
        }
        if let Some(description) = expected.meaning().and_then(Logical::describe) {
            return description;
        }
        match expected.kind {
            Kind::Bytes => "bytes in base64".to_owned(),
            Kind::Fixed(size) => format!("{size} bytes in base64"),
            _ => expected.name.clone(),
        }
    }
}

fn rounding_remedy<F: Float>(number: &Number) -> Option<String> {
    let rounded = serde_json::to_string(&nearest::<F>(number)?).ok()?;
    Some(format!("; the type cannot keep all these digits, so round the number to {rounded}"))
}

/// The text of a string or a number.
fn text_of(value: &Ordered) -> Option<&str> {
    value.as_str().or_else(|| value.as_number().map(Number::as_str))
}

fn write_with_length(bytes: &[u8], out: &mut Vec<u8>) {
    write_count(bytes.len(), out);
    out.extend(bytes);
}

/// Writes the empty block that ends an array or a map.
fn end_blocks(out: &mut Vec<u8>) {
    write_count(0, out);
}
