//! What a link makes of each topic of its source.

use walrus_link::{
    settings::Patterns,
    topics::{
        Judgement, Mismatch, SourceTopic,
        SourceWriter::{self, Clients, LinkFromHere, Unknown},
        judge,
    },
};
use walrus_metadata::{LinkChange, TopicStep, link::Stage};
use walrus_types::{TimestampMs, TopicId};

use crate::mirror::Mirror;

const PROMOTE: TopicStep = TopicStep::Promote { at: TimestampMs(1) };

/// The topic `t` at the source, as it was when the mirror was made.
fn original(writer: SourceWriter) -> SourceTopic<'static> {
    SourceTopic { name: "t", id: Some(TopicId::default()), partitions: 1, writer }
}

fn recreated() -> SourceTopic<'static> {
    let id = TopicId("00000000-0000-0000-0000-000000000007".parse().expect("an id"));
    SourceTopic { id: Some(id), ..original(Unknown) }
}

fn judged(mirror: &Mirror, theirs: SourceTopic<'_>) -> Judgement {
    let metadata = &mirror.cluster.metadata;
    let link = metadata.links().by_name.keys().next().expect("it has a link");
    judge(metadata, link, &Patterns("*".into()), theirs)
}

fn cut(step: TopicStep, stage: Stage) -> Mirror {
    let mut mirror = Mirror::new();
    mirror.begin_switch(step, stage);
    mirror.roll();
    mirror
}

#[test]
fn a_topic_has_one_writer_or_a_mismatch_says_that_it_has_none_or_two() {
    let mirror = Mirror::new();
    let promoted = cut(PROMOTE, Stage::Promoted);
    let failed_over = cut(TopicStep::Failover, Stage::FailedOver);
    for (here, writer, expected) in [
        (&mirror, Clients, None),
        (&mirror, LinkFromHere, Some(Mismatch::NoWriter)),
        (&failed_over, Clients, Some(Mismatch::TwoWriters)),
        (&failed_over, LinkFromHere, None),
        (&failed_over, Unknown, None),
        // This is a move, whose source is about to be retired.
        (&promoted, Clients, None),
    ] {
        assert_eq!(judged(here, original(writer)).mismatch, expected, "{writer:?}");
    }
}

#[test]
fn what_appears_at_the_source_after_the_cut_is_a_mismatch() {
    let promoted = cut(PROMOTE, Stage::Promoted);
    let grown = |writer| SourceTopic { partitions: 3, ..original(writer) };
    assert_eq!(judged(&promoted, recreated()).mismatch, Some(Mismatch::Recreated));
    assert_eq!(judged(&promoted, grown(Unknown)).mismatch, Some(Mismatch::AddedAtSource(1)));
    assert_eq!(judged(&promoted, grown(LinkFromHere)).mismatch, None);
    assert_eq!(judged(&Mirror::new(), grown(Unknown)).mismatch, None);
}

#[test]
fn a_topic_is_not_copied_back_from_its_own_mirror() {
    let mirror = Mirror::new();
    let absent = |writer| judged(&mirror, SourceTopic { name: "u", writer, ..recreated() });
    assert!(absent(Clients).is_mirrored);
    let expected = Judgement { is_mirrored: false, mismatch: Some(Mismatch::OriginalDeleted) };
    assert_eq!(absent(LinkFromHere), expected);
}

#[test]
fn a_name_that_another_topic_has_here_is_a_mismatch() {
    let mut former = cut(PROMOTE, Stage::Promoted);
    for change in [LinkChange::Delete, LinkChange::Set { settings: [].into(), random: 7 }] {
        assert_eq!(former.change(change), Ok(()));
    }
    for (theirs, expected) in [
        (recreated(), Some(Mismatch::NameTaken)),
        (SourceTopic { writer: LinkFromHere, ..recreated() }, Some(Mismatch::OldMirrorAtSource)),
        (original(Unknown), Some(Mismatch::WrittenHere)),
        (original(Clients), Some(Mismatch::TwoWriters)),
        (original(LinkFromHere), None),
    ] {
        assert_eq!(judged(&former, theirs), Judgement { is_mirrored: false, mismatch: expected });
    }
}
