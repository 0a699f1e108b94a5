//! The signals that a node handles. A simulated process receives only SIGTERM.

use std::{fs, future::pending, io};

use tokio::{
    signal::unix::{self, SignalKind},
    sync::watch,
};

use crate::machine::{Either, simulated};

/// The signals of one kind that arrive after this was created.
#[derive(Debug)]
pub struct Signal(Either<unix::Signal, Option<StopSignals>>);

#[derive(Debug)]
struct StopSignals {
    sent: watch::Receiver<u64>,
    handled: u64,
}

impl Signal {
    /// Installs a handler for the rest of the process.
    ///
    /// # Errors
    /// The system rejects it.
    pub fn install(kind: SignalKind) -> io::Result<Self> {
        let Some(machine) = simulated() else { return Ok(Self(Either::Real(unix::signal(kind)?))) };
        if kind != SignalKind::terminate() {
            return Ok(Self(Either::Simulated(None)));
        }
        let sent = machine.stop_signals();
        let handled = *sent.borrow();
        Ok(Self(Either::Simulated(Some(StopSignals { sent, handled }))))
    }

    /// Waits for the next signal. Cancel safe.
    pub async fn recv(&mut self) -> Option<()> {
        match &mut self.0 {
            Either::Real(signal) => signal.recv().await,
            Either::Simulated(None) => pending().await,
            Either::Simulated(Some(StopSignals { sent, handled })) => {
                if sent.wait_for(|sent| sent > handled).await.is_err() {
                    return pending().await;
                }
                *handled += 1;
                Some(())
            }
        }
    }
}

/// Where a SIGHUP comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hangup {
    /// The parent process has set it to be ignored (`nohup`).
    Ignored,
    /// The terminal of the process was closed.
    OfTerminal,
    /// There is no terminal: an operator wants the settings to be reloaded.
    OfOperator,
}

/// Reads `/proc/self`.
pub fn hangup() -> Hangup {
    if simulated().is_some() {
        return Hangup::Ignored;
    }
    let read = |file| fs::read_to_string(file).unwrap_or_default();
    judge_hangup(&read("/proc/self/status"), &read("/proc/self/stat"))
}

fn judge_hangup(status: &str, stat: &str) -> Hangup {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    // SIGHUP is signal 1. The terminal is the fifth field after the name.
    if ignored & 1 == 1 {
        return Hangup::Ignored;
    }
    let terminal = stat.rsplit_once(") ").and_then(|(_, rest)| rest.split(' ').nth(4));
    if terminal.is_some_and(|number| number != "0") {
        Hangup::OfTerminal
    } else {
        Hangup::OfOperator
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hangup_is_the_terminal_s_where_there_is_one_and_nohup_keeps_it_away() {
        let status = |mask: &str| format!("Name:\tx\nSigBlk:\t0\nSigIgn:\t{mask}\nSigCgt:\t1\n");
        let with_terminal = "12 (a) b) S 1 12 12 34816 12 4194304";
        let without = "12 (walrusd) S 1 12 12 0 -1 4194304";
        for (ignored, stat, expected) in [
            ("0000000000001000", with_terminal, Hangup::OfTerminal),
            ("0000000000001000", without, Hangup::OfOperator),
            ("0000000000001001", with_terminal, Hangup::Ignored),
            ("0000000000000001", without, Hangup::Ignored),
            ("", "", Hangup::OfOperator),
        ] {
            assert_eq!(judge_hangup(&status(ignored), stat), expected, "{ignored} {stat}");
        }
    }
}
