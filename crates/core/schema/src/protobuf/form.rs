//! The well-known types, which have a JSON form of their own, and the texts of those that are strings.

use std::ops::RangeInclusive;

use chrono::DateTime;
use prost_reflect::{
    Kind, MessageDescriptor,
    prost::Message as _,
    prost_types::{Duration, FieldMask, Timestamp},
};

use super::{number::scaled, raw::read_field, twins::camel_case};
use crate::fault::Fault;

/// The key for the type of an `Any`.
pub(super) const ANY_TYPE: &str = "@type";
/// The key for the bytes of an `Any` that cannot be decoded. No field can have this name.
pub(super) const ANY_BYTES: &str = "@bytes";
/// The key for the content of an `Any` whose type is a well-known one.
pub(super) const ANY_VALUE: &str = "value";

/// The years 1 to 9999.
const TIMESTAMP_SECONDS: RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;
/// 10,000 years in each direction.
const DURATION_SECONDS: RangeInclusive<i64> = -315_576_000_000..=315_576_000_000;
const NANOS_PER_SECOND: i32 = 1_000_000_000;

/// How a message is written in JSON.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// An object with its fields.
    Object,
    /// The value of its only field.
    Unwrapped,
    /// A string. A value that has no such string is an object with its fields.
    Text(TextForm),
    /// The value of the field that is set.
    Value,
    Any,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TextForm {
    Timestamp,
    Duration,
    FieldMask,
}

/// A timestamp or a duration, with all the bits that a payload has for its nanoseconds.
#[derive(PartialEq, Eq)]
struct WideTime {
    seconds: u64,
    nanos: u64,
}

impl WideTime {
    fn decode(mut rest: &[u8]) -> Result<Self, Fault> {
        let mut time = Self { seconds: 0, nanos: 0 };
        while !rest.is_empty() {
            match read_field(&mut rest)? {
                (1, seconds) => time.seconds = seconds.number(),
                (_, nanos) => time.nanos = nanos.number(),
            }
        }
        Ok(time)
    }
}

impl Form {
    /// Any file can declare a message with a well-known name, so its fields count too.
    pub(super) fn of(message: &MessageDescriptor) -> Self {
        let Some(name) = message.full_name().strip_prefix("google.protobuf.") else {
            return Self::Object;
        };
        if !message.fields().zip(1..).all(|(field, number)| field.number() == number) {
            return Self::Object;
        }
        let kinds: Vec<_> = message.fields().map(|field| field.kind()).collect();
        match (name, &kinds[..]) {
            ("Timestamp", [Kind::Int64, Kind::Int32]) => Self::Text(TextForm::Timestamp),
            ("Duration", [Kind::Int64, Kind::Int32]) => Self::Text(TextForm::Duration),
            ("FieldMask", [Kind::String]) => Self::Text(TextForm::FieldMask),
            ("Any", [Kind::String, Kind::Bytes]) => Self::Any,
            ("Value", [Kind::Enum(_), Kind::Double, Kind::String, Kind::Bool, _, _]) => Self::Value,
            (
                "Struct" | "ListValue" | "DoubleValue" | "FloatValue" | "Int64Value"
                | "UInt64Value" | "Int32Value" | "UInt32Value" | "BoolValue" | "StringValue"
                | "BytesValue",
                [_],
            ) => Self::Unwrapped,
            _ => Self::Object,
        }
    }
}

/// The message that the URL in an `Any` names, if the schema or one of its imports has it.
pub(super) fn any_content(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    let (_, name) = url.rsplit_once('/')?;
    any.parent_pool().get_message_by_name(name)
}

/// Whether an `Any` has this content under [`ANY_VALUE`], and not as fields beside its type.
pub(super) fn is_under_value(content: &MessageDescriptor) -> bool {
    Form::of(content) != Form::Object || content.full_name() == "google.protobuf.Empty"
}

/// Whether this is the enum whose value 0 is JSON's null.
pub(super) fn is_null_enum(kind: &Kind) -> bool {
    kind.as_enum().is_some_and(|enumeration| enumeration.full_name() == "google.protobuf.NullValue")
}

impl TextForm {
    /// The string for an encoded message, if there is one from which the same value comes back.
    pub(super) fn print(self, bytes: &[u8]) -> Option<String> {
        let text = match self {
            Self::Timestamp => {
                let time = Timestamp::decode(bytes).ok()?;
                TIMESTAMP_SECONDS.contains(&time.seconds).then(|| time.to_string())?
            }
            Self::Duration => {
                let duration = Duration::decode(bytes).ok()?;
                DURATION_SECONDS.contains(&duration.seconds).then(|| duration.to_string())?
            }
            Self::FieldMask => camel_case(&FieldMask::decode(bytes).ok()?.paths.join(",")),
        };
        let parsed = self.parse(&text).ok()?;
        let comes_back = match self {
            Self::Timestamp | Self::Duration => {
                WideTime::decode(bytes).ok()? == WideTime::decode(&parsed).ok()?
            }
            Self::FieldMask => parsed == bytes,
        };
        comes_back.then_some(text)
    }

    /// The encoded message for a string.
    pub(super) fn parse(self, text: &str) -> Result<Vec<u8>, Fault> {
        let (bytes, expected) = match self {
            Self::Timestamp => (
                timestamp(text),
                "a time like 2026-01-31T08:00:00Z, in whole nanoseconds and the years 1 to 9999",
            ),
            Self::Duration => (
                duration(text),
                "a duration like 1.5s, in whole nanoseconds and up to 10,000 years",
            ),
            Self::FieldMask => (field_mask(text), "paths in camel case, like user.firstName,id"),
        };
        bytes.ok_or_else(|| Fault::new(format_args!("expected {expected}")))
    }
}

fn timestamp(text: &str) -> Option<Vec<u8>> {
    let time = DateTime::parse_from_rfc3339(text).ok()?;
    // The library drops the digits after the ninth, and counts a leap second as nanoseconds.
    let (_, fraction) = text.split_once('.').unwrap_or_default();
    let mut dropped = fraction.bytes().take_while(u8::is_ascii_digit).skip(9);
    let nanos = i32::try_from(time.timestamp_subsec_nanos()).ok()?;
    let seconds = time.timestamp();
    let fits = dropped.all(|digit| digit == b'0')
        && nanos < NANOS_PER_SECOND
        && TIMESTAMP_SECONDS.contains(&seconds);
    fits.then(|| Timestamp { seconds, nanos }.encode_to_vec())
}

fn duration(text: &str) -> Option<Vec<u8>> {
    let all_nanos = scaled(text.strip_suffix('s')?, 9)?;
    let seconds = i64::try_from(all_nanos / i128::from(NANOS_PER_SECOND)).ok()?;
    let nanos = i32::try_from(all_nanos % i128::from(NANOS_PER_SECOND)).ok()?;
    DURATION_SECONDS.contains(&seconds).then(|| Duration { seconds, nanos }.encode_to_vec())
}

fn field_mask(text: &str) -> Option<Vec<u8>> {
    let mut snake_case = String::new();
    for character in text.chars() {
        if character == '_' {
            return None;
        }
        if character.is_ascii_uppercase() {
            snake_case.push('_');
        }
        snake_case.push(character.to_ascii_lowercase());
    }
    let paths = snake_case.split(',').filter(|path| !path.is_empty()).map(str::to_owned).collect();
    Some(FieldMask { paths }.encode_to_vec())
}
