//! How the log reports that an entry is durable.

use super::{Done, Lsn, WalFailed, kept::Place};

/// As [`Done`]. It also gets the place of the entry's body, if that is in a kept file.
pub(crate) type Placed = Box<dyn FnOnce(Result<Lsn, WalFailed>, Option<Place>) + Send>;

/// What is called for one entry.
pub(crate) enum Report {
    Done(Done),
    Placed(Placed),
}

impl Report {
    pub(crate) fn send(self, result: Result<Lsn, WalFailed>, place: Option<Place>) {
        match self {
            Self::Done(done) => done(result),
            Self::Placed(placed) => placed(result, place),
        }
    }
}
