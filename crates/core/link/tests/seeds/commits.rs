//! The rule for committed offsets, by short histories of one partition.

use walrus_link::groups::{self, Action, Alone, LastComparison, LocalCommit, Origin, Seen, Sides};
use walrus_metadata::{TopicStep, link::Stage};
use walrus_types::{Offset, TimestampMs};

use crate::mirror::Mirror;

/// A mirror that ends at `end`, whose source has more records than any offset of these tests.
pub(crate) fn of_mirror(origin: Origin, ours: Offset, theirs: Offset, end: Offset) -> Sides {
    Sides {
        here: Some(LocalCommit { offset: ours, at: TimestampMs(0), origin }),
        source: Some(theirs),
        lowered_at: None,
        has_members_here: false,
        has_members_at_source: false,
        is_mirror: true,
        is_reversed: false,
        common_end: Some(end),
        source_end: Some(Offset(1_000)),
        now: TimestampMs(0),
    }
}

/// A partition of a group, and the link that looks after it.
struct Partition {
    sides: Sides,
    seen: Option<Seen>,
    /// The result of the last round.
    outcome: String,
}

impl Partition {
    fn new() -> Self {
        let sides = of_mirror(Origin::Own, Offset::ZERO, Offset::ZERO, Offset(1_000));
        let sides = Sides { here: None, source: None, ..sides };
        Self { sides, seen: None, outcome: String::new() }
    }

    fn play(&mut self, step: &str) {
        let (verb, number) = step.split_once(' ').unwrap_or((step, "-"));
        let offset = number.parse().ok().map(Offset);
        self.sides.now.0 += 1;
        match verb {
            "here" => self.commit(offset, Origin::Own),
            "earlier" => self.commit(offset, Origin::Earlier),
            "queue" => self.commit(offset, Origin::CopiedOrReset),
            "cut" => {
                self.sides.here.as_mut().expect("a commit").offset = offset.expect("an offset");
            }
            "demoted" => {
                self.sides.is_mirror = true;
                self.sides.here.as_mut().expect("a commit").origin = Origin::Earlier;
            }
            "source" => self.sides.source = offset,
            "end" => self.sides.common_end = offset,
            "promoted" => self.sides.is_mirror = false,
            "reversed" => {
                self.sides.is_mirror = false;
                self.sides.is_reversed = true;
            }
            "members-here" => self.sides.has_members_here = true,
            "members-there" => self.sides.has_members_at_source = true,
            "restart" => {
                self.seen = None;
                self.sides.lowered_at = None;
            }
            "later" => self.sides.now.0 += 3_600_000,
            "round" => self.round(),
            other => panic!("there is no step {other}"),
        }
    }

    fn commit(&mut self, offset: Option<Offset>, origin: Origin) {
        let Sides { here, now, lowered_at, .. } = &mut self.sides;
        let is_lower = offset.is_some() && offset < here.map(|commit| commit.offset);
        if is_lower && matches!(origin, Origin::Own | Origin::Earlier) {
            *lowered_at = Some(*now);
        }
        *here = offset.map(|offset| LocalCommit { offset, at: *now, origin });
    }

    fn round(&mut self) {
        let decision = groups::decide(&self.sides, self.seen.as_ref());
        let holds_back = decision.holds_back(&self.sides);
        let is_queue = self.sides.here.is_some_and(|ours| ours.origin == Origin::CopiedOrReset);
        match decision.action {
            Some(Action::Take(offset)) if is_queue => {
                self.commit(Some(offset), Origin::CopiedOrReset);
            }
            Some(Action::Take(offset)) => self.commit(Some(offset), Origin::Copied),
            Some(Action::SendBack(offset)) => self.sides.source = Some(offset),
            None => {}
        }
        let seen = decision.action.map_or(decision.seen, |action| decision.seen.after(action));
        self.seen = Some(seen);
        let shown =
            |offset: Option<Offset>| offset.map_or("-".to_owned(), |offset| offset.to_string());
        let mut words = vec![shown(seen.here()), shown(seen.source())];
        words.extend(decision.cause.map(|cause| format!("{cause:?}")));
        words.extend(holds_back.then(|| "waits".to_owned()));
        self.outcome = words.join(" ");
    }
}

