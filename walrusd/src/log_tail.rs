//! The last lines of the log, wherever it goes, for `walrusctl bundle`.

use std::{
    collections::VecDeque,
    io,
    sync::{Mutex, PoisonError},
};

use walrus_host::PerProcess;

const BYTES_MAX: usize = 512 << 10;

static TAIL: PerProcess<Mutex<VecDeque<u8>>> = PerProcess::new(Mutex::default);

pub(crate) struct Writer;

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut tail = TAIL.lock().unwrap_or_else(PoisonError::into_inner);
        tail.extend(bytes);
        if let Some(over) = tail.len().checked_sub(BYTES_MAX) {
            // The rest of the oldest line goes too, so that the tail begins with a whole line.
            let rest_of_line =
                tail.range(over..).position(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            tail.drain(..over + rest_of_line);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn text() -> String {
    let mut tail = TAIL.lock().unwrap_or_else(PoisonError::into_inner);
    String::from_utf8_lossy(tail.make_contiguous()).into_owned()
}
