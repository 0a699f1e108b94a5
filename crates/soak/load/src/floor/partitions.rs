//! What the honest floor does with a batch beside writing the log: it checks the CRC and the sequence
//! number, assigns offsets, keeps an index, a digest and a tail in memory, and writes the tail to one
//! new file for each partition. Any broker that can serve the batches again has to do that much.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use anyhow::{Context as _, Result, ensure};
use walrus_types::{
    Epoch, Offset, ProducerId, Sequence, batch,
    hash::{Hasher, hash_64},
};

const TAIL_BYTES: usize = 32 << 20;
const INDEX_EVERY_BYTES: usize = 16 << 10;

pub(super) struct Partitions {
    directory: PathBuf,
    kept: Mutex<PartitionTable>,
}

#[derive(Default)]
struct PartitionTable {
    /// By the hash of the topic's name, and the index.
    partitions: BTreeMap<(u64, i32), Partition>,
    tail_bytes: usize,
}

#[derive(Default)]
struct Partition {
    end: Offset,
    bytes: usize,
    next_sequences: BTreeMap<ProducerId, Sequence>,
    /// Offsets with their positions in the file.
    index: Vec<(Offset, usize)>,
    digest: Hasher,
    tail: Vec<u8>,
    file: Option<File>,
}

impl Partitions {
    pub(super) fn create(directory: &Path) -> Result<Self> {
        fs::create_dir(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        Ok(Self { directory: directory.to_owned(), kept: Mutex::default() })
    }

    /// Returns the offset of the batch.
    pub(super) fn append(&self, topic: &[u8], index: i32, bytes: &[u8]) -> Result<Offset> {
        let header = batch::check_crc(bytes).context("a batch is damaged")?;
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let partition = kept.partitions.entry((hash_64(topic), index)).or_default();
        if header.producer_id != ProducerId::NONE {
            let next = partition.next_sequences.entry(header.producer_id).or_default();
            let given = header.base_sequence;
            ensure!(given == *next, "partition {index} expects sequence {next}, and got {given}");
            *next = next.plus(header.record_count);
        }
        let base = partition.end;
        partition.end = base.plus(header.record_count.into());
        if partition.index.last().is_none_or(|(_, at)| partition.bytes - at >= INDEX_EVERY_BYTES) {
            partition.index.push((base, partition.bytes));
        }
        partition.bytes += bytes.len();
        let start = partition.tail.len();
        partition.tail.extend_from_slice(bytes);
        batch::set_place(&mut partition.tail[start..], base, Epoch(0));
        partition.digest.write(&partition.tail[start..]);
        kept.tail_bytes += bytes.len();
        if kept.tail_bytes >= TAIL_BYTES {
            self.write_tails(&mut kept).context("cannot write the files of the partitions")?;
        }
        Ok(base)
    }

    fn write_tails(&self, kept: &mut PartitionTable) -> Result<()> {
        for ((topic, index), partition) in &mut kept.partitions {
            let file = match &mut partition.file {
                Some(file) => file,
                none => none.insert(File::create(self.directory.join(format!("{topic}-{index}")))?),
            };
            file.write_all(&partition.tail)?;
            partition.tail.clear();
        }
        kept.tail_bytes = 0;
        // The log is overwritten soon, so the files must be durable.
        Ok(rustix::fs::syncfs(File::open(&self.directory)?)?)
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::BatchHeader;

    use super::*;

    fn batch_of(sequence: i32, bytes: usize) -> Vec<u8> {
        let header = BatchHeader {
            producer_id: ProducerId(1),
            base_sequence: Sequence(sequence),
            ..batch::plain_header(2)
        };
        batch::build(&header, &vec![0; bytes])
    }

    #[test]
    fn the_honest_floor_checks_numbers_and_keeps_what_it_gets() -> Result<()> {
        let directory = tempfile::tempdir()?;
        let partitions = Partitions::create(&directory.path().join("kept"))?;
        assert_eq!(partitions.append(b"t", 0, &batch_of(0, 10))?, Offset(0));
        assert!(partitions.append(b"t", 0, &batch_of(3, 10)).is_err(), "a gap");
        let mut damaged = batch_of(2, 10);
        damaged[batch::HEADER_BYTES] ^= 1;
        assert!(partitions.append(b"t", 0, &damaged).is_err());
        assert_eq!(partitions.append(b"t", 0, &batch_of(2, TAIL_BYTES))?, Offset(2));

        let file = fs::read_dir(&partitions.directory)?.next().context("there is no file")??;
        let mut bases = Vec::new();
        for found in batch::batches(&fs::read(file.path())?) {
            bases.push(found?.0.base_offset);
        }
        assert_eq!(bases, [Offset(0), Offset(2)]);
        Ok(())
    }
}
