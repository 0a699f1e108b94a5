//! Numbers from their text in JSON. A number that its type cannot hold is rejected, never rounded.

use std::fmt::Debug;

use prost_reflect::Kind;

use super::model::type_name;
use crate::{
    fault::Fault,
    ordered::{Exact, Float},
    wire::to_zigzag,
};

/// The bits or the varint that encode the number `text` as a value of `kind`.
pub(super) fn encoded(text: &str, kind: &Kind) -> Result<u64, Fault> {
    let bits = match kind {
        Kind::Double => float::<f64>(text).map(f64::to_bits),
        Kind::Float => float::<f32>(text).map(|number| number.to_bits().into()),
        Kind::Int32 | Kind::Sfixed32 | Kind::Enum(_) => {
            integer::<i32>(text).map(|number| i64::from(number).cast_unsigned())
        }
        Kind::Int64 | Kind::Sfixed64 => integer::<i64>(text).map(i64::cast_unsigned),
        Kind::Uint32 | Kind::Fixed32 => integer::<u32>(text).map(u64::from),
        Kind::Uint64 | Kind::Fixed64 => integer::<u64>(text),
        Kind::Sint32 => integer::<i32>(text).map(|number| to_zigzag(number.into())),
        Kind::Sint64 => integer::<i64>(text).map(to_zigzag),
        Kind::Bool | Kind::String | Kind::Bytes | Kind::Message(_) => None,
    };
    bits.ok_or_else(|| {
        let nearest = match kind {
            Kind::Double => text.parse().ok().filter(|near: &f64| near.is_finite()).map(hint),
            Kind::Float => text.parse().ok().filter(|near: &f32| near.is_finite()).map(hint),
            _ => None,
        };
        let nearest = nearest.unwrap_or_default();
        Fault::new(format_args!("the type {} cannot hold {text}{nearest}", type_name(kind)))
    })
}

/// The number `text` times ten to the power of `shift`, if that is a whole number.
pub(super) fn scaled(text: &str, shift: i64) -> Option<i128> {
    let Exact { is_negative, digits, exponent } = Exact::of_lenient(text)?;
    if digits.is_empty() {
        return Some(0);
    }
    let factor = 10_i128.checked_pow(u32::try_from(exponent + shift).ok()?)?;
    let magnitude = digits.parse::<i128>().ok()?.checked_mul(factor)?;
    Some(if is_negative { -magnitude } else { magnitude })
}

fn hint(nearest: impl Debug) -> String {
    format!("; the nearest value is {nearest:?}")
}

fn integer<T: TryFrom<i128>>(text: &str) -> Option<T> {
    scaled(text, 0)?.try_into().ok()
}

/// Few decimal fractions have an exact binary value. So a text fits if all its digits come back when
/// the nearest value is printed: 0.1 fits a float, but 16777217 does not.
fn float<T: Float>(text: &str) -> Option<T> {
    let nearest: T = text.parse().ok()?;
    // What parses without digits is NaN or an infinity.
    if !text.contains(|character: char| character.is_ascii_digit()) {
        return Some(nearest);
    }
    Exact::of_lenient(text)?.is_kept_by(nearest).then_some(nearest)
}
