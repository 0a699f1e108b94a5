//! Rules by their cases.

use std::collections::{BTreeSet, VecDeque};

use walrus_link::{
    back, bounds,
    compare::{self, Comparison},
    copy,
    forward::ForwardedBatch,
    settings::Patterns,
};
use walrus_metadata::{
    Command, FeatureLevel, LinkChange, LinkRefusal, PartitionStep, TopicStep,
    link::{Stage, Stop},
};
use walrus_testing::seeds;
use walrus_types::{
    Epoch, Offset, ProducerId, TimestampMs,
    batch::{self, BatchHeader, HEADER_BYTES},
    chance::Chance,
    marker::{self, Ending, Marker, Producer},
};
use walrus_wire::records::{NewRecord, build_batch, encode_record};

use crate::{
    mirror::{Mirror, NOW},
    source::{Batch, Source},
};

#[test]
fn patterns_match_whole_names() {
    for (pattern, name, matches) in [
        ("a", "ab", false),
        ("a*", "a", true),
        ("a*a", "a", false),
        ("*b*c", "abxc", true),
        ("x, a", "a", true),
        ("*,!a*", "ab", false),
        ("a*b*b*c", "abc", false),
        ("a**c", "ac", true),
        ("", "a", false),
    ] {
        assert_eq!(Patterns(pattern.into()).matches(name), matches, "{pattern} {name}");
    }
}

/// A word for each offset: key and value, `-` as the value of a tombstone, `!` if aborted, `.` for none.
fn entries(log: &str) -> VecDeque<compare::Entry> {
    let each = (0..).zip(log.split(' ')).filter(|(_, word)| *word != ".").flat_map(|(at, word)| {
        let (key, value) = word.as_bytes()[..2].split_at(1);
        let mut bytes = build_batch(&[NewRecord {
            key: Some(key),
            value: (value != b"-").then_some(value),
            ..NewRecord::default()
        }]);
        batch::set_place(&mut bytes, Offset(at), Epoch(0));
        compare::entries(
            (batch::check(&bytes).expect("a batch"), &bytes),
            Offset::ZERO,
            word.ends_with('!'),
        )
        .expect("records")
    });
    each.collect()
}

#[test]
fn a_comparison_finds_the_first_offset_that_compaction_does_not_explain() {
    for (logs, plain, compacted) in [
        (["a1 b1", "a1 b1"], None, None),
        (["a1 b1 c1", "a1 b2 c2"], Some(1), Some(1)),
        (["a1 b1 c1", "a1 . c1"], Some(1), Some(1)),
        (["a1 b1", "a1 b1!"], Some(1), Some(1)),
        ([". a2", "a1 a2"], Some(0), None),
        ([". . b1", "a1 a- b1"], Some(0), None),
        ([". . b1", "a1 . b1"], Some(0), Some(0)),
        (["a1 a2!", ". ."], Some(0), Some(0)),
    ] {
        let found = [false, true].map(|is_compacted| {
            let mut sides = logs.map(entries);
            let mut comparison = Comparison::new(is_compacted);
            let last = std::iter::repeat_with(|| comparison.step(sides.each_mut()))
                .find(|step| *step != Ok(true));
            last.unwrap().err().or(comparison.of_keys()).map(|difference| difference.offset.0)
        });
        assert_eq!(found, [plain, compacted], "{logs:?}");
    }
}

#[test]
fn a_marker_is_known_after_kafka_has_set_its_delete_horizon() {
    let mut bytes = Vec::new();
    let record =
        NewRecord { key: Some(&[0, 0, 0, 1]), value: Some(&[0; 6]), ..NewRecord::default() };
    encode_record(&mut bytes, 0, -86_400_000, &record);
    let marker = batch::build(&BatchHeader { attributes: 0x70, ..batch::plain_header(1) }, &bytes);
    assert_eq!(
        BatchHeader::parse(&marker).unwrap().marker.map(|marker| marker.ending),
        Some(Ending::Commit)
    );
}

#[test]
fn an_old_format_stops_a_partition_after_the_batches_before_it() {
    let good = build_batch(&[NewRecord::default()]);
    let mut old = vec![0; 40];
    old[16] = 1;
    assert_eq!(
        copy::batches(Offset(0), &[&good[..], &old].concat(), BTreeSet::new()).unwrap().end,
        Offset(1)
    );
    assert!(matches!(
        copy::batches(Offset(1), &old, BTreeSet::new()),
        Err(Stop::Unreadable(Offset(1), _))
    ));
}

