//! A share group or a Streams group, for the code that treats them alike.

use std::collections::BTreeSet;

use walrus_types::{TimestampMs, UptimeMs};

use crate::{
    At, Described, GroupLimits, GroupType, State,
    records::{Part, TypedRecord},
    share::ShareGroup,
    streams::StreamsGroup,
};

#[derive(Debug)]
pub(crate) enum Typed {
    Share(Box<ShareGroup>),
    Streams(Box<StreamsGroup>),
}

macro_rules! either {
    ($group:expr, $it:ident => $then:expr) => {
        match $group {
            Typed::Share($it) => $then,
            Typed::Streams($it) => $then,
        }
    };
}

/// The share group in `slot`. It takes the place of any other.
pub(crate) fn share(slot: &mut Option<Typed>) -> &mut ShareGroup {
    match slot {
        Some(Typed::Share(group)) => group,
        Some(Typed::Streams(_)) | None => {
            *slot = Some(Typed::Share(Box::default()));
            share(slot)
        }
    }
}

/// The same for a Streams group.
pub(crate) fn streams(slot: &mut Option<Typed>) -> &mut StreamsGroup {
    match slot {
        Some(Typed::Streams(group)) => group,
        Some(Typed::Share(_)) | None => {
            *slot = Some(Typed::Streams(Box::default()));
            streams(slot)
        }
    }
}

impl Typed {
    /// Applies the next record of the log.
    pub(crate) fn replay(slot: &mut Option<Self>, record: TypedRecord) {
        match record {
            TypedRecord::ShareEpoch(epoch) => share(slot).roster.epoch = epoch,
            TypedRecord::Sharer(id, seat) => share(slot).roster.replay(id, seat),
            TypedRecord::Queue(id, Some(queue)) => drop(share(slot).queues.insert(id, queue)),
            TypedRecord::Queue(id, None) => drop(share(slot).queues.remove(&id)),
            TypedRecord::StreamsEpoch { epoch, empty_since, shut_down_by } => {
                let it = streams(slot);
                (it.roster.epoch, it.roster.empty_since, it.shut_down_by) =
                    (epoch, empty_since, shut_down_by);
            }
            TypedRecord::Topology(topology) => streams(slot).topology = topology,
            TypedRecord::Thread(id, seat) => streams(slot).roster.replay(id, seat),
        }
    }

    pub(crate) fn resume(&mut self, limits: &GroupLimits, now: UptimeMs) {
        match self {
            Self::Share(it) => it.roster.resume(limits.share.session_ms, now),
            Self::Streams(it) => it.roster.resume(limits.streams.session_ms, now),
        }
    }

    pub(crate) const fn kind(&self) -> GroupType {
        match self {
            Self::Share(_) => GroupType::Share,
            Self::Streams(_) => GroupType::Streams,
        }
    }

    pub(crate) fn as_share(&self) -> Option<&ShareGroup> {
        if let Self::Share(it) = self { Some(it) } else { None }
    }

    pub(crate) fn as_streams(&self) -> Option<&StreamsGroup> {
        if let Self::Streams(it) = self { Some(it) } else { None }
    }

    pub(crate) fn has_members(&self) -> bool {
        either!(self, it => !it.roster.seats.is_empty())
    }

    pub(crate) fn empty_since(&self) -> TimestampMs {
        either!(self, it => it.roster.empty_since)
    }

    pub(crate) fn state(&self) -> State {
        either!(self, it => it.state())
    }

    pub(crate) fn deadline(&self) -> Option<UptimeMs> {
        either!(self, it => it.roster.deadlines.values().min().copied())
    }

    pub(crate) fn tick(&mut self, at: At) {
        either!(self, it => it.roster.tick(at));
    }

    pub(crate) fn unsaved(&mut self) -> &mut BTreeSet<Part> {
        either!(self, it => &mut it.roster.unsaved)
    }

    pub(crate) fn record(&self, part: &Part) -> Option<TypedRecord> {
        either!(self, it => it.record(part))
    }

    pub(crate) fn snapshot(&self) -> impl Iterator<Item = TypedRecord> {
        let members = either!(self, it => it.roster.deadlines.keys()).cloned().map(Part::Member);
        let queues =
            self.as_share().into_iter().flat_map(|it| it.queues.keys()).copied().map(Part::Queue);
        [Part::Epoch, Part::Topology]
            .into_iter()
            .chain(members)
            .chain(queues)
            .filter_map(|part| self.record(&part))
    }

    pub(crate) fn described(&self) -> Described {
        Described {
            state: self.state(),
            protocol_type: self.kind().name().to_owned(),
            protocol: if self.kind() == GroupType::Share { "simple" } else { "sticky" }.to_owned(),
            generation: either!(self, it => it.roster.epoch),
            leader: None,
            members: either!(self, it => it.roster.described(|member| it.reads(member))),
        }
    }
}
