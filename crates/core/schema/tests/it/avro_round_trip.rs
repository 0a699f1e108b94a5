//! For random Avro schemas and payloads, the JSON of a payload is encoded as the same bytes.
//!
//! The payloads are written here and not by the encoder, in the shortest encoding. Names and values
//! come from small sets, so that the branches of a union often resemble each other.

use prost_reflect::prost::encoding::encode_varint;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use serde_json::{Value, json};
use walrus_schema::{Format::Avro, Parsed};
use walrus_testing::seeds::{self, Reached};

use crate::samples::body;

const KEYS: [&str; 7] = ["a", "b", "int", "string", "map", "null", "T1"];
const TEXTS: [&str; 9] = ["", "A", "NaN", "AA==", "1.5", "12", "1970-01-01", "00:00:00", "\"ü\n"];
const LONGS: [i64; 8] =
    [0, 1, -1, 86_400_000, 253_402_300_800_000, (1 << 53) + 1, i64::MAX, i64::MIN];
const DOUBLES: [f64; 9] =
    [0.0, -0.0, 3.0, 0.1, 1e23, 5e-324, f64::MAX, f64::NAN, f64::NEG_INFINITY];
const FLOATS: [f32; 8] = [0.0, -0.0, 3.0, 0.1, 1e-45, f32::MAX, f32::NAN, f32::INFINITY];
const PLAIN: [&str; 8] = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
const LOGICAL: [(&str, &str); 9] = [
    ("int", "date"),
    ("int", "time-millis"),
    ("long", "time-micros"),
    ("long", "timestamp-millis"),
    ("long", "timestamp-micros"),
    ("long", "timestamp-nanos"),
    ("long", "local-timestamp-millis"),
    ("string", "uuid"),
    ("bytes", "big-decimal"),
];

struct Generator {
    random: StdRng,
    named_types: usize,
    payload: Vec<u8>,
    /// Whether the payload has a decimal beyond its precision, or a map with a repeated key.
    is_invalid: bool,
}

