//! How a dead letter recognises its record.

use walrus_queues::{Evidence, Fingerprint, Found, Identity};
use walrus_types::{TimestampMs, hash::hash_128};

fn whole(timestamp: i64, key: Option<&str>, value: &str, header: &str) -> Fingerprint {
    let headers = [(header.as_bytes(), None)].into_iter();
    let key = key.map(str::as_bytes);
    Fingerprint::of_record(TimestampMs(timestamp), key, Some(value.as_bytes()), headers)
}

fn copy(value: &str) -> Fingerprint {
    Fingerprint::of_copy(None, Some(value.as_bytes()))
}

fn found(timestamp: i64, value: &str) -> Found {
    let whole = whole(timestamp, None, value, "h");
    Found::Record { timestamp: TimestampMs(timestamp), whole, copy: copy(value) }
}

#[test]
fn a_letter_recognises_its_record_as_far_as_its_evidence_goes() {
    let fingerprint = Evidence::Record(whole(20, None, "a", "h"));
    let with_copy = Evidence::Copy(copy("a"));
    for (evidence, found, expected) in [
        (fingerprint, found(20, "a"), Identity::Same),
        (fingerprint, found(20, "b"), Identity::Replaced),
        (fingerprint, found(5, "a"), Identity::Replaced),
        (fingerprint, Found::Nothing, Identity::Gone),
        (fingerprint, Found::Unreadable, Identity::Unverified),
        (with_copy, found(10, "a"), Identity::Same),
        (with_copy, found(10, "b"), Identity::Replaced),
        (with_copy, found(11, "a"), Identity::Unverified),
        (Evidence::Time, found(10, "a"), Identity::Presumed),
        (Evidence::Time, found(11, "a"), Identity::Unverified),
    ] {
        assert_eq!(evidence.compare(TimestampMs(10), found), expected, "{evidence:?} {found:?}");
    }
}

#[test]
fn a_fingerprint_depends_on_every_part_and_keeps_its_definition() {
    let original = whole(1, None, "ab", "h");
    for other in [
        whole(2, None, "ab", "h"),
        whole(1, Some(""), "ab", "h"),
        whole(1, Some("a"), "b", "h"),
        whole(1, None, "ab", "i"),
    ] {
        assert_ne!(original, other);
    }
    let number = u64::to_be_bytes;
    let null = [0xff; 8];
    let hashed = [&number(1)[..], &null, &number(2), b"ab", &number(1), b"h", &null].concat();
    assert_eq!(original.to_string(), format!("{:032x}", hash_128(&hashed)));
    assert_eq!(original.to_string().parse(), Ok(original));
}
