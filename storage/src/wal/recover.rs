//! Recovers a WAL after a restart: replays its entries, and finds its end and damaged groups.
//!
//! A crash can tear any of the groups in flight, so the log ends before the first group that is not
//! intact, even if a later one is. But a durable group that was damaged later looks the same. So
//! each group records the last one that was durable when it was written:
//!
//! ```text
//!  | 7 intact | 8 bad | 9 intact, 6 is durable |     8 was in flight: the log ends after 7
//!  | 7 intact | 8 bad | 9 intact, 8 is durable |     8 is damaged: reported, the log goes on
//! ```
//!
//! Old groups in the files must not count as part of the log. The turn excludes groups from an
//! earlier pass over the file. The run excludes groups after a cut: a log that ended after 7 writes
//! a new 8 in front of the old 9. The ring's id excludes other logs. Old groups at positions that
//! recovery reads first are overwritten with zeros before the log continues.
//!
//! The result for `core.rs` is a [`Start`].

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    path::{Path, PathBuf},
};

use bytes::Bytes;

use super::{
    Cut, Damage, Lsn, Replayed, ReplayedBody, WalOpenError,
    core::Start,
    find::{Ring, failed},
    format::{self, Header},
    reader::{Next, Reader},
    ring::GROUPS_START,
    salvage::{self, Lost},
};
use crate::planted;

/// The number of files after the log's end that groups in flight may have reached.
pub(crate) const REACH_TURNS: u64 = 4;

/// The callback for every entry.
pub(crate) type Replay<'a> = dyn FnMut(Replayed<'_>) -> io::Result<()> + 'a;

/// The result of recovery.
#[derive(Debug)]
pub(crate) struct Recovered {
    pub(crate) start: Start,
    /// Intact groups that no later group records as durable. After a failed flush they may be only
    /// in the page cache, so they are written again.
    pub(crate) unconfirmed: Vec<Unconfirmed>,
    /// Pages, by file and position, where old groups after the log's end may begin: at its end, and
    /// at the start of later files. They must be overwritten with zeros, because the log will use
    /// their numbers again and a later recovery would confuse them. This includes pages that read
    /// as zeros: after a failed flush that may be true only in the page cache.
    pub(crate) leftovers: Vec<(PathBuf, u64)>,
    pub(crate) groups: u64,
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
    pub(crate) from: Lsn,
    pub(crate) cut: Option<Cut>,
    pub(crate) damage: Vec<Damage>,
}

/// A group to be written again at its position.
#[derive(Debug)]
pub(crate) struct Unconfirmed {
    pub(crate) lsn: Lsn,
    pub(crate) file: PathBuf,
    pub(crate) at: u64,
    pub(crate) bytes: Bytes,
}

/// Information from the headers near the log's end, collected before the replay.
#[derive(Debug, Default)]
struct Survey {
    /// The first group of each turn, if the file still begins with it.
    firsts: BTreeMap<u64, Lsn>,
    /// The greatest turn in `firsts`.
    newest: u64,
    run_max: u32,
    /// The last group that was found of each run.
    runs: BTreeMap<u32, Lsn>,
    /// The last group that any header records as durable.
    durable: Lsn,
    released: Lsn,
}

impl Survey {
    /// Reads the first header of each file, then every page of the newest file and of the next one,
    /// which groups in flight may have reached. The last groups record the greatest numbers, so
    /// these pages are enough.
    fn take(ring: &Ring) -> Result<Self, WalOpenError> {
        let mut survey = Self::default();
        for (index, file) in (0u32..).zip(&ring.files) {
            let reader = Reader::new(file.clone(), ring.shape);
            let path = &ring.paths[index as usize];
            let header = reader.first_header().map_err(failed("reading", path))?;
            if let Some(header) = header.filter(|found| ring.shape.file_of(found.turn) == index) {
                survey.firsts.insert(header.turn, header.lsn);
                survey.see(&header);
            }
        }
        survey.newest = survey.firsts.last_key_value().map_or(0, |(turn, _)| *turn);
        for turn in survey.newest..=survey.newest + 1 {
            let index = ring.shape.file_of(turn);
            let mut reader = Reader::new(ring.files[index as usize].clone(), ring.shape);
            let mut see = |_, header: Header| {
                if header.turn == turn {
                    survey.see(&header);
                }
                Next::Go
            };
            reader
                .headers_from(GROUPS_START, &mut see)
                .map_err(failed("reading", ring.path(turn)))?;
        }
        Ok(survey)
    }

