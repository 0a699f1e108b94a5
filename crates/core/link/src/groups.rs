//! Compares the committed offsets of a group in both clusters, and decides what is copied.
//!
//! The newer offset wins. Kafka does not say when an offset was committed, so the rule compares
//! each side with what it has [`Seen`] before. Two things make that hard:
//!
//! - At a second site the source has a link too, which copies our offsets. A change there may be
//!   such an echo of an older commit here, and must not replace a newer one.
//! - A new coordinator has seen nothing. Where it cannot tell which side is newer, both offsets
//!   stay, and the difference is shown.
//!
//! No offset is copied past the records that both clusters are known to have, and none is deleted.

use std::cmp::Ordering;

use walrus_metadata::{
    Chain,
    link::{LinkedTopic, Stage},
};
use walrus_types::{Epoch, Offset, TimestampMs, planted};

/// After a promotion, the link learns within this time whether a record at the source is ours.
const COMPARED_WITHIN_MS: i64 = 15_000;
/// A commit of this age may not have gone back to the source before its coordinator changed.
const UNSENT_FOR_MS_MAX: i64 = 300_000;

/// Who made a commit in this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// The link copied it from the source.
    Copied,
    /// It is the start of a queue that has not run since, which the link or an operator has set.
    CopiedOrReset,
    /// A client made it, and a rewind has removed the records before it.
    Rewound,
    /// A client made it before the source took the topic over.
    Earlier,
    /// A client made it.
    Own,
}

/// What a group has committed in this cluster for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalCommit {
    pub offset: Offset,
    pub at: TimestampMs,
    pub origin: Origin,
}

/// One partition of a group, as both clusters have it at the time `now`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sides {
    pub here: Option<LocalCommit>,
    pub source: Option<Offset>,
    /// When a client last lowered any offset of the group here. It shows a reset that a commit
    /// before or after it would hide.
    pub lowered_at: Option<TimestampMs>,
    pub has_members_here: bool,
    pub has_members_at_source: bool,
    /// Whether the link writes the partition, so that it gets every record of the source.
    pub is_mirror: bool,
    /// Whether records and commits go back to the source.
    pub is_reversed: bool,
    /// Both clusters have the same records before this offset. `None` if the leader is silent.
    pub common_end: Option<Offset>,
    /// The end of the partition at the source. It is needed only if `source` is past `common_end`.
    pub source_end: Option<Offset>,
    pub now: TimestampMs,
}

/// What the next decision needs to know about this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    here: Option<Offset>,
    /// The time of the commit here. `None` if the link has just made it.
    committed_at: Option<TimestampMs>,
    lowered_at: Option<TimestampMs>,
    source: Option<Offset>,
    source_changed_at: TimestampMs,
    newer: Newer,
}

/// The side whose offset counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Newer {
    Source,
    Here,
    /// The offset here was lowered or deleted. Until both sides agree, a greater offset at the
    /// source may be an echo from before that.
    ResetHere,
    Unclear,
}

/// How an offset has changed since it was seen. A deletion is a move back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Move {
    Still,
    Forward,
    Back,
}

/// A commit that the link makes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Commits the offset here.
    Take(Offset),
    /// Commits the offset at the source.
    SendBack(Offset),
}

/// Why the two offsets differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The source is ahead, and this cluster is not known to have those records yet.
    NotCopiedYet,
    /// This cluster is ahead, and those records have not gone back yet.
    NotSentYet,
    /// The group has continued here, and the link sends nothing back.
    Moved,
    /// Both sides have changed, or members keep the link from committing.
    Conflict,
    /// The group has read records at the source that this cluster will not get.
    AfterCut,
    /// The offset at the source is beyond the end of its own partition.
    PastEnd,
    /// One side has no offset any more. A deletion and an expiry look the same.
    Removed,
}

/// What the link does for one partition of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decision {
    pub action: Option<Action>,
    /// Why the offsets still differ after the action. `None` if they are equal then.
    pub cause: Option<Cause>,
    /// The state before the action. See [`Seen::after`].
    pub seen: Seen,
}

