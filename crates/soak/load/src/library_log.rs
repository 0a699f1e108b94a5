//! Prints the errors of librdkafka. It retries a failed connection without telling its caller, so
//! only these lines say why a client of a playbook does nothing.

use std::{
    io::{self, Write as _},
    sync::atomic::{AtomicU64, Ordering},
};

use log::{Level, LevelFilter, Log, Metadata, Record};

/// Every fault of a playbook causes such errors, and a playbook can run for days.
const LINES_MAX: u64 = 1_000;

struct LibraryLog {
    errors: AtomicU64,
}

static LOG: LibraryLog = LibraryLog { errors: AtomicU64::new(0) };

/// Sends the errors of all clients of this process to standard error.
pub fn print_errors() {
    // A second call finds the log installed already.
    if log::set_logger(&LOG).is_ok() {
        log::set_max_level(LevelFilter::Error);
    }
}

impl LibraryLog {
    fn line_for(&self, record: &Record<'_>) -> Option<String> {
        match self.errors.fetch_add(1, Ordering::Relaxed) {
            ..LINES_MAX => Some(record.args().to_string()),
            LINES_MAX => {
                Some(format!("librdkafka: errors after the first {LINES_MAX} are omitted"))
            }
            _ => None,
        }
    }
}

impl Log for LibraryLog {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() == Level::Error
    }

    fn log(&self, record: &Record<'_>) {
        if let Some(line) = self.line_for(record) {
            // A full disk must not end a client because of a line in its log.
            drop(writeln!(io::stderr(), "{line}"));
        }
    }

    fn flush(&self) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_ends_at_its_limit_and_says_so_once() {
        let log = LibraryLog { errors: AtomicU64::new(LINES_MAX - 1) };
        let error = Record::builder().args(format_args!("connection refused")).build();
        assert_eq!(log.line_for(&error).unwrap(), "connection refused");
        assert!(log.line_for(&error).unwrap().contains("omitted"));
        assert_eq!(log.line_for(&error), None);
    }
}
