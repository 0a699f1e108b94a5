//! Shows a valid message as JSON, by Protobuf's own mapping, with the field names of the file, with
//! defaults, and with 64-bit numbers as numbers.
//!
//! `encode.rs` makes the same value from that JSON. Where it cannot, the loss is reported.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, prost::encoding::WireType};
use serde::Serialize;

use super::{
    form::{ANY_BYTES, ANY_TYPE, ANY_VALUE, Form, any_content, is_null_enum, is_under_value},
    member::Member,
    raw::{Raw, read_field, read_value},
    validate::validate,
};
use crate::{budget::Budget, fault::Fault, wire::from_zigzag};

/// Appends `bytes`, which have passed validation, to `out`. Returns what the JSON lacks, if anything.
pub(super) fn to_json(
    message: &MessageDescriptor,
    bytes: &[u8],
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<Option<String>, Fault> {
    let mut writer = Writer { out, budget, path: Vec::new(), loss: None };
    writer.message(message, &[Raw::Bytes(bytes)])?;
    Ok(writer.loss)
}

/// The values in a message, by the numbers of their fields, and each in the order of the payload.
struct Values<'a>(BTreeMap<u32, Vec<Raw<'a>>>);

impl<'a> Values<'a> {
    /// A message can stand in several `parts`, which a reader merges.
    fn read(message: &MessageDescriptor, parts: &[Raw<'a>]) -> Result<Self, Fault> {
        let mut values: BTreeMap<u32, Vec<Raw<'a>>> = BTreeMap::new();
        let mut set_in_oneofs = BTreeMap::new();
        for part in parts {
            let mut rest = part.bytes();
            while !rest.is_empty() {
                let (number, value) = read_field(&mut rest)?;
                // A field of a oneof replaces the one that was set before it.
                if let Some(oneof) =
                    message.get_field(number).and_then(|field| field.containing_oneof())
                    && let Some(earlier) =
                        set_in_oneofs.insert(oneof.path().last().copied(), number)
                    && earlier != number
                {
                    values.remove(&earlier);
                }
                values.entry(number).or_default().push(value);
            }
        }
        Ok(Self(values))
    }

    fn of(&self, number: u32) -> &[Raw<'a>] {
        self.0.get(&number).map_or(&[], Vec::as_slice)
    }

    /// The content of a field with a string or bytes.
    fn bytes(&self, number: u32) -> &'a [u8] {
        self.of(number).last().map_or(&[], |value| value.bytes())
    }
}

struct Writer<'a> {
    out: &'a mut Vec<u8>,
    budget: &'a Budget,
    /// The members around the value that is being written.
    path: Vec<Member>,
    /// The first thing that the JSON lacks.
    loss: Option<String>,
}

