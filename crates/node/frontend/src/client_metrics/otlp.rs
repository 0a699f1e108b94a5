//! Reads the gauges and sums of a push, which has the format of OpenTelemetry. Pure.

use std::collections::BTreeMap;

use prost::{
    Message,
    encoding::{self, DecodeContext, WireType},
};

/// The metrics that are kept of one push, and the longest name.
pub(super) const METRICS_MAX: usize = 256;
const NAME_BYTES_MAX: usize = 128;

// These are the fields of `opentelemetry.proto.metrics.v1` that Walrus reads. Lists are read one
// element at a time, because two bytes of a push would become a hundred in a decoded list.
const RESOURCES: u32 = 1;
const SCOPES: u32 = 2;
const METRICS: u32 = 2;
const NAME: u32 = 1;
const GAUGE: u32 = 5;
const SUM: u32 = 7;
const POINTS: u32 = 1;

#[derive(Message)]
struct Point {
    #[prost(double, optional, tag = "4")]
    as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = "6")]
    as_int: Option<i64>,
}

/// Calls `visit` with the contents of each field that the tags of `path` lead to.
fn each<'a>(
    mut message: &'a [u8],
    path: &[u32],
    visit: &mut dyn FnMut(&'a [u8]) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    let Some((wanted, deeper)) = path.split_first() else { return visit(message) };
    while !message.is_empty() {
        let (tag, wire_type) = encoding::decode_key(&mut message)?;
        if tag != *wanted || wire_type != WireType::LengthDelimited {
            encoding::skip_field(wire_type, tag, &mut message, DecodeContext::default())?;
            continue;
        }
        let length = prost::decode_length_delimiter(&mut message)?;
        each(message.split_off(..length).ok_or(Malformed)?, deeper, visit)?;
    }
    Ok(())
}

/// A push that is not in the format of OpenTelemetry.
#[derive(Debug)]
pub(crate) struct Malformed;

impl From<prost::DecodeError> for Malformed {
    fn from(_why: prost::DecodeError) -> Self {
        Self
    }
}

/// The value of each metric that `is_wanted`. Of several, such as one for each node, it takes the
/// greatest.
pub(crate) fn values(
    bytes: &[u8],
    is_wanted: impl Fn(&str) -> bool,
) -> Result<BTreeMap<String, f64>, Malformed> {
    let mut values = BTreeMap::<String, f64>::new();
    each(bytes, &[RESOURCES, SCOPES, METRICS], &mut |metric| {
        let mut name = "";
        each(metric, &[NAME], &mut |text| {
            name = str::from_utf8(text).map_err(|_not_text| Malformed)?;
            Ok(())
        })?;
        let has_room = values.len() < METRICS_MAX || values.contains_key(name);
        if has_room
            && name.len() <= NAME_BYTES_MAX
            && is_wanted(name)
            && let Some(number) = greatest(metric)?
        {
            let kept = values.entry(name.to_owned()).or_insert(number);
            *kept = kept.max(number);
        }
        Ok(())
    })?;
    Ok(values)
}

fn greatest(metric: &[u8]) -> Result<Option<f64>, Malformed> {
    let mut greatest: Option<f64> = None;
    for kind in [GAUGE, SUM] {
        each(metric, &[kind, POINTS], &mut |point| {
            let Point { as_double, as_int } = Point::decode(point)?;
            // Java reports NaN for a figure without samples.
            let number =
                as_double.or(as_int.map(|int| int as f64)).filter(|number| number.is_finite());
            greatest = greatest.into_iter().chain(number).reduce(f64::max);
            Ok(())
        })?;
    }
    Ok(greatest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(tag: u32, contents: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        encoding::bytes::encode(tag, &contents.to_vec(), &mut bytes);
        bytes
    }

    fn gauge(name: &str, value: f64) -> Vec<u8> {
        let point = Point { as_double: Some(value), as_int: None }.encode_to_vec();
        let metric = [field(NAME, name.as_bytes()), field(GAUGE, &field(POINTS, &point))];
        field(METRICS, &metric.concat())
    }

    #[test]
    fn a_push_keeps_only_wanted_finite_values_up_to_the_limit() {
        let mut metrics =
            vec![gauge("a", 1.0), gauge("a", 3.0), gauge("b", 1.0), gauge("an", f64::NAN)];
        metrics.extend((0..1_000).map(|number| gauge(&format!("a{number}"), 0.0)));
        let bytes = field(RESOURCES, &field(SCOPES, &metrics.concat()));
        assert!(values(&bytes[..bytes.len() - 1], |_| true).is_err());
        let values = values(&bytes, |name| name.starts_with('a')).unwrap();
        assert_eq!(values.len(), METRICS_MAX);
        assert_eq!((values.get("a"), values.get("b"), values.get("an")), (Some(&3.0), None, None));
    }
}