    fn see(&mut self, header: &Header) {
        self.run_max = self.run_max.max(header.run);
        self.durable = self.durable.max(header.durable);
        self.released = self.released.max(header.released);
        let last = self.runs.entry(header.run).or_default();
        *last = header.lsn.max(*last);
    }

    /// Where the replay begins: the last turn whose first group is not after `needed`.
    ///
    /// If the file of this turn does not begin with a group, the turn is a guess and the third
    /// value is true: the first group from `needed` on has to be searched.
    fn start(&self, needed: Lsn) -> (u64, Lsn, bool) {
        let before = self.firsts.iter().rfind(|(_, first)| **first <= needed);
        match (before, self.firsts.first_key_value()) {
            (Some((turn, first)), _) => (*turn, *first, false),
            (None, Some((turn, _))) => (turn.saturating_sub(1), needed, true),
            (None, None) => (0, needed, true),
        }
    }

    /// Whether `run` or a later one has written a group from `lsn` on.
    fn was_begun(&self, lsn: Lsn, run: u32) -> bool {
        self.runs.range(run..).any(|(_, last)| *last >= lsn)
    }
}

/// The turns before `start` that are still in the ring, with the first group of each as far as it
/// is known. `expected` is the first group after them.
///
/// They are released according to the survey. But this may be recorded only in a group that is now
/// cut. So their files must not be overwritten before a new group records it again.
fn turns_before(survey: &Survey, files: u32, start: u64, expected: Lsn) -> VecDeque<(u64, Lsn)> {
    let oldest = (start + 1).saturating_sub(u64::from(files));
    let first_of = |turn| survey.firsts.range(turn..start).next().map(|(_, first)| *first);
    (oldest..start).map(|turn| (turn, first_of(turn).unwrap_or(expected))).collect()
}

/// Reads the log from group to group.
struct Walk<'a> {
    ring: &'a Ring,
    dir: &'a Path,
    survey: Survey,
    /// The first group to be replayed.
    needed: Lsn,
    reader: Reader,
    turn: u64,
    at: u64,
    expected: Lsn,
    /// The position of the first group is not known yet.
    seeking: bool,
    run: u32,
    last_full: Lsn,
    /// The last durable group according to the log's own groups. The survey may have seen more in
    /// groups that are now cut: the log must record that again.
    marked: Lsn,
    released: Lsn,
    turns: VecDeque<(u64, Lsn)>,
    /// The turn where the replay began.
    first_turn: u64,
    found: Found,
}

/// The results so far.
#[derive(Default)]
struct Found {
    unconfirmed: Vec<Unconfirmed>,
    groups: u64,
    entries: u64,
    bytes: u64,
    cut: Option<Cut>,
    damage: Vec<Damage>,
}

/// Recovers the log, and calls `replay` with every entry that is not released, in order.
pub(crate) fn recover(
    ring: &Ring,
    dir: &Path,
    replay: &mut Replay<'_>,
) -> Result<Recovered, WalOpenError> {
    let survey = Survey::take(ring)?;
    let needed = survey.released.max(Lsn(1));
    let (turn, expected, seeking) = survey.start(needed);
    let mut walk = Walk {
        ring,
        dir,
        needed,
        reader: Reader::new(None, ring.shape),
        turn,
        at: GROUPS_START,
        expected,
        seeking,
        run: 0,
        last_full: Lsn::ZERO,
        marked: Lsn::ZERO,
        released: Lsn::ZERO,
        turns: turns_before(&survey, ring.shape.files, turn, expected),
        first_turn: turn,
        found: Found::default(),
        survey,
    };
    walk.enter(turn, GROUPS_START);
    while walk.step(replay)? {}
    walk.report_lost_end()?;
    Ok(walk.end())
}