/// Plays the script and one more round. `expected` has the offset here, the one at the source, and
/// the cause of a difference. A further round must change nothing.
#[track_caller]
fn check(script: &str, expected: &str) {
    let mut partition = Partition::new();
    for step in script.split(", ") {
        partition.play(step);
    }
    for _ in 0..2 {
        partition.play("round");
        assert_eq!(partition.outcome, expected, "{script}");
    }
}

#[test]
fn a_copy_follows_the_source_and_stays_within_the_mirror() {
    check("source 7", "7 7");
    check("source 9, round, source 7", "7 7");
    check("source 9, round, restart, source 7", "7 7");
    check("end 10, source 10", "10 10");
    check("end 10, source 12", "10 12 NotCopiedYet waits");
    check("end 10, source 12, round, later", "10 12 NotCopiedYet waits");
    check("end -, source 12", "- 12 NotCopiedYet waits");
    check("source 50, round, source 60, end 10", "10 60 NotCopiedYet waits");
}

#[test]
fn a_group_that_moves_last_continues_where_it_has_stopped() {
    check("source 100, round, promoted, end 300, source 300", "300 300");
    check("source 100, round, promoted, end 100, source 300", "100 300 NotCopiedYet waits");
    check("source 100, round, promoted, end 100, source 300, round, later", "100 300 AfterCut");
    check("promoted, source 200, round, end 100, source 300, round, later", "200 300 AfterCut");
}

#[test]
fn work_at_the_source_replaces_a_trial_here() {
    check("source 100, round, here 110, round, source 500", "500 500");
    check("source 100, round, here 110, source 500", "500 500");
    check("source 100, round, here 110, round, source 105", "110 105 Moved");
    check("source 100, round, here 110, round, members-there, source 105", "110 105 Conflict");
    check("source 100, round, here 110, members-here, source 500", "110 500 Conflict");
}

#[test]
fn a_new_coordinator_replaces_only_commits_from_before_a_demotion() {
    check("here 1, source 7", "1 7 Conflict");
    check("here 1, source 7, round, source 8", "8 8");
    check("here 9, source 7", "9 7 Moved");
    check("earlier 7, source 7", "7 7");
    check("earlier 7, source 8", "8 8");
    check("earlier 8, source 7", "8 7 Moved");
    check("earlier 8, earlier 2, source 8", "2 8 Conflict");
    check("earlier 150, source 130, round, cut 120", "130 130");
}

#[test]
fn a_demotion_settles_what_a_site_has_found_unclear_after_its_outage() {
    check("promoted, here 5, source 8", "5 8 Conflict");
    check("promoted, here 5, source 8, round, demoted", "8 8");
    check("promoted, here 8, here 2, source 8, round, demoted", "2 8 Conflict");
}

#[test]
fn a_reset_at_either_side_reaches_the_other_while_the_way_back_is_open() {
    check("reversed, here 150, round, here 20", "20 20");
    check("reversed, here 150, round, here 200", "200 200");
    check("reversed, here 150, round, source 20", "20 20");
    check("reversed, here 150, round, here 20, round, source 60", "60 60");
    check("reversed, here 150, round, here 30, source 20", "30 20 Conflict");
    check("reversed, here 150, round, members-there, here 20", "20 150 Conflict");
    check("reversed, here 150, round, restart, later, source 20", "150 20 Conflict");
    check("reversed, here 150, round, here 160, restart", "160 160");
}

#[test]
fn a_commit_goes_back_only_as_far_as_its_records() {
    check("reversed, end 20, here 10", "10 10");
    check("reversed, end 0, here 10", "10 0 NotSentYet");
    check("reversed, end 8, source 5, here 10", "10 8 NotSentYet");
    check("reversed, end 20, source 12, here 10", "10 12 Conflict");
    check("reversed, end -, source 10, here 10", "10 10");
    check("reversed, end -, here 10", "10 - NotSentYet");
}

