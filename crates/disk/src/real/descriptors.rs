//! Waits for a free file descriptor. Connections take them too, and a lack of them harms no data.

use std::{
    io,
    time::{Duration, Instant},
};

use rustix::io::Errno;

/// After this time the lack is an error like any other.
const WAIT_MAX: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(20);
/// A shorter wait is not logged.
const LOGGED_AFTER: Duration = Duration::from_secs(1);

/// Repeats `open` while the process or the system has too many open files.
pub(super) fn when_free<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let is_lack =
        |why: &io::Error| matches!(Errno::from_io_error(why), Some(Errno::MFILE | Errno::NFILE));
    let began = Instant::now();
    let mut is_logged = false;
    loop {
        match open() {
            Err(why) if is_lack(&why) && began.elapsed() < WAIT_MAX => {
                if began.elapsed() >= LOGGED_AFTER && !std::mem::replace(&mut is_logged, true) {
                    tracing::warn!(
                        %why, at_most = ?WAIT_MAX,
                        "waiting for a free file descriptor; raise the limit of open files (ulimit -n)"
                    );
                }
                std::thread::sleep(PAUSE);
            }
            opened => return opened,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lack_of_descriptors_is_waited_out() {
        for (errno, is_ok) in [(Errno::MFILE, true), (Errno::NFILE, true), (Errno::IO, false)] {
            let mut results = [Err(errno.into()), Ok(())].into_iter();
            assert_eq!(when_free(|| results.next().unwrap()).is_ok(), is_ok, "{errno}");
        }
    }
}
