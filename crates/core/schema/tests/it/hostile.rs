use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{prost::Message as _, prost_types::Any};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_schema::{
    Format::{Avro, Json, Protobuf},
    Parsed, Policy,
};
use walrus_testing::seeds::{self, Reached};

use crate::samples::{SAMPLES, body, decoded, json, parse};

const PREFIX: &[u8] = &[0, 0, 0, 0, 1];

fn damaged(bytes: &[u8], random: &mut StdRng) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for _ in 0..random.random_range(1..3) {
        let at = random.random_range(0..bytes.len());
        let from = random.random_range(0..bytes.len());
        match random.random_range(0..4) {
            0 => bytes[at] = random.random(),
            1 => bytes[at] ^= 1 << random.random_range(0..5),
            2 => bytes[at] = bytes[from],
            _ => bytes = [&bytes[..=at], &bytes[from..]].concat(),
        }
    }
    bytes
}

fn fuzz(seed: u64) -> Reached {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut reached = Reached::default();
    for (format, text, record) in SAMPLES {
        let schema = parse(format, text);
        let payload = &schema.encode(1, None, json(record).as_bytes()).expect("it fits")[5..];
        let descriptor = schema.serialized().and_then(|text| BASE64_STANDARD.decode(text).ok());
        for _ in 0..20 {
            let text = match &descriptor {
                Some(bytes) if random.random() => BASE64_STANDARD.encode(damaged(bytes, random)),
                _ => String::from_utf8_lossy(&damaged(json(text).as_bytes(), random)).into(),
            };
            let other = Parsed::new(format, &text, &[]);
            reached.count(if other.is_ok() { "parsed" } else { "refused" });
            let other = other.as_ref().unwrap_or(&schema);
            let bytes = [PREFIX, &damaged(payload, random)].concat();
            let stored = Parsed::new(format, &other.print, &[]).map(|parsed| parsed.print);
            assert!(
                other.flaw.is_some() || stored.as_ref() == Ok(&other.print),
                "{text}: {stored:?}"
            );
            reached.count(if other.reads(&schema, Policy::Strict).is_ok() {
                "compatible"
            } else {
                "incompatible"
            });
            reached.count(if other.check(body(&bytes)).is_ok() { "valid" } else { "invalid" });
            let mut out = Vec::new();
            if other.decode(body(&bytes), &mut out).is_ok() {
                assert!(serde_json::from_slice::<serde::de::IgnoredAny>(&out).is_ok(), "{text}");
                reached.count(if other.encode(1, None, &out).is_ok() {
                    "encoded"
                } else {
                    "not encoded"
                });
            }
        }
    }
    reached
}

#[test]
fn damaged_schemas_and_payloads_cause_no_panic() {
    seeds::run(
        30,
        fuzz,
        &["parsed", "refused", "compatible", "incompatible", "valid", "invalid", "encoded"],
    );
}

#[test]
fn schemas_that_nest_too_deeply_are_refused() {
    let nested = |open: &str, close: &str| open.repeat(30_000) + &close.repeat(30_000);
    for (format, text, expected) in [
        (Avro, nested("[", "]"), "limit"),
        (Json, nested("{'not':", "}"), "limit"),
        (Protobuf, nested("message A {", "}"), "nest"),
        (Protobuf, format!("option (a) = {{ {} }};", nested("a {", "}")), "limit"),
        (Protobuf, format!("option (a){} = 1;", nested(".a", "")), "limit"),
    ] {
        let why = Parsed::new(format, &json(&text), &[]).unwrap_err().to_string();
        assert!(why.contains(expected), "{why}");
    }
}

#[test]
fn references_into_a_constant_cannot_multiply_its_size() {
    let reference = |depth: usize| format!("{{'$ref':'#{}'}}", "/const".repeat(depth));
    let references: Vec<String> = (1..100).map(reference).collect();
    let text = format!(
        "{{'allOf':[{}],'const':{}'{}'{}}}",
        references.join(","),
        "{'const':".repeat(100),
        "a".repeat(1 << 20),
        "}".repeat(100)
    );
    let why = Parsed::new(Json, &json(&text), &[]).err().map(|why| why.to_string());
    assert!(why.is_some_and(|why| why.starts_with("too many references")));
}

#[test]
fn a_small_payload_gets_names_of_branches_instead_of_a_long_search() {
    // A and B differ only in their last field, so each level doubles the search for the branch.
    let schema = parse(
        Avro,
        "{'type':'record','name':'A','fields':[{'name':'next','type':['null','A',
            {'type':'record','name':'B','fields':[
                {'name':'next','type':['null','A','B']},{'name':'last','type':'string'}]}]},
            {'name':'last','type':'int'}]}",
    );
    let bytes = [PREFIX, &[4; 13], &[0; 15]].concat();
    let shown = decoded(&schema, &bytes);
    assert!(shown.starts_with(&json("{'next':{'B':")), "{shown}");
    assert_eq!(schema.encode(1, None, shown.as_bytes()), Ok(bytes));
}

#[test]
fn a_small_payload_cannot_cause_much_work() {
    let twice = |n| format!("'{n}':{{'allOf':[{{'$ref':'#/{0}'}},{{'$ref':'#/{0}'}}]}},", n + 1);
    let doubling =
        format!("{{'not':{{'$ref':'#/0'}},{}'40':true}}", (0..40).map(twice).collect::<String>());
    for (format, text, payload, expected) in [
        (Avro, "{'type':'array','items':'null'}", &b"\xfe\xff\xff\xff\xff\x7f"[..], "steps"),
        (Avro, "{'type':'record','name':'R','fields':[{'name':'a','type':'R'}]}", b"", "levels"),
        (Json, "{'$ref':'#'}", b"1", "levels"),
        (Json, &doubling, b"1", "steps"),
        (Json, "{'not':{'pattern':'(?:){999999999}'}}", b"\"a\"", "steps"),
    ] {
        let why = parse(format, text).check(body(&[PREFIX, payload].concat())).unwrap_err();
        assert!(why.to_string().ends_with(expected), "{why}");
    }
    let any = (0..3_000).fold(Vec::new(), |value, _| {
        Any { type_url: "a/google.protobuf.Any".into(), value }.encode_to_vec()
    });
    let schema = parse(
        Protobuf,
        "import 'google/protobuf/any.proto'; message M { optional google.protobuf.Any a = 2; }",
    );
    let payload = Any { type_url: String::new(), value: any }.encode_to_vec();
    assert_eq!(
        decoded(&schema, &[PREFIX, &[0], &payload].concat()),
        "it exceeds the limit of 100 nested levels"
    );
}
