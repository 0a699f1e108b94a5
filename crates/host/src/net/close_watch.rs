//! Notices the end of a connection before the task that reads it does.

use std::{
    io,
    os::fd::{AsFd as _, OwnedFd},
    sync::Arc,
};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::stream::TcpStream;
use crate::machine::{Connection, Either};

/// A second handle of a connection. The socket stays open until this is dropped too.
#[derive(Debug)]
pub struct CloseWatch(Either<OwnedFd, Arc<dyn Connection>>);

impl TcpStream {
    /// # Errors
    /// The process has no free file descriptor.
    pub fn watch_close(&self) -> io::Result<CloseWatch> {
        Ok(CloseWatch(match &self.0 {
            Either::Real(stream) => Either::Real(stream.as_fd().try_clone_to_owned()?),
            Either::Simulated(connection) => Either::Simulated(Arc::clone(connection)),
        }))
    }
}

impl CloseWatch {
    /// For each connection, whether the other end has closed or reset it, even if bytes wait to be
    /// read. This takes one system call, and does not wait.
    pub fn are_closed(watches: &[&Self]) -> Vec<bool> {
        let mut sockets = Vec::new();
        for watch in watches {
            if let Either::Real(socket) = &watch.0 {
                sockets.push(PollFd::new(socket, PollFlags::RDHUP));
            }
        }
        if !sockets.is_empty() && poll(&mut sockets, Some(&Timespec::default())).is_err() {
            // The reader of each connection still notices its end.
            sockets.clear();
        }
        let ended = PollFlags::RDHUP | PollFlags::HUP | PollFlags::ERR;
        let mut events = sockets.iter().map(PollFd::revents);
        let is_closed = |watch: &&Self| match &watch.0 {
            Either::Real(_) => events.next().is_some_and(|events| events.intersects(ended)),
            Either::Simulated(connection) => connection.is_closed(),
        };
        watches.iter().map(is_closed).collect()
    }
}
