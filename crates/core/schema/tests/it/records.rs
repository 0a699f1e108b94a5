use walrus_schema::Format::Protobuf;

use crate::samples::{SAMPLES, body, decoded, json, parse};

#[test]
fn what_is_encoded_is_decoded_without_loss_and_only_as_a_whole() {
    for (format, text, record) in SAMPLES {
        let schema = parse(format, text);
        let bytes = schema.encode(7, None, json(record).as_bytes()).unwrap();
        assert_eq!((decoded(&schema, &bytes), schema.check(body(&bytes))), (json(record), Ok(())));
        for other in [&bytes[..bytes.len() - 1], &[&bytes[..], &[0x78, 1]].concat()] {
            assert!(
                schema.check(body(other)).is_err()
                    && schema.decode(body(other), &mut Vec::new()).is_err(),
                "{format}"
            );
        }
    }
}

#[test]
#[rustfmt::skip]
fn a_mistake_names_its_path() {
    for (sample, right, wrong, expected) in [
        (0, "'NaN'", "'x'", "/rates/a/1: expected double"),
        (0, "-0.05", "0.001", "/price: expected a decimal"),
        (0, "59.999", "59.9999", "/at: expected a number, or a time"),
        (0, "'note'", "'notes'", "/notes: the schema has no such field"),
        (0, "'next':null", "'next':{}", "/next/id: it is missing"),
        (1, "-1,2", "-1,true", "/lines/[0]/sizes/[1]: invalid type"),
        (2, "'a':1,", "", "/a: it is required"),
        (3, "'id':2", "'id':0", "/next/id: minimum is 1"),
    ] {
        let (format, text, record) = SAMPLES[sample];
        let why = parse(format, text).encode(1, None, json(&record.replace(right, wrong)).as_bytes()).unwrap_err();
        assert!(why.to_string().starts_with(expected), "{why}");
    }
}

#[test]
fn a_nested_message_is_found_whether_or_not_its_index_counts_maps() {
    let schema = parse(Protobuf, SAMPLES[1].1);
    let mut bytes = schema.encode(1, Some("Line"), b"{}").unwrap();
    assert_eq!(bytes[5..], [4, 0, 4]);
    bytes[7] = 2;
    assert_eq!(schema.record_name(body(&bytes)).as_deref(), Some("shop.Order.Line"));
}
