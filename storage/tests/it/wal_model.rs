//! A model of a WAL's promises, which checks each replay.
//!
//! `wal_simulation.rs` reports all calls and results to it.

use std::{
    fmt,
    sync::{Arc, Mutex},
};

use walrus_storage::wal::{Done, EntryHead, Lsn, Replayed, ReplayedBody, WalOpened};
use walrus_types::chance::Chance;

pub(crate) fn head_of(name: u64) -> EntryHead {
    EntryHead::new(&name.to_le_bytes())
}

/// The bytes of an entry, different for each name.
pub(crate) fn body_of(name: u64, bytes: usize) -> Vec<u8> {
    let mut random = Chance::seeded(name);
    let mut body = Vec::with_capacity(bytes + 8);
    while body.len() < bytes {
        body.extend(random.draw().to_le_bytes());
    }
    body.truncate(bytes);
    body
}

/// The differences that a replay may have.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Allowed {
    /// A byte was flipped: entries may be lost if the damage is reported.
    pub(crate) damage: bool,
    /// Opening may fail.
    pub(crate) refusal: bool,
    /// The log was closed cleanly: released groups must not be replayed.
    pub(crate) clean: bool,
}

impl Allowed {
    pub(crate) const NONE: Self = Self { damage: false, refusal: false, clean: false };
    pub(crate) const CLEAN: Self = Self { damage: false, refusal: false, clean: true };
}

/// A replayed entry.
pub(crate) struct Seen {
    name: u64,
    lsn: Lsn,
    /// `None` when it was damaged.
    body: Option<Vec<u8>>,
}

impl fmt::Debug for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let body = if self.body.is_some() { "" } else { ", damaged" };
        write!(f, "entry {} in group {}{body}", self.name, self.lsn)
    }
}

impl From<Replayed<'_>> for Seen {
    fn from(entry: Replayed<'_>) -> Self {
        let name = u64::from_le_bytes(entry.head.try_into().unwrap());
        let body = match entry.body {
            ReplayedBody::Intact(body) => Some(body.to_vec()),
            ReplayedBody::Damaged { .. } => None,
        };
        Self { name, lsn: entry.lsn, body }
    }
}

/// The result of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// `done` was not called, or with an error.
    Open,
    /// `done` was called with success.
    Durable(Lsn),
}

#[derive(Debug)]
struct Asked {
    name: u64,
    bytes: u64,
    fate: Fate,
}

/// The calls of `done`, in order.
type Told = Arc<Mutex<Vec<(u64, Option<Lsn>)>>>;

/// The state of the log as its user knows it.
#[derive(Default)]
pub(crate) struct Model {
    /// Entries that were appended and may still be replayed, in order.
    log: Vec<Asked>,
    /// The entry that is being appended.
    asking: Option<Asked>,
    released: Lsn,
    /// The group up to which entries were released since the log was opened. A crash may undo this.
    released_now: Lsn,
    /// The first group of this run.
    next: Lsn,
    told: Told,
    told_failed: bool,
}

impl Model {
    pub(crate) fn appending(&mut self, name: u64, bytes: u64) -> Done {
        self.asking = Some(Asked { name, bytes, fate: Fate::Open });
        let told = Arc::clone(&self.told);
        Box::new(move |result| told.lock().unwrap().push((name, result.ok())))
    }

    pub(crate) fn appended(&mut self) {
        let asked = self.asking.take().expect("an append was begun");
        assert!(!self.told_failed, "{} was taken after a failure", asked.name);
        self.log.push(asked);
    }

    pub(crate) fn refused(&mut self) {
        self.asking = None;
    }

    /// A random durable group, or the one after it.
    pub(crate) fn any_done(&self, random: &mut Chance) -> Option<Lsn> {
        let done: Vec<_> = self
            .log
            .iter()
            .filter_map(|asked| match asked.fate {
                Fate::Durable(lsn) => Some(lsn),
                Fate::Open => None,
            })
            .collect();
        // Half of the time the newest, because a small ring would fill up otherwise.
        let newest = done.len() as u64;
        let place = if random.one_in(2) { newest } else { random.below(newest + 1) };
        let lsn = done.get(usize::try_from(place).unwrap().checked_sub(1)?)?;
        Some(if random.one_in(2) { lsn.next() } else { *lsn })
    }

    pub(crate) fn released(&mut self, below: Lsn) {
        self.released = self.released.max(below);
        self.released_now = self.released_now.max(below);
    }

