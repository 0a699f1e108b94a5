//! Group writes through io_uring: one thread, one ring, a few writes in flight.
//!
//! Writes bypass the page cache (O_DIRECT). The thread makes completed writes durable with one
//! fdatasync, while later writes continue. On two busy processors this acknowledged two to four times
//! as much as RWF_DSYNC, whose flush waits until a kernel worker is scheduled. Only on a slow disk,
//! where flushes overlap, does each write have that flag, and the thread then never blocks on the disk.
//! Drain flags can hang on such rings and are never used.
//!
//! On a fast disk, a small group that finds the ring idle is written with pwrite, which any thread may do.
//! Another thread ends a wait through an eventfd that the ring polls.
//!
//! The unsafe code passes pointers into buffers to the kernel. A [`Lent`] owns each such buffer
//! until its completion has arrived.

#![expect(unsafe_code, reason = "io_uring takes raw pointers; this file alone hands them out")]

use std::{
    fs::File,
    io,
    mem::ManuallyDrop,
    os::{
        fd::{AsRawFd as _, OwnedFd},
        unix::fs::FileExt as _,
    },
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use io_uring::{IoUring, cqueue, opcode, squeue, types};
use rustix::{
    event::{EventfdFlags, eventfd},
    fs::{OFlags, fcntl_getfl, fdatasync},
    io::Errno,
};

use super::direct;
use crate::{ALIGN_BYTES, AlignedBuffer, GroupWriter, GroupWritten, SMALL_GROUP_BYTES, Waker};

/// The completion of a write carries its ticket; the poll of the eventfd carries this one.
const WAKE: u64 = u64::MAX;

/// A ring and the writes in flight on it.
#[derive(Debug)]
pub(super) struct UringWriter {
    ring: Ring,
    files: Vec<File>,
    lent: Vec<Lent>,
    /// Written, and not flushed yet.
    written: Vec<Written>,
    wake_flag: Arc<EventFlag>,
    /// A poll of the eventfd is on the ring.
    polling: bool,
    /// All files bypass the page cache. With the cache, the failure of one write may be reported to
    /// the flush of another, so flushes must not overlap.
    is_direct: bool,
    overlaps: bool,
}

/// A group that is written and not yet flushed.
#[derive(Debug)]
struct Written {
    ticket: u64,
    file: usize,
    buffer: AlignedBuffer,
}

/// The ring itself. It is created disabled, and enabled by the thread that uses it: such a ring
/// accepts requests from one thread only, and another thread opens the log.
struct Ring {
    uring: IoUring,
    disabled: bool,
}

impl std::fmt::Debug for Ring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ring").field("disabled", &self.disabled).finish_non_exhaustive()
    }
}

/// A buffer that the kernel may be reading from. No code can read, change or free it before
/// [`Lent::reclaim`]. Dropping it early leaks the buffer, which is safe; freeing it would not be.
#[derive(Debug)]
struct Lent {
    buffer: ManuallyDrop<AlignedBuffer>,
    ticket: u64,
    file: usize,
    at: u64,
    bytes: usize,
    /// The number of bytes that completions have reported as written.
    written: usize,
    /// Its completion means that it is durable.
    flushes: bool,
}

impl Lent {
    /// Returns the buffer after its write has completed.
    fn reclaim(self, completed_ticket: u64) -> AlignedBuffer {
        assert_eq!(completed_ticket, self.ticket, "a completion for another write");
        ManuallyDrop::into_inner(self.buffer)
    }

    /// Counts the bytes of a completion; `None` when a part is still to be written.
    fn completed(&mut self, result: i32) -> Option<io::Result<()>> {
        let Ok(written) = usize::try_from(result) else {
            return Some(Err(io::Error::from_raw_os_error(-result)));
        };
        self.written += written;
        if self.written == self.bytes {
            return Some(Ok(()));
        }
        // A direct write can continue only at a page boundary.
        let goes_on = written > 0 && self.written.is_multiple_of(ALIGN_BYTES);
        let written = self.written;
        let bytes = self.bytes;
        let short = || io::Error::other(format!("{written} of {bytes} bytes were written"));
        (!goes_on).then(|| Err(short()))
    }

    /// The request for the rest of the bytes.
    fn request(&self, file: &File) -> squeue::Entry {
        let rest = &self.buffer[self.written..self.bytes];
        let length = u32::try_from(rest.len()).expect("a group is at most 1 GiB");
        opcode::Write::new(types::Fd(file.as_raw_fd()), rest.as_ptr(), length)
            .offset(self.at + self.written as u64)
            .rw_flags(if self.flushes { libc::RWF_DSYNC } else { 0 })
            .build()
            .user_data(self.ticket)
    }
}