/// The result of the last comparison of a whole group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LastComparison {
    /// There was none since the coordinator changed or the link was paused, or the group still
    /// read a mirror then.
    #[default]
    None,
    /// The group could have joined here.
    Clear,
    /// The group had to wait, for example for its members at the source.
    Blocked,
}

/// What is known about a group while its source does not respond.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Alone {
    pub last: LastComparison,
    /// Whether it has a commit of [`Origin::Own`].
    pub has_worked_here: bool,
    /// Whether it reads a topic that clients still write at the source.
    pub reads_mirror: bool,
}

impl Origin {
    /// Classifies a commit that a client made at the time `at`, and in `epoch` if that is known.
    pub fn of_client(
        topic: &LinkedTopic,
        chain: &Chain,
        offset: Offset,
        at: TimestampMs,
        epoch: Option<Epoch>,
    ) -> Self {
        if !topic.was_demoted || at >= topic.since {
            return Self::Own;
        }
        let Some(cut) = chain.linked().and_then(|linked| linked.rewound.as_ref()) else {
            return Self::Earlier;
        };
        // The chain keeps a rewind for good, and clients may have worked here long after it.
        let is_after_rewind = epoch.is_some_and(|epoch| epoch >= cut.epochs.end);
        if offset > cut.offset && !is_after_rewind { Self::Rewound } else { Self::Earlier }
    }
}

impl LastComparison {
    /// What a comparison proves. Until its topics are promoted a group belongs at the source, where
    /// it may work again at any moment.
    pub const fn of(has_obstacle: bool, reads_mirror: bool) -> Self {
        match (has_obstacle, reads_mirror) {
            (true, _) => Self::Blocked,
            (false, true) => Self::None,
            (false, false) => Self::Clear,
        }
    }
}

impl Alone {
    /// Whether the group is known to have left the source, so that it may join without it.
    pub fn may_join(self) -> bool {
        match self.last {
            LastComparison::None => self.has_worked_here,
            LastComparison::Clear => self.has_worked_here || !self.reads_mirror,
            LastComparison::Blocked => false,
        }
    }
}

impl Seen {
    /// The state after the link has carried out the action, which is no change by a client.
    #[must_use]
    pub fn after(mut self, action: Action) -> Self {
        match action {
            Action::Take(offset) => {
                self.here = Some(offset);
                self.committed_at = None;
            }
            Action::SendBack(offset) => {
                self.source = Some(offset);
                if self.here == self.source {
                    self.newer = Newer::Here;
                }
            }
        }
        self
    }

    /// The offset here.
    pub const fn here(&self) -> Option<Offset> {
        self.here
    }

    /// The offset at the source.
    pub const fn source(&self) -> Option<Offset> {
        self.source
    }
}

/// Whether `link` compares committed offsets for this topic, whatever its source does.
pub fn is_followed(topic: &LinkedTopic, link: &str) -> bool {
    topic.link == link && (topic.stage != Stage::FailedOver || topic.is_reversed)
}

/// Whether the source of a partition that has failed over has become a mirror of it. Offsets are
/// then compared again, because groups may work there.
pub fn is_source_following(common_end: Option<Offset>, cut: Option<Offset>) -> bool {
    cut.is_some() && common_end > cut
}

/// Up to where both clusters have the same records, if the link has `reached` an offset. `None` for
/// an offset before the `cut`, which means that nothing was sent back.
pub fn common_end(reached: Offset, cut: Option<Offset>) -> Option<Offset> {
    cut.is_none_or(|cut| cut <= reached).then_some(reached)
}

