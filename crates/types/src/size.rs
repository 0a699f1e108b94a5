//! Formats sizes for messages and tables.

use std::fmt;

/// A number of bytes. Prints in the unit that fits: `1.4 MiB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size(pub u64);

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
        let mut whole = self.0;
        let mut rest = 0;
        let mut unit = 0;
        while whole >= 1024 && unit + 1 < UNITS.len() {
            rest = whole % 1024;
            whole /= 1024;
            unit += 1;
        }
        f.pad(&if unit == 0 || whole >= 100 {
            format!("{whole} {}", UNITS[unit])
        } else {
            format!("{whole}.{} {}", rest * 10 / 1024, UNITS[unit])
        })
    }
}
