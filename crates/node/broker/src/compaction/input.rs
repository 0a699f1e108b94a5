//! Reads the segments of a run, from this disk or from another replica.

use std::{
    io::{self, Read, Seek, SeekFrom, Write},
    path::PathBuf,
    sync::Arc,
};

use bytes::Bytes;
use walrus_compaction::{NewScratch, Scratch};
use walrus_host::fs;
use walrus_metadata::{Sealed, SegmentKey};
use walrus_storage::segment::Purpose;
use walrus_types::{Offset, TopicPartition};

use super::{run::RunError, slot::Slot, worker::Worker};
use crate::{
    Broker,
    partition::{read::ReadSource, remote_read},
};

/// Bytes per read.
const READ_BYTES: usize = 1 << 20;

/// One sealed segment, from its start to its end.
pub(super) struct Input {
    pub(super) source: ReadSource,
    from: Offset,
}

impl Input {
    pub(super) fn open(
        broker: &Broker,
        id: TopicPartition,
        (key, sealed): &(SegmentKey, Sealed),
    ) -> Self {
        let segment =
            broker.store.segment_for(key.of(id), Purpose::Copy, Some(Arc::new("the compaction")));
        let metadata = broker.metadata();
        let holders = metadata.partition(id).map(|chain| chain.members(*key)).unwrap_or_default();
        let source = ReadSource { segment, end: sealed.end, holders: holders.into() };
        Self { source, from: key.base }
    }

    /// The next whole batches; `None` at the end.
    pub(super) async fn next(
        &mut self,
        broker: &Arc<Broker>,
        worker: &mut Worker,
    ) -> Result<Option<Vec<Bytes>>, RunError> {
        if self.from >= self.source.end {
            return Ok(None);
        }
        // A read copies and checks a megabyte, and makes the kernel read ahead. On a thread of the
        // runtime, the requests of clients would wait for that.
        let segment = self.source.segment.clone();
        let from = self.from;
        let end = self.source.end;
        let local = worker.compute(move || Ok(segment.read(from, end, READ_BYTES))).await?;
        let chunk = match local {
            Ok(chunk) if chunk.total > 0 => chunk,
            // This reports a failure of the own disk, and turns to the other replicas.
            Ok(_) | Err(_) => {
                remote_read::read_anywhere(broker, &self.source, from, READ_BYTES).await?
            }
        };
        self.from = chunk.next;
        Ok(Some(chunk.bytes))
    }
}

/// The bytes of a scratch file that are flushed together.
const UNFLUSHED_MAX: usize = 1 << 20;

/// Scratch files in the data folder. They have no name, so a crash leaves nothing behind.
pub(super) fn scratch_files(broker: &Broker, slot: Slot) -> NewScratch {
    // A file has its name for a moment. Two runs with the same name could open the same file.
    let name = format!(".compaction-{}-{}", broker.identity.node, slot.number);
    let path: PathBuf = broker.config.node.data_dir.join(name);
    Box::new(move || -> io::Result<Box<dyn Scratch>> {
        let file =
            fs::File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
        fs::remove_file(&path)?;
        Ok(Box::new(Flushed { file, unflushed: 0 }))
    })
}

/// A file that is flushed in small steps. Otherwise the next checkpoint would write gigabytes of
/// it at once, and flushes of the write-ahead log would wait behind them.
struct Flushed {
    file: fs::File,
    unflushed: usize,
}

impl Write for Flushed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unflushed >= UNFLUSHED_MAX {
            self.flush()?;
        }
        self.file.write(bytes).inspect(|written| self.unflushed += written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.unflushed = 0;
        self.file.sync_data()
    }
}

impl Read for Flushed {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.file.read(bytes)
    }
}

impl Seek for Flushed {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}
