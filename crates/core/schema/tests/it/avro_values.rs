//! Avro values on their way from JSON to bytes and back.

use walrus_schema::Format::Avro;

use crate::samples::{decoded, json, parse};

const MONEY: &str = "{'type':'bytes','logicalType':'decimal','precision':38,'scale':18}";

/// Each case has the JSON that is encoded, and the JSON that is then decoded. After a `!` stands a
/// part of the reason for a rejection instead.
#[track_caller]
fn check(schema: &str, cases: &[(&str, &str)]) {
    let parsed = parse(Avro, schema);
    for (given, expected) in cases {
        let encoded = parsed.encode(1, None, json(given).as_bytes());
        if let Some(reason) = expected.strip_prefix('!') {
            let why = encoded.expect_err(given).to_string();
            assert!(why.contains(&json(reason)), "{given}: {why}");
            continue;
        }
        let bytes = encoded.unwrap_or_else(|why| panic!("{given}: {why}"));
        assert_eq!(decoded(&parsed, &bytes), json(expected), "{given}");
        assert_eq!(parsed.encode(1, None, json(expected).as_bytes()), Ok(bytes), "{given}");
    }
}

#[test]
#[rustfmt::skip]
fn a_decimal_keeps_its_digits_or_is_rejected() {
    check(MONEY, &[
        ("1234567890123456.78", "'1234567890123456.780000000000000000'"),
        ("-1.123456789012345678", "'-1.123456789012345678'"),
        ("0.00000001", "'0.000000010000000000'"),
        ("12E+2", "'1200.000000000000000000'"),
        ("'-007.50'", "'-7.500000000000000000'"),
        ("-0.0", "'0.000000000000000000'"),
        ("1e-19", "!expected a decimal"),
        ("1e20", "!expected a decimal"),
        ("1e2000000000", "!expected a decimal"),
    ]);
    check("{'type':'bytes','logicalType':'big-decimal'}", &[
        ("'BATSBA=='", "'BATSBA=='"),
        ("'1234'", "!big-decimal in base64"),
        ("12.34", "!big-decimal in base64"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_float_keeps_its_digits_or_is_rejected() {
    check("'float'", &[
        ("0.1", "0.1"),
        ("0.100000001", "0.1"),
        ("0.10000000149011612", "0.1"),
        ("-0.0", "-0.0"),
        ("1.4E-45", "1e-45"),
        ("'-Infinity'", "'-Infinity'"),
        ("16777217", "!round the number to 16777216.0"),
        ("3.14159265", "!round the number to 3.1415927"),
        ("1e-50", "!round the number to 0.0"),
        ("1e39", "!expected float"),
    ]);
    check("['null','double']", &[
        ("0.10000000000000001", "0.1"),
        ("9007199254740993", "!round the number to 9007199254740992.0"),
        ("1e309", "!expected null or double"),
    ]);
}

#[test]
#[rustfmt::skip]
fn an_integer_may_have_a_point_or_an_exponent_but_no_fraction() {
    check("'int'", &[("3.0", "3"), ("-1e3", "-1000"), ("3.5", "!expected int"), ("2147483648.0", "!expected int")]);
    check("['null','long']", &[
        ("9007199254740993.0", "9007199254740993"),
        ("-9223372036854775808", "-9223372036854775808"),
        ("9223372036854775808", "!expected null or long"),
        ("3.0000000000000000001", "!expected null or long"),
    ]);
    check("['long','double']", &[("3", "3"), ("3.0", "3.0"), ("-0", "-0.0")]);
}

#[test]
#[rustfmt::skip]
fn a_time_is_never_moved_to_a_neighbour() {
    check("{'type':'long','logicalType':'timestamp-nanos'}", &[
        ("'2026-01-31T09:00:00.1234567890+01:00'", "'2026-01-31T08:00:00.123456789Z'"),
        ("'2026-01-31T08:00:00.1234567891Z'", "!expected a number, or a time"),
        ("'2016-12-31T23:59:60Z'", "!expected a number, or a time"),
        ("'2300-01-01T00:00:00Z'", "!expected a number, or a time"),
    ]);
    check("{'type':'long','logicalType':'timestamp-millis'}", &[
        ("253402300800000", "'+10000-01-01T00:00:00Z'"),
        ("9223372036854775807", "9223372036854775807"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_map_keeps_the_order_of_its_keys_and_a_repeated_key_is_rejected() {
    check("{'type':'map','values':'int'}", &[
        ("{'b':1,'a':2}", "{'b':1,'a':2}"),
        ("{'a':1,'a':2}", "!the key 'a' occurs twice"),
    ]);
}