impl Walk<'_> {
    /// Processes one group; returns false at the log's end.
    fn step(&mut self, replay: &mut Replay<'_>) -> Result<bool, WalOpenError> {
        let here = self.read(Reader::header)?;
        if let Some(header) = here.filter(|header| self.continues(header, self.turn)) {
            return self.group(header, replay);
        }
        if self.next_file_continues()? {
            self.enter(self.turn + 1, GROUPS_START);
            return Ok(true);
        }
        self.gap(replay)
    }

    /// Whether this is the header of the next group.
    fn continues(&self, header: &Header, turn: u64) -> bool {
        header.turn == turn && header.lsn == self.expected && header.run >= self.run
    }

    fn next_file_continues(&self) -> Result<bool, WalOpenError> {
        let turn = self.turn + 1;
        let reader = self.open(turn);
        let header = reader.first_header().map_err(self.reading(turn))?;
        Ok(header.is_some_and(|header| self.continues(&header, turn)))
    }

    /// Processes the next group, whose header is intact.
    fn group(&mut self, header: Header, replay: &mut Replay<'_>) -> Result<bool, WalOpenError> {
        let bytes = u64::from(header.bytes);
        if header.lsn >= self.needed {
            let at = self.at;
            let group = self.read(|reader, at| reader.bytes(at..at + bytes))?;
            if format::is_whole(&group, &header) {
                self.replay(&header, &group, replay)?;
            } else if header.lsn <= self.survey.durable {
                let lost = Lost { region: &group, first: header.lsn, header: Some(header) };
                self.damaged(&lost, header.lsn, self.turn, at, replay)?;
            } else if planted::is("cut-at-later-group") {
                self.found.groups += 1;
            } else {
                self.cut();
                return Ok(false);
            }
        }
        if header.entries > 0 {
            self.last_full = header.lsn;
        }
        self.seeking = false;
        self.marked = self.marked.max(header.durable);
        self.released = self.released.max(header.released);
        self.run = header.run;
        self.expected = header.lsn.next();
        self.at += bytes;
        Ok(true)
    }

    fn replay(
        &mut self,
        header: &Header,
        group: &Bytes,
        replay: &mut Replay<'_>,
    ) -> Result<(), WalOpenError> {
        for (head, user) in format::heads(group, header) {
            let start = head.body_at as usize;
            let body = group.slice(start..start + head.body_bytes as usize);
            let body = ReplayedBody::Intact(&body);
            let entry = Replayed { lsn: header.lsn, kind: head.kind, head: user, body };
            replay(entry).map_err(self.refused(header.lsn))?;
        }
        self.found.groups += 1;
        self.found.entries += u64::from(header.entries);
        self.found.bytes += u64::from(header.bytes);
        if header.lsn > self.survey.durable {
            self.found.unconfirmed.push(Unconfirmed {
                lsn: header.lsn,
                file: self.ring.path(self.turn).to_path_buf(),
                at: self.at,
                bytes: group.clone(),
            });
        }
        Ok(())
    }

    /// Decides whether a missing next group is the log's end or damage.
    fn gap(&mut self, replay: &mut Replay<'_>) -> Result<bool, WalOpenError> {
        let is_durable = self.expected <= self.survey.durable;
        let found = if is_durable || self.seeking { self.find_later()? } else { None };
        let follows = found.is_some_and(|(_, _, header)| header.lsn == self.expected);
        if !is_durable && !follows {
            if self.survey.was_begun(self.expected, self.run) {
                self.cut();
            }
            return Ok(false);
        }
        let last = found.map_or(self.survey.durable, |(_, _, header)| Lsn(header.lsn.0 - 1));
        if last >= self.needed {
            self.report_gap(last, found.map(|(turn, at, _)| (turn, at)), replay)?;
        }
        self.seeking = false;
        self.last_full = last;
        self.expected = last.next();
        let Some((turn, at, _)) = found else { return Ok(false) };
        self.enter(turn, at);
        Ok(true)
    }

    /// Reports the groups from the expected one to `last` as damaged. `found` is the next intact
    /// group.
    ///
    /// They were here, or at the start of the next file if the log had moved there.
    fn report_gap(
        &mut self,
        last: Lsn,
        found: Option<(u64, u64)>,
        replay: &mut Replay<'_>,
    ) -> Result<(), WalOpenError> {
        let file_end = self.ring.shape.file_bytes;
        let mut places = match found {
            Some((turn, at)) if turn == self.turn => vec![(turn, self.at..at)],
            Some((turn, at)) => vec![(self.turn, self.at..file_end), (turn, GROUPS_START..at)],
            None => vec![(self.turn, self.at..file_end)],
        };
        places.retain(|(_, range)| !range.is_empty());
        let mut regions = Vec::new();
        for (turn, range) in places {
            let region = self.open(turn).bytes(range.clone()).map_err(self.reading(turn))?;
            let lost = Lost { region: &region, first: self.expected, header: None };
            let is_there = salvage::is_there(&lost, self.ring.shape.ring_id, self.run);
            regions.push((is_there, turn, range, region));
        }
        let Some((_, turn, range, region)) =
            regions.into_iter().max_by_key(|(is_there, turn, ..)| (*is_there, *turn))
        else {
            return Ok(());
        };
        let lost = Lost { region: &region, first: self.expected, header: None };
        self.damaged(&lost, last, turn, range.start, replay)?;
        let bytes = found.filter(|found| found.0 == turn).map(|(_, at)| at - range.start);
        if let Some(damage) = self.found.damage.last_mut() {
            damage.bytes = bytes;
        }
        Ok(())
    }

    /// Searches the next intact header of a later group, in this file and the following ones.
    fn find_later(&mut self) -> Result<Option<(u64, u64, Header)>, WalOpenError> {
        let files = u64::from(self.ring.shape.files);
        let last = self.survey.newest + 1;
        let later = (self.turn + 1).max((last + 1).saturating_sub(files));
        for turn in std::iter::once(self.turn).chain(later..=last) {
            let start = if turn == self.turn { self.at } else { GROUPS_START };
            let expected = self.expected;
            let run = self.run;
            let mut found = None;
            let mut see = |at, header: Header| {
                if header.turn != turn || header.lsn < expected || header.run < run {
                    return Next::Go;
                }
                found = Some((turn, at, header));
                Next::Stop
            };
            let mut reader = self.open(turn);
            reader.headers_from(start, &mut see).map_err(self.reading(turn))?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Reports damaged groups and replays their intact entries.
    fn damaged(
        &mut self,
        lost: &Lost<'_>,
        last: Lsn,
        turn: u64,
        at: u64,
        replay: &mut Replay<'_>,
    ) -> Result<(), WalOpenError> {
        walrus_types::rare::Branch::WalGroupDamaged.reached();
        let mut damage = Damage {
            first: lost.first,
            last,
            file: self.ring.path(turn).to_path_buf(),
            at,
            bytes: lost.header.map(|header| u64::from(header.bytes)),
            entries_intact: 0,
            entries_named: 0,
            entries_lost: None,
        };
        for entry in salvage::entries(lost, self.ring.shape.ring_id, self.run) {
            let intact = entry.body.map(|body| lost.region.slice(body));
            let body = match &intact {
                Some(body) => ReplayedBody::Intact(body),
                None => ReplayedBody::Damaged { bytes: entry.body_bytes },
            };
            match intact {
                Some(_) => damage.entries_intact += 1,
                None => damage.entries_named += 1,
            }
            let entry = Replayed { lsn: lost.first, kind: entry.kind, head: entry.head, body };
            replay(entry).map_err(self.refused(lost.first))?;
        }
        let seen = damage.entries_intact + damage.entries_named;
        damage.entries_lost = lost.header.map(|header| header.entries.saturating_sub(seen));
        self.found.entries += u64::from(seen);
        self.found.damage.push(damage);
        Ok(())
    }

    fn cut(&mut self) {
        let file = self.ring.path(self.turn).to_path_buf();
        self.found.cut = Some(Cut { lsn: self.expected, file, at: self.at });
    }

    /// Continues at `at` in the file of `turn`.
    fn enter(&mut self, turn: u64, at: u64) {
        let oldest = (turn + 1).saturating_sub(u64::from(self.ring.shape.files));
        while self.turns.front().is_some_and(|(kept, _)| *kept < oldest) {
            self.turns.pop_front();
        }
        // Turns without a readable group count as beginning with the next group.
        let next = self.turns.back().map_or(turn, |(last, _)| last + 1);
        self.turns.extend((next..=turn).map(|turn| (turn, self.expected)));
        self.reader = self.open(turn);
        self.turn = turn;
        self.at = at;
    }

    fn open(&self, turn: u64) -> Reader {
        let index = self.ring.shape.file_of(turn) as usize;
        Reader::new(self.ring.files[index].clone(), self.ring.shape)
    }

    fn read<T>(
        &mut self,
        what: impl FnOnce(&mut Reader, u64) -> io::Result<T>,
    ) -> Result<T, WalOpenError> {
        let read = what(&mut self.reader, self.at);
        read.map_err(self.reading(self.turn))
    }

    fn reading(&self, turn: u64) -> impl FnOnce(io::Error) -> WalOpenError + use<> {
        failed("reading", self.ring.path(turn))
    }

    fn refused(&self, lsn: Lsn) -> impl FnOnce(io::Error) -> WalOpenError + use<> {
        let dir: PathBuf = self.dir.to_path_buf();
        move |source| WalOpenError::Replay { dir, lsn, source }
    }

    /// The pages for [`Recovered::leftovers`], without files of older turns.
    fn leftovers(&self) -> Vec<(PathBuf, u64)> {
        let shape = &self.ring.shape;
        let mut places = Vec::new();
        if planted::is("tail-not-cut") {
            return places;
        }
        if self.at < shape.file_bytes {
            places.push((self.ring.path(self.turn).to_path_buf(), self.at));
        }
        let holds_older = |file: u32| {
            let firsts = self.survey.firsts.range(..=self.turn).map(|(turn, _)| *turn);
            // Files of earlier turns may be overwritten; `firsts` has their current turn.
            let walked = self.turns.iter().map(|(turn, _)| *turn);
            let walked = walked.filter(|turn| *turn >= self.first_turn);
            firsts.chain(walked).any(|turn| shape.file_of(turn) == file)
        };
        for turn in self.turn + 1..=self.turn + REACH_TURNS {
            let file = shape.file_of(turn);
            let is_there = self.ring.files[file as usize].is_some();
            let place = (self.ring.path(turn).to_path_buf(), GROUPS_START);
            if is_there && !holds_older(file) && !places.contains(&place) {
                places.push(place);
            }
        }
        places
    }

    /// No later group reveals the loss of the newest ones. So the places where the next group could
    /// be must exist, and be readable.
    fn report_lost_end(&mut self) -> Result<(), WalOpenError> {
        for (turn, at) in [(self.turn, self.at), (self.turn + 1, GROUPS_START)] {
            let is_unreadable = self.open(turn).is_unreadable_at(at).map_err(self.reading(turn))?;
            if is_unreadable || self.ring.has_lost_file_of(turn) {
                let file = self.ring.path(turn).to_path_buf();
                self.found.damage.push(Damage::of_lost_file(file, self.expected));
            }
        }
        Ok(())
    }

    fn end(self) -> Recovered {
        let leftovers = self.leftovers();
        let Found { unconfirmed, groups, entries, bytes, cut, damage } = self.found;
        let made = self.ring.files.iter().take_while(|file| file.is_some()).count();
        let released = self.survey.released.min(self.expected);
        let start = Start {
            shape: self.ring.shape,
            run: self.survey.run_max + u32::from(!planted::is("tail-not-cut")),
            next: self.expected,
            turn: self.turn,
            at: self.at,
            marked: self.marked,
            last_full: self.last_full,
            released,
            // Damaged groups must not raise this above the greatest recorded value, where the
            // replay began.
            released_durable: self.released.min(released),
            turns: self.turns,
            files_ready: u32::try_from(made).expect("a ring has at most 1000 files"),
            // A part that is not filled with zeros is allocated, and only slower.
            first_ready: self.ring.shape.file_bytes,
        };
        Recovered {
            start,
            unconfirmed,
            leftovers,
            groups,
            entries,
            bytes,
            from: self.needed,
            cut,
            damage,
        }
    }
}