impl UringWriter {
    /// A ring for `depth` writes at once.
    ///
    /// # Errors
    /// When the kernel refuses io_uring, or its version has no timeouts.
    pub(super) fn start(files: &[PathBuf], depth: usize) -> io::Result<Self> {
        let entries = u32::try_from(depth + 2).expect("a depth is at most 16").next_power_of_two();
        let uring = IoUring::builder()
            .setup_single_issuer()
            .setup_defer_taskrun()
            .setup_r_disabled()
            .build(entries)
            .or_else(|_| IoUring::builder().setup_r_disabled().build(entries))?;
        if !uring.params().is_feature_ext_arg() {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "io_uring without timeouts"));
        }
        let mut writer = Self {
            ring: Ring { uring, disabled: true },
            files: Vec::new(),
            lent: Vec::with_capacity(depth),
            written: Vec::with_capacity(depth),
            wake_flag: Arc::new(EventFlag::new()?),
            polling: false,
            is_direct: true,
            overlaps: false,
        };
        files.iter().try_for_each(|path| writer.add_file(path))?;
        Ok(writer)
    }

    /// Puts the request for a lent buffer on the ring.
    fn push(&mut self, place: usize) -> io::Result<()> {
        let lent = &self.lent[place];
        let request = lent.request(&self.files[lent.file]);
        // SAFETY: the buffer stays in `self.lent` until its completion is seen: only `take`
        // removes it, and `drop` waits for all or leaks them. Its memory does not move when the
        // `Lent` does. The file is never closed before `self` is dropped, which happens after.
        unsafe { self.ring.push(&request) }
    }

    /// Processes all completions that have arrived.
    fn take(&mut self, finished: &mut Vec<GroupWritten>) -> io::Result<()> {
        while let Some(completion) = self.ring.completion() {
            let ticket = completion.user_data();
            if ticket == WAKE {
                self.polling = false;
                self.wake_flag.clear();
                continue;
            }
            let place = self.lent.iter().position(|lent| lent.ticket == ticket);
            let place = place.expect("a completion comes once, for a write in flight");
            match self.lent[place].completed(completion.result()) {
                Some(result) => {
                    let lent = self.lent.swap_remove(place);
                    let file = lent.file;
                    let needs_flush = result.is_ok() && !lent.flushes;
                    let buffer = lent.reclaim(ticket);
                    if needs_flush {
                        self.written.push(Written { ticket, file, buffer });
                    } else {
                        finished.push(GroupWritten { ticket, buffer, result });
                    }
                }
                None => self.push(place)?,
            }
        }
        Ok(())
    }

    /// Flushes each file with completed writes once, and pushes these writes.
    fn flush(&mut self, finished: &mut Vec<GroupWritten>) {
        // This is rarely more than one file: groups fill one after the other.
        self.written.sort_unstable_by_key(|written| written.file);
        let mut flushed: Option<(usize, Result<(), Errno>)> = None;
        for Written { ticket, file, buffer } in self.written.drain(..) {
            let result = match flushed {
                Some((of, result)) if of == file => result,
                _ => fdatasync(&self.files[file]),
            };
            flushed = Some((file, result));
            finished.push(GroupWritten { ticket, buffer, result: result.map_err(Into::into) });
        }
    }
}

impl GroupWriter for UringWriter {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        let file = direct::open(path)?;
        self.is_direct &= fcntl_getfl(&file)?.contains(OFlags::DIRECT);
        self.files.push(file);
        Ok(())
    }

    fn submit(
        &mut self,
        ticket: u64,
        file: usize,
        buffer: AlignedBuffer,
        bytes: usize,
        at: u64,
    ) -> io::Result<()> {
        assert!(ticket != WAKE && bytes <= buffer.len(), "ticket {ticket}, {bytes} bytes");
        let flushes = self.overlaps && self.is_direct;
        if !flushes && self.lent.is_empty() && bytes <= SMALL_GROUP_BYTES {
            self.files[file].write_all_at(&buffer[..bytes], at)?;
            self.written.push(Written { ticket, file, buffer });
            return Ok(());
        }
        let buffer = ManuallyDrop::new(buffer);
        self.lent.push(Lent { buffer, ticket, file, at, bytes, written: 0, flushes });
        if let Err(refused) = self.push(self.lent.len() - 1) {
            // It never reached the ring, so it has no completion.
            self.lent.pop();
            return Err(refused);
        }
        // A small group is submitted by the next wait; a large one keeps the disk busy while the
        // next is packed.
        if bytes >= SMALL_GROUP_BYTES { self.ring.submit() } else { Ok(()) }
    }

    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        if !self.written.is_empty() {
            self.flush(finished);
            return Ok(());
        }
        if !self.polling {
            let poll = opcode::PollAdd::new(
                types::Fd(self.wake_flag.event.as_raw_fd()),
                u32::try_from(libc::POLLIN).expect("it is 1"),
            );
            // SAFETY: a poll is given no memory. Its descriptor is closed with `self`, and a
            // closed one would only end the poll.
            unsafe { self.ring.push(&poll.build().user_data(WAKE)) }?;
            self.polling = true;
        }
        self.ring.wait(at_most)?;
        self.take(finished)?;
        self.flush(finished);
        Ok(())
    }

    fn can_overlap(&self) -> bool {
        self.is_direct
    }

    fn set_overlap(&mut self, overlaps: bool) {
        self.overlaps = overlaps;
    }

    fn waker(&self) -> Arc<dyn Waker> {
        Arc::<EventFlag>::clone(&self.wake_flag)
    }

    fn name(&self) -> &'static str {
        "io_uring"
    }
}

