//! From Avro's binary encoding to JSON. Unions are bare, and bytes are base64.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Serialize;

use super::{
    logical::Logical,
    model::{Field, Kind, Schema, Type},
};
use crate::{
    JSON_BYTES_MAX,
    budget::Budget,
    fault::{Fault, require},
    wire::{read_zigzag, take},
};

pub(crate) fn decode(
    schema: &Schema,
    payload: &[u8],
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let mut decoder = Decoder { schema, rest: payload, budget, out };
    if schema.is_bare_bytes() {
        return decoder.bytes(payload, None);
    }
    decoder.value(schema.root)?;
    require!(decoder.rest.is_empty(), "{} bytes follow the value", decoder.rest.len());
    Ok(())
}

struct Decoder<'a> {
    schema: &'a Schema,
    rest: &'a [u8],
    budget: &'a Budget,
    out: &'a mut Vec<u8>,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, of: usize) -> Result<(), Fault> {
        let _level = self.budget.enter()?;
        require!(self.out.len() <= JSON_BYTES_MAX, "it exceeds {JSON_BYTES_MAX} bytes as JSON");
        let Type { kind, logical, .. } = &self.schema.types[of];
        match kind {
            Kind::Null => self.write(()),
            Kind::Boolean => {
                let [byte] = self.fixed()?;
                require!(byte < 2, "a boolean is neither 0 nor 1");
                self.write(byte == 1)
            }
            Kind::Int | Kind::Long => {
                let number = read_zigzag(&mut self.rest)?;
                require!(
                    matches!(kind, Kind::Long) || i32::try_from(number).is_ok(),
                    "an int is too large"
                );
                if let Some(Logical::Clock(clock)) = logical
                    && let Some(time) = clock.show(number)
                {
                    return self.write(time);
                }
                self.write(number)
            }
            Kind::Float => self.fixed().and_then(|it| self.float(f32::from_le_bytes(it))),
            Kind::Double => self.fixed().and_then(|it| self.float(f64::from_le_bytes(it))),
            Kind::Bytes => self.sized().and_then(|it| self.bytes(it, *logical)),
            Kind::Fixed(size) => {
                take(&mut self.rest, *size).and_then(|it| self.bytes(it, *logical))
            }
            Kind::String => self.string(),
            Kind::Enum { symbols, .. } => self.choice(symbols).and_then(|it| self.write(it)),
            Kind::Union(branches) => self.choice(branches).and_then(|it| self.value(*it)),
            Kind::Array(items) => self.blocks(*b"[]", |this| this.value(*items)),
            Kind::Map(values) => self.blocks(*b"{}", |this| {
                this.string()?;
                this.out.push(b':');
                this.value(*values)
            }),
            Kind::Record(fields) => self.record(fields),
        }
    }

    fn record(&mut self, fields: &[Field]) -> Result<(), Fault> {
        self.out.push(b'{');
        for (at, Field { name, of, .. }) in fields.iter().enumerate() {
            self.out.extend((at > 0).then_some(b','));
            self.write(name)?;
            self.out.push(b':');
            self.value(*of).map_err(|why| why.at(name))?;
        }
        self.out.push(b'}');
        Ok(())
    }

    fn blocks(
        &mut self,
        [open, close]: [u8; 2],
        item: impl Fn(&mut Self) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        self.out.push(open);
        let mut at = 0_usize;
        while let count @ (..=-1 | 1..) = read_zigzag(&mut self.rest)? {
            // The size of the block follows a negative count.
            if count < 0 {
                read_zigzag(&mut self.rest)?;
            }
            for _ in 0..count.unsigned_abs() {
                self.out.extend((at > 0).then_some(b','));
                item(self).map_err(|why| why.at(at))?;
                at += 1;
            }
        }
        self.out.push(close);
        Ok(())
    }

    fn choice<T>(&mut self, all: &'a [T]) -> Result<&'a T, Fault> {
        let found = usize::try_from(read_zigzag(&mut self.rest)?).ok().and_then(|at| all.get(at));
        found.ok_or_else(|| Fault::new("the schema has no such branch or symbol"))
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        take(&mut self.rest, N)?.try_into().map_err(Fault::new)
    }

    fn sized(&mut self) -> Result<&'a [u8], Fault> {
        read_zigzag(&mut self.rest).and_then(|length| take(&mut self.rest, length))
    }

    fn string(&mut self) -> Result<(), Fault> {
        let text = str::from_utf8(self.sized()?).map_err(Fault::new)?;
        self.write(text)
    }

    fn bytes(&mut self, bytes: &[u8], logical: Option<Logical>) -> Result<(), Fault> {
        let Some(Logical::Decimal(decimal)) = logical else {
            return self.write(BASE64_STANDARD.encode(bytes));
        };
        self.write(decimal.show(bytes).ok_or_else(|| Fault::new("a decimal is too long"))?)
    }

    fn float(&mut self, number: impl Into<f64> + Serialize + Copy) -> Result<(), Fault> {
        match number.into() {
            f64::INFINITY => self.write("Infinity"),
            f64::NEG_INFINITY => self.write("-Infinity"),
            wide if wide.is_nan() => self.write("NaN"),
            _ => self.write(number),
        }
    }

    fn write(&mut self, value: impl Serialize) -> Result<(), Fault> {
        serde_json::to_writer(&mut *self.out, &value).map_err(Fault::new)
    }
}
