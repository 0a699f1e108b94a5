//! Ends the console when its terminal is closed.
//!
//! Reading keys and drawing do not detect this in time, and a read that returns "nothing" in a loop
//! uses a whole core. So a thread waits for the hang-up.

use std::{thread, time::Duration};

use rustix::{
    event::{PollFd, PollFlags, poll},
    io::Errno,
};

/// Exit status after SIGHUP: 128 plus the number of the signal.
const HUNG_UP: i32 = 129;

/// Starts the thread.
///
/// # Errors
/// The thread cannot be started.
pub(super) fn guard() -> std::io::Result<()> {
    drop(thread::Builder::new().name("hangup".to_owned()).spawn(watch)?);
    Ok(())
}

fn watch() {
    let input = std::io::stdin();
    loop {
        let mut watched = [PollFd::new(&input, PollFlags::empty())];
        match poll(&mut watched, None) {
            Ok(_) => {
                let gone = PollFlags::HUP | PollFlags::ERR | PollFlags::NVAL;
                if watched[0].revents().intersects(gone) {
                    // The terminal is gone, so there is nothing to restore.
                    std::process::exit(HUNG_UP);
                }
            }
            Err(Errno::INTR) => {}
            Err(_) => return,
        }
        thread::sleep(Duration::from_millis(50));
    }
}
