//! Encodes a message from its JSON. It reads Protobuf's own mapping and all that `decode.rs` writes.
//!
//! Each value stays text until its type is known, so that no number passes through a double.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use prost_reflect::{
    Kind, MessageDescriptor,
    prost::{Message as _, encoding::WireType},
    prost_types::Any,
};
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, Visitor},
};
use serde_json::value::RawValue;

use super::{
    form::{ANY_BYTES, ANY_TYPE, ANY_VALUE, Form, any_content, is_null_enum, is_under_value},
    member::Member,
    number,
    raw::Raw,
    validate::validate,
};
use crate::{
    budget::Budget,
    fault::{Fault, require},
};

/// Protobuf's mapping accepts base64 with and without padding.
const LENIENT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The encoding of the JSON in `text`. Required fields may be missing from it.
pub(super) fn from_json(
    message: &MessageDescriptor,
    text: &[u8],
    budget: &Budget,
) -> Result<Vec<u8>, Fault> {
    let json: &RawValue = serde_json::from_slice(text)
        .map_err(|why| Fault::new(format_args!("it is not JSON: {why}")))?;
    encode_message(message, json.get(), budget)
}

/// One encoded value, without its key.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Encoded {
    Number(u64),
    Bytes(Vec<u8>),
}

impl Encoded {
    fn raw(&self) -> Raw<'_> {
        match self {
            Self::Number(number) => Raw::Number(*number),
            Self::Bytes(bytes) => Raw::Bytes(bytes),
        }
    }

    /// The number -0.0 is not a default, because it has a bit set.
    fn is_default(&self) -> bool {
        match self {
            Self::Number(number) => *number == 0,
            Self::Bytes(bytes) => bytes.is_empty(),
        }
    }

    fn write_as(&self, member: &Member, out: &mut Vec<u8>) {
        self.raw().write_field(member.number(), member.wire_type(), out);
    }
}

fn encode_message(
    message: &MessageDescriptor,
    json: &str,
    budget: &Budget,
) -> Result<Vec<u8>, Fault> {
    let _depth = budget.enter()?;
    let only_number = match Form::of(message) {
        Form::Text(form) if !json.starts_with('{') => return form.parse(&string(json)?),
        Form::Object | Form::Text(_) => return encode_members(message, &object(json)?, budget),
        Form::Any => return encode_any(message, object(json)?, budget),
        Form::Unwrapped => 1,
        Form::Value => match json.bytes().next() {
            Some(b'n') => 1,
            Some(b'"') => 3,
            Some(b't' | b'f') => 4,
            Some(b'{') => 5,
            Some(b'[') => 6,
            _ => 2,
        },
    };
    encode_member(&Member::by_number(message, only_number)?, json, budget)
}

fn encode_members(
    message: &MessageDescriptor,
    object: &Object<'_>,
    budget: &Budget,
) -> Result<Vec<u8>, Fault> {
    let mut by_number = BTreeMap::new();
    let mut set_oneofs = BTreeSet::new();
    for (key, json) in &object.0 {
        let refusal = |why: &str| Fault::new(why).at(key);
        let member = Member::by_key(message, key);
        let member = member.ok_or_else(|| refusal("the schema has no such field"))?;
        if *json == "null" && !takes_null(&member) {
            continue;
        }
        let bytes = encode_member(&member, json, budget).map_err(|fault| fault.at(key))?;
        if by_number.insert(member.number(), bytes).is_some() {
            return Err(refusal("the field is given twice"));
        }
        if let Some(oneof) = member.oneof()
            && !set_oneofs.insert(oneof.name().to_owned())
        {
            return Err(refusal("another field of its oneof is given too"));
        }
    }
    Ok(by_number.into_values().flatten().collect())
}

/// Whether null is a value of `member`. For all others it means that they are not set.
fn takes_null(member: &Member) -> bool {
    let kind = member.kind();
    let is_dynamic = kind.as_message().is_some_and(|message| Form::of(message) == Form::Value);
    !member.is_list() && (is_dynamic || is_null_enum(&kind))
}

/// All values of `member`, with their keys.
fn encode_member(member: &Member, json: &str, budget: &Budget) -> Result<Vec<u8>, Fault> {
    let mut out = Vec::new();
    if let Some(entry) = member.map_entry() {
        let mut keys = BTreeSet::new();
        for (key, value) in &object(json)?.0 {
            let bytes = encode_entry(&entry, key, value, &mut keys, budget);
            Encoded::Bytes(bytes.map_err(|fault| fault.at(key))?).write_as(member, &mut out);
        }
    } else if member.is_list() {
        encode_list(member, json, budget, &mut out)?;
    } else {
        let value = encode_single(&member.kind(), json, budget)?;
        if member.has_presence() || !value.is_default() {
            value.write_as(member, &mut out);
        }
    }
    Ok(out)
}

fn encode_list(
    member: &Member,
    json: &str,
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    require!(json.starts_with('['), "invalid type: expected a list");
    let elements: Vec<&RawValue> = serde_json::from_str(json).map_err(Fault::new)?;
    let kind = member.kind();
    let is_packed = member.is_packed();
    let mut packed = Vec::new();
    for (index, element) in elements.iter().enumerate() {
        let value = encode_single(&kind, element.get(), budget)
            .map_err(|fault| fault.at(format_args!("[{index}]")))?;
        if is_packed {
            value.raw().write(kind.wire_type(), &mut packed);
        } else {
            value.write_as(member, out);
        }
    }
    if !packed.is_empty() {
        Raw::Bytes(&packed).write_field(member.number(), WireType::LengthDelimited, out);
    }
    Ok(())
}