    /// Checks the calls of `done` since the last check: once for each entry, in the order of
    /// appends, with increasing groups, and no success after a failure.
    pub(crate) fn check_order(&mut self) {
        for (name, lsn) in self.told.lock().unwrap().drain(..) {
            let first =
                self.log.iter().position(|asked| asked.fate == Fate::Open && !self.told_failed);
            let Some(lsn) = lsn else {
                self.told_failed = true;
                continue;
            };
            assert!(!self.told_failed, "{name} was called durable after a failure");
            let place = first.expect("only what was taken is called durable");
            assert_eq!(self.log[place].name, name, "called durable out of order");
            assert!(lsn >= self.next, "{name} went into group {lsn}, of an earlier run");
            if let Some(before) = place.checked_sub(1) {
                let Fate::Durable(before) = self.log[before].fate else { panic!("a gap") };
                assert!(before <= lsn, "{name} went into group {lsn}, behind {before}");
            }
            self.log[place].fate = Fate::Durable(lsn);
        }
    }

    /// Checks a replay against the promises, and removes entries that were not replayed.
    pub(crate) fn check_replay(&mut self, replayed: &[Seen], opened: &WalOpened, allowed: Allowed) {
        self.check_order();
        assert!(allowed.damage || opened.damage.is_empty(), "no byte rotted: {:?}", opened.damage);
        let mut kept = Vec::new();
        let mut log = std::mem::take(&mut self.log).into_iter();
        for (came_back, seen) in replayed.iter().enumerate() {
            let asked = loop {
                let asked = log.next();
                let asked = asked.unwrap_or_else(|| panic!("{seen:?} was never appended there"));
                if asked.name == seen.name {
                    break asked;
                }
                assert!(asked.name < seen.name, "{seen:?} stands in front of {asked:?}");
                self.check_missing(&asked, opened, came_back == 0, allowed);
                if matches!(asked.fate, Fate::Durable(lsn) if lsn < self.released) {
                    // A released entry may be replayed after a crash.
                    kept.push(asked);
                }
            };
            kept.push(Self::check_entry(asked, seen, allowed));
            let again = allowed.clean && seen.lsn < self.released_now;
            assert!(!again, "{seen:?} was released");
        }
        for asked in log {
            // Entries after the last replayed one were in flight or released.
            let lost = matches!(asked.fate, Fate::Durable(lsn) if lsn >= self.released);
            let named = matches!(asked.fate, Fate::Durable(lsn) if is_damaged(opened, lsn));
            assert!(!lost || (allowed.damage && named), "{asked:?} was durable and is lost");
            if !lost && asked.fate != Fate::Open {
                kept.push(asked);
            }
        }
        if !allowed.damage {
            self.check_nothing_in_between(&kept);
        }
        self.log = kept;
        self.next = opened.next;
        self.released_now = Lsn::ZERO;
        self.told = Told::default();
        self.told_failed = false;
        if let Some(last) = self.log.last() {
            assert!(matches!(last.fate, Fate::Durable(lsn) if lsn < self.next), "{last:?}");
        }
        assert!(self.released <= self.next, "group {} is numbered again", self.next);
    }

    /// Checks an entry that was not replayed although a later one was.
    fn check_missing(&self, asked: &Asked, opened: &WalOpened, at_start: bool, allowed: Allowed) {
        match asked.fate {
            Fate::Durable(lsn) if lsn < self.released => {
                assert!(at_start || allowed.damage, "{asked:?} is missing in the middle");
            }
            Fate::Durable(lsn) => {
                let named = allowed.damage && is_damaged(opened, lsn);
                assert!(named, "{asked:?} was durable and is missing");
            }
            Fate::Open => panic!("{asked:?} is missing, and what was appended later is there"),
        }
    }

    fn check_entry(asked: Asked, seen: &Seen, allowed: Allowed) -> Asked {
        match &seen.body {
            Some(body) => {
                let bytes = usize::try_from(asked.bytes).unwrap();
                assert!(*body == body_of(asked.name, bytes), "the body of {} is wrong", asked.name);
            }
            None => assert!(allowed.damage, "{} is damaged", asked.name),
        }
        if let Fate::Durable(lsn) = asked.fate {
            assert_eq!(lsn, seen.lsn, "{} came back in another group", asked.name);
        }
        // A replayed entry is durable: it must be replayed until it is released.
        Asked { fate: Fate::Durable(seen.lsn), ..asked }
    }

    fn check_nothing_in_between(&self, kept: &[Asked]) {
        let lsn = |asked: &Asked| match asked.fate {
            Fate::Durable(lsn) => lsn,
            Fate::Open => Lsn::ZERO,
        };
        assert!(kept.is_sorted_by_key(lsn), "groups out of order");
        assert!(
            kept.first().is_none_or(|first| lsn(first) >= Lsn(1)),
            "released {}",
            self.released
        );
    }
}

fn is_damaged(opened: &WalOpened, lsn: Lsn) -> bool {
    opened.damage.iter().any(|damage| (damage.first..=damage.last).contains(&lsn))
}
