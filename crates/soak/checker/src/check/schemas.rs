//! Checks that an acknowledged schema id means its schema from then on.
//!
//! A restore or a recovery may lose ids, and its plan does not name them. Such an id may be unknown
//! afterwards, but it never means another schema.

use std::collections::BTreeMap;

use super::{
    clients::{Clients, PartitionKey},
    cuts::Cuts,
    error::EntryError,
    tally::Tally,
};
use crate::{
    entry::OfSchema,
    verdict::{Kind, Seen},
};

const EVENTS_MAX: usize = 10_000_000;

/// What a client has learnt about an id from one response.
#[derive(Debug, Clone, Copy)]
pub(super) struct SchemaEvent {
    pub(super) t: u64,
    pub(super) place: PartitionKey,
    pub(super) what: OfSchema,
}

/// The first acknowledgement of an id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Registration {
    t: u64,
    fingerprint: u64,
}

#[derive(Debug, Default)]
pub(super) struct Schemas {
    /// By id alone, because all topics share one registry.
    all: BTreeMap<i32, Vec<SchemaEvent>>,
    events: usize,
}

impl Schemas {
    pub(super) fn add(&mut self, id: i32, event: SchemaEvent) -> Result<(), EntryError> {
        if self.events == EVENTS_MAX {
            return Err(EntryError::TooMany { kind: "events of schema ids", max: EVENTS_MAX });
        }
        self.events += 1;
        self.all.entry(id).or_default().push(event);
        Ok(())
    }

    pub(super) fn judge(&self, clients: &Clients, cuts: &Cuts, seen: &mut Seen, tally: &mut Tally) {
        for (id, events) in &self.all {
            // Nothing was promised about an id that was never acknowledged.
            let Some(first) = events.iter().filter_map(registration).min() else { continue };
            for event in events {
                seen.schemas_resolved += u64::from(matches!(event.what, OfSchema::Resolved(_)));
                if let Some((kind, what)) = contradiction(event, first, cuts) {
                    tally.add(clients, kind, event.place, 1, || {
                        (Some(event.t), None, format!("schema id {id} was acknowledged, {what}"))
                    });
                }
            }
        }
    }
}

fn registration(event: &SchemaEvent) -> Option<Registration> {
    let OfSchema::Registered(fingerprint) = event.what else { return None };
    Some(Registration { t: event.t, fingerprint })
}

/// How an event contradicts the `first` acknowledgement of its id.
fn contradiction(
    event: &SchemaEvent,
    first: Registration,
    cuts: &Cuts,
) -> Option<(Kind, &'static str)> {
    match event.what {
        OfSchema::Registered(fingerprint) | OfSchema::Resolved(fingerprint)
            if fingerprint == first.fingerprint =>
        {
            None
        }
        OfSchema::Registered(_) => Some((Kind::WrongSchema, "and again for another schema")),
        OfSchema::Resolved(_) => Some((Kind::WrongSchema, "and a node returned another schema")),
        OfSchema::Unknown | OfSchema::Rejected if may_be_lost(event, first, cuts) => None,
        OfSchema::Unknown => Some((Kind::UnknownSchema, "and a node did not know it")),
        OfSchema::Rejected => {
            Some((Kind::ValidRejected, "and a record that fits its schema was rejected"))
        }
    }
}

/// Whether the cluster was restored or recovered between the acknowledgement and the event.
fn may_be_lost(event: &SchemaEvent, first: Registration, cuts: &Cuts) -> bool {
    let mut restores = cuts.of(event.place).iter().filter(|cut| cut.restore.is_some());
    restores.any(|cut| first.t <= cut.t && cut.began() <= event.t)
}