/// One entry of a map. `keys` has those of the entries before it.
fn encode_entry(
    entry: &MessageDescriptor,
    key: &str,
    json: &str,
    keys: &mut BTreeSet<Encoded>,
    budget: &Budget,
) -> Result<Vec<u8>, Fault> {
    let key_member = Member::by_number(entry, 1)?;
    let value_member = Member::by_number(entry, 2)?;
    let key = match key_member.kind() {
        Kind::String => Encoded::Bytes(key.into()),
        Kind::Bool => encode_single(&Kind::Bool, key, budget)?,
        kind => Encoded::Number(number::encoded(key, &kind)?),
    };
    let mut out = Vec::new();
    key.write_as(&key_member, &mut out);
    require!(keys.insert(key), "the key is given twice");
    encode_single(&value_member.kind(), json, budget)?.write_as(&value_member, &mut out);
    Ok(out)
}

fn encode_single(kind: &Kind, json: &str, budget: &Budget) -> Result<Encoded, Fault> {
    let is_string = json.starts_with('"');
    Ok(match kind {
        Kind::Message(message) => Encoded::Bytes(encode_message(message, json, budget)?),
        Kind::String => Encoded::Bytes(string(json)?.into_bytes()),
        Kind::Bytes => Encoded::Bytes(bytes(json)?),
        Kind::Bool => {
            require!(matches!(json, "true" | "false"), "invalid type: expected true or false");
            Encoded::Number((json == "true").into())
        }
        Kind::Enum(_) if json == "null" && is_null_enum(kind) => Encoded::Number(0),
        Kind::Enum(enumeration) if is_string => {
            let Some(value) = enumeration.get_value_by_name(&string(json)?) else {
                return Err(Fault::new(format_args!("{} has no value {json}", enumeration.name())));
            };
            Encoded::Number(i64::from(value.number()).cast_unsigned())
        }
        _ if is_string => Encoded::Number(number::encoded(&string(json)?, kind)?),
        _ => {
            let is_number = json.starts_with(|first: char| first == '-' || first.is_ascii_digit());
            require!(is_number, "invalid type: expected a number");
            Encoded::Number(number::encoded(json, kind)?)
        }
    })
}

fn encode_any(
    any: &MessageDescriptor,
    mut object: Object<'_>,
    budget: &Budget,
) -> Result<Vec<u8>, Fault> {
    let Some(url) = object.remove(ANY_TYPE) else {
        require!(object.0.is_empty(), "an Any needs the key {ANY_TYPE}");
        return Ok(Vec::new());
    };
    let type_url = string(url).map_err(|fault| fault.at(ANY_TYPE))?;
    if let [(key, json)] = &object.0[..]
        && key == ANY_BYTES
    {
        let value = bytes(json).map_err(|fault| fault.at(ANY_BYTES))?;
        return Ok(Any { type_url, value }.encode_to_vec());
    }
    let Some(content) = any_content(any, &type_url) else {
        return Err(Fault::new(format_args!(
            "the schema and its imports lack the type {type_url}; give the encoded message in \
             base64, with the key {ANY_BYTES}"
        )));
    };
    let value = match &object.0[..] {
        [(key, json)] if key == ANY_VALUE && is_under_value(&content) => {
            encode_message(&content, json, budget).map_err(|fault| fault.at(ANY_VALUE))?
        }
        _ => {
            require!(
                Form::of(&content) == Form::Object,
                "an Any of this type has only the keys {ANY_TYPE} and {ANY_VALUE}"
            );
            encode_members(&content, &object, budget)?
        }
    };
    validate(&content, &value, budget)?;
    Ok(Any { type_url, value }.encode_to_vec())
}

fn string(json: &str) -> Result<String, Fault> {
    require!(json.starts_with('"'), "invalid type: expected a string");
    serde_json::from_str(json).map_err(Fault::new)
}

/// Reads base64 in the standard alphabet, or in that for URLs.
fn bytes(json: &str) -> Result<Vec<u8>, Fault> {
    let standard = string(json)?.replace('-', "+").replace('_', "/");
    LENIENT_BASE64.decode(standard).map_err(|why| Fault::new(format_args!("invalid base64: {why}")))
}

fn object(json: &str) -> Result<Object<'_>, Fault> {
    require!(json.starts_with('{'), "invalid type: expected an object");
    serde_json::from_str(json).map_err(Fault::new)
}

/// The keys of an object with the text of their values. Unlike a map, this keeps their order, and
/// a key that is repeated.
struct Object<'a>(Vec<(String, &'a str)>);

impl<'a> Object<'a> {
    fn remove(&mut self, wanted: &str) -> Option<&'a str> {
        let position = self.0.iter().position(|(key, _)| key == wanted)?;
        let (_, json) = self.0.remove(position);
        Some(json)
    }
}

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Object<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Self, A::Error> {
        while let Some((key, json)) = entries.next_entry::<String, &RawValue>()? {
            self.0.push((key, json.get()));
        }
        Ok(self)
    }
}