impl Generator {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(&mut self.random).expect("there are choices")
    }

    fn schema(&mut self, depth: usize) -> Value {
        if depth == 0 || self.random.random() {
            return self.branch(depth);
        }
        let mut branches: Vec<Value> = Vec::new();
        for _ in 0..self.random.random_range(1..7) {
            let branch = self.branch(depth);
            let is_twin =
                |other: &Value| other["type"] == branch["type"] && other["name"].is_null();
            if !branches.iter().any(is_twin) {
                branches.push(branch);
            }
        }
        branches.into()
    }

    /// Any type except a union.
    fn branch(&mut self, depth: usize) -> Value {
        self.named_types += 1;
        let name = format!("T{}", self.named_types);
        let scale = self.pick(&[0, 1, 4]);
        match self.random.random_range(0..if depth == 0 { 9 } else { 15 }) {
            0..4 => json!({"type": self.pick(&PLAIN)}),
            4 => {
                let (underlying, logical) = self.pick(&LOGICAL);
                json!({"type": underlying, "logicalType": logical})
            }
            5 => {
                json!({"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": scale})
            }
            6 => json!({"type": "fixed", "name": name, "size": 2, "logicalType": "decimal",
                "precision": 4, "scale": scale}),
            7 => {
                let (size, logical) = self.pick(&[(1, "none"), (12, "duration"), (16, "uuid")]);
                json!({"type": "fixed", "name": name, "size": size, "logicalType": logical})
            }
            8 => json!({"type": "enum", "name": name, "symbols": ["A", "NaN"]}),
            9 => json!({"type": "array", "items": self.schema(depth - 1)}),
            10 | 11 => json!({"type": "map", "values": self.schema(depth - 1)}),
            _ => json!({"type": "record", "name": name, "fields": self.fields(depth - 1)}),
        }
    }

    fn fields(&mut self, depth: usize) -> Vec<Value> {
        let mut fields = Vec::new();
        for _ in 0..self.random.random_range(0..3) {
            let name = if fields.is_empty() { self.pick(&KEYS) } else { "last" };
            if self.random.random_ratio(1, 4) {
                fields.push(json!({"name": name, "type": "int", "default": 0}));
            } else {
                fields.push(json!({"name": name, "type": self.schema(depth)}));
            }
        }
        fields
    }

    fn value(&mut self, schema: &Value) {
        if let Some(branches) = schema.as_array() {
            let position = self.random.random_range(0..branches.len());
            self.count(position);
            return self.value(&branches[position]);
        }
        match schema.as_str().or(schema["type"].as_str()).expect("it has a type") {
            "record" => {
                for field in schema["fields"].as_array().expect("it has fields") {
                    self.value(&field["type"]);
                }
            }
            "array" | "map" => self.elements(schema),
            "bytes" | "fixed" => self.bytes(schema),
            word => self.scalar(word),
        }
    }

    fn elements(&mut self, schema: &Value) {
        let count = self.random.random_range(0..3);
        if count > 0 {
            self.count(count);
        }
        let mut keys = Vec::new();
        for _ in 0..count {
            if schema["type"] == "map" {
                let key = self.pick(&KEYS);
                self.is_invalid |= keys.contains(&key);
                keys.push(key);
                self.with_length(key.as_bytes());
            }
            self.value(schema.get("items").unwrap_or(&schema["values"]));
        }
        self.count(0);
    }

    fn bytes(&mut self, schema: &Value) {
        let size = schema["size"].as_u64();
        let length = size.unwrap_or_else(|| self.random.random_range(1..16));
        let mut bytes: Vec<u8> = (0..length).map(|_| self.random.random()).collect();
        match (schema["logicalType"].as_str(), size) {
            (Some("decimal"), Some(_)) => {
                let number: i16 = self.random.random_range(-11_000..11_000);
                self.is_invalid |= number.abs() > 9_999;
                bytes = number.to_be_bytes().into();
            }
            // These first bytes could be left out without a change of the value.
            (Some("decimal"), None) => bytes[0] = bytes[0].clamp(1, 0xfe),
            (Some("big-decimal"), _) => bytes = vec![2, bytes[0], 4],
            _ => {}
        }
        if size.is_some() {
            self.payload.extend(bytes);
        } else {
            self.with_length(&bytes);
        }
    }

    fn scalar(&mut self, word: &str) {
        let is_usual = self.random.random();
        let shift = self.random.random_range(0..64);
        let long = if is_usual { self.pick(&LONGS) } else { self.random.random::<i64>() >> shift };
        match word {
            "boolean" => self.payload.push(self.random.random_range(0..2)),
            "int" => self.long(long.clamp(i32::MIN.into(), i32::MAX.into())),
            "long" => self.long(long),
            "enum" => self.long(long & 1),
            "float" => {
                let any = f32::from_bits(self.random.random());
                let float = if is_usual || any.is_nan() { self.pick(&FLOATS) } else { any };
                self.payload.extend(float.to_le_bytes());
            }
            "double" => {
                let any = f64::from_bits(self.random.random());
                let double = if is_usual || any.is_nan() { self.pick(&DOUBLES) } else { any };
                self.payload.extend(double.to_le_bytes());
            }
            "string" => {
                let text = self.pick(&TEXTS);
                self.with_length(text.as_bytes());
            }
            _ => assert_eq!(word, "null"),
        }
    }

    fn with_length(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.payload.extend(bytes);
    }

    fn count(&mut self, count: usize) {
        self.long(count.try_into().expect("it is small"));
    }

    fn long(&mut self, number: i64) {
        encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), &mut self.payload);
    }
}

fn round_trips(seed: u64) -> Reached {
    let random = StdRng::seed_from_u64(seed);
    let mut generator =
        Generator { random, named_types: 0, payload: Vec::new(), is_invalid: false };
    let mut reached = Reached::default();
    // The array keeps `bytes` from being the whole payload, which has an encoding of its own.
    let schema = json!({"type": "array", "items": generator.schema(3)});
    let parsed = Parsed::new(Avro, &schema.to_string(), &[]).expect("the schema is valid");
    for _ in 0..40 {
        generator.payload = vec![0, 0, 0, 0, 1];
        generator.is_invalid = false;
        generator.value(&schema);
        let mut shown = Vec::new();
        let decoded = parsed.decode(body(&generator.payload), &mut shown);
        let copy = decoded.and_then(|_| parsed.encode(1, None, &shown));
        let shown = String::from_utf8_lossy(&shown);
        if generator.is_invalid {
            assert!(copy.is_err(), "{schema}\n{shown}");
            reached.count("rejected");
            continue;
        }
        assert_eq!(copy.as_ref(), Ok(&generator.payload), "{schema}\n{shown}");
        reached.count(if shown.contains("{\"long\":") { "named" } else { "equal" });
    }
    reached
}

#[test]
fn what_is_decoded_is_encoded_as_the_same_bytes_and_an_invalid_value_is_rejected() {
    seeds::run(1_000, round_trips, &["equal", "named", "rejected"]);
}
