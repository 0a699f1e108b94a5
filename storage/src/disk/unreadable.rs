//! Reads a file in which the disk cannot read some sectors.
//!
//! One such sector fails every read that includes it. So the pages are then read one by one, and those
//! that fail again count as zeros. No checksum matches these, which makes them ordinary damage: the
//! batches around them stay readable, and healing overwrites them.

use std::{io, ops::Range};

use super::{ALIGN_BYTES, DiskFile};

/// A disk on which more pages of one read fail is broken as a whole, and each attempt may take seconds.
const UNREADABLE_PAGES_MAX: usize = 16;

/// As [`DiskFile::read_at`], with zeros for the pages that the disk cannot read.
pub(crate) fn read_readable(file: &dyn DiskFile, buffer: &mut [u8], at: u64) -> io::Result<usize> {
    let first_error = match file.read_at(buffer, at) {
        Err(error) if is_unreadable(&error) => error,
        outcome => return outcome,
    };
    let length = at_most(file.len_bytes()?.saturating_sub(at), buffer.len());
    let mut unreadable_pages = 0;
    let mut done = 0;
    while done < length {
        let position = at + done as u64;
        let to_page_end = ALIGN_BYTES - at_most(position % ALIGN_BYTES as u64, ALIGN_BYTES);
        let page = &mut buffer[done..length.min(done + to_page_end)];
        match file.read_at(page, position) {
            Ok(read) if read < page.len() => return Ok(done + read),
            Ok(_whole) => {}
            Err(error) if !is_unreadable(&error) => return Err(error),
            Err(_unreadable) if unreadable_pages == UNREADABLE_PAGES_MAX => {
                return Err(first_error);
            }
            Err(_unreadable) => {
                unreadable_pages += 1;
                page.fill(0);
            }
        }
        done += page.len();
    }
    Ok(done)
}

/// Writes `bytes` at the start of the `damaged` part of a file. If they end on a page that the disk
/// cannot read, the rest of that page gets the zeros for which it counts already: a page stays
/// unreadable until all of it is written.
pub(crate) fn overwrite_damaged(
    file: &dyn DiskFile,
    bytes: &[u8],
    damaged: Range<u64>,
) -> io::Result<()> {
    let end = damaged.start + bytes.len() as u64;
    let page_end = end.next_multiple_of(ALIGN_BYTES as u64).min(damaged.end);
    let mut rest_of_page = vec![0; at_most(page_end.saturating_sub(end), ALIGN_BYTES)];
    match file.read_at(&mut rest_of_page, end) {
        Ok(_readable) => file.write_at(bytes, damaged.start),
        Err(error) if is_unreadable(&error) => {
            rest_of_page.fill(0);
            file.write_at(&[bytes, &rest_of_page].concat(), damaged.start)
        }
        Err(error) => Err(error),
    }
}

/// Whether the disk can read the bytes from `from` to `to`, which a scan has found damaged.
pub(crate) fn check_readable(file: &dyn DiskFile, from: u64, to: u64) -> io::Result<()> {
    const STEP_BYTES: usize = 256 << 10;
    let mut buffer = vec![0; STEP_BYTES];
    for at in (from..to).step_by(STEP_BYTES) {
        file.read_at(&mut buffer[..at_most(to - at, STEP_BYTES)], at)?;
    }
    Ok(())
}

/// The errors of a bad sector, and of a file system whose own checksum does not match.
#[must_use]
pub fn is_unreadable(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EIO | libc::EBADMSG | libc::ENODATA))
}

fn at_most(bytes: u64, limit: usize) -> usize {
    usize::try_from(bytes).map_or(limit, |bytes| bytes.min(limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file of ones, in which every read that includes one of the `bad` bytes fails.
    #[derive(Debug)]
    struct BadSectors {
        bytes: u64,
        bad: Range<u64>,
        errno: i32,
    }

    impl DiskFile for BadSectors {
        fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
            let end = self.bytes.min(at + buffer.len() as u64);
            if at < self.bad.end && self.bad.start < end {
                return Err(io::Error::from_raw_os_error(self.errno));
            }
            let length = at_most(end.saturating_sub(at), buffer.len());
            buffer[..length].fill(1);
            Ok(length)
        }

        fn read_at_cached(&self, _buffer: &mut [u8], _at: u64) -> io::Result<Option<usize>> {
            Ok(None)
        }

        fn write_at(&self, _bytes: &[u8], _at: u64) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }

        fn sync(&self) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }

        fn len_bytes(&self) -> io::Result<u64> {
            Ok(self.bytes)
        }

        fn set_len_bytes(&self, _bytes: u64) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }
    }

    #[test]
    fn only_the_page_of_a_bad_sector_is_lost() {
        let file = BadSectors { bytes: 10_000, bad: 5_000..5_512, errno: libc::EIO };
        let mut buffer = vec![9; 20_000];
        let read = read_readable(&file, &mut buffer, 100).unwrap();
        assert!(buffer[..read] == [vec![1; 3_996], vec![0; 4_096], vec![1; 1_808]].concat());
        assert!(check_readable(&file, 0, 4_096).is_ok());
        assert!(check_readable(&file, 4_096, 10_000).is_err());
    }

    #[test]
    fn a_broken_disk_and_other_errors_never_look_like_damage() {
        for (bad, errno) in [(0..1 << 20, libc::EIO), (0..1, libc::ENOMEM)] {
            let file = BadSectors { bytes: 1 << 20, bad, errno };
            let error = read_readable(&file, &mut vec![0; 1 << 20], 0).unwrap_err();
            assert_eq!(error.raw_os_error(), Some(errno));
        }
    }
}
