//! Reads a file that may contain a password or a token.

use std::{fs::File, io::Read as _, path::Path};

use walrus_login::Secret;

/// A longer file is rejected.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The text of the file, without a byte order mark. Blocks on the disk.
///
/// # Errors
/// It cannot be read, is too large, or is in UTF-16.
pub fn read(path: &Path) -> Result<Secret, String> {
    let failed = |why: &dyn std::fmt::Display| format!("cannot read {}: {why}", path.display());
    let mut bytes = Vec::new();
    let mut file = File::open(path).map_err(|why| failed(&why))?.take(FILE_BYTES_MAX + 1);
    file.read_to_end(&mut bytes).map_err(|why| failed(&why))?;
    if file.limit() == 0 {
        return Err(failed(&"it is larger than 1 MiB"));
    }
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err(failed(&"it is in UTF-16; save it as UTF-8"));
    }
    let text = match str::from_utf8(&bytes) {
        Ok(text) => text.trim_start_matches('\u{feff}').to_owned(),
        // Java reads properties as ISO 8859-1, in which each byte is the number of its character.
        Err(_not_utf8) => bytes.iter().copied().map(char::from).collect(),
    };
    Ok(Secret::new(text))
}