#[test]
fn a_mirror_is_late_unless_a_recent_time_shows_that_it_is_not() {
    for (copied_until, expected) in [
        (&[][..], true),
        (&[899], true),
        (&[900], false),
        (&[0, 950], false),
        (&[0, 1_001], true),
        (&[i64::MIN], true),
    ] {
        let times = copied_until.iter().copied().map(TimestampMs);
        assert_eq!(bounds::is_late(times, TimestampMs(1_000), 100), expected, "{copied_until:?}");
    }
}

#[test]
fn a_mirror_of_an_upgraded_source_can_learn_that_markers_stay() {
    let drops_markers = |mirror: &Mirror| {
        let topic = mirror.cluster.metadata.topic_named("t").unwrap();
        topic.linked().unwrap().source_drops_markers
    };
    let mut mirror = Mirror::new();
    assert!(drops_markers(&mirror));
    let trust = LinkChange::Topics(vec!["t".into()], TopicStep::TrustMarkers);
    assert_eq!(Command::Link("l".into(), Box::new(trust.clone())).needs(), FeatureLevel(4));
    assert_eq!(mirror.change(trust), Ok(()));
    assert!(!drops_markers(&mirror));
}

#[test]
fn an_open_transaction_ends_as_at_the_source_if_compaction_has_kept_its_marker() {
    for ending in [Ending::Commit, Ending::Abort] {
        let mut chance = Chance::seeded(1);
        let mut source = Source::default();
        let mut mirror = Mirror::new();
        source.write(1, &mut chance);
        mirror.log = source.fetch(Offset::ZERO, 1);
        source.write(1, &mut chance);
        source.end_transaction(1, ending, &mut chance);
        source.write(1, &mut chance);
        source.end_transaction(1, Ending::of(ending == Ending::Abort), &mut chance);
        let copied: Vec<Offset> = source.log[0].records.iter().map(|(at, _)| *at).collect();
        source.compact_and_keep_markers();

        let response = source.fetch(mirror.end(), 9);
        let new = copy::batches(mirror.end(), &response, BTreeSet::new()).unwrap();
        mirror.log.extend(new.batches.concat());
        assert_eq!(mirror.table().last_stable(), source.end());
        let seen = mirror.committed();
        assert!(seen.iter().all(|(offset, record)| source.committed.get(offset) == Some(record)));
        assert!(copied.iter().all(|at| seen.contains_key(at) == (ending == Ending::Commit)));
    }
}

#[test]
fn a_marker_without_a_producer_is_copied_only_if_it_aborts_all_transactions() {
    let mut chance = Chance::seeded(1);
    let mut source = Source::default();
    let mut mirror = Mirror::new();
    source.write(1, &mut chance);
    source.write(2, &mut chance);
    mirror.log = source.fetch(Offset::ZERO, 2);
    let end = mirror.end();
    let response = |ending| {
        let marker = Marker { ending, coordinator_epoch: 0 };
        let mut bytes = marker::build(Producer::ALL, marker, TimestampMs(0));
        batch::set_place(&mut bytes, end, Epoch(0));
        bytes.extend(batch::build(&batch::filler(end.plus(1)..end.plus(5)), &[]));
        bytes
    };
    let at_risk = BTreeSet::from([ProducerId(1), ProducerId(2)]);
    let commit = response(Ending::Commit);
    assert!(matches!(copy::batches(end, &commit, at_risk.clone()), Err(Stop::Unreadable(..))));

    assert_eq!(mirror.table().last_stable(), Offset::ZERO);
    let abort = response(Ending::Abort);
    let new = copy::batches(end, &abort, at_risk).unwrap();
    assert!(new.aborts_all);
    mirror.log.extend(new.batches.concat());
    assert_eq!(mirror.table().last_stable(), end.plus(5));
    assert!(mirror.committed().is_empty());
}