impl Drop for UringWriter {
    /// Waits for the writes in flight, because their buffers must not be freed before. If waiting
    /// fails, the buffers are leaked.
    fn drop(&mut self) {
        let mut finished = Vec::new();
        while !self.lent.is_empty() {
            let waited = self.ring.wait(None).and_then(|()| self.take(&mut finished));
            if waited.is_err() {
                return;
            }
        }
    }
}

impl Ring {
    /// Puts a request on the ring. Submits the others first when the ring is full.
    ///
    /// # Safety
    /// What the request points to must stay valid, and unchanged if the kernel writes to it,
    /// until its completion was taken.
    unsafe fn push(&mut self, request: &squeue::Entry) -> io::Result<()> {
        if self.uring.submission().is_full() {
            self.submit()?;
        }
        // SAFETY: the caller promises what `SubmissionQueue::push` asks for.
        let pushed = unsafe { self.uring.submission().push(request) };
        pushed.map_err(|full| io::Error::other(format!("the submission queue stays full: {full}")))
    }

    fn completion(&mut self) -> Option<cqueue::Entry> {
        self.uring.completion().next()
    }

    fn submit(&mut self) -> io::Result<()> {
        self.enable()?;
        match self.uring.submit() {
            Ok(_) => Ok(()),
            Err(error) if is_passing(&error) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Submits the requests on the ring and waits for one completion, at most `at_most`.
    fn wait(&mut self, at_most: Option<Duration>) -> io::Result<()> {
        self.enable()?;
        let entered = match at_most {
            None => self.uring.submit_and_wait(1),
            Some(at_most) => {
                let at_most = types::Timespec::from(at_most);
                let args = types::SubmitArgs::new().timespec(&at_most);
                self.uring.submitter().submit_with_args(1, &args)
            }
        };
        match entered {
            Ok(_) => Ok(()),
            Err(error) if is_passing(&error) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Binds the ring to this thread, the first time.
    fn enable(&mut self) -> io::Result<()> {
        if self.disabled {
            self.uring.submitter().register_enable_rings()?;
            self.disabled = false;
        }
        Ok(())
    }
}

/// Whether the call can be repeated: the time was over, a signal arrived, or the kernel needs
/// completions to be processed first.
fn is_passing(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::ETIME | libc::EINTR | libc::EAGAIN | libc::EBUSY))
}

/// An eventfd that is written once for any number of wake-ups.
#[derive(Debug)]
struct EventFlag {
    event: OwnedFd,
    /// A wake-up is pending: writing again would only cost a system call.
    pending: AtomicBool,
}

impl EventFlag {
    fn new() -> io::Result<Self> {
        let event = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
        Ok(Self { event, pending: AtomicBool::new(false) })
    }

    /// A wake-up after this ends the next wait. One before it is served by the caller, which checks
    /// its queue after the wait.
    ///
    /// The eventfd is read before the flag is cleared. In the other order a wake-up between the two
    /// steps would be read away while its flag stays set, and no later one would write again.
    fn clear(&self) {
        // An empty eventfd returns EAGAIN, which is fine.
        rustix::io::read(&self.event, &mut [0; 8]).unwrap_or_default();
        self.pending.store(false, Ordering::SeqCst);
    }
}

impl Waker for EventFlag {
    fn wake(&self) {
        if !self.pending.swap(true, Ordering::SeqCst) {
            // This fails only when the counter is full, and then a wake-up is pending.
            rustix::io::write(&self.event, &1u64.to_ne_bytes()).unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::atomic::AtomicU32, thread};

    use super::*;

    #[test]
    fn a_wake_up_that_counts_as_pending_can_be_read() {
        const ROUNDS: u32 = 50_000;
        let flag = EventFlag::new().unwrap();
        let round = AtomicU32::new(0);
        let answered = AtomicU32::new(0);
        let mut lost = None;
        thread::scope(|scope| {
            scope.spawn(|| {
                for at in 1..=ROUNDS {
                    while round.load(Ordering::SeqCst) < at {
                        std::hint::spin_loop();
                    }
                    flag.wake();
                    answered.store(at, Ordering::SeqCst);
                }
            });
            for at in 1..=ROUNDS {
                round.store(at, Ordering::SeqCst);
                flag.clear();
                while answered.load(Ordering::SeqCst) < at {
                    std::hint::spin_loop();
                }
                let pending = flag.pending.load(Ordering::SeqCst);
                let readable = rustix::io::read(&flag.event, &mut [0; 8]).is_ok();
                if pending && !readable {
                    lost = Some(at);
                    // Lets the other thread run to its end.
                    round.store(ROUNDS, Ordering::SeqCst);
                    break;
                }
                flag.pending.store(false, Ordering::SeqCst);
            }
        });
        assert_eq!(lost, None, "in this round a wake-up was pending, and the eventfd was empty");
    }
}
