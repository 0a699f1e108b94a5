//! From JSON to Avro's binary encoding. A union takes the first branch that fits.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value};

use super::{
    logical::Logical,
    model::{Field, Kind, Schema, Type, TypeIndex},
};
use crate::{
    budget::Budget,
    fault::{Fault, first_success},
    wire::{write_count, write_zigzag},
};

/// Appends the encoding of the JSON in `text` to `out`.
pub(crate) fn encode(
    schema: &Schema,
    text: &[u8],
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let value = &crate::json::read(text)?;
    let encoder = Encoder { schema, budget, notation: Notation::Payload };
    if !schema.is_bare_bytes() {
        return encoder.value(schema.root, value, out);
    }
    let root = &schema.types[schema.root];
    let bytes = encoder.bytes_of(root, value, 0).ok_or_else(|| encoder.mismatch(root, value))?;
    out.extend(bytes);
    Ok(())
}

/// Checks that each default fits the type of its field, in the records from `first` on.
pub(super) fn check_defaults(
    schema: &Schema,
    first: TypeIndex,
    budget: &Budget,
) -> Result<(), Fault> {
    let encoder = Encoder { schema, budget, notation: Notation::Default };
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

#[derive(Clone, Copy)]
struct Encoder<'a> {
    schema: &'a Schema,
    budget: &'a Budget,
    notation: Notation,
}

impl Encoder<'_> {
    fn value(self, index: TypeIndex, value: &Value, out: &mut Vec<u8>) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        self.budget.scan(value.as_str().map_or(0, str::len))?;
        let expected = &self.schema.types[index];
        match (&expected.kind, value) {
            (Kind::Record(fields), Value::Object(given)) => self.record(fields, given, out),
            (Kind::Array(items), Value::Array(given)) => self.array(*items, given, out),
            (Kind::Map(values), Value::Object(given)) => self.map(*values, given, out),
            (Kind::Union(branches), _) => {
                let start = out.len();
                let attempts = branches.iter().enumerate().map(|(position, branch)| {
                    // The branch before this one may have failed halfway.
                    out.truncate(start);
                    write_count(position, out);
                    self.value(*branch, value, out)
                });
                first_success(attempts, || self.mismatch(expected, value))
            }
            _ => self.scalar(expected, value, out).ok_or_else(|| self.mismatch(expected, value)),
        }
    }

    fn record(
        self,
        fields: &[Field],
        given: &Map<String, Value>,
        out: &mut Vec<u8>,
    ) -> Result<(), Fault> {
        // In a payload an unknown key is probably misspelt, and its value would be lost silently.
        let is_field = |key: &String| fields.iter().any(|field| field.name == *key);
        if self.notation == Notation::Payload
            && let Some(unknown) = given.keys().find(|key| !is_field(key))
        {
            return Err(Fault::new("the schema has no such field").at(unknown));
        }
        for field in fields {
            self.field(field, given.get(&field.name), out)
                .map_err(|fault| fault.at(&field.name))?;
        }
        Ok(())
    }

    fn field(self, field: &Field, given: Option<&Value>, out: &mut Vec<u8>) -> Result<(), Fault> {
        if let Some(value) = given {
            return self.value(field.type_index, value, out);
        }
        let Some(default) = &field.default else {
            return Err(Fault::new("it is missing, and has no default"));
        };
        Self { notation: Notation::Default, ..self }.value(field.type_index, default, out)
    }

    fn array(self, items: TypeIndex, given: &[Value], out: &mut Vec<u8>) -> Result<(), Fault> {
        if !given.is_empty() {
            write_count(given.len(), out);
        }
        for (position, value) in given.iter().enumerate() {
            self.value(items, value, out).map_err(|fault| fault.at(position))?;
        }
        end_blocks(out);
        Ok(())
    }

    fn map(
        self,
        values: TypeIndex,
        given: &Map<String, Value>,
        out: &mut Vec<u8>,
    ) -> Result<(), Fault> {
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
    fn scalar(self, expected: &Type, value: &Value, out: &mut Vec<u8>) -> Option<()> {
        match &expected.kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => out.push(value.as_bool()?.into()),
            Kind::Int => {
                let number = i32::try_from(self.integer_of(expected, value)?).ok()?;
                write_zigzag(number.into(), out);
            }
            Kind::Long => write_zigzag(self.integer_of(expected, value)?, out),
            Kind::Float => out.extend(float_of(value)?.to_le_bytes()),
            Kind::Double => out.extend(double_of(value)?.to_le_bytes()),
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
                let position = enumeration.symbols.iter().position(|symbol| value == symbol)?;
                write_count(position, out);
            }
            Kind::Array(_) | Kind::Map(_) | Kind::Union(_) | Kind::Record(_) => return None,
        }
        Some(())
    }

    /// A payload may have a date or time as text, or as the number that is encoded.
    fn integer_of(self, expected: &Type, value: &Value) -> Option<i64> {
        if self.notation == Notation::Payload
            && let Some(Logical::Temporal(temporal)) = expected.logical
            && let Some(text) = value.as_str()
        {
            return temporal.parse(text);
        }
        value.as_i64()
    }

    /// The bytes that `value` stands for. A decimal is padded to `size_min` bytes.
    fn bytes_of(self, expected: &Type, value: &Value, size_min: usize) -> Option<Vec<u8>> {
        if self.notation == Notation::Default {
            return value.as_str()?.chars().map(|character| u8::try_from(character).ok()).collect();
        }
        let Some(Logical::Decimal(decimal)) = expected.logical else {
            return BASE64_STANDARD.decode(value.as_str()?).ok();
        };
        match value {
            Value::Number(number) => decimal.parse(&number.to_string(), size_min),
            Value::String(digits) => decimal.parse(digits, size_min),
            _ => None,
        }
    }

    fn mismatch(self, expected: &Type, value: &Value) -> Fault {
        Fault::new(format_args!("expected {}, found {value}", self.describe(expected)))
    }

    /// Says how a value of this type is written in JSON.
    fn describe(self, expected: &Type) -> String {
        if let Kind::Union(branches) = &expected.kind {
            let descriptions: Vec<String> =
                branches.iter().map(|branch| self.describe(&self.schema.types[*branch])).collect();
            return descriptions.join(" or ");
        }
        if let Kind::Enum(_) = expected.kind {
            return format!("a symbol of {}", expected.name);
        }
        if self.notation == Notation::Default {
            return expected.name.clone();
        }
        if let Some(logical) = expected.logical {
            return logical.describe();
        }
        match expected.kind {
            Kind::Bytes => "bytes in base64".to_owned(),
            Kind::Fixed(size) => format!("{size} bytes in base64"),
            _ => expected.name.clone(),
        }
    }
}

/// JSON has only finite numbers, so the others are written as words.
fn double_of(value: &Value) -> Option<f64> {
    match value.as_str() {
        Some(word @ ("NaN" | "Infinity" | "-Infinity")) => word.parse().ok(),
        _ => value.as_f64(),
    }
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "a float is rounded, and an overflow is rejected"
)]
fn float_of(value: &Value) -> Option<f32> {
    let double = double_of(value)?;
    let float = double as f32;
    let has_overflowed = double.is_finite() && !float.is_finite();
    if has_overflowed { None } else { Some(float) }
}

fn write_with_length(bytes: &[u8], out: &mut Vec<u8>) {
    write_count(bytes.len(), out);
    out.extend(bytes);
}

/// Writes the empty block that ends an array or a map.
fn end_blocks(out: &mut Vec<u8>) {
    write_count(0, out);
}