impl Writer<'_> {
    fn message(&mut self, message: &MessageDescriptor, parts: &[Raw<'_>]) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        let values = Values::read(message, parts)?;
        match Form::of(message) {
            Form::Object => self.object(message, &values),
            Form::Unwrapped => self.numbered(message, 1, &values),
            Form::Text(form) => {
                let bytes: Vec<u8> = parts.iter().flat_map(|part| part.bytes()).copied().collect();
                match form.print(&bytes) {
                    Some(text) => self.string(&text),
                    None => self.object(message, &values),
                }
            }
            Form::Value => self.dynamic_value(message, &values),
            Form::Any => self.any(message, &values),
        }
    }

    fn object(&mut self, message: &MessageDescriptor, values: &Values<'_>) -> Result<(), Fault> {
        self.out.push(b'{');
        self.members(message, values)?;
        self.out.push(b'}');
        Ok(())
    }

    fn members(&mut self, message: &MessageDescriptor, values: &Values<'_>) -> Result<(), Fault> {
        // Validation does not see the message that a map implies for an entry without a value.
        if values.0.is_empty() && message.fields().any(|field| field.is_required()) {
            self.lose("lacks a required field, so it cannot be produced");
        }
        let is_shown = |field: &FieldDescriptor| {
            !field.supports_presence() || values.0.contains_key(&field.number())
        };
        let fields = message.fields().filter(is_shown).map(Member::Field);
        let extensions = values.0.keys().filter(|number| message.get_field(**number).is_none());
        let extensions = extensions.filter_map(|number| Member::by_number(message, *number).ok());
        for member in fields.chain(extensions) {
            self.key(member.key())?;
            self.path.push(member.clone());
            self.member(&member, values.of(member.number()))?;
            self.path.pop();
        }
        Ok(())
    }

    /// Writes only the value of the field `number`.
    fn numbered(
        &mut self,
        message: &MessageDescriptor,
        number: u32,
        values: &Values<'_>,
    ) -> Result<(), Fault> {
        self.member(&Member::by_number(message, number)?, values.of(number))
    }

    fn member(&mut self, member: &Member, values: &[Raw<'_>]) -> Result<(), Fault> {
        if let Some(entry) = member.map_entry() {
            return self.map(&entry, values);
        }
        let kind = member.kind();
        if member.is_list() {
            return self.list(&kind, values);
        }
        self.single(&kind, values)
    }

    fn list(&mut self, kind: &Kind, values: &[Raw<'_>]) -> Result<(), Fault> {
        let wire_type = kind.wire_type();
        self.out.push(b'[');
        for value in values {
            if let Raw::Bytes(mut packed) = *value
                && wire_type != WireType::LengthDelimited
            {
                while !packed.is_empty() {
                    self.separate();
                    self.single(kind, &[read_value(wire_type, &mut packed)?])?;
                }
            } else {
                self.separate();
                self.single(kind, &[*value])?;
            }
        }
        self.out.push(b']');
        Ok(())
    }

    fn map(&mut self, entry: &MessageDescriptor, entries: &[Raw<'_>]) -> Result<(), Fault> {
        let key_kind = entry.map_entry_key_field().kind();
        let mut keys = Vec::new();
        for part in entries {
            let start = self.out.len();
            self.single(&key_kind, Values::read(entry, &[*part])?.of(1))?;
            let key = self.out.split_off(start);
            keys.push(if key_kind == Kind::String {
                key
            } else {
                [b"\"", &key[..], b"\""].concat()
            });
        }
        // Of several entries with one key, the last one counts.
        let last_positions: BTreeMap<_, _> = keys.iter().zip(0_usize..).collect();
        self.out.push(b'{');
        for (position, (key, part)) in keys.iter().zip(entries).enumerate() {
            if last_positions.get(key) == Some(&position) {
                self.separate();
                self.out.extend(key);
                self.out.push(b':');
                self.numbered(entry, 2, &Values::read(entry, &[*part])?)?;
            }
        }
        self.out.push(b'}');
        Ok(())
    }

    /// Writes a `google.protobuf.Value`.
    fn dynamic_value(
        &mut self,
        message: &MessageDescriptor,
        values: &Values<'_>,
    ) -> Result<(), Fault> {
        let Some((number, set)) = values.0.first_key_value() else {
            self.lose("has a Value without content, which would be produced as null");
            return self.plain(&());
        };
        let bits = set.last().map_or(0, |value| value.number());
        if *number == 1 && bits != 0 {
            self.lose("has an unknown kind of null, which would be produced as a plain null");
            return self.plain(&());
        }
        if *number == 2 && !f64::from_bits(bits).is_finite() {
            self.lose(
                "has a Value that is not a finite number, which would be produced as a string",
            );
        }
        self.numbered(message, *number, values)
    }

    fn any(&mut self, any: &MessageDescriptor, values: &Values<'_>) -> Result<(), Fault> {
        let url = String::from_utf8_lossy(values.bytes(1));
        let bytes = values.bytes(2);
        self.out.push(b'{');
        self.key(ANY_TYPE)?;
        self.string(&url)?;
        let content = any_content(any, &url);
        match content.filter(|content| validate(content, bytes, self.budget).is_ok()) {
            Some(content) if is_under_value(&content) => {
                self.key(ANY_VALUE)?;
                self.message(&content, &[Raw::Bytes(bytes)])?;
            }
            Some(content) => {
                self.members(&content, &Values::read(&content, &[Raw::Bytes(bytes)])?)?;
            }
            None => {
                self.key(ANY_BYTES)?;
                self.string(&BASE64_STANDARD.encode(bytes))?;
            }
        }
        self.out.push(b'}');
        Ok(())
    }

    /// Writes a value that is not repeated. The last of `values` counts, or else the default.
    fn single(&mut self, kind: &Kind, values: &[Raw<'_>]) -> Result<(), Fault> {
        let last = values.last().copied();
        let bytes = last.map_or(&[][..], Raw::bytes);
        let bits = last.map_or(0, Raw::number);
        match kind {
            Kind::Message(message) => self.message(message, values),
            Kind::String => self.string(&String::from_utf8_lossy(bytes)),
            Kind::Bytes => self.string(&BASE64_STANDARD.encode(bytes)),
            Kind::Enum(enumeration) => {
                let number = match last {
                    Some(_) => self.signed_32(bits),
                    None => enumeration.default_value().number(),
                };
                match enumeration.get_value(number) {
                    Some(_) if number == 0 && is_null_enum(kind) => self.plain(&()),
                    Some(value) => self.string(value.name()),
                    None => self.plain(&number),
                }
            }
            Kind::Bool => {
                if bits > 1 {
                    self.lose_bits();
                }
                self.plain(&(bits != 0))
            }
            Kind::Double => {
                let number = f64::from_bits(bits);
                self.float(&number, number, bits == f64::NAN.to_bits())
            }
            Kind::Float => {
                let number = f32::from_bits(low_half(bits));
                self.float(&number, number.into(), number.to_bits() == f32::NAN.to_bits())
            }
            Kind::Int32 => {
                let number = self.signed_32(bits);
                self.plain(&number)
            }
            Kind::Uint32 | Kind::Fixed32 => {
                let number = self.unsigned_32(bits);
                self.plain(&number)
            }
            Kind::Sint32 => {
                let number = from_zigzag(self.unsigned_32(bits).into());
                self.plain(&number)
            }
            Kind::Sfixed32 => self.plain(&low_half(bits).cast_signed()),
            Kind::Int64 | Kind::Sfixed64 => self.plain(&bits.cast_signed()),
            Kind::Uint64 | Kind::Fixed64 => self.plain(&bits),
            Kind::Sint64 => self.plain(&from_zigzag(bits)),
        }
    }

    /// Writes `number`, whose value as a double is `wide`.
    fn float(
        &mut self,
        number: &impl Serialize,
        wide: f64,
        is_usual_nan: bool,
    ) -> Result<(), Fault> {
        if wide.is_finite() {
            return self.plain(number);
        }
        if wide.is_infinite() {
            return self.plain(&if wide > 0.0 { "Infinity" } else { "-Infinity" });
        }
        if !is_usual_nan {
            self.lose("has a NaN with further bits, which would be produced as a plain NaN");
        }
        self.plain(&"NaN")
    }

    fn signed_32(&mut self, bits: u64) -> i32 {
        let number = low_half(bits).cast_signed();
        if i64::from(number) != bits.cast_signed() {
            self.lose_bits();
        }
        number
    }

    fn unsigned_32(&mut self, bits: u64) -> u32 {
        if u32::try_from(bits).is_err() {
            self.lose_bits();
        }
        low_half(bits)
    }

    fn lose_bits(&mut self) {
        self.lose("has a number that is too large for its type, and is shown as readers cut it");
    }

    /// Records a loss in the current member. `what` continues a sentence about it.
    fn lose(&mut self, what: &str) {
        if self.loss.is_none() {
            let steps: Vec<_> = self.path.iter().map(Member::key).collect();
            self.loss = Some(format!("/{} {what}", steps.join("/")));
        }
    }

    fn key(&mut self, key: &str) -> Result<(), Fault> {
        self.separate();
        self.string(key)?;
        self.out.push(b':');
        Ok(())
    }

    /// Writes a comma, unless an object or a list has just begun.
    fn separate(&mut self) {
        if !matches!(self.out.last(), Some(b'{' | b'[')) {
            self.out.push(b',');
        }
    }

    /// Names and defaults make the JSON larger than the payload, so each string is paid for.
    fn string(&mut self, text: &str) -> Result<(), Fault> {
        self.budget.scan(text.len())?;
        self.plain(&text)
    }

    fn plain(&mut self, value: &impl Serialize) -> Result<(), Fault> {
        serde_json::to_writer(&mut *self.out, value).map_err(Fault::new)
    }
}

#[expect(clippy::cast_possible_truncation, reason = "readers of 32-bit types drop the upper half")]
const fn low_half(bits: u64) -> u32 {
    bits as u32
}
