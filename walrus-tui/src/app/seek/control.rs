//! Seeks of the console, at once or on another thread.

use super::{PendingSeek, Seek, SeekResult};
use crate::app::{
    App,
    past::{Pace, Past},
};

impl App {
    /// The shown record, or the target of the current seek. Steps start from here.
    pub(in crate::app) fn stands_at(&self) -> Option<u64> {
        let past = self.past.as_ref()?;
        past.pending_seek.map_or_else(|| past.player.at(), |pending_seek| Some(pending_seek.to))
    }

    /// Seeks to a record.
    pub(in crate::app) fn seek(&mut self, number: u64) {
        let details = self.details();
        let Some(past) = &mut self.past else { return };
        past.moved = true;
        if let Some(pending_seek) = &mut past.pending_seek {
            pending_seek.to = number;
            return;
        }
        let bytes = past.player.bytes_to(&self.model, &self.tape, number);
        if bytes > self.seeks.at_once_max {
            return self.leave(number, false);
        }
        past.player.seek(&mut self.model, &self.tape, number, &details);
        self.relist();
    }

    /// Restores the detail data of the current screen from the tape.
    pub(in crate::app) fn look_up(&mut self) {
        let details = self.details();
        let Some(past) = &self.past else { return };
        if past.pending_seek.is_some() {
            // This happens again after the seek.
            return self.model.forget_beside();
        }
        let bytes = past.player.bytes_to_look_up(&self.tape, &details);
        match past.player.at() {
            Some(at) if bytes > self.seeks.at_once_max => {
                self.model.forget_beside();
                self.leave(at, true);
            }
            _ => past.player.look_up(&mut self.model, &self.tape, &details),
        }
    }

    /// Starts a long seek.
    fn leave(&mut self, to: u64, looks_up: bool) {
        let details = self.details();
        let Some(past) = &mut self.past else { return };
        self.seeks.count += 1;
        let number = self.seeks.count;
        past.pending_seek = Some(PendingSeek { number, to });
        let player = past.player.leave();
        let model = self.model.clone();
        let tape = self.tape.clone();
        let seek = Seek { number, player, model, tape, to, details, looks_up };
        self.seeks.leaving = Some(Box::new(seek));
    }

    /// Shows the result of a long seek, unless it is obsolete.
    pub(in crate::app) fn seek_result(&mut self, seek_result: SeekResult) {
        let SeekResult { number, player, model, to, details } = seek_result;
        let Some(past) = &mut self.past else { return };
        let Some(pending_seek) =
            past.pending_seek.take_if(|pending_seek| pending_seek.number == number)
        else {
            return;
        };
        past.player = player;
        self.model = model;
        self.stand(to);
        if details != self.details() {
            self.look_up();
        }
        if pending_seek.to != to {
            self.seek(pending_seek.to);
            if self.pending_seek().is_none() {
                self.stand(pending_seek.to);
            }
        }
    }

    /// The long seek in progress.
    #[must_use]
    pub fn pending_seek(&self) -> Option<PendingSeek> {
        self.past.as_ref()?.pending_seek
    }

    /// Sets the shown time to that of a record, and continues playback from there.
    fn stand(&mut self, number: u64) {
        if let Some(at) = self.tape.get(number).map(|record| record.at) {
            self.now = at;
            if let Some(Past { pace: Pace::Plays { since, from }, .. }) = &mut self.past {
                *since = self.clock;
                *from = at;
            }
        }
        self.relist();
    }
}
