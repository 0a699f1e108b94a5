//! Tables of valid and invalid batches.

use walrus_config::{Config, topic::Cleanup};
use walrus_types::{
    ProducerId,
    batch::{HEADER_BYTES, plain_header},
};
use walrus_wire::records::{NewRecord, build_batch};

use super::*;

fn any() -> TopicConfig {
    TopicConfig { timestamp_after_max_ms: i64::MAX, ..TopicConfig::defaults(&Config::default()) }
}

const HOUR: i64 = 3_600_000;
const NOW: TimestampMs = TimestampMs(1_797_831_911_000);

fn config() -> TopicConfig {
    TopicConfig {
        batch_bytes_max: 200,
        timestamp_after_max_ms: HOUR,
        timestamp_before_max_ms: 60_000,
        ..any()
    }
}

fn compacted() -> TopicConfig {
    TopicConfig { cleanup: Cleanup { compact: true, delete: false }, ..any() }
}

fn at(timestamp: i64) -> NewRecord<'static> {
    NewRecord { timestamp: TimestampMs(timestamp), value: Some(b"v"), ..Default::default() }
}

fn keyed(key: Option<&[u8]>) -> NewRecord<'_> {
    NewRecord { key, timestamp: NOW, ..Default::default() }
}

/// Two valid records, with a header changed by `change`.
fn with(change: fn(&mut BatchHeader)) -> Vec<u8> {
    let batch = build_batch(&[at(NOW.0); 2]);
    let mut header = BatchHeader::parse(&batch).unwrap();
    change(&mut header);
    batch::build(&header, &batch[HEADER_BYTES..])
}

fn zstd(batch: &[u8]) -> Vec<u8> {
    let mut header = BatchHeader::parse(batch).unwrap();
    header.attributes |= 4;
    let body = zstd::stream::encode_all(&batch[HEADER_BYTES..], 3).unwrap();
    batch::build(&header, &body)
}

#[test]
fn an_invalid_batch_gets_kafka_s_error_code() {
    use ResponseError::{
        CorruptMessage, InvalidRecord, InvalidTimestamp, MessageTooLarge,
        UnsupportedCompressionType,
    };
    let sound = with(|_| {});
    let flip = |at: usize| {
        let mut bytes = sound.clone();
        bytes[at] ^= 0x40;
        bytes
    };
    let old_magic = |magic: u8| {
        let mut bytes = sound.clone();
        bytes[16] = magic;
        bytes
    };
    for (what, bytes, expected) in [
        ("a sound one", sound.clone(), None),
        ("of a producer", with(|header| header.producer_id = ProducerId(7)), None),
        ("nothing", vec![], Some(InvalidRecord)),
        ("part of a header", sound[..40].to_vec(), Some(InvalidRecord)),
        ("a cut one", sound[..sound.len() - 1].to_vec(), Some(InvalidRecord)),
        ("two", [sound.clone(), sound.clone()].concat(), Some(InvalidRecord)),
        ("a damaged one", flip(sound.len() - 1), Some(CorruptMessage)),
        ("magic 0", old_magic(0), Some(InvalidRecord)),
        ("magic 1", old_magic(1), Some(InvalidRecord)),
        ("magic 3", old_magic(3), Some(CorruptMessage)),
        ("a codec", with(|header| header.attributes = 6), Some(UnsupportedCompressionType)),
        (
            "a count that fits no offsets",
            with(|header| header.record_count = 3),
            Some(InvalidRecord),
        ),
        (
            "more records than there are",
            with(|header| (header.record_count, header.last_offset_delta) = (3, 2)),
            Some(InvalidRecord),
        ),
        (
            "fewer records than there are",
            with(|header| (header.record_count, header.last_offset_delta) = (1, 0)),
            Some(InvalidRecord),
        ),
        ("bytes that are no records", batch::build(&plain_header(2), b"x"), Some(InvalidRecord)),
        ("an offset", with(|header| header.base_offset = Offset(7)), Some(InvalidRecord)),
        ("zstd, which is not decompressed", with(|header| header.attributes = 4), None),
        ("a control batch", with(|header| header.attributes = 1 << 5), Some(InvalidRecord)),
        (
            "a transaction without a producer",
            with(|header| header.attributes = 1 << 4),
            Some(InvalidRecord),
        ),
        ("LogAppendTime", with(|header| header.attributes = 1 << 3), Some(InvalidTimestamp)),
        ("a large one", build_batch(&[at(NOW.0); 40]), Some(MessageTooLarge)),
    ] {
        let refused = check(&bytes, ZSTD, &config(), NOW).err().map(|refusal| refusal.code);
        assert_eq!(refused, expected, "{what}");
    }
    let refused = check(&zstd(&sound), ZSTD - 1, &config(), NOW).unwrap_err();
    assert_eq!(refused.code, UnsupportedCompressionType, "before zstd was known");
}

