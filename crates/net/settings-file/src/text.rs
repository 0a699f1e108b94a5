//! Reads settings files as people save them: with byte-order marks, as UTF-16, or with no-break
//! spaces copied from a web page. All settings files are read through this module.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use thiserror::Error;
pub use walrus_types::text::trimmed as value;

/// The size limit of settings files.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a settings file is not text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotText {
    /// Bytes that are not UTF-8, in an unknown encoding.
    #[error("line {line} is not UTF-8: save the file as UTF-8")]
    NotUtf8 {
        /// Counted from 1.
        line: usize,
    },
    /// UTF-16 with half a character.
    #[error("the file is damaged UTF-16: save it as UTF-8")]
    BrokenUtf16,
    /// UTF-16 or UTF-32 without a byte-order mark, or a binary file.
    #[error(
        "the file has zero bytes: it is binary, or UTF-16 without a byte-order mark; save it as \
         UTF-8"
    )]
    Zeros,
}

/// Reads a settings file.
///
/// # Errors
/// An I/O error, [`NotText`], or a file longer than [`FILE_BYTES_MAX`].
pub fn read(path: &Path) -> io::Result<String> {
    read_from(File::open(path)?)
}

/// As [`read`], of a file that is open.
///
/// # Errors
/// As [`read`].
pub fn read_from(file: impl io::Read) -> io::Result<String> {
    Ok(verbatim(file)?.replace(is_no_break, " "))
}

/// As [`read_from`], of a Java properties file. Java reads these as Latin-1, so that applies where
/// the file is not UTF-8.
///
/// # Errors
/// As [`read`].
pub fn read_properties_from(file: impl io::Read) -> io::Result<String> {
    let bytes = limited(file)?;
    let text = match decoded(&bytes) {
        Err(NotText::NotUtf8 { .. }) => bytes.into_iter().map(char::from).collect(),
        decoded => decoded.map_err(invalid)?,
    };
    Ok(text.replace(is_no_break, " "))
}

/// Reads a text in which every character counts, such as a password.
///
/// # Errors
/// As [`read`].
pub fn verbatim(from: impl io::Read) -> io::Result<String> {
    decoded(&limited(from)?).map_err(invalid)
}

fn invalid(why: NotText) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

fn limited(from: impl io::Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > FILE_BYTES_MAX {
        let why = format!("it is longer than {FILE_BYTES_MAX} bytes, the limit of settings files");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Decodes a settings file, removes the byte-order mark and replaces no-break spaces by blanks,
/// which parsers need.
///
/// # Errors
/// [`NotText`].
pub fn text(bytes: &[u8]) -> Result<String, NotText> {
    Ok(decoded(bytes)?.replace(is_no_break, " "))
}

/// Decodes a file and removes its byte-order mark. All other characters stay.
///
/// # Errors
/// [`NotText`].
pub fn decoded(bytes: &[u8]) -> Result<String, NotText> {
    let text = match bytes {
        [0xff, 0xfe, units @ ..] => utf16(units, u16::from_le_bytes)?,
        [0xfe, 0xff, units @ ..] => utf16(units, u16::from_be_bytes)?,
        [0xef, 0xbb, 0xbf, text @ ..] => utf8(text)?,
        text => utf8(text)?,
    };
    if text.contains('\0') { Err(NotText::Zeros) } else { Ok(text) }
}

/// Why a line is not valid in any format, for example because it was copied with the page around
/// it.
#[must_use]
pub fn stray(line: &str) -> Option<&'static str> {
    let is_fence = line.trim_start().starts_with("```");
    is_fence.then_some("the line marks a block of code in a page: delete it")
}

/// Whether a line is indented with a tab, which YAML forbids.
#[must_use]
pub fn is_indented_by_tab(line: &str) -> bool {
    let text = line.trim_start();
    !text.is_empty() && line[..line.len() - text.len()].contains('\t')
}

fn utf8(bytes: &[u8]) -> Result<String, NotText> {
    let text = str::from_utf8(bytes).map_err(|wrong| {
        let before = &bytes[..wrong.valid_up_to()];
        let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
        if bytes.contains(&0) { NotText::Zeros } else { NotText::NotUtf8 { line } }
    })?;
    Ok(text.to_owned())
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    let (units, []) = bytes.as_chunks::<2>() else { return Err(NotText::BrokenUtf16) };
    let units = units.iter().map(|pair| unit(*pair));
    let text: Result<String, _> = char::decode_utf16(units).collect();
    text.map_err(|_half| NotText::BrokenUtf16)
}

/// No-break spaces of web pages, word processors and East Asian keyboards.
const fn is_no_break(character: char) -> bool {
    matches!(character, '\u{a0}' | '\u{2007}' | '\u{202f}' | '\u{3000}')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn little(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn a_properties_file_is_utf_8_or_latin_1() {
        for bytes in ["rack=München".as_bytes(), b"rack=M\xfcnchen"] {
            assert_eq!(read_properties_from(bytes).unwrap(), "rack=München");
        }
        assert!(read_properties_from(&little("é")[..]).is_err());
    }

    #[test]
    fn a_file_is_read_as_editors_save_it_or_refused_with_the_cause() {
        let file = "node:\r\n\track: \"é 日本\"\r\n";
        let big: Vec<u8> = file.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for (bytes, expected) in [
            (file.as_bytes().to_vec(), Ok(file)),
            (Vec::new(), Ok("")),
            ([b"\xef\xbb\xbf", file.as_bytes()].concat(), Ok(file)),
            ([b"\xff\xfe".to_vec(), little(file)].concat(), Ok(file)),
            ([b"\xfe\xff".to_vec(), big].concat(), Ok(file)),
            ("a:\u{a0}1\u{202f}2\u{3000}".into(), Ok("a: 1 2 ")),
            ([b"\xff\xfe".to_vec(), little(file), vec![0]].concat(), Err(NotText::BrokenUtf16)),
            (b"\xff\xfe\x00\xd8".to_vec(), Err(NotText::BrokenUtf16)),
            (little("port: 1"), Err(NotText::Zeros)),
            (little("é"), Err(NotText::Zeros)),
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), Err(NotText::Zeros)),
            (b"a: 1\nrack: M\xfcnchen\n".to_vec(), Err(NotText::NotUtf8 { line: 2 })),
        ] {
            assert_eq!(text(&bytes).as_deref(), expected.as_ref().copied(), "{bytes:?}");
        }
    }
}
