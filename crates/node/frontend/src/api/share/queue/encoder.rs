//! What a dead letter contains. A letter whose copy of the record does not fit has less of it, and
//! says so.

use walrus_admin_api::queue::{FINGERPRINT_FIELD, LETTER_HEADER, OMITTED_FIELD};
use walrus_queues::{Cause, Fingerprint};
use walrus_types::{Offset, PartitionIndex};
use walrus_wire::records::{NewRecord, Record, encode_record};

/// A record that owes a dead letter.
#[derive(Debug, Clone, Copy)]
pub(super) struct Letter {
    pub offset: Offset,
    pub delivery_count: u8,
    pub cause: Cause,
}

/// What a letter lacks of its record, and why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Omission {
    Gone,
    Unreadable,
    InvalidHeaders,
    LargeValue,
    LargeRecord,
}

/// Encodes the letters of one queue.
pub(super) struct Encoder<'a> {
    pub topic: &'a str,
    pub partition: PartitionIndex,
    pub group: &'a str,
    /// Whether letters have a copy of their records.
    pub copies: bool,
    /// The room for records in a batch of the dead letter topic.
    pub bytes_max: usize,
}

/// A letter as a record of a batch.
pub(super) struct Encoded {
    pub bytes: Vec<u8>,
    pub omission: Option<Omission>,
}

/// The parts of a record that go into its letter.
#[derive(Default)]
struct Content<'a> {
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: Vec<(&'a str, Option<&'a [u8]>)>,
    fingerprint: Option<Fingerprint>,
    omission: Option<Omission>,
}

impl Omission {
    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::Gone => "the record, which is not in the log any more",
            Self::Unreadable => "the record, which cannot be read",
            Self::InvalidHeaders => "headers that are damaged, or whose names are not UTF-8",
            Self::LargeValue => "the value, which is too large for the dead letter topic",
            Self::LargeRecord => "the record, which is too large for the dead letter topic",
        }
    }
}

impl Encoder<'_> {
    /// Encodes a letter as the record with this `index` in its batch. Returns `None` if it is too
    /// large even without a copy.
    pub(super) fn encode(
        &self,
        letter: Letter,
        record: Result<&Record<'_>, Omission>,
        index: i32,
    ) -> Option<Encoded> {
        let record = match record {
            Ok(record) => record,
            Err(omission) => {
                let content = Content { omission: Some(omission), ..Content::default() };
                return self.encode_if_it_fits(letter, &content, index);
            }
        };
        let headers = record.headers().flatten();
        let fingerprint =
            Some(Fingerprint::of_record(record.timestamp, record.key, record.value, headers));
        if self.copies
            && let Some(copy) = self.copy_of(record)
        {
            let whole = Content { fingerprint, ..copy };
            if let Some(encoded) = self.encode_if_it_fits(letter, &whole, index) {
                return Some(encoded);
            }
            let reduced = Content { value: None, omission: Some(Omission::LargeValue), ..whole };
            if let Some(encoded) = self.encode_if_it_fits(letter, &reduced, index) {
                return Some(encoded);
            }
        }
        let omission = self.copies.then_some(Omission::LargeRecord);
        let bare = Content { fingerprint, omission, ..Content::default() };
        self.encode_if_it_fits(letter, &bare, index)
    }

    /// Returns `None` if the headers alone are too large.
    fn copy_of<'r>(&self, record: &Record<'r>) -> Option<Content<'r>> {
        /// A header has two lengths, each of at least one byte.
        const LENGTHS_BYTES_MIN: usize = 2;

        let mut copy = Content { key: record.key, value: record.value, ..Content::default() };
        let mut room = self.bytes_max;
        for header in record.headers() {
            let valid = header.and_then(|(name, value)| Some((str::from_utf8(name).ok()?, value)));
            let Some((name, value)) = valid else {
                copy.omission = Some(Omission::InvalidHeaders);
                continue;
            };
            // The record may itself be a letter, whose headers would contradict the new ones.
            if !name.starts_with(LETTER_HEADER) {
                room = room.checked_sub(LENGTHS_BYTES_MIN + name.len() + length(value))?;
                copy.headers.push((name, value));
            }
        }
        Some(copy)
    }

    fn encode_if_it_fits(
        &self,
        letter: Letter,
        content: &Content<'_>,
        index: i32,
    ) -> Option<Encoded> {
        let Content { key, value, omission, .. } = *content;
        if length(key) + length(value) > self.bytes_max {
            return None;
        }
        let own_headers = self.own_headers(letter, content);
        let mut headers = content.headers.clone();
        for (name, text) in &own_headers {
            headers.push((name.as_str(), Some(text.as_bytes())));
        }
        let record = NewRecord { key, value, headers: &headers, ..NewRecord::default() };
        let mut bytes = Vec::new();
        encode_record(&mut bytes, index, 0, &record);
        (bytes.len() <= self.bytes_max).then_some(Encoded { bytes, omission })
    }

    /// The headers that say which record has failed, and why the queue has given up on it.
    fn own_headers(&self, letter: Letter, content: &Content<'_>) -> Vec<(String, String)> {
        let message = match letter.cause {
            Cause::Rejected => "a member rejected the record",
            Cause::Exhausted => "the record reached share.delivery.count.limit",
        };
        let mut fields = vec![
            ("topic", self.topic.to_owned()),
            ("partition", self.partition.to_string()),
            ("offset", letter.offset.to_string()),
            ("group", self.group.to_owned()),
            ("delivery.count", letter.delivery_count.to_string()),
            ("message", message.to_owned()),
        ];
        if let Some(fingerprint) = content.fingerprint {
            fields.push((FINGERPRINT_FIELD, fingerprint.to_string()));
        }
        if let Some(omission) = content.omission {
            fields.push((OMITTED_FIELD, omission.text().to_owned()));
        }
        fields.into_iter().map(|(field, text)| (format!("{LETTER_HEADER}{field}"), text)).collect()
    }
}

