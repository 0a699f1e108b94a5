//! From Avro's binary encoding to JSON. A union is shown as the value of its branch, with the
//! branch's name only where `branch.rs` asks for it. Bytes are shown as base64.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Serialize;

use super::{
    branch::Decoded,
    logical::Logical,
    model::{Field, Kind, Schema, Type, TypeIndex},
};
use crate::{
    budget::{Budget, JSON_BYTES_MAX},
    fault::{Fault, require},
    wire::{read_zigzag, take},
};

/// One step pays for looking at this many branches of a union.
const BRANCHES_PER_STEP: usize = 64;

/// Appends the whole `payload` to `out` as JSON.
pub(crate) fn decode(
    schema: &Schema,
    payload: &[u8],
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let mut decoded = None;
    // A spent budget for trials only adds names, so its fault must not replace the result.
    let trials_result = budget.run_beside(|trials| {
        decoded =
            Some(Decoder { schema, rest: payload, budget, trials: Some(trials), out }.payload());
        Ok(())
    });
    decoded.unwrap_or(trials_result)
}

/// Checks that the whole `payload` is a value of `schema`.
pub(crate) fn check(schema: &Schema, payload: &[u8], budget: &Budget) -> Result<(), Fault> {
    Decoder { schema, rest: payload, budget, trials: None, out: &mut Vec::new() }.payload()
}

/// Methods named `read_…` take from the payload, and those named `write_…` add to the JSON. The
/// others do both.
struct Decoder<'a> {
    schema: &'a Schema,
    /// The part of the payload that is still to be read.
    rest: &'a [u8],
    budget: &'a Budget,
    /// Pays for finding out which branches need their names. It is `None` if nobody reads the JSON.
    trials: Option<&'a Budget>,
    out: &'a mut Vec<u8>,
}

impl<'a> Decoder<'a> {
    fn payload(mut self) -> Result<(), Fault> {
        if self.schema.is_bare_bytes() {
            return self.write_bytes(self.rest, None);
        }
        self.value(self.schema.root)?;
        require!(self.rest.is_empty(), "{} bytes follow the value", self.rest.len());
        Ok(())
    }