/// Decides for one partition of a group. `last` is the state after the decision before it.
pub fn decide(sides: &Sides, last: Option<&Seen>) -> Decision {
    let unchanged = last.filter(|last| last.source == sides.source);
    let seen = Seen {
        here: sides.here.map(|commit| commit.offset),
        committed_at: sides.here.map(|commit| commit.at),
        lowered_at: sides.lowered_at,
        source: sides.source,
        source_changed_at: unchanged.map_or(sides.now, |last| last.source_changed_at),
        newer: sides.newer(last),
    };
    let mut decision = Decision { action: None, cause: None, seen };
    if seen.here == seen.source {
        // The text of a commit can change without its offset.
        let is_copy = sides.here.is_some_and(|commit| commit.origin == Origin::Copied);
        if is_copy && !sides.has_members_here {
            decision.action = seen.source.map(Action::Take);
        }
        return decision;
    }
    match (seen.newer, seen.here, seen.source) {
        (Newer::Source, _, Some(theirs)) => decision.take(sides, theirs),
        (Newer::Here | Newer::ResetHere, Some(ours), _) => decision.send_back(sides, ours),
        (_, Some(_), Some(_)) => decision.cause = Some(Cause::Conflict),
        (_, None, _) | (_, _, None) => decision.cause = Some(Cause::Removed),
    }
    decision
}

impl Decision {
    /// Whether a member must not join here, because it would repeat or skip records.
    pub fn holds_back(&self, sides: &Sides) -> bool {
        match self.cause {
            Some(Cause::NotCopiedYet) => true,
            // After a deletion the group must start over, and after an expiry it must continue.
            // Only an operator knows which it was.
            Some(Cause::Removed) => {
                sides.is_mirror && sides.here.is_some_and(|commit| commit.origin != Origin::Own)
            }
            _ => false,
        }
    }

    /// Follows the newer offset of the source, as far as the records are the same.
    fn take(&mut self, sides: &Sides, theirs: Offset) {
        if sides.has_members_here {
            self.cause = Some(Cause::Conflict);
            return;
        }
        if sides.common_end >= Some(theirs) {
            self.action = Some(Action::Take(theirs));
            return;
        }
        // A consumer with such an offset follows `auto.offset.reset`. At our end it would skip
        // records instead.
        if sides.source_end.is_some_and(|end| theirs > end) {
            self.cause = Some(Cause::PastEnd);
            return;
        }
        let unchanged_ms = sides.now.0.saturating_sub(self.seen.source_changed_at.0);
        let may_come = sides.is_mirror || unchanged_ms < COMPARED_WITHIN_MS;
        self.cause = Some(if may_come { Cause::NotCopiedYet } else { Cause::AfterCut });

        // Without the end of the source, its offset may be beyond that end.
        if sides.source_end.is_none() {
            return;
        }
        let Some(end) = sides.common_end else { return };
        let is_nearer = match sides.here {
            None => true,
            // A mirror that was rewound ends before its copy, and a failover must not find that.
            Some(ours) if ours.offset > end => {
                sides.is_mirror && !matches!(ours.origin, Origin::Earlier | Origin::Own)
            }
            Some(ours) => ours.offset < end,
        };
        if is_nearer {
            self.action = Some(Action::Take(end));
        }
    }

    /// Gives the source the newer offset of this cluster, if the way back is open.
    fn send_back(&mut self, sides: &Sides, ours: Offset) {
        if !sides.is_reversed {
            let works_at_source = sides.has_members_at_source && sides.source.is_some();
            let has_moved = sides.source < Some(ours) && !works_at_source;
            // After a demotion the source gets the offset with the last records from here.
            let is_handed_over = sides.is_mirror
                && sides.common_end.is_none()
                && sides.here.is_some_and(|commit| commit.origin == Origin::Earlier);
            self.cause = Some(match (has_moved, is_handed_over) {
                (true, true) => Cause::NotSentYet,
                (true, false) => Cause::Moved,
                (false, _) => Cause::Conflict,
            });
            return;
        }
        // Kafka takes a commit from outside only for a group without members.
        if sides.has_members_at_source {
            self.cause = Some(Cause::Conflict);
            return;
        }
        if sides.common_end >= Some(ours) {
            self.action = Some(Action::SendBack(ours));
            return;
        }
        self.cause = Some(Cause::NotSentYet);
        if sides.common_end > sides.source {
            self.action = sides.common_end.map(Action::SendBack);
        }
    }
}

