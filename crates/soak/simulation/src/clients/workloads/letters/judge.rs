//! Compares the dead letters of a queue with its records, by the promises of `docs/queues.md`.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::queue::{FINGERPRINT_FIELD, LETTER_HEADER, OMITTED_FIELD};
use walrus_kafka_client::AcknowledgeType;
use walrus_wire::records;

use crate::clients::records::Record;

pub(super) const PARTITION: i32 = 0;
/// `share.delivery.count.limit`.
pub(super) const ATTEMPTS_MAX: u8 = 3;

#[derive(Debug)]
pub(super) struct Letter {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    /// The headers that the queue has added, without their prefix.
    fields: BTreeMap<String, String>,
}

pub(super) struct Evidence<'a> {
    /// The name of the group, and of its topic.
    pub(super) name: &'a str,
    pub(super) records: Vec<Record>,
    pub(super) letters: Vec<Letter>,
    /// The start offset had reached this before the letters were read.
    pub(super) finished_below: i64,
    /// The offsets whose first delivery has ended with a successful acknowledgement.
    pub(super) settled_at_once: BTreeSet<i64>,
    pub(super) has_events: bool,
}

/// What the worker does with the record at this offset, each time that it gets it.
pub(super) const fn verdict_for(offset: i64) -> AcknowledgeType {
    match offset % 4 {
        0 => AcknowledgeType::Reject,
        1 => AcknowledgeType::Release,
        _ => AcknowledgeType::Accept,
    }
}

impl Letter {
    pub(super) fn of(record: &records::Record<'_>) -> Self {
        let mut fields = BTreeMap::new();
        for (name, value) in record.headers().flatten() {
            if let Some(field) = String::from_utf8_lossy(name).strip_prefix(LETTER_HEADER) {
                let text = String::from_utf8_lossy(value.unwrap_or_default());
                fields.insert(field.to_owned(), text.into_owned());
            }
        }
        let key = record.key.map(<[u8]>::to_vec);
        Self { key, value: record.value.map(<[u8]>::to_vec), fields }
    }

    /// A missing field is empty.
    fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }
}

impl Evidence<'_> {
    pub(super) fn judge(&self) -> Result<(), String> {
        let mut with_letter = BTreeSet::new();
        for letter in &self.letters {
            let wrong = |why: &str| format!("a dead letter {why}: {letter:?}");
            let record = self.record_of(letter).ok_or_else(|| wrong("names no record"))?;
            self.check_cause(letter, record.offset).map_err(wrong)?;
            self.check_copy(letter, record).map_err(wrong)?;
            if !with_letter.insert(record.offset) && !self.has_events {
                return Err(wrong("is written twice without a failure"));
            }
        }
        for offset in 0..self.finished_below {
            if verdict_for(offset) != AcknowledgeType::Accept && !with_letter.contains(&offset) {
                return Err(format!("offset {offset} was given up, but has no dead letter"));
            }
        }
        Ok(())
    }

    fn record_of(&self, letter: &Letter) -> Option<&Record> {
        if letter.field("group") != self.name
            || letter.field("topic") != self.name
            || letter.field("partition").parse::<i32>() != Ok(PARTITION)
        {
            return None;
        }
        let offset: i64 = letter.field("offset").parse().ok()?;
        self.records.iter().find(|record| record.offset == offset)
    }

    fn check_cause(&self, letter: &Letter, offset: i64) -> Result<(), &'static str> {
        let verdict = verdict_for(offset);
        // Faults can use up the attempts of any record. If its leader fails before it has saved
        // that, the next leader delivers the record again, and it may be accepted after its letter.
        if verdict == AcknowledgeType::Accept && self.settled_at_once.contains(&offset) {
            return Err("is about an accepted record");
        }
        let count: u8 = letter.field("delivery.count").parse().unwrap_or(0);
        let is_true = if letter.field("message").contains("rejected") {
            verdict == AcknowledgeType::Reject && (1..=ATTEMPTS_MAX).contains(&count)
        } else {
            count == ATTEMPTS_MAX
        };
        if is_true { Ok(()) } else { Err("has a wrong cause or delivery count") }
    }

    fn check_copy(&self, letter: &Letter, record: &Record) -> Result<(), &'static str> {
        let omitted = letter.field(OMITTED_FIELD);
        // The records are small and never deleted, so the manual's other obstacles do not arise.
        if self.has_events && omitted.contains("cannot be read") {
            return Ok(());
        }
        let is_whole = omitted.is_empty()
            && letter.key == record.key
            && letter.value == record.value
            && !letter.field(FINGERPRINT_FIELD).is_empty();
        if is_whole { Ok(()) } else { Err("lacks the copy or the fingerprint of its record") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn letter(offset: &str, message: &str) -> Letter {
        let fields = [
            ("group", "jobs"),
            ("topic", "jobs"),
            ("partition", "0"),
            ("offset", offset),
            ("delivery.count", "3"),
            ("message", message),
            (FINGERPRINT_FIELD, "1"),
        ];
        let fields = fields.map(|(name, text)| (name.to_owned(), text.to_owned()));
        Letter { key: None, value: None, fields: BTreeMap::from(fields) }
    }

    /// The judgement of a rejected, a released and an accepted record.
    fn judged(letters: Vec<Letter>) -> Result<(), String> {
        let record = |offset| Record {
            partition: PARTITION,
            offset,
            timestamp: 0,
            key: None,
            value: None,
            origin: None,
        };
        let evidence = Evidence {
            name: "jobs",
            records: (0..3).map(record).collect(),
            letters,
            finished_below: 3,
            settled_at_once: BTreeSet::from([0, 1, 2]),
            has_events: true,
        };
        evidence.judge()
    }

    #[test]
    fn exactly_the_records_that_were_given_up_have_letters() {
        judged(vec![letter("0", "rejected"), letter("1", "limit"), letter("1", "limit")]).unwrap();
        for (wrong, expected) in [
            (letter("0", "rejected"), "offset 1 was given up"),
            (letter("1", "rejected"), "wrong cause"),
            (letter("2", "limit"), "accepted record"),
            (letter("3", "limit"), "names no record"),
            (Letter { value: Some(vec![1]), ..letter("1", "limit") }, "lacks the copy"),
        ] {
            let error = judged(vec![letter("0", "rejected"), wrong]).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
