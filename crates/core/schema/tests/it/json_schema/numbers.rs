use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_schema::Format::Json;
use walrus_testing::seeds;

use super::{compare, listed, rejection, validate};
use crate::samples::{decoded, json, parse};

#[test]
fn a_stored_schema_keeps_all_digits() {
    let text = "{'maximum':99999999999999999999.99,'minimum':-1e999}";
    let schema = parse(Json, text);
    assert_eq!((schema.print, schema.normal), (json(text), json(text)));
}

#[test]
#[rustfmt::skip]
fn validation_uses_all_digits() {
    let tiny = format!("0.0{}", "7".repeat(100_000));
    validate(&[
        ("{'maximum':99999999999999999999.99}", "99999999999999999999.990", ""),
        ("{'maximum':99999999999999999999.99}", "99999999999999999999.991", "maximum is 99999999999999999999.99"),
        ("{'exclusiveMinimum':-0.05}", "-0.04999999999999999999", ""),
        ("{'minimum':-0.05,'exclusiveMinimum':true}", "-5e-2", "exclusiveMinimum is -0.05"),
        ("{'exclusiveMinimum':0}", "1e-2000000000", ""),
        ("{'maximum':1e999}", "11e998", "maximum is 1e999"),
        ("{'maximum':0.08}", &tiny, ""),
        ("{'const':0}", "-0.0", ""),
        ("{'enum':[18446744073709551616]}", "18446744073709551617", "expected 18446744073709551616"),
        ("{'uniqueItems':true}", "[0.1,0.10000000000000000001,1e-1]", "item 2 repeats"),
        ("{'items':{'type':'integer'}}", "[1.0,1.5e1,1e2000000000,1.0000000000000000001]", "/3: expected"),
        ("{'items':{'multipleOf':0.01}}", "[19.99,0,-1e2000000000,19.990000000000000001]", "/3: it is not a multiple"),
        ("{'items':{'multipleOf':1024}}", "[1e10,1e9]", "/1: it is not a multiple"),
        ("{'multipleOf':3e-2000000000}", "1e2000000000", "it is not a multiple"),
        ("true", "1e99999999999", "the exponent of a number exceeds"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_record_that_an_earlier_release_has_accepted_stays_valid() {
    let long = "123456789012345678901234567890";
    validate(&[
        ("{'enum':[1.2345678901234568e+29]}", long, ""),
        ("{'enum':[1.2345678901234568E+29]}", long, "expected"),
        ("{'enum':[1.2345678901234568e+29]}", "123456789012345778901234567890", "expected"),
        ("{'maximum':0.1}", "0.10000000000000001", ""),
        ("{'items':{'multipleOf':0.01}}", "[0.30000000000000004,19.990000000000002]", ""),
        ("{'multipleOf':0.01,'maximum':1E+20}", "19.990000000000002", ""),
        ("{'multipleOf':0.01}", "19.9900001", "it is not a multiple"),
        ("{'multipleOf':2}", "9007199254740993", "it is not a multiple"),
    ]);
}

#[test]
#[rustfmt::skip]
fn comparison_uses_all_digits() {
    compare(&[
        ("{'maximum':1e20}", "{'maximum':99999999999999999999.99}", "the reader's maximum"),
        ("{'maximum':99999999999999999999.99}", "{'maximum':1e20}", ""),
        ("{'const':0.10000000000000000001}", "{'const':0.1}", "the reader rejects \
             0.10000000000000000001"),
        ("{'not':{'const':10}}", "{'not':{'const':1.0e1}}", ""),
        ("{'multipleOf':0.3}", "{'multipleOf':0.1}", ""),
        ("{'multipleOf':0.30000000000000001}", "{'multipleOf':0.1}", "the reader's multipleOf"),
    ]);
}

fn random_digits(random: &mut StdRng) -> String {
    let count = random.random_range(0..40);
    (0..count).map(|_| char::from(b"0000123456789"[random.random_range(0..13)])).collect()
}

fn random_number(random: &mut StdRng) -> String {
    let start = ["0", "-0", "1", "-9"][random.random_range(0..4)];
    let mut number = start.to_owned();
    if !start.ends_with('0') {
        number += &random_digits(random);
    }
    if random.random() {
        number += &format!(".{}{}", random_digits(random), random.random_range(0..2));
    }
    if random.random() {
        number += &format!("E{:+}", random.random_range(-400..400) / random.random_range(1..10));
    }
    number
}

fn random_value(random: &mut StdRng, depth: usize) -> String {
    let count = random.random_range(0..4);
    match random.random_range(0..if depth == 0 { 3 } else { 6 }) {
        0 => ["null", "true", "'ü, ]'", "'\\n\\\"\\ud83d\\ude00'"][count].to_owned(),
        1 | 2 => random_number(random),
        3 | 4 => {
            let values: Vec<_> = (0..count).map(|_| random_value(random, depth - 1)).collect();
            format!(
                "{{{}}}",
                listed(count, |index| format!("'{}':\r\n{}", 9 - index, values[index]))
            )
        }
        _ => format!("[ {}]", random_value(random, depth - 1)),
    }
}

#[test]
fn what_decode_prints_encode_writes_back_with_all_digits() {
    seeds::each(300, |seed| {
        let random = &mut StdRng::seed_from_u64(seed);
        let record = json(&random_value(random, 3));
        // The stored form of this schema accepts nothing but an equal value.
        let stored = parse(Json, &format!("{{'const':{record}}}")).normal;
        let schema = parse(Json, &stored);
        let printed = decoded(&schema, &schema.encode(1, None, record.as_bytes()).unwrap());
        assert_eq!(printed, record.replace("\r\n", ""));
        assert_eq!(schema.encode(1, None, printed.as_bytes()).unwrap()[5..], *printed.as_bytes());
    });
}

#[test]
fn a_difference_in_the_last_digit_is_seen() {
    seeds::each(300, |seed| {
        let random = &mut StdRng::seed_from_u64(seed);
        let digits = format!("{}.{}", random.random_range(0..200), random_digits(random));
        let exponent = random.random_range(-80..80);
        let number = |last: &str| format!("{digits}{last}E{exponent}");
        let schema = parse(Json, &format!("{{'minimum':{0},'maximum':{0}}}", number("1")));
        assert!(rejection(&schema, &number("0")).starts_with("minimum"));
        assert_eq!(rejection(&schema, &number("1000")), "");
        assert!(rejection(&schema, &number("1001")).starts_with("maximum"));
    });
}
