//! What a link does with each topic of its source, and where the two clusters do not fit together.
//!
//! The task of a partition sees only that partition. A topic with two writers or none, and records
//! that no task looks at, can be found only by a look at all topics of both clusters.

use walrus_metadata::{
    Metadata, Topic,
    link::{CLIENTS, LinkedTopic, Stage},
};
use walrus_types::TopicId;

use crate::settings::Patterns;

/// A topic as the source describes it.
#[derive(Debug, Clone, Copy)]
pub struct SourceTopic<'a> {
    pub name: &'a str,
    /// Kafka has no topic ids before version 2.8.
    pub id: Option<TopicId>,
    pub partitions: usize,
    pub writer: SourceWriter,
}

/// Who writes a topic at the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceWriter {
    /// Kafka does not say it, and neither does Walrus before version 0.4.
    Unknown,
    Clients,
    /// A link that copies the topic from this cluster.
    LinkFromHere,
    /// A link that copies the topic from a third cluster.
    OtherLink,
}

/// What a link makes of a topic of its source.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Judgement {
    /// Whether the topic is or becomes a mirror.
    pub is_mirrored: bool,
    pub mismatch: Option<Mismatch>,
}

/// Why the two clusters may not get the same records of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mismatch {
    /// Another topic here has its name.
    NameTaken,
    /// It was created again here, and the source still has the mirror of the earlier topic.
    OldMirrorAtSource,
    /// Its mirror was deleted here.
    MirrorDeleted,
    /// It was deleted here, and the source still has its mirror.
    OriginalDeleted,
    /// Clients write it here, and the source does not say whether they can do so there.
    WrittenHere,
    /// It is a mirror in both clusters.
    NoWriter,
    /// Both clusters accept its records.
    TwoWriters,
    /// The source has created it again after the cut.
    Recreated,
    /// The source has added the partitions from this index on after the cut.
    AddedAtSource(usize),
}

impl SourceWriter {
    /// Reads the source's value of the config `walrus.writer`. This cluster has the id `cluster`.
    pub fn of(value: Option<&str>, cluster: &str) -> Self {
        match value {
            None => Self::Unknown,
            Some(CLIENTS) => Self::Clients,
            Some(source) if source == cluster => Self::LinkFromHere,
            Some(_) => Self::OtherLink,
        }
    }
}

impl Mismatch {
    /// Whether each planned switch passes through it, so that it matters only if it lasts.
    pub const fn is_part_of_switch(self) -> bool {
        matches!(self, Self::NoWriter | Self::TwoWriters)
    }
}

/// Judges a topic of the source of `link`, whose setting `topics` is `wanted`.
pub fn judge(
    metadata: &Metadata,
    link: &str,
    wanted: &Patterns,
    theirs: SourceTopic<'_>,
) -> Judgement {
    let ours = metadata.topic_named(theirs.name);
    // A topic of the link stays with it, whatever the setting `topics` says.
    if let Some(ours) = ours
        && let Some(linked) = ours.linked().filter(|linked| linked.link == link)
    {
        return of_linked(ours, linked, theirs);
    }
    if !wanted.matches(theirs.name) {
        return Judgement::default();
    }
    let was_deleted = metadata.link(link).is_some_and(|link| link.deleted.contains(theirs.name));
    let mismatch = match ours {
        Some(ours) => of_unlinked(ours, theirs),
        // A copy would bring the deleted topic back, and no cluster would write it.
        None if theirs.writer == SourceWriter::LinkFromHere => Some(Mismatch::OriginalDeleted),
        None if was_deleted => Some(Mismatch::MirrorDeleted),
        None => return Judgement { is_mirrored: true, mismatch: None },
    };
    Judgement { is_mirrored: false, mismatch }
}

fn of_linked(ours: &Topic, linked: &LinkedTopic, theirs: SourceTopic<'_>) -> Judgement {
    let is_same = theirs.id.is_none_or(|id| id == ours.id);
    if linked.stage == Stage::Mirror {
        // The partitions of a mirror report a source that has created the topic again.
        let has_no_writer = is_same && theirs.writer == SourceWriter::LinkFromHere;
        let mismatch = has_no_writer.then_some(Mismatch::NoWriter);
        return Judgement { is_mirrored: is_same, mismatch };
    }
    let mismatch =
        if is_same { after_cut(ours, linked, theirs) } else { Some(Mismatch::Recreated) };
    Judgement { is_mirrored: false, mismatch }
}

/// The mismatch of a topic that the link has handed over to the clients here.
fn after_cut(ours: &Topic, linked: &LinkedTopic, theirs: SourceTopic<'_>) -> Option<Mismatch> {
    if theirs.writer == SourceWriter::LinkFromHere {
        return None;
    }
    let known = ours.partitions().iter().filter(|(_, chain)| chain.linked().is_some()).count();
    if theirs.partitions > known {
        return Some(Mismatch::AddedAtSource(known));
    }
    if theirs.writer == SourceWriter::Clients && should_source_follow(linked) && !linked.is_reversed
    {
        return Some(Mismatch::TwoWriters);
    }
    None
}

/// After a move the old cluster stays writable until it is retired. After a failover, and in a pair
/// of sites that take turns, it has to follow.
pub fn should_source_follow(linked: &LinkedTopic) -> bool {
    linked.stage == Stage::FailedOver || linked.was_demoted
}

/// The mismatch of a topic that both clusters have, and that does not belong to the link.
fn of_unlinked(ours: &Topic, theirs: SourceTopic<'_>) -> Option<Mismatch> {
    if theirs.id != Some(ours.id) {
        let is_old_mirror = theirs.writer == SourceWriter::LinkFromHere;
        return Some(if is_old_mirror { Mismatch::OldMirrorAtSource } else { Mismatch::NameTaken });
    }
    let is_mirror = ours.mirrored_by().is_some();
    match theirs.writer {
        // Another link brings the same topic here.
        _ if is_mirror => None,
        SourceWriter::LinkFromHere => None,
        SourceWriter::Clients => Some(Mismatch::TwoWriters),
        SourceWriter::Unknown | SourceWriter::OtherLink => Some(Mismatch::WrittenHere),
    }
}
