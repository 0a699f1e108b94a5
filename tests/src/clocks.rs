//! Wall clocks of nodes that a test sets.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use crate::NodeSettings;

/// Loaded before libc: adds the seconds that stand in a file to the wall clock, and to no other.
const SHIFTED: &str = r#"
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>
static const volatile int64_t *shift;
__attribute__((constructor)) static void find_shift(void) {
    const char *path = getenv("SHIFT_FILE");
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *page = file < 0 ? MAP_FAILED : mmap(NULL, sizeof *shift, PROT_READ, MAP_SHARED, file, 0);
    if (page != MAP_FAILED) shift = page;
}
int clock_gettime(clockid_t clock, struct timespec *now) {
    int failed = syscall(SYS_clock_gettime, clock, now);
    if (!failed && shift && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        now->tv_sec += *shift;
    return failed;
}
int gettimeofday(struct timeval *now, void *zone) {
    struct timespec at;
    (void)zone;
    if (clock_gettime(CLOCK_REALTIME, &at)) return -1;
    now->tv_sec = at.tv_sec;
    now->tv_usec = at.tv_nsec / 1000;
    return 0;
}
time_t time(time_t *now) {
    struct timespec at;
    if (clock_gettime(CLOCK_REALTIME, &at)) return -1;
    if (now) *now = at.tv_sec;
    return at.tv_sec;
}
"#;

/// The clocks of the nodes.
#[derive(Debug)]
pub struct Clocks {
    folder: PathBuf,
}

impl Clocks {
    /// Builds what is loaded into the nodes.
    ///
    /// # Errors
    /// There is no C compiler.
    pub fn build(folder: &Path) -> Result<Self> {
        let source = folder.join("shifted.c");
        fs::write(&source, SHIFTED)?;
        let mut cc = Command::new("cc");
        cc.args(["-shared", "-fPIC", "-O1", "-o"]).arg(folder.join("shifted.so")).arg(&source);
        let built = cc.status().context("a C compiler is needed")?;
        ensure!(built.success(), "cc: {built}");
        Ok(Self { folder: folder.to_owned() })
    }

    fn file(&self, id: i32) -> PathBuf {
        self.folder.join(format!("shift-{id}"))
    }

    /// What a node is started with.
    pub fn settings(&self, id: i32) -> NodeSettings {
        NodeSettings::default()
            .env("LD_PRELOAD", self.folder.join("shifted.so").display())
            .env("SHIFT_FILE", self.file(id).display())
    }

    /// Sets the wall clock of a node ahead, or back.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn set(&self, id: i32, seconds: i64) -> Result<()> {
        let file = File::options().create(true).truncate(false).write(true).open(self.file(id))?;
        Ok(file.write_all_at(&seconds.to_ne_bytes(), 0)?)
    }
}
