//! The functions of the C library through which Rust programs wait, read clocks, draw random bytes
//! and start threads.
//!
//! The linker prefers these definitions to the library's, also for `std` and all dependencies. For a
//! thread outside of a simulation each of them calls the original.

#![expect(unsafe_code, reason = "these are the system calls of the simulated machines")]

use std::{
    ffi::{CStr, c_int, c_long, c_uint, c_void},
    ptr,
    sync::{
        OnceLock,
        atomic::{AtomicPtr, AtomicU32, Ordering},
    },
    time::Duration,
};

use libc::{clockid_t, pthread_attr_t, pthread_key_t, pthread_t, timespec};

use crate::threads::{Thread, Waited};

/// A loop that yields until some time has passed would never end if a yield took no time.
const YIELD: Duration = Duration::from_micros(20);

/// The monotonic clock begins here, so that a program can subtract from its first `Instant`.
const MONOTONIC_START: Duration = Duration::from_secs(86_400);

type Routine = extern "C" fn(*mut c_void) -> *mut c_void;

/// The C library's own function of this name and type.
macro_rules! original {
    ($name:literal as $signature:ty) => {{
        static FOUND: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
        let address = find($name, &FOUND);
        // SAFETY: the C library has a function of this name, and the caller names its signature.
        unsafe { std::mem::transmute::<*mut c_void, $signature>(address) }
    }};
}

/// Takes no lock, because a lock may call `syscall`.
fn find(name: &CStr, found: &AtomicPtr<c_void>) -> *mut c_void {
    if found.load(Ordering::Relaxed).is_null() {
        // SAFETY: the name ends with a zero.
        found.store(unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) }, Ordering::Relaxed);
    }
    let address = found.load(Ordering::Relaxed);
    assert!(!address.is_null(), "the C library has {name:?}");
    address
}

fn fail(errno: c_int) -> c_long {
    // SAFETY: the function has no precondition.
    let place = unsafe { libc::__errno_location() };
    // SAFETY: that is the address of the calling thread's `errno`.
    unsafe { place.write(errno) };
    -1
}

fn duration(time: &timespec) -> Duration {
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or(0))
}

/// The original takes a variable number of arguments. On Linux those are passed like fixed ones.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    first: usize,
    second: usize,
    third: usize,
    fourth: usize,
    fifth: usize,
    sixth: usize,
) -> c_long {
    match Thread::current() {
        Some(thread) if number == libc::SYS_futex => {
            // SAFETY: the caller passes the arguments of futex(2).
            unsafe { futex(thread, first, low_half(second), low_half(third), fourth) }
        }
        Some(_) if number == libc::SYS_getrandom => {
            // SAFETY: the caller passes the arguments of getrandom(2).
            unsafe { getrandom(ptr::with_exposed_provenance_mut(first), second, 0) as c_long }
        }
        _ => {
            let original = original!(c"syscall" as unsafe extern "C" fn(c_long, ...) -> c_long);
            // SAFETY: these are the caller's arguments.
            unsafe { original(number, first, second, third, fourth, fifth, sixth) }
        }
    }
}

/// An argument of 32 bits. The rest of its register is undefined.
#[expect(clippy::cast_possible_truncation, reason = "that is the purpose")]
const fn low_half(argument: usize) -> u32 {
    argument as u32
}

