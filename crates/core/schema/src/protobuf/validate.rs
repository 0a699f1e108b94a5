//! Whether bytes are a value of a Protobuf message. Unlike the library, this builds no values, has
//! a budget, and rejects fields that the schema lacks.

use prost_reflect::{
    FieldDescriptor, Kind, MessageDescriptor,
    prost::encoding::{WireType, decode_key},
};

use super::twins::name_of;
use crate::{
    budget::Budget,
    fault::{Fault, require},
    wire::{read_varint, take},
};

pub(super) fn validate(
    message: &MessageDescriptor,
    mut bytes: &[u8],
    budget: &Budget,
) -> Result<(), Fault> {
    check_message(message, &mut bytes, End::OfBytes, budget)
}

/// Where the fields of a message end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    OfBytes,
    /// A group of proto2 has no length. It ends at a marker with the number of its field.
    OfGroup(u32),
}

/// What decides the encoding of a field or an extension. The library has no type for both.
struct Declaration {
    number: u32,
    kind: Kind,
    is_list: bool,
    is_group: bool,
}

fn check_message(
    message: &MessageDescriptor,
    rest: &mut &[u8],
    end: End,
    budget: &Budget,
) -> Result<(), Fault> {
    let _depth = budget.enter()?;
    budget.scan(message.fields().len())?;
    let mut missing: Vec<_> = message.fields().filter(FieldDescriptor::is_required).collect();
    loop {
        if end == End::OfBytes && rest.is_empty() {
            break;
        }
        let (number, wire_type) =
            decode_key(rest).map_err(|_invalid| Fault::new("the key of a field is invalid"))?;
        if end == End::OfGroup(number) && wire_type == WireType::EndGroup {
            break;
        }
        budget.scan(missing.len())?;
        missing.retain(|field| field.number() != number);
        check_field(message, number, wire_type, rest, budget)?;
    }
    match missing.first() {
        Some(field) => Err(Fault::new("it is required").at(name_of(field))),
        None => Ok(()),
    }
}

/// Checks what follows the key of the field or extension with this number.
fn check_field(
    message: &MessageDescriptor,
    number: u32,
    wire_type: WireType,
    rest: &mut &[u8],
    budget: &Budget,
) -> Result<(), Fault> {
    if let Some(field) = message.get_field(number) {
        let declaration = Declaration {
            number,
            kind: field.kind(),
            is_list: field.is_list(),
            is_group: field.is_group(),
        };
        return declaration
            .check(wire_type, rest, budget)
            .map_err(|fault| fault.at(name_of(&field)));
    }
    let Some(extension) = message.get_extension(number) else {
        return Err(Fault::new(format_args!("{} has no field {number}", message.name())));
    };
    let declaration = Declaration {
        number,
        kind: extension.kind(),
        is_list: extension.is_list(),
        is_group: extension.is_group(),
    };
    declaration.check(wire_type, rest, budget).map_err(|fault| fault.at(extension.name()))
}

impl Declaration {
    fn check(&self, wire_type: WireType, rest: &mut &[u8], budget: &Budget) -> Result<(), Fault> {
        if self.is_group {
            if let Kind::Message(group) = &self.kind
                && wire_type == WireType::StartGroup
            {
                return check_message(group, rest, End::OfGroup(self.number), budget);
            }
        } else if wire_type == self.kind.wire_type() {
            return check_value(&self.kind, rest, budget);
        } else if self.is_list && wire_type == WireType::LengthDelimited {
            return check_packed(&self.kind, read_with_length(rest)?, budget);
        }
        Err(Fault::new("it is encoded as another type"))
    }
}

/// Checks a list of numbers that follow each other without keys.
fn check_packed(kind: &Kind, mut packed: &[u8], budget: &Budget) -> Result<(), Fault> {
    while !packed.is_empty() {
        check_value(kind, &mut packed, budget)?;
    }
    Ok(())
}

fn check_value(kind: &Kind, rest: &mut &[u8], budget: &Budget) -> Result<(), Fault> {
    budget.spend(1)?;
    match kind {
        Kind::Message(message) => validate(message, read_with_length(rest)?, budget),
        Kind::String => {
            require!(str::from_utf8(read_with_length(rest)?).is_ok(), "it is not UTF-8");
            Ok(())
        }
        _ => skip_value(kind.wire_type(), rest),
    }
}

/// Skips a number or bytes, for which any content is valid.
fn skip_value(wire_type: WireType, rest: &mut &[u8]) -> Result<(), Fault> {
    let length = match wire_type {
        WireType::Varint => {
            read_varint(rest)?;
            return Ok(());
        }
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        _ => read_varint(rest)?,
    };
    take(rest, length)?;
    Ok(())
}

fn read_with_length<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], Fault> {
    let length = read_varint(rest)?;
    take(rest, length)
}
