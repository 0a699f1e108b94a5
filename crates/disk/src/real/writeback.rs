//! `sync_file_range`, which no safe crate offers: starts to write dirty pages back without waiting,
//! or reports an earlier failure to do so.

#![expect(unsafe_code, reason = "one system call that takes numbers")]

use std::{
    io,
    os::fd::{AsRawFd as _, BorrowedFd},
};

/// Starts to write `bytes` bytes from `at` back to the disk. The next flush of the file reports a
/// failure.
pub(super) fn begin(file: BorrowedFd<'_>, at: u64, bytes: u64) {
    let (Ok(at), Ok(bytes)) = (libc::off64_t::try_from(at), libc::off64_t::try_from(bytes)) else {
        return;
    };
    let _hint = call(file, at, bytes, libc::SYNC_FILE_RANGE_WRITE);
}

/// Returns the error of an earlier write-back that was not reported to this descriptor yet. Waits
/// for pages that are being written, and flushes nothing.
pub(super) fn failure(file: BorrowedFd<'_>) -> io::Result<()> {
    match call(file, 0, 0, libc::SYNC_FILE_RANGE_WAIT_BEFORE) {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

fn call(file: BorrowedFd<'_>, at: i64, bytes: i64, what: libc::c_uint) -> libc::c_int {
    // SAFETY: the call takes three numbers and a descriptor, which `file` keeps open for as long
    // as it lasts; it touches no memory of this process.
    unsafe { libc::sync_file_range(file.as_raw_fd(), at, bytes, what) }
}