/// The operations of futex(2) that `std` and `parking_lot` use.
///
/// # Safety
/// For a wait, `address` is that of a futex, and `timeout` is zero or the address of a `timespec`.
unsafe fn futex(thread: &Thread, address: usize, flags: u32, value: u32, timeout: usize) -> c_long {
    let operation = flags.cast_signed() & !libc::FUTEX_PRIVATE_FLAG;
    if operation == libc::FUTEX_WAKE {
        return c_long::try_from(thread.wake(address, value as usize)).unwrap_or(c_long::MAX);
    }
    // SAFETY: the caller promises a futex.
    let word = unsafe { AtomicU32::from_ptr(ptr::with_exposed_provenance_mut(address)) };
    if word.load(Ordering::SeqCst) != value {
        return fail(libc::EAGAIN);
    }
    // SAFETY: the caller promises a `timespec` or zero.
    let limit = unsafe { ptr::with_exposed_provenance::<timespec>(timeout).as_ref() }.map(duration);
    let until = match operation {
        libc::FUTEX_WAIT => limit.map(|time| thread.process.world().now().saturating_add(time)),
        libc::FUTEX_WAIT_BITSET => limit.map(|at| at.saturating_sub(MONOTONIC_START)),
        other => panic!("the simulation has no futex operation {other}"),
    };
    match thread.wait(address, until) {
        Waited::TimedOut if until.is_some() => fail(libc::ETIMEDOUT),
        // The thread of the network can be made due while it waits for a lock. Without a time-out,
        // callers expect that to look like a spurious wake-up.
        Waited::Woken | Waited::TimedOut => 0,
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let Some(thread) = Thread::current() else {
        let original =
            original!(c"clock_gettime" as unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int);
        // SAFETY: these are the caller's arguments.
        return unsafe { original(clock, time) };
    };
    // Reading a clock changes nothing, so a run is the same with and without log lines that read it.
    let now = match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => thread.process.machine().wall_clock(),
        _ => MONOTONIC_START + thread.process.world().now(),
    };
    let now = timespec { tv_sec: now.as_secs().cast_signed(), tv_nsec: now.subsec_nanos().into() };
    // SAFETY: the caller passes a place for the time.
    unsafe { time.write(now) };
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
    // SAFETY: these are the caller's arguments.
    match unsafe { clock_nanosleep(libc::CLOCK_MONOTONIC, 0, time, left) } {
        0 => 0,
        errno => c_int::try_from(fail(errno)).unwrap_or(-1),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: clockid_t,
    flags: c_int,
    time: *const timespec,
    left: *mut timespec,
) -> c_int {
    type Original = unsafe extern "C" fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int;
    let Some(thread) = Thread::current() else {
        let original = original!(c"clock_nanosleep" as Original);
        // SAFETY: these are the caller's arguments.
        return unsafe { original(clock, flags, time, left) };
    };
    assert_eq!(flags, 0, "the simulation has no sleep until a given time");
    // SAFETY: the caller passes a time.
    thread.sleep(duration(unsafe { &*time }));
    0
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> c_int {
    match Thread::current() {
        Some(thread) => thread.sleep(YIELD),
        None => rustix::thread::sched_yield(),
    }
    0
}

/// The source of `rand`, of UUIDs, and of the keys of each `HashMap`.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, bytes: usize, flags: c_uint) -> isize {
    let Some(thread) = Thread::current() else {
        let original =
            original!(c"getrandom" as unsafe extern "C" fn(*mut c_void, usize, c_uint) -> isize);
        // SAFETY: these are the caller's arguments.
        return unsafe { original(buffer, bytes, flags) };
    };
    if bytes > 0 {
        let drawn = thread.process.random_bytes(bytes);
        // SAFETY: the caller passes a buffer of this length, and `drawn` is another one.
        unsafe { ptr::copy_nonoverlapping(drawn.as_ptr(), buffer.cast(), bytes) };
    }
    bytes.cast_signed()
}

/// What a new thread is to run.
struct Start {
    thread: &'static Thread,
    routine: Routine,
    argument: *mut c_void,
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    handle: *mut pthread_t,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: *mut c_void,
) -> c_int {
    type Original =
        unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Routine, *mut c_void) -> c_int;
    let original = original!(c"pthread_create" as Original);
    let Some(parent) = Thread::current() else {
        // SAFETY: these are the caller's arguments.
        return unsafe { original(handle, attributes, routine, argument) };
    };
    let thread = parent.process.add_thread();
    let start = Box::into_raw(Box::new(Start { thread, routine, argument }));
    // SAFETY: `begin` takes a `Start`, and the rest are the caller's arguments.
    let errno = unsafe { original(handle, attributes, begin, start.cast()) };
    // A refusal that the seed has not decided must not become a fault of the node.
    assert_eq!(errno, 0, "the system refuses another thread to the simulation");
    // SAFETY: the original has written the handle.
    thread.started(unsafe { handle.read() });
    0
}

extern "C" fn begin(start: *mut c_void) -> *mut c_void {
    // SAFETY: `pthread_create` has made this box for this thread alone.
    let Start { thread, routine, argument } = *unsafe { Box::from_raw(start.cast::<Start>()) };
    thread.await_turn();
    Thread::set_current(Some(thread));
    // SAFETY: the key exists. Its destructor is called for any value but null.
    unsafe { libc::pthread_setspecific(end_key(), ptr::from_ref(thread).cast()) };
    routine(argument)
}

/// A thread must keep its turn while its thread-local values are dropped, because that may take
/// locks. The destructor of a key runs after those.
fn end_key() -> pthread_key_t {
    static KEY: OnceLock<pthread_key_t> = OnceLock::new();
    extern "C" fn end(_value: *mut c_void) {
        if let Some(thread) = Thread::current() {
            thread.end();
        }
    }
    *KEY.get_or_init(|| {
        let mut key = 0;
        // SAFETY: `key` is a place for the key.
        let errno = unsafe { libc::pthread_key_create(&raw mut key, Some(end)) };
        assert_eq!(errno, 0, "the C library has a key left");
        key
    })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(handle: pthread_t, result: *mut *mut c_void) -> c_int {
    if let Some(thread) = Thread::current()
        && let Some(other) = thread.process.world().threads.find(handle)
    {
        thread.join(other);
    }
    let original =
        original!(c"pthread_join" as unsafe extern "C" fn(pthread_t, *mut *mut c_void) -> c_int);
    // SAFETY: these are the caller's arguments.
    unsafe { original(handle, result) }
}

/// Makes the turn pass quickly between the calling thread and those that it starts. Waking a thread
/// on another processor costs ten times as much, and so does a woken thread that displaces its waker.
pub(crate) fn stay_on_this_processor() {
    let mut processors = rustix::thread::CpuSet::new();
    processors.set(rustix::thread::sched_getcpu());
    // Without either of these a simulation is only slower.
    let _pinned = rustix::thread::sched_setaffinity(None, &processors);
    let priority = libc::sched_param { sched_priority: 0 };
    // SAFETY: the function only reads `priority`.
    unsafe { libc::sched_setscheduler(0, libc::SCHED_BATCH, &raw const priority) };
}