    fn value(&mut self, index: TypeIndex) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        require!(self.out.len() <= JSON_BYTES_MAX, "it exceeds {JSON_BYTES_MAX} bytes as JSON");
        let Type { kind, logical, .. } = &self.schema.types[index];
        match kind {
            Kind::Null => self.write(()),
            Kind::Boolean => {
                let [byte] = self.read_array()?;
                require!(byte < 2, "a boolean is neither 0 nor 1");
                self.write(byte == 1)
            }
            Kind::Int => {
                let number = read_zigzag(&mut self.rest)?;
                require!(i32::try_from(number).is_ok(), "an int is too large");
                self.write_integer(number, *logical)
            }
            Kind::Long => {
                let number = read_zigzag(&mut self.rest)?;
                self.write_integer(number, *logical)
            }
            Kind::Float => {
                let number = f32::from_le_bytes(self.read_array()?);
                self.write_float(number)
            }
            Kind::Double => {
                let number = f64::from_le_bytes(self.read_array()?);
                self.write_float(number)
            }
            Kind::Bytes => {
                let bytes = self.read_with_length()?;
                self.write_bytes(bytes, *logical)
            }
            Kind::Fixed(size) => {
                let bytes = take(&mut self.rest, *size)?;
                self.write_bytes(bytes, *logical)
            }
            Kind::String => self.string(),
            Kind::Enum(enumeration) => {
                let symbol = self.read_choice(&enumeration.symbols)?;
                self.write(symbol)
            }
            Kind::Union(branches) => self.union(branches),
            Kind::Array(items) => self.array(*items),
            Kind::Map(values) => self.map(*values),
            Kind::Record(fields) => self.record(fields),
        }
    }

    fn union(&mut self, branches: &'a [TypeIndex]) -> Result<(), Fault> {
        let branch = *self.read_choice(branches)?;
        let start = self.out.len();
        self.value(branch)?;
        let Some(trials) = self.trials else { return Ok(()) };
        self.budget.spend(branches.len() / BRANCHES_PER_STEP)?;
        let schema = self.schema;
        let decoded = Decoded { schema, branches, branch, json: &self.out[start..] };
        if decoded.needs_name(trials)? {
            let bare = self.out.split_off(start);
            self.out.push(b'{');
            self.write(&schema.types[branch].name)?;
            self.out.push(b':');
            self.out.extend(bare);
            self.out.push(b'}');
        }
        Ok(())
    }

    fn record(&mut self, fields: &[Field]) -> Result<(), Fault> {
        self.out.push(b'{');
        for (position, field) in fields.iter().enumerate() {
            if position > 0 {
                self.out.push(b',');
            }
            self.write(&field.name)?;
            self.out.push(b':');
            self.value(field.type_index).map_err(|fault| fault.at(&field.name))?;
        }
        self.out.push(b'}');
        Ok(())
    }

    fn array(&mut self, items: TypeIndex) -> Result<(), Fault> {
        self.out.push(b'[');
        self.blocks(|decoder| decoder.value(items))?;
        self.out.push(b']');
        Ok(())
    }

    fn map(&mut self, values: TypeIndex) -> Result<(), Fault> {
        self.out.push(b'{');
        self.blocks(|decoder| {
            decoder.string()?;
            decoder.out.push(b':');
            decoder.value(values)
        })?;
        self.out.push(b'}');
        Ok(())
    }

    /// Decodes the elements of an array or a map, with commas between them. They come in blocks,
    /// each with its count before it. An empty block is the end.
    fn blocks(&mut self, element: impl Fn(&mut Self) -> Result<(), Fault>) -> Result<(), Fault> {
        let mut position = 0_usize;
        loop {
            let count = read_zigzag(&mut self.rest)?;
            if count == 0 {
                return Ok(());
            }
            // The size of the block follows a negative count, for readers that skip the block.
            if count < 0 {
                read_zigzag(&mut self.rest)?;
            }
            for _ in 0..count.unsigned_abs() {
                if position > 0 {
                    self.out.push(b',');
                }
                element(self).map_err(|fault| fault.at(position))?;
                position += 1;
            }
        }
    }

    fn string(&mut self) -> Result<(), Fault> {
        let text = str::from_utf8(self.read_with_length()?).map_err(Fault::new)?;
        self.write(text)
    }

    /// Reads the position of a union's branch or an enum's symbol, and returns that one.
    fn read_choice<T>(&mut self, choices: &'a [T]) -> Result<&'a T, Fault> {
        let position = read_zigzag(&mut self.rest)?;
        let chosen = usize::try_from(position).ok().and_then(|position| choices.get(position));
        chosen.ok_or_else(|| Fault::new("the schema has no such branch or symbol"))
    }

    fn read_array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        take(&mut self.rest, N)?.try_into().map_err(Fault::new)
    }

    fn read_with_length(&mut self) -> Result<&'a [u8], Fault> {
        let length = read_zigzag(&mut self.rest)?;
        take(&mut self.rest, length)
    }

    /// A date or time is written as text, unless it is outside the calendar.
    fn write_integer(&mut self, number: i64, logical: Option<Logical>) -> Result<(), Fault> {
        if let Some(Logical::Temporal(temporal)) = logical
            && let Some(text) = temporal.format(number)
        {
            return self.write(text);
        }
        self.write(number)
    }

    fn write_bytes(&mut self, bytes: &[u8], logical: Option<Logical>) -> Result<(), Fault> {
        let Some(Logical::Decimal(decimal)) = logical else {
            return self.write(BASE64_STANDARD.encode(bytes));
        };
        let digits = decimal.format(bytes).ok_or_else(|| Fault::new("a decimal is too long"))?;
        self.write(digits)
    }

    /// JSON has only finite numbers, so the others are written as words.
    fn write_float(&mut self, number: impl Into<f64> + Serialize + Copy) -> Result<(), Fault> {
        match number.into() {
            f64::INFINITY => self.write("Infinity"),
            f64::NEG_INFINITY => self.write("-Infinity"),
            double if double.is_nan() => self.write("NaN"),
            // A float keeps its own type: as a double, 0.1 would be shown as 0.10000000149011612.
            _ => self.write(number),
        }
    }

    fn write(&mut self, value: impl Serialize) -> Result<(), Fault> {
        serde_json::to_writer(&mut *self.out, &value).map_err(Fault::new)
    }
}
