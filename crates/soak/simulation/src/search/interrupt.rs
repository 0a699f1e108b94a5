//! Notes Ctrl-C and SIGTERM, so that a search can end its runs and print its summary.

use std::{
    error::Error,
    fmt,
    os::unix::process::ExitStatusExt as _,
    process::ExitStatus,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

use anyhow::{Context as _, Result};
use signal_hook::consts::{SIGINT, SIGTERM};

const SIGNALS: [i32; 2] = [SIGINT, SIGTERM];

static HAS_COME: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// A run was ended by the interruption, so it has neither passed nor failed.
#[derive(Debug)]
pub(super) struct Interrupted;

/// After this call, the signals do not end this process.
pub(crate) fn catch() -> Result<()> {
    for signal in SIGNALS {
        signal_hook::flag::register(signal, Arc::clone(&HAS_COME))
            .context("cannot install a signal handler")?;
    }
    Ok(())
}

pub(super) fn has_come() -> bool {
    HAS_COME.load(Ordering::Relaxed)
}

/// Whether one of the signals has ended a child.
pub(super) fn has_killed(status: ExitStatus) -> bool {
    status.signal().is_some_and(|signal| SIGNALS.contains(&signal))
}

impl fmt::Display for Interrupted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a signal has interrupted the search")
    }
}

impl Error for Interrupted {}
