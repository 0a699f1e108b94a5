//! Keys and values as they stand in an encoded message, before a type gives them a meaning.

use prost_reflect::prost::encoding::{
    DecodeContext, WireType, decode_key, encode_key, encode_varint, skip_field,
};

use crate::{
    fault::Fault,
    wire::{read_varint, take},
};

#[derive(Debug, Clone, Copy)]
pub(super) enum Raw<'a> {
    /// A varint, or the bits of a number with a fixed size.
    Number(u64),
    /// A string, bytes, packed numbers, or the fields of a message or a group.
    Bytes(&'a [u8]),
}

impl<'a> Raw<'a> {
    /// Zero if this is not a number, which validation has ruled out.
    pub(super) const fn number(self) -> u64 {
        match self {
            Self::Number(number) => number,
            Self::Bytes(_) => 0,
        }
    }

    /// Empty if this is a number, which validation has ruled out.
    pub(super) const fn bytes(self) -> &'a [u8] {
        match self {
            Self::Number(_) => &[],
            Self::Bytes(bytes) => bytes,
        }
    }

    /// Appends this value as the field `number`.
    pub(super) fn write_field(self, number: u32, wire_type: WireType, out: &mut Vec<u8>) {
        encode_key(number, wire_type, out);
        self.write(wire_type, out);
        if wire_type == WireType::StartGroup {
            encode_key(number, WireType::EndGroup, out);
        }
    }

    /// Appends this value without a key.
    pub(super) fn write(self, wire_type: WireType, out: &mut Vec<u8>) {
        match wire_type {
            WireType::Varint => encode_varint(self.number(), out),
            WireType::ThirtyTwoBit => out.extend(&self.number().to_le_bytes()[..4]),
            WireType::SixtyFourBit => out.extend(self.number().to_le_bytes()),
            WireType::LengthDelimited => {
                encode_varint(self.bytes().len() as u64, out);
                out.extend(self.bytes());
            }
            WireType::StartGroup | WireType::EndGroup => out.extend(self.bytes()),
        }
    }
}

/// Removes the next field from `rest`, and returns its number and its value.
pub(super) fn read_field<'a>(rest: &mut &'a [u8]) -> Result<(u32, Raw<'a>), Fault> {
    let (number, wire_type) = decode_key(rest).map_err(Fault::new)?;
    if wire_type != WireType::StartGroup {
        return Ok((number, read_value(wire_type, rest)?));
    }
    let group = *rest;
    loop {
        let length = group.len() - rest.len();
        let (inner_number, inner_type) = decode_key(rest).map_err(Fault::new)?;
        if inner_number == number && inner_type == WireType::EndGroup {
            return Ok((number, Raw::Bytes(&group[..length])));
        }
        skip_field(inner_type, inner_number, rest, DecodeContext::default()).map_err(Fault::new)?;
    }
}

/// Removes a value that is not a group from `rest`.
pub(super) fn read_value<'a>(wire_type: WireType, rest: &mut &'a [u8]) -> Result<Raw<'a>, Fault> {
    let size = match wire_type {
        WireType::Varint => return Ok(Raw::Number(read_varint(rest)?)),
        WireType::LengthDelimited => {
            let length = read_varint(rest)?;
            return Ok(Raw::Bytes(take(rest, length)?));
        }
        WireType::StartGroup | WireType::EndGroup => {
            return Err(Fault::new("the marker of a group is misplaced"));
        }
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
    };
    let mut bits = [0; 8];
    bits[..size].copy_from_slice(take(rest, size)?);
    Ok(Raw::Number(u64::from_le_bytes(bits)))
}