#[test]
fn timestamps_must_be_within_the_topic_s_limits() {
    let late = NOW.0 + HOUR;
    let early = NOW.0 - 60_000;
    let appended = TopicConfig { timestamp_type: TimestampType::LogAppendTime, ..config() };
    for (config, times, refused) in [
        (config(), vec![late, early], vec![]),
        (config(), vec![NOW.0, late + 1, NOW.0, early - 1], vec![1, 3]),
        (config(), vec![-1, -1], vec![]),
        (config(), vec![-1, NOW.0, 0], vec![2]),
        (appended, vec![0, late + 1], vec![]),
    ] {
        let batch = build_batch(&times.iter().map(|time| at(*time)).collect::<Vec<_>>());
        let places = check(&batch, ZSTD, &config, NOW).err().map(|refusal| {
            assert_eq!(refusal.code, ResponseError::InvalidTimestamp);
            refusal.records
        });
        assert_eq!(places.unwrap_or_default(), refused, "{times:?}");
    }
    // For compressed records the greatest timestamp in the header is checked.
    for (newest, sound) in [(late, true), (late + 1, false), (-1, true), (early - 1, false)] {
        let batch = zstd(&build_batch(&[at(newest)]));
        assert_eq!(check(&batch, ZSTD, &config(), NOW).is_ok(), sound, "{newest}");
    }
}

#[test]
fn the_error_of_a_timestamp_shows_its_date_and_names_seconds() {
    for (time, parts) in [
        (NOW.0 + 2 * HOUR, &["message.timestamp.after.max.ms (3600000 ms)", "2026-12-21"][..]),
        (NOW.0 / 1_000, &["1970-01-21", "looks like seconds"][..]),
    ] {
        let refusal = check(&build_batch(&[at(time)]), ZSTD, &config(), NOW).unwrap_err();
        assert!(parts.iter().all(|part| refusal.message.contains(part)), "{}", refusal.message);
    }
}

#[test]
fn a_compacted_topic_takes_no_record_without_a_key_in_any_codec() {
    let some = Some(&b"k"[..]);
    let empty = Some(&b""[..]);
    for (keys, refused) in [
        (vec![some, empty], vec![]),
        (vec![None], vec![0]),
        (vec![some, None, some, None], vec![1, 3]),
    ] {
        let plain = build_batch(&keys.iter().map(|key| keyed(*key)).collect::<Vec<_>>());
        for batch in [plain.clone(), zstd(&plain)] {
            assert!(check(&batch, ZSTD, &any(), NOW).is_ok(), "other topics need no key");
            let places = check(&batch, ZSTD, &compacted(), NOW).err().map(|refusal| {
                assert_eq!(refusal.code, ResponseError::InvalidRecord);
                assert!(refusal.message.contains("has no key"), "{}", refusal.message);
                refusal.records
            });
            assert_eq!(places.unwrap_or_default(), refused, "{keys:?}");
        }
    }
    let many = build_batch(&vec![keyed(None); 10 * RECORDS_NAMED_MAX]);
    let refusal = check(&many, ZSTD, &compacted(), NOW).unwrap_err();
    assert_eq!(
        refusal.records.len(),
        RECORDS_NAMED_MAX,
        "the number of records in an error is limited"
    );
}

#[test]
fn the_header_has_the_greatest_timestamp_or_the_broker_s() {
    let appended = TopicConfig { timestamp_type: TimestampType::LogAppendTime, ..any() };
    let wrong = |header: &mut BatchHeader| header.max_timestamp = TimestampMs(7);
    for (config, batch, newest, stamped) in [
        (any(), with(|_| {}), NOW, false),
        (any(), with(wrong), NOW, false),
        (appended, with(wrong), TimestampMs(NOW.0 + 5), true),
    ] {
        let sound = check(&batch, ZSTD, &config, NOW).unwrap();
        let mut bytes = batch;
        let (header, is_stamped) =
            sound.stamp(&mut bytes, &config, TimestampMs(NOW.0 + 5)).unwrap();
        assert_eq!((header.max_timestamp, is_stamped), (newest, stamped));
        assert_eq!(batch::check(&bytes), Ok(header), "its CRC is valid");
        assert_eq!(header.is_log_append_time(), stamped);
    }
}

#[test]
fn only_a_record_in_a_compressed_batch_is_held_to_the_limit_for_decompression() {
    let large = NewRecord { value: Some(&[0; 1_000]), ..at(NOW.0) };
    let plain = build_batch(&[at(NOW.0), large]);
    let limited = |decompressed_bytes_max| TopicConfig { decompressed_bytes_max, ..any() };
    // The fields around the value take 7 bytes.
    assert!(check(&zstd(&plain), ZSTD, &limited(1_007), NOW).is_ok());
    assert!(check(&plain, ZSTD, &limited(1_006), NOW).is_ok());
    let refusal = check(&zstd(&plain), ZSTD, &limited(1_006), NOW).unwrap_err();
    assert_eq!((refusal.code, refusal.records), (ResponseError::InvalidRecord, vec![1]));
}
