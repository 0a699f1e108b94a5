//! The rules for schema ids.

use super::{history, judged, limits, shows};
use crate::verdict::Kind::{UnknownSchema, ValidRejected, WrongSchema};

#[test]
fn an_acknowledged_id_means_its_schema_and_its_records_are_accepted() {
    let cases: &[(_, &[_])] = &[
        ("registered 7 1, registered 8 2, resolved 7 1, resolved 8 2", &[]),
        ("registered 7 1, registered 7 1", &[]),
        ("registered 7 1, registered 8 2, resolved 7 2", &[(WrongSchema, 1)]),
        ("registered 7 1, registered 7 2", &[(WrongSchema, 1)]),
        // The file of a consumer may come before that of the producer.
        ("9: resolved 7 2, 5: registered 7 1", &[(WrongSchema, 1)]),
        ("registered 7 1, denied 7, resolved 7 1", &[(UnknownSchema, 1)]),
        ("registered 7 1, rejected 7", &[(ValidRejected, 1)]),
        ("registered 7 1, denied 8, rejected 8", &[]),
    ];
    for (words, expected) in cases {
        shows(words, expected);
    }
}

#[test]
fn a_restore_may_lose_earlier_ids_but_gives_them_to_no_other_schema() {
    let cases: &[(_, &[_])] = &[
        ("20: registered 7 1, 55: denied 7, rejected 7", &[]),
        ("20: registered 7 1, 30: denied 7, rejected 7", &[(UnknownSchema, 1), (ValidRejected, 1)]),
        ("55: registered 7 1, denied 7, rejected 7", &[(UnknownSchema, 1), (ValidRejected, 1)]),
        ("20: registered 7 1, 55: resolved 7 2", &[(WrongSchema, 1)]),
        ("20: registered 7 1, 55: registered 7 2", &[(WrongSchema, 1)]),
    ];
    for (words, expected) in cases {
        shows(&format!("50: restore 0 10, {words}"), expected);
    }
}

#[test]
fn only_a_lookup_of_an_acknowledged_id_proves_something() {
    let entries = history("registered 7 1, registered 8 2, resolved 7 1, resolved 9 3");
    assert_eq!(judged(&entries, &limits()).seen.schemas_resolved, 1);
}
