//! Reads a run log line by line, even if its writer was killed.

use std::io::{self, BufRead, Read as _};

use serde::Serialize;
use walrus_playbook::run::RunEntry;

/// Limit of a line. The longest lines contain a playbook, and are much shorter.
const LONGEST_LINE: u64 = 16 << 20;

/// Counts of the lines of a run log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Lines {
    /// Lines that were read.
    pub read: u64,
    /// Invalid lines, without an incomplete last line of a killed writer.
    pub unreadable: u64,
    /// Whether the log has its last entry, which says how the run ended.
    pub complete: bool,
}

/// Passes every entry of a log to `take`.
pub(crate) fn read(
    mut from: impl BufRead,
    mut take: impl FnMut(RunEntry),
) -> Result<Lines, io::Error> {
    let mut lines = Lines::default();
    let mut line = Vec::new();
    loop {
        line.clear();
        if from.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line)? == 0 {
            return Ok(lines);
        }
        let is_whole = line.ends_with(b"\n");
        if line.trim_ascii().is_empty() {
            continue;
        }
        match serde_json::from_slice(&line) {
            Ok(entry) => {
                lines.read += 1;
                lines.complete = matches!(entry, RunEntry::Over { .. });
                take(entry);
            }
            Err(_) if is_whole => lines.unreadable += 1,
            // The incomplete last line, or the first part of a line that is too long.
            Err(_) => {
                let is_end = from.fill_buf()?.is_empty();
                lines.unreadable += u64::from(!is_end);
                from.skip_until(b'\n')?;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_log_is_read_as_far_as_possible() {
        let note = r#"{"note":{"t":1,"text":"a"}}"#;
        let over = r#"{"over":{"t":2,"how":"finished"}}"#;
        let cases = [
            ("whole", format!("{note}\n{over}\n"), (2, 0, true)),
            ("without the last newline", format!("{note}\n{over}"), (2, 0, true)),
            ("cut off between lines", format!("{note}\n"), (1, 0, false)),
            ("cut off within a line", format!("{note}\n{}", &over[..9]), (1, 0, false)),
            ("bytes of something else", format!("{note}\n\0\0\0\n\n{over}\n"), (2, 1, true)),
            ("an entry of a later version", format!("{{\"later\":{{}}}}\n{over}\n"), (1, 1, true)),
            ("empty", String::new(), (0, 0, false)),
        ];
        for (what, log, (read, unreadable, complete)) in cases {
            let mut taken = 0;
            let lines = super::read(log.as_bytes(), |_| taken += 1).unwrap();
            assert_eq!(lines, Lines { read, unreadable, complete }, "{what}");
            assert_eq!(taken, read, "{what}");
        }
    }
}
