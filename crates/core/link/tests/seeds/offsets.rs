//! The comparisons of offsets and epochs, by their cases.

use std::time::Duration;

use walrus_link::{
    bounds::{self, OutOfRange, Remedy, SourceEnd},
    groups,
    topics::SourceWriter,
};
use walrus_metadata::link::Stop;
use walrus_types::{Epoch, Offset};

#[test]
fn a_source_that_ends_before_its_mirror_for_over_30_seconds_has_lost_records() {
    for (source_end, shorter_for_ms, expected) in [
        (11, 0, SourceEnd::CoversMirror),
        (10, 60_000, SourceEnd::CoversMirror),
        (9, 0, SourceEnd::Shorter),
        (9, 30_000, SourceEnd::Shorter),
        (9, 30_001, SourceEnd::Truncated),
    ] {
        let shorter_for = Duration::from_millis(shorter_for_ms);
        let found = bounds::check_end(Offset(source_end), Offset(10), shorter_for);
        assert_eq!(found, expected, "{source_end} for {shorter_for:?}");
    }
}

#[test]
fn a_source_that_copies_from_here_may_take_any_time_to_catch_up() {
    for (writer, source_end, expected) in [
        (SourceWriter::LinkFromHere, 9, false),
        (SourceWriter::Clients, 10, false),
        (SourceWriter::Clients, 9, true),
        (SourceWriter::OtherLink, 9, true),
        (SourceWriter::Unknown, 9, true),
    ] {
        let found = bounds::has_lost_records(writer, Offset(source_end), Offset(10));
        assert_eq!(found, expected, "{writer:?} at {source_end}");
    }
}

#[test]
fn a_mirror_rolls_when_the_epoch_of_its_source_is_within_half_of_the_lead() {
    for (source, expected) in
        [(-1, true), (0, true), (49_999, true), (50_000, false), (i32::MAX, false)]
    {
        assert_eq!(bounds::outranks(Epoch(100_000), Epoch(source)), expected, "{source}");
    }
}

#[test]
fn a_mirror_skips_deleted_records_unless_it_has_records_that_must_stay() {
    let missed = Remedy::Stop(Stop::Missed(Offset(10)..Offset(20)));
    let diverged = Remedy::Stop(Stop::Diverged(Offset(5)));
    for (mirror, source_start, facts, expected) in [
        (5..10, 0, "", &Remedy::CheckEnd),
        (5..10, 10, "keeps demoted", &Remedy::CheckEnd),
        (5..10, 11, "", &Remedy::Skip),
        (5..10, 20, "keeps", &missed),
        (5..10, 20, "demoted", &diverged),
        (5..10, 20, "keeps demoted", &diverged),
        (5..10, 20, "demoted complete", &Remedy::Skip),
        (5..10, 20, "keeps demoted complete", &missed),
        (10..10, 20, "keeps demoted", &Remedy::Skip),
    ] {
        let case = OutOfRange {
            mirror: Offset(mirror.start)..Offset(mirror.end),
            source_start: Offset(source_start),
            keeps: facts.contains("keeps"),
            was_demoted: facts.contains("demoted"),
            was_complete: facts.contains("complete"),
        };
        assert_eq!(&case.remedy(), expected, "{case:?}");
    }
}

#[test]
fn a_leader_reports_no_end_before_the_cut() {
    for (cut, expected) in [(None, Some(10)), (Some(10), Some(10)), (Some(11), None)] {
        assert_eq!(
            groups::common_end(Offset(10), cut.map(Offset)),
            expected.map(Offset),
            "{cut:?}"
        );
    }
}

#[test]
fn a_source_follows_after_a_failover_when_it_has_our_records_from_after_the_cut() {
    for (end, cut, expected) in [
        (Some(11), Some(10), true),
        (Some(10), Some(10), false),
        (None, Some(10), false),
        (Some(11), None, false),
    ] {
        let follows = groups::is_source_following(end.map(Offset), cut.map(Offset));
        assert_eq!(follows, expected, "{end:?} {cut:?}");
    }
}