#[test]
fn whatever_a_source_sends_is_refused_or_leaves_a_sound_log() {
    seeds::each(3_000, |seed| {
        let mut chance = Chance::seeded(seed);
        let mut source = Source::default();
        let mut mirror = Mirror::new();
        (0..3).for_each(|producer| source.write(producer, &mut chance));
        source.end_transaction(1, Ending::Abort, &mut chance);
        let mut batches: Vec<_> = source.log.iter().map(Batch::bytes).collect();
        for _ in 0..3 {
            let bytes = &mut batches[chance.index(4)];
            bytes[chance.index(HEADER_BYTES + 12)] = [0, 1, 0x7f, 0x80, 0xff][chance.index(5)];
            let crc = batch::crc32c(&bytes[batch::CRC_START..]);
            bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        }
        let response = batches.concat();
        let mut leader = mirror.leader();
        drop(compare::overlap([&response, &source.fetch(Offset(0), 9)], Offset(1), true));
        drop((
            back::runs(&response, Offset(1), |_| false, 100),
            copy::batches(Offset(1), &response, BTreeSet::new()),
        ));
        for batch in copy::batches(Offset(0), &response, BTreeSet::new())
            .into_iter()
            .flat_map(|new| new.batches)
        {
            assert_eq!(leader.copy(&batch::check_crc(&batch).unwrap(), NOW), Ok(()));
            mirror.log.extend(&*batch);
        }
        assert_eq!(mirror.table().end(), mirror.end());
    });
}

#[test]
fn a_writer_changes_only_at_the_offset_that_the_leader_has_named() {
    for (end, cut) in [(0, Some(Offset(0))), (1, None)] {
        let mut mirror = Mirror::new();
        assert_eq!(
            mirror.step(PartitionStep::Switch(Stage::Promoted, Offset(0))),
            Err(LinkRefusal::Changed)
        );
        mirror.begin_switch(TopicStep::Failover, Stage::FailedOver);
        mirror.cluster.roll("t", end, 1);
        assert_eq!(mirror.chain().link_cut(), cut);
        assert_eq!(mirror.change(LinkChange::Delete).is_ok(), cut.is_some());
    }
}

#[test]
fn a_repeated_batch_that_the_source_has_compacted_counts_as_copied() {
    let base = Offset(5);
    let plain = BatchHeader { base_offset: base, ..batch::plain_header(1) };
    let idempotent = BatchHeader { producer_id: ProducerId(7), ..plain };
    let unchanged = batch::build(&idempotent, &[0; 8]);
    let compacted = batch::build(&batch::filler(Offset(0)..Offset(9)), &[]);
    let cases: [(&str, &BatchHeader, i64, &[u8], bool); 5] = [
        ("compacted before the link read it", &idempotent, 9, &compacted, true),
        ("stored again by a source that has lost records", &idempotent, 9, &unchanged, false),
        ("sent for the first time", &idempotent, 5, &compacted, false),
        ("without a producer id nothing is recognised", &plain, 9, &compacted, false),
        ("the source shows nothing", &idempotent, 9, &[], false),
    ];
    for (case, sent, high_watermark, at_source, expected) in cases {
        let forwarded =
            ForwardedBatch { header: *sent, base, high_watermark_before: Offset(high_watermark) };
        let is_copied = forwarded.may_be_compacted(true) && forwarded.is_gone_from(at_source);
        assert_eq!(is_copied, expected, "{case}");
    }
}

#[test]
fn only_a_compacted_topic_explains_a_forwarded_batch_that_neither_cluster_has() {
    let header = BatchHeader { producer_id: ProducerId(7), ..batch::plain_header(2) };
    for (is_topic_compacted, high_watermark, expected) in
        [(true, 7, true), (true, 6, false), (false, 7, false)]
    {
        let high_watermark_before = Offset(high_watermark);
        let forwarded = ForwardedBatch { header, base: Offset(5), high_watermark_before };
        assert_eq!(forwarded.may_be_compacted(is_topic_compacted), expected, "{forwarded:?}");
    }
}

#[test]
fn a_rewind_voids_a_stop_that_was_found_before_it() {
    let mut mirror = Mirror::new();
    let before_roll = mirror.chain().open().key.epoch;
    mirror.roll();
    assert!(bounds::stop_holds(mirror.chain(), before_roll), "a roll removes no record");

    let before_rewind = mirror.chain().open().key.epoch;
    mirror.rewind(Offset::ZERO);
    let after_rewind = mirror.chain().open().key.epoch;
    assert!(!bounds::stop_holds(mirror.chain(), before_rewind));
    assert!(bounds::stop_holds(mirror.chain(), after_rewind), "a rewound mirror can stop again");

    mirror.roll();
    assert!(!bounds::stop_holds(mirror.chain(), before_rewind), "a later roll changes nothing");
}