fn length(part: Option<&[u8]>) -> usize {
    part.map_or(0, <[u8]>::len)
}

#[cfg(test)]
mod tests {
    use walrus_types::batch;
    use walrus_wire::records::Records;

    use super::*;

    const LETTER: Letter = Letter { offset: Offset(7), delivery_count: 1, cause: Cause::Rejected };
    const ENCODER: Encoder<'static> = Encoder {
        topic: "t",
        partition: PartitionIndex(0),
        group: "g",
        copies: true,
        bytes_max: 1_000,
    };

    fn with_record<T>(bytes: &[u8], look: impl FnOnce(&Record<'_>) -> T) -> T {
        let batch = batch::build(&batch::plain_header(1), bytes);
        let records = Records::decode(&batch, usize::MAX).unwrap();
        look(&records.iter().next().unwrap().unwrap())
    }

    /// A record whose key, value and header have these sizes.
    fn record_of(sizes: [usize; 3]) -> Vec<u8> {
        let [key, value, header] = sizes.map(|size| vec![b'x'; size]);
        let record = NewRecord {
            key: Some(key.as_slice()),
            value: Some(value.as_slice()),
            headers: &[("~", Some(header.as_slice()))],
            ..NewRecord::default()
        };
        let mut bytes = Vec::new();
        encode_record(&mut bytes, 0, 0, &record);
        bytes
    }

    fn header_of(letter: &Record<'_>, field: &str) -> Option<String> {
        let wanted = format!("{LETTER_HEADER}{field}");
        let (_, value) = letter.headers().flatten().find(|(name, _)| *name == wanted.as_bytes())?;
        Some(String::from_utf8_lossy(value?).into_owned())
    }

    #[test]
    fn a_letter_has_as_much_of_its_record_as_fits_and_says_what_it_lacks() {
        let mut not_utf8 = record_of([1, 1, 1]);
        *not_utf8.iter_mut().find(|byte| **byte == b'~').unwrap() = 0xff;
        for (record, key_and_value, omission) in [
            (record_of([1, 1, 1]), 2, None),
            (record_of([1, 900, 1]), 1, Some(Omission::LargeValue)),
            (record_of([2_000, 1, 1]), 0, Some(Omission::LargeRecord)),
            (record_of([1, 1, 2_000]), 0, Some(Omission::LargeRecord)),
            (not_utf8, 2, Some(Omission::InvalidHeaders)),
        ] {
            let encoded = with_record(&record, |record| ENCODER.encode(LETTER, Ok(record), 0));
            with_record(&encoded.unwrap().bytes, |letter| {
                assert_eq!(length(letter.key) + length(letter.value), key_and_value);
                let omitted = header_of(letter, OMITTED_FIELD);
                assert_eq!(omitted.as_deref(), omission.map(Omission::text));
                assert!(header_of(letter, FINGERPRINT_FIELD).is_some(), "{omission:?}");
            });
        }
    }

    #[test]
    fn a_record_that_cannot_be_read_gets_a_letter_unless_no_letter_fits() {
        let encoded = ENCODER.encode(LETTER, Err(Omission::Unreadable), 0).unwrap();
        with_record(&encoded.bytes, |letter| {
            assert_eq!(header_of(letter, "offset").as_deref(), Some("7"));
            let omitted = header_of(letter, OMITTED_FIELD);
            assert_eq!(omitted.as_deref(), Some(Omission::Unreadable.text()));
        });
        let narrow = Encoder { bytes_max: 100, ..ENCODER };
        assert!(narrow.encode(LETTER, Err(Omission::Unreadable), 0).is_none());
    }
}
