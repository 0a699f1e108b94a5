//! The Avro schemas of workloads, and values in Confluent's wire format.
//!
//! ```text
//!  | 0 | id, big-endian | length | content ... | id |
//! ```
//! The last id is a field of the record. It repeats the first one, so that any change of a value is
//! detected; the content has a checksum of its own.

use serde_json::{Value, json};
use twox_hash::XxHash3_64;

/// The first byte of a value with a schema id. No other value of a workload begins with it.
const MAGIC: u8 = 0;

/// A schema that differs from those with other marks by the name of a field. That field has a
/// default, so any two of these schemas are compatible.
pub(super) fn schema(mark: u64) -> String {
    let content = json!({ "name": "content", "type": "bytes" });
    let id = json!({ "name": format!("id_{mark:016x}"), "type": "int", "default": 0 });
    json!({ "type": "record", "name": "Load", "fields": [content, id] }).to_string()
}

/// A hash of a schema. It ignores blanks and the order of keys, which a registry may change.
pub(super) fn fingerprint(schema: &str) -> u64 {
    // A text that is not JSON is another schema than any that was registered.
    let mut schema: Value = serde_json::from_str(schema).unwrap_or_else(|_| schema.into());
    schema.sort_all_objects();
    XxHash3_64::oneshot(schema.to_string().as_bytes())
}

/// A value with this schema id, which fits every [`schema`].
pub(super) fn encode(id: i32, content: &[u8]) -> Vec<u8> {
    let length = long(content.len() as u64);
    [&[MAGIC][..], &id.to_be_bytes(), &length, content, &long(id.unsigned_abs().into())].concat()
}

/// The schema id and the content. `None` if [`encode`] has not made the value.
pub(super) fn decode(value: &[u8]) -> Option<(i32, &[u8])> {
    let (id, rest) = value.strip_prefix(&[MAGIC])?.split_first_chunk::<4>()?;
    let id = i32::from_be_bytes(*id);
    let rest = rest.strip_suffix(long(id.unsigned_abs().into()).as_slice())?;
    let length_bytes = rest.iter().position(|byte| *byte < 0x80)? + 1;
    let (length, content) = rest.split_at(length_bytes);
    (length == long(content.len() as u64)).then_some((id, content))
}

/// A number that is not negative, as Avro writes it: doubled, in groups of seven bits.
fn long(number: u64) -> Vec<u8> {
    let mut rest = number << 1;
    let mut bytes = Vec::new();
    while rest >= 0x80 {
        bytes.push(rest.to_le_bytes()[0] | 0x80);
        rest >>= 7;
    }
    bytes.push(rest.to_le_bytes()[0]);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verify::ValueId;

    #[test]
    fn a_value_has_the_wire_format_of_confluent() {
        assert_eq!(encode(64, b"ab"), [0, 0, 0, 0, 64, 4, b'a', b'b', 0x80, 1]);
    }

    #[test]
    fn a_value_is_read_as_written_unless_a_bit_is_flipped() {
        let content = ValueId { run: 1, partition: 0, seq: 2 }.encode(100);
        assert_eq!(decode(&content), None);
        let value = encode(100_007, &content);
        assert_eq!(decode(&value), Some((100_007, content.as_slice())));
        for bit in 0..8 * value.len() {
            let mut altered = value.clone();
            altered[bit / 8] ^= 1 << (bit % 8);
            let found = decode(&altered).and_then(|(_, content)| ValueId::decode(content));
            assert_eq!(found, None, "bit {bit}");
        }
    }

    #[test]
    fn a_fingerprint_follows_the_schema_and_not_its_layout() {
        assert_ne!(fingerprint(&schema(1)), fingerprint(&schema(2)));
        assert_eq!(fingerprint(r#"{"a":1,"b":2}"#), fingerprint(r#"{ "b": 2, "a": 1 }"#));
    }
}
