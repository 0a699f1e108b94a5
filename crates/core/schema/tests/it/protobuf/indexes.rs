//! Which message a record is read as.

use super::{PREFIX, proto3, shown};
use crate::samples::{body, json};

const ACCOUNT: &str = "message Account { int32 id = 1; message Opened { string owner = 1; }
    map<string, string> labels = 2; message Moved { double sum = 1; } message Closed { int32 code = 1; } }";

#[test]
fn the_payload_decides_between_the_readings_of_indexes() {
    let schema = proto3(ACCOUNT);
    for (payload, name, expected) in [
        (&b"\x04\x00\x06\x08\x07"[..], "Account.Closed", "{'code':7}"),
        (b"\x04\x00\x04\x08\x07", "Account.Closed", "{'code':7}"),
        (b"\x04\x00\x04\x09\0\0\0\0\0\0\xf0\x3f", "Account.Moved", "{'sum':1.0}"),
        (b"\x04\x00\x02\x09\0\0\0\0\0\0\xf0\x3f", "Account.Moved", "{'sum':1.0}"),
        (b"\x04\x00\x02\x0a\x01a", "Account.Opened", "{'owner':'a'}"),
    ] {
        let record = [PREFIX, payload].concat();
        assert_eq!(shown(&schema, payload), (json(expected), String::new()));
        assert_eq!(schema.check(body(&record)), Ok(()));
        assert_eq!(schema.record_name(body(&record)).as_deref(), Some(name));
    }
    assert!(schema.check(body(&[PREFIX, b"\x04\x00\x04\x0a\x01a"].concat())).is_err());
}

#[test]
fn a_payload_that_fits_several_readings_has_a_doubt_that_names_them() {
    let (_, doubt) = shown(&proto3(ACCOUNT), b"\x04\x00\x04");
    assert!(doubt.contains("shown as Account.Moved, but it may be Account.Closed"), "{doubt}");
}

#[test]
fn a_record_without_indexes_is_shown_with_a_doubt_but_is_not_valid() {
    let schema = proto3(ACCOUNT);
    let (record, doubt) = shown(&schema, b"\x08\x07");
    assert_eq!(record, json("{'id':7,'labels':{}}"));
    assert!(doubt.contains("no valid message indexes"), "{doubt}");
    assert!(schema.check(body(&[PREFIX, b"\x08\x07"].concat())).is_err());
    assert!(schema.decode(body(&[PREFIX, b"\x18\x07"].concat()), &mut Vec::new()).is_err());
}

#[test]
fn a_short_name_must_mean_one_message() {
    let schema =
        proto3("package p; message A { message X {} message B {} } message B { message X {} }");
    let why = schema.encode(1, Some("X"), b"{}").unwrap_err().to_string();
    assert!(why.ends_with("name one of p.A.X, p.B.X"), "{why}");
    assert_eq!(schema.encode(1, Some("p.B.X"), b"{}").unwrap()[5..], [4, 2, 0]);
    assert_eq!(schema.encode(1, Some("B"), b"{}").unwrap()[5..], [2, 2]);
}