#[test]
fn an_echo_from_a_second_site_never_replaces_a_commit() {
    let agreed = "promoted, here 400, source 400, round";
    for (script, expected) in [
        ("here 600, round, source 500", "600 500 Moved"),
        ("here 500, here 450, source 500", "450 500 Conflict"),
        ("here 500, here 450, round, source 500", "450 500 Conflict"),
        ("here 500, here 400, round, source 500", "400 500 Conflict"),
        ("here 20, round, here 30, round, source 20", "30 20 Moved"),
        ("source 120", "400 120 Conflict"),
        ("here 20, round, source 20, round, source 70", "70 70"),
        ("here 20, round, members-there, source 410", "410 410"),
    ] {
        check(&format!("{agreed}, {script}"), expected);
    }
}

#[test]
fn an_offset_that_the_source_has_removed_stays_and_is_shown() {
    check("source 100, round, source -", "100 - Removed waits");
    check("source 100, round, source -, restart", "100 - Removed waits");
    check("source 100, round, source -, round, source 5", "5 5");
    check("source 100, round, source -, promoted", "100 - Removed");
    check("earlier 100, source 100, round, source -", "100 - Removed waits");
    check("promoted, source 100, round, here 200, round, source -", "200 - Moved");
    check("reversed, here 100, round, source -", "100 - Removed");
}

#[test]
fn an_offset_that_was_deleted_here_comes_back_only_in_a_mirror() {
    check("source 100, round, here 110, round, here -", "100 100");
    check("promoted, source 100, round, here -", "- 100 Removed");
    check("promoted, source 100, round, here -, round, here 5", "5 100 Conflict");
}

#[test]
fn an_offset_beyond_the_end_of_the_source_is_not_copied_and_holds_nobody_back() {
    check("source 5000", "- 5000 PastEnd");
    check("source 5, round, source 5000", "5 5000 PastEnd");
}

#[test]
fn the_start_of_a_queue_is_a_copy_unless_it_has_changed_here() {
    check("queue 5, source 9", "9 9");
    check("promoted, queue 5, source 9, round, round, source 3", "3 3");
    check("queue 9, source 9, round, queue 2", "2 9 Conflict");
    check("reversed, queue 9, source 9, round, queue 2", "2 2");
}

#[test]
fn without_its_source_a_group_joins_only_if_it_is_known_to_have_left() {
    for (last, has_worked_here, reads_mirror, expected) in [
        (LastComparison::Clear, false, false, true),
        (LastComparison::Clear, false, true, false),
        (LastComparison::Clear, true, true, true),
        (LastComparison::None, false, false, false),
        (LastComparison::None, true, true, true),
        (LastComparison::Blocked, true, false, false),
    ] {
        let alone = Alone { last, has_worked_here, reads_mirror };
        assert_eq!(alone.may_join(), expected, "{alone:?}");
    }
}

#[test]
fn a_comparison_from_before_the_promotion_does_not_show_that_a_group_has_left() {
    for (read_mirror_then, expected) in [(true, false), (false, true)] {
        let last = LastComparison::of(false, read_mirror_then);
        let alone = Alone { last, has_worked_here: false, reads_mirror: false };
        assert_eq!(alone.may_join(), expected, "{alone:?}");
    }
}

#[test]
fn an_idle_group_has_not_moved_while_the_source_catches_up_after_a_demotion() {
    let sides = of_mirror(Origin::Earlier, Offset(8), Offset(4), Offset(8));
    let decision = groups::decide(&Sides { common_end: None, ..sides }, None);
    assert_eq!(decision.cause, Some(groups::Cause::NotSentYet));
}

#[test]
fn a_rewind_voids_only_the_commits_from_before_it() {
    let mut mirror = Mirror::new();
    mirror.begin_switch(TopicStep::Failover, Stage::FailedOver);
    mirror.roll();
    let demote = TopicStep::Demote { at: TimestampMs(1), source_drops_markers: false };
    mirror.begin_switch(demote, Stage::Mirror);
    mirror.roll();
    let before = mirror.chain().leader_epoch();
    mirror.rewind(Offset::ZERO);
    let after = mirror.chain().leader_epoch();

    let topic = mirror.cluster.metadata.topic_named("t").unwrap().linked().unwrap();
    for (epoch, expected) in
        [(Some(before), Origin::Rewound), (None, Origin::Rewound), (Some(after), Origin::Earlier)]
    {
        let origin = Origin::of_client(topic, mirror.chain(), Offset(5), TimestampMs(0), epoch);
        assert_eq!(origin, expected, "{epoch:?}");
    }
}
