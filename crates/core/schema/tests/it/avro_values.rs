//! Avro values on their way from JSON to bytes and back.

use walrus_schema::Format::Avro;

use crate::{
    avro_files::record,
    samples::{decoded, json, parse},
};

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
        ("'2026-01-31T08:00:00.123456Z'", "!with a precision of milliseconds"),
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

#[test]
#[rustfmt::skip]
fn a_branch_is_shown_with_its_name_only_if_the_bare_value_means_another_branch() {
    let events = [record("a.Opened", &["'long'"]), record("a.Closed", &["'long'"]), record("a.Named", &["'string'"])];
    check(&format!("[{}]", events.join(",")), &[
        ("{'a.Opened':{'f0':7}}", "{'f0':7}"),
        ("{'a.Closed':{'f0':7}}", "{'a.Closed':{'f0':7}}"),
        ("{'a.Named':{'f0':'x'}}", "{'f0':'x'}"),
        ("{'a.Closed':{'f0':'x'}}", "!/a.Closed/f0: expected long"),
    ]);
    check("['null','int','long','float','double','string','bytes']", &[
        ("null", "null"),
        ("{'string':'x'}", "'x'"),
        ("{'long':1}", "{'long':1}"),
        ("{'long':3000000000}", "3000000000"),
        ("{'double':0.5}", "{'double':0.5}"),
        ("0.30000000000000004", "0.30000000000000004"),
        ("{'string':'NaN'}", "{'string':'NaN'}"),
        ("{'bytes':'AA=='}", "{'bytes':'AA=='}"),
        ("{'text':'x'}", "!to name a branch, use its full name"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_map_or_record_that_resembles_a_named_branch_stays_what_it_is() {
    check("['null','string',{'type':'map','values':['null','string']}]", &[
        ("{'string':'x'}", "'x'"),
        ("{'map':{'string':'x'}}", "{'map':{'string':'x'}}"),
        ("{'string':'x','more':'y'}", "{'string':'x','more':'y'}"),
        ("{'map':'x'}", "{'map':'x'}"),
        ("{'null':null}", "{'null':null}"),
    ]);
    check("['int',{'type':'record','name':'R','fields':[{'name':'int','type':'int'}]}]", &[
        ("{'R':{'int':1}}", "{'R':{'int':1}}"),
    ]);
    check("[{'type':'map','values':{'type':'map','values':'int'}}]", &[
        ("{'map':{'map':{}}}", "{'map':{'map':{}}}"),
    ]);
}

#[test]
fn a_decimal_beyond_its_precision_is_never_copied_as_another_branch() {
    let digit = "{'type':'bytes','logicalType':'decimal','precision':1}";
    let twelve = [0, 0, 0, 0, 1, 0, 2, 12];
    let schema = parse(Avro, &format!("[{digit},'string']"));
    let shown = decoded(&schema, &twelve);
    assert_eq!(shown, json("{'bytes':'12'}"));
    assert!(schema.encode(1, None, shown.as_bytes()).is_err());
    let schema = parse(Avro, &format!("[{digit},'string',{{'type':'map','values':'string'}}]"));
    assert!(decoded(&schema, &twelve).starts_with("the value is not a valid bytes"));
}

#[test]
fn a_record_that_needs_too_many_trials_is_decoded_with_names() {
    let event = |index| format!("{{'type':'enum','name':'E{index}','symbols':['S{index}']}}");
    let events: Vec<String> = (0..500).map(event).collect();
    let schema = parse(Avro, &format!("{{'type':'array','items':[{}]}}", events.join(",")));
    let given = json(&format!("[{}]", ["{'E499':'S499'}"; 2_000].join(",")));
    let shown = decoded(&schema, &schema.encode(1, None, given.as_bytes()).unwrap());
    assert!(shown.starts_with(&json("['S499',")) && shown.ends_with(&json(",{'E499':'S499'}]")));
}
