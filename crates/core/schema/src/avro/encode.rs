//! From JSON to Avro's binary encoding. A union takes the first branch that fits.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value};

use super::{
    logical::Logical,
    model::{Field, Kind, Schema, Type},
};
use crate::{
    budget::Budget,
    fault::{self, Fault},
    wire::{write_count, write_zigzag},
};

pub(crate) fn encode(
    schema: &Schema,
    value: &Value,
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let encoder = Encoder { schema, budget, is_default: false };
    let root = &schema.types[schema.root];
    if schema.is_bare_bytes() {
        out.extend(encoder.bytes(root, value, 0).ok_or_else(|| encoder.unexpected(root, value))?);
        return Ok(());
    }
    encoder.value(schema.root, value, out)
}

/// Checks the defaults of the types from `first` on.
pub(super) fn check_defaults(schema: &Schema, first: usize, budget: &Budget) -> Result<(), Fault> {
    let encoder = Encoder { schema, budget, is_default: true };
    for Type { kind, name: record, .. } in &schema.types[first..] {
        let Kind::Record(fields) = kind else { continue };
        for Field { name, of, default, .. } in fields {
            let encoded = default.iter().try_for_each(|it| encoder.value(*of, it, &mut Vec::new()));
            encoded.map_err(|why| {
                Fault::new(format_args!("the default of {record}.{name} is invalid: {why}"))
            })?;
        }
    }
    Ok(())
}

#[derive(Clone, Copy)]
struct Encoder<'a> {
    schema: &'a Schema,
    budget: &'a Budget,
    /// A default has no logical types, and a character for each byte.
    is_default: bool,
}

impl Encoder<'_> {
    fn value(self, of: usize, value: &Value, out: &mut Vec<u8>) -> Result<(), Fault> {
        let _level = self.budget.enter()?;
        let of = &self.schema.types[of];
        self.budget.scan(value.as_str().map_or(0, str::len))?;
        match (&of.kind, value) {
            (Kind::Record(fields), Value::Object(given)) => self.record(fields, given, out),
            (Kind::Array(items), Value::Array(given)) => {
                write_count(given.len(), out);
                for (at, item) in given.iter().enumerate() {
                    self.value(*items, item, out).map_err(|why| why.at(at))?;
                }
                out.extend((!given.is_empty()).then_some(0));
                Ok(())
            }
            (Kind::Map(values), Value::Object(given)) => {
                write_count(given.len(), out);
                for (key, item) in given {
                    self.budget.scan(key.len())?;
                    sized(key.as_bytes(), out);
                    self.value(*values, item, out).map_err(|why| why.at(key))?;
                }
                out.extend((!given.is_empty()).then_some(0));
                Ok(())
            }
            (Kind::Union(branches), _) => {
                let start = out.len();
                let tries = branches.iter().enumerate().map(|(at, branch)| {
                    out.truncate(start);
                    write_count(at, out);
                    self.value(*branch, value, out)
                });
                fault::any(tries, || self.unexpected(of, value))
            }
            _ => self.scalar(of, value, out).ok_or_else(|| self.unexpected(of, value)),
        }
    }

    fn record(
        self,
        fields: &[Field],
        given: &Map<String, Value>,
        out: &mut Vec<u8>,
    ) -> Result<(), Fault> {
        let is_unknown = |key: &&String| !fields.iter().any(|it| it.name == **key);
        if !self.is_default
            && let Some(key) = given.keys().find(is_unknown)
        {
            return Err(Fault::new("the schema has no such field").at(key));
        }
        fields.iter().try_for_each(|Field { name, of, default, .. }| {
            let encoded = match (given.get(name), default) {
                (Some(value), _) => self.value(*of, value, out),
                (None, Some(default)) => Self { is_default: true, ..self }.value(*of, default, out),
                (None, None) => Err(Fault::new("it is missing, and has no default")),
            };
            encoded.map_err(|why| why.at(name))
        })
    }

    fn scalar(self, of: &Type, value: &Value, out: &mut Vec<u8>) -> Option<()> {
        let whole = || match (of.logical, value) {
            (Some(Logical::Clock(clock)), Value::String(time)) if !self.is_default => {
                clock.read(time)
            }
            _ => value.as_i64(),
        };
        let float = || match value.as_str() {
            Some(word @ ("NaN" | "Infinity" | "-Infinity")) => word.parse().ok(),
            _ => value.as_f64(),
        };
        match &of.kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => out.push(value.as_bool()?.into()),
            Kind::Int => write_zigzag(i32::try_from(whole()?).ok()?.into(), out),
            Kind::Long => write_zigzag(whole()?, out),
            Kind::Float => out.extend(narrow(float()?)?.to_le_bytes()),
            Kind::Double => out.extend(float()?.to_le_bytes()),
            Kind::String => sized(value.as_str()?.as_bytes(), out),
            Kind::Bytes => sized(&self.bytes(of, value, 0)?, out),
            Kind::Fixed(size) => {
                out.extend(self.bytes(of, value, *size).filter(|it| it.len() == *size)?);
            }
            Kind::Enum { symbols, .. } => {
                self.budget.scan(symbols.len()).ok()?;
                write_count(symbols.iter().position(|it| value == it)?, out);
            }
            Kind::Array(_) | Kind::Map(_) | Kind::Union(_) | Kind::Record(_) => return None,
        }
        Some(())
    }

    fn bytes(self, of: &Type, value: &Value, size: usize) -> Option<Vec<u8>> {
        match (of.logical, value) {
            _ if self.is_default => value.as_str()?.chars().map(|it| it.try_into().ok()).collect(),
            (Some(Logical::Decimal(decimal)), Value::Number(it)) => {
                decimal.read(&it.to_string(), size)
            }
            (Some(Logical::Decimal(decimal)), _) => decimal.read(value.as_str()?, size),
            _ => BASE64_STANDARD.decode(value.as_str()?).ok(),
        }
    }

    fn unexpected(self, of: &Type, value: &Value) -> Fault {
        Fault::new(format_args!("expected {}, found {value}", self.expected(of)))
    }

    fn expected(self, of: &Type) -> String {
        match (&of.kind, of.logical) {
            (Kind::Union(all), _) => all
                .iter()
                .map(|it| self.expected(&self.schema.types[*it]))
                .collect::<Vec<_>>()
                .join(" or "),
            (Kind::Enum { .. }, _) => format!("a symbol of {}", of.name),
            _ if self.is_default => of.name.clone(),
            (_, Some(logical)) => logical.expected(),
            (Kind::Bytes, _) => "bytes in base64".to_owned(),
            (Kind::Fixed(size), _) => format!("{size} bytes in base64"),
            _ => of.name.clone(),
        }
    }
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "a float is rounded, and an overflow is refused"
)]
fn narrow(wide: f64) -> Option<f32> {
    Some(wide as f32).filter(|it| it.is_finite() == wide.is_finite())
}

fn sized(bytes: &[u8], out: &mut Vec<u8>) {
    write_count(bytes.len(), out);
    out.extend(bytes);
}
