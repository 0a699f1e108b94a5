//! Batches are written and read as kafka-protocol does, and damaged ones never panic.

use std::io::Write as _;

use bytes::{Bytes, BytesMut};
use kafka_protocol::{
    protocol::StrBytes,
    records::{
        Compression, Record as Theirs, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions,
        TimestampType,
    },
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_testing::seeds;
use walrus_types::{
    Epoch, Offset, TimestampMs,
    batch::{self, BatchHeader, HEADER_BYTES},
};
use walrus_wire::records::{
    Checked, NewRecord, Records, RecordsError, build_batch, check_records, encode_record,
};

const MIB: usize = 1 << 20;

fn part(rng: &mut StdRng) -> Option<Vec<u8>> {
    let bytes = rng.random_range(0..300);
    rng.random_ratio(4, 5).then(|| (0..bytes).map(|_| rng.random()).collect())
}

/// A record that owns its parts.
struct Sample {
    timestamp: i64,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    header: Option<Vec<u8>>,
}

fn samples(rng: &mut StdRng) -> Vec<Sample> {
    let count = rng.random_range(1..20);
    let sample = |_| Sample {
        timestamp: 1_700_000_000_000 + rng.random_range(-5000..5000),
        key: part(rng),
        value: part(rng),
        header: part(rng),
    };
    (0..count).map(sample).collect()
}

/// A batch of `samples` written by us.
fn ours(samples: &[Sample]) -> Vec<u8> {
    let headers: Vec<_> = samples.iter().map(|sample| [("h", sample.header.as_deref())]).collect();
    let records: Vec<_> = samples
        .iter()
        .zip(&headers)
        .map(|(sample, headers)| NewRecord {
            timestamp: TimestampMs(sample.timestamp),
            key: sample.key.as_deref(),
            value: sample.value.as_deref(),
            headers,
        })
        .collect();
    build_batch(&records)
}

/// Rewrites an uncompressed batch with the codec of this number.
fn compressed(batch: &[u8], codec: i16) -> Vec<u8> {
    let mut header = BatchHeader::parse(batch).expect("a batch of ours");
    header.attributes = codec;
    let body = &batch[HEADER_BYTES..];
    let body = match codec {
        1 => {
            let level = flate2::Compression::fast();
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
            encoder.write_all(body).expect("to memory");
            encoder.finish().expect("to memory")
        }
        2 => snap::raw::Encoder::new().compress_vec(body).expect("small"),
        3 => {
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(body).expect("to memory");
            encoder.finish().expect("to memory")
        }
        4 => zstd::stream::encode_all(body, 3).expect("to memory"),
        _ => body.to_vec(),
    };
    batch::build(&header, &body)
}

#[test]
fn kafka_protocol_reads_what_we_write() {
    let seed = seeds::one();
    let mut rng = StdRng::seed_from_u64(seed);
    for _ in 0..200 {
        let samples = samples(&mut rng);
        let batch = ours(&samples);
        batch::check(&batch).unwrap();
        check(&batch).unwrap();
        let read = RecordBatchDecoder::decode(&mut Bytes::from(batch)).unwrap();
        assert_eq!(read.records.len(), samples.len());
        for (theirs, sample) in read.records.iter().zip(&samples) {
            assert_eq!(theirs.timestamp, sample.timestamp);
            assert_eq!(theirs.key.as_deref(), sample.key.as_deref());
            assert_eq!(theirs.value.as_deref(), sample.value.as_deref());
            let header = theirs.headers.get(&StrBytes::from_static_str("h")).unwrap();
            assert_eq!(header.as_deref(), sample.header.as_deref());
        }
    }
}

#[test]
fn we_read_what_kafka_protocol_writes() {
    let records: Vec<_> = (0..50_i64)
        .map(|n| Theirs {
            transactional: false,
            control: false,
            delete_horizon: false,
            partition_leader_epoch: 3,
            producer_id: -1,
            producer_epoch: -1,
            timestamp_type: TimestampType::Creation,
            offset: n,
            sequence: i32::try_from(n).expect("below 50"), // or it makes a batch of each
            timestamp: 1000 + n * 7,
            key: (n % 3 > 0).then(|| Bytes::from(format!("k{n}"))),
            value: Some(Bytes::from(format!("value {n}"))),
            headers: std::iter::once((StrBytes::from_static_str("a"), None)).collect(),
        })
        .collect();
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    let mut batch = BytesMut::new();
    RecordBatchEncoder::encode(&mut batch, &records, &options).unwrap();
    let read = Records::decode(&batch, MIB).unwrap();
    for (ours, theirs) in read.iter().zip(&records) {
        let ours = ours.unwrap();
        assert_eq!((ours.offset.0, ours.timestamp.0), (theirs.offset, theirs.timestamp));
        assert_eq!((ours.key, ours.value), (theirs.key.as_deref(), theirs.value.as_deref()));
        assert_eq!(ours.headers().collect::<Vec<_>>(), [Some((&b"a"[..], None))]);
    }
    assert_eq!(read.iter().count(), records.len());
}

#[test]
fn every_codec_reads_the_same_and_takes_its_offsets_from_the_header() {
    let seed = seeds::one();
    let mut rng = StdRng::seed_from_u64(seed);
    for codec in 0..=4 {
        let samples = samples(&mut rng);
        let mut batch = compressed(&ours(&samples), codec);
        batch::set_place(&mut batch, Offset(1000), Epoch(4));
        let records = Records::decode(&batch, MIB).unwrap();
        for ((record, sample), offset) in records.iter().zip(&samples).zip(1000..) {
            let record = record.unwrap();
            assert_eq!((record.offset, record.timestamp.0), (Offset(offset), sample.timestamp));
            assert_eq!(record.value, sample.value.as_deref());
        }
        assert_eq!(records.iter().count(), samples.len());
    }
}

#[test]
fn a_timestamp_finds_the_first_record_at_or_after_it_or_the_newest() {
    let at = |timestamp| NewRecord { timestamp: TimestampMs(timestamp), ..Default::default() };
    let batch = build_batch(&[at(10), at(30), at(20), at(30)]);
    let records = Records::decode(&batch, 0).unwrap();
    for (time, offset) in [(0, Some(0)), (10, Some(0)), (11, Some(1)), (30, Some(1)), (31, None)] {
        let found = records.first_at(TimestampMs(time)).unwrap();
        assert_eq!(found.map(|record| record.offset.0), offset, "at {time}");
    }
    assert_eq!(records.youngest().unwrap().unwrap().offset, Offset(1));

    let mut stamped = batch.clone();
    batch::set_log_append_time(&mut stamped, TimestampMs(99));
    let records = Records::decode(&stamped, 0).unwrap();
    let youngest = records.youngest().unwrap().unwrap();
    assert_eq!((youngest.offset, youngest.timestamp), (Offset(0), TimestampMs(99)));
}

/// What Produce checks, with room for what samples inflate to.
fn check(batch: &[u8]) -> Result<(), RecordsError> {
    check_records(batch, MIB, |_record| {})
}

/// A batch of the records in `body`, whatever they are, that says it has `count`.
fn claiming(count: i32, body: &[u8]) -> Vec<u8> {
    batch::build(&batch::plain_header(count), body)
}

#[test]
fn a_batch_must_match_its_record_count_in_every_codec() {
    let body = build_batch(&[NewRecord::default(); 3])[HEADER_BYTES..].to_vec();
    for codec in 0..=4 {
        for (count, sound) in [(1, false), (2, false), (3, true), (4, false), (i32::MAX, false)] {
            let batch = compressed(&claiming(count, &body), codec);
            let checked = check(&batch);
            assert_eq!(checked.is_ok(), sound, "codec {codec}, count {count}: {checked:?}");
            let walked = Records::decode(&batch, MIB).unwrap().iter().all(|record| record.is_ok());
            assert_eq!(walked, sound, "codec {codec}, count {count}: readers agree");
        }
    }
}

#[test]
fn a_record_must_match_its_length_and_offset() {
    // Length, attributes, timestamp, offset, key, value, headers; all numbers zigzag.
    for (record, expected) in [
        (&[12, 0, 0, 0, 1, 1, 0][..], None),
        (&[16, 0, 0, 0, 2, 7, 2, 7, 0], None),
        (&[22, 0, 0, 0, 1, 1, 2, 2, 7, 2, 7, 0], Some("its length is not that of its fields")),
        (&[20, 0, 0, 0, 1, 1, 2, 2, 7, 2, 7], None),
        (&[14, 0, 0, 0, 1, 1, 2, 1], Some("a header has no key")),
        (&[12, 0, 0, 0, 1, 1, 1], Some("its number of headers is negative")),
        (&[14, 0, 0, 0, 1, 1, 0], Some("its length is not that of its fields")),
        (&[10, 0, 0, 0, 1, 1, 0], Some("its length is not that of its fields")),
        (&[1, 0, 0, 0, 1, 1, 0], Some("its length is negative")),
        (&[12, 0, 0, 2, 1, 1, 0], Some("its offset delta is not its place in the batch")),
        (&[12, 0, 0, 0, 9, 1, 0], Some("its key does not fit")),
        (&[12, 0, 0, 0, 1, 8, 0], Some("its value does not fit")),
        (&[12, 0, 0], Some("it ends before its fields do")),
        (&[], Some("it is missing")),
    ] {
        let found = check(&claiming(1, record));
        let expected = expected.map_or(Ok(()), |why| Err(RecordsError::Record { at: 0, why }));
        assert_eq!(found, expected, "{record:?}");
    }
}

#[test]
fn a_check_shows_each_record_s_time_and_whether_it_has_a_key() {
    let at =
        |timestamp, key| NewRecord { timestamp: TimestampMs(timestamp), key, ..Default::default() };
    let batch = build_batch(&[at(10, None), at(7, Some(&b""[..])), at(30, Some(b"k"))]);
    for codec in 0..=4 {
        let mut seen = Vec::new();
        let see = |record: Checked| seen.push((record.at, record.timestamp.0, record.has_key));
        check_records(&compressed(&batch, codec), MIB, see).unwrap();
        assert_eq!(seen, [(0, 10, false), (1, 7, true), (2, 30, true)], "codec {codec}");
    }
}

#[test]
fn a_batch_check_decompresses_at_most_the_limit() {
    let value = vec![0; MIB];
    let batch = build_batch(&[NewRecord { value: Some(&value), ..Default::default() }]);
    for codec in 1..=4 {
        let bomb = compressed(&batch, codec);
        let limit = MIB / 2;
        let refused = check_records(&bomb, limit, |_record| {});
        assert!(
            matches!(refused, Err(RecordsError::TooLarge { .. })),
            "codec {codec}: {refused:?}"
        );
        assert_eq!(check_records(&bomb, 2 * MIB, |_record| {}), Ok(()), "codec {codec}");
    }
}

#[test]
fn deltas_saturate_and_offsets_stay_in_the_batch() {
    let mut body = Vec::new();
    encode_record(&mut body, 0, i64::MAX, &NewRecord::default());
    encode_record(&mut body, 5, i64::MIN, &NewRecord::default());
    let mut header = batch::plain_header(2);
    header.base_timestamp = TimestampMs(i64::MAX - 1);
    let bytes = batch::build(&header, &body);
    let records = Records::decode(&bytes, 0).unwrap();
    let walked: Vec<_> = records.iter().collect();
    assert_eq!(walked[0].as_ref().unwrap().timestamp, TimestampMs(i64::MAX));
    assert!(matches!(walked[1], Err(RecordsError::Record { at: 1, .. })));
}

#[test]
fn damaged_batches_never_panic_or_exceed_the_limit() {
    let seed = seeds::one();
    let mut rng = StdRng::seed_from_u64(seed);
    let mut whole = 0_u32;
    let mut damaged = 0_u32;
    for _ in 0..seeds::sample(10_000) {
        let codec = rng.random_range(0..=4);
        let mut batch = compressed(&ours(&samples(&mut rng)), codec);
        for _ in 0..rng.random_range(0..4) {
            // The base offset, which comes first, is the broker's to write.
            let at = rng.random_range(8..batch.len());
            match rng.random_range(0..3) {
                0 => batch[at] = rng.random(),
                1 => batch[at] ^= 1 << rng.random_range(0..8),
                _ => batch.truncate(at + 1),
            }
        }
        if rng.random_ratio(1, 8) {
            let body: Vec<u8> =
                (0..rng.random_range(0..60)).map(|_| rng.random_range(0..20)).collect();
            batch = claiming(rng.random_range(1..4), &body);
        }
        let checked = check_records(&batch, 64 << 10, |_record| {});
        let read = Records::decode(&batch, 64 << 10).and_then(|records| read_whole(&records));
        match &read {
            Ok(bytes) => assert!(*bytes <= 64 << 10),
            // That the number of records fits the offsets is judged with the header.
            Err(why) => assert!(
                checked.is_err() || !count_fits(&batch),
                "was checked and cannot be read: {why}"
            ),
        }
        if checked.is_ok() { whole += 1 } else { damaged += 1 }
    }
    assert!(whole > 50 && damaged > 50, "{whole} whole, {damaged} damaged");
}

fn count_fits(batch: &[u8]) -> bool {
    let header = BatchHeader::parse(batch);
    header.is_ok_and(|header| header.record_count.checked_sub(1) == Some(header.last_offset_delta))
}

/// Reads every part of every record, and returns how many bytes they have.
fn read_whole(records: &Records<'_>) -> Result<usize, RecordsError> {
    let mut bytes = 0;
    for record in records {
        let record = record?;
        bytes += record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
        for header in record.headers() {
            let damaged = RecordsError::Record { at: 0, why: "a header is damaged" };
            let (key, value) = header.ok_or(damaged)?;
            bytes += key.len() + value.map_or(0, <[u8]>::len);
        }
    }
    Ok(bytes)
}