impl Sides {
    fn newer(&self, last: Option<&Seen>) -> Newer {
        let Some(ours) = self.here else { return self.newer_without_commit(last) };
        if matches!(ours.origin, Origin::Copied | Origin::Rewound) {
            return Newer::Source;
        }
        let Some(last) = last else { return self.newer_at_first_sight(ours) };
        let is_same_commit = last.committed_at == Some(ours.at);
        let mut here = Move::between(last.here, Some(ours.offset));
        if here != Move::Still && is_same_commit {
            // A cut has lowered the offset, and no client.
            return self.newer_at_first_sight(ours);
        }
        if last.newer == Newer::Unclear
            && ours.origin == Origin::Earlier
            && self.source > Some(ours.offset)
        {
            // A demotion since then has handed the group over, as a new coordinator would find.
            return self.newer_at_first_sight(ours);
        }
        if !is_same_commit && self.lowered_at > last.lowered_at {
            here = Move::Back;
        }
        if ours.origin == Origin::CopiedOrReset
            && here == Move::Still
            && last.newer == Newer::Source
        {
            return Newer::Source;
        }
        if here == Move::Still && self.source == Some(ours.offset) {
            return Newer::Here;
        }
        self.newer_by_moves(last, here, ours.offset)
    }

    /// A mirror gets the offset again. Where clients write the topic, a deletion is meant to last.
    fn newer_without_commit(&self, last: Option<&Seen>) -> Newer {
        let Some(last) = last else { return Newer::Source };
        let was_deleted = last.here.is_some() || last.newer == Newer::ResetHere;
        if was_deleted && !self.is_mirror && !self.has_worked_at_source(last) {
            Newer::ResetHere
        } else {
            Newer::Source
        }
    }

    fn newer_at_first_sight(&self, ours: LocalCommit) -> Newer {
        if ours.origin == Origin::CopiedOrReset || planted::is("own-commit-replaced") {
            return Newer::Source;
        }
        let Some(theirs) = self.source else { return Newer::Here };
        if theirs > ours.offset {
            let is_reset = self.lowered_at >= Some(ours.at);
            let is_handed_over = ours.origin == Origin::Earlier && !is_reset;
            return if is_handed_over { Newer::Source } else { Newer::Unclear };
        }
        // An old commit would have gone back long ago, so the source may have been reset.
        let is_old = self.now.0.saturating_sub(ours.at.0) > UNSENT_FOR_MS_MAX;
        if self.is_reversed && is_old && theirs < ours.offset {
            Newer::Unclear
        } else {
            Newer::Here
        }
    }

    fn newer_by_moves(&self, last: &Seen, here: Move, ours: Offset) -> Newer {
        let source = Move::between(last.source, self.source);
        let is_reset_pending = last.newer == Newer::ResetHere && !self.has_worked_at_source(last);
        match (here, source) {
            (Move::Back, Move::Still | Move::Forward) => Newer::ResetHere,
            (Move::Back, Move::Back) => Newer::Unclear,
            _ if is_reset_pending => Newer::ResetHere,
            // The group has processed everything before the greater offset, at one side or the other.
            (_, Move::Forward) if self.source > Some(ours) => Newer::Source,
            (Move::Forward, Move::Still | Move::Forward) => Newer::Here,
            (Move::Still, Move::Still | Move::Forward) => last.newer,
            (Move::Still, Move::Back) if self.is_mirror || self.is_reversed => Newer::Source,
            // The offsets that a group has left behind expire.
            (_, Move::Back) if self.source.is_none() && !self.is_reversed => Newer::Here,
            // A source that follows this cluster also lowers its copies when it is rewound.
            (_, Move::Back) => Newer::Unclear,
        }
    }

    /// A link commits only for a group without members, so this change is no echo.
    fn has_worked_at_source(&self, last: &Seen) -> bool {
        self.has_members_at_source && self.source != last.source
    }
}

impl Move {
    fn between(before: Option<Offset>, after: Option<Offset>) -> Self {
        match after.cmp(&before) {
            Ordering::Equal => Self::Still,
            Ordering::Greater => Self::Forward,
            Ordering::Less => Self::Back,
        }
    }
}
