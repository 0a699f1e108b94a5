//! Compresses the records of a batch that compaction has rewritten, at the quickest level.

use std::io::Write as _;

use lz4_flex::frame::{BlockSize, FrameEncoder, FrameInfo};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use walrus_types::batch::Codec;

const IN_MEMORY: &str = "writing to memory does not fail";

/// Compresses encoded records in a form that every Kafka client reads.
///
/// # Panics
/// If there are 4 GiB or more.
#[must_use]
pub fn deflate(codec: Codec, records: Vec<u8>) -> Vec<u8> {
    match codec {
        Codec::None => records,
        Codec::Gzip => {
            let mut encoder =
                flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(&records).and_then(|()| encoder.finish()).expect(IN_MEMORY)
        }
        // Without xerial's framing, as librdkafka writes it.
        Codec::Snappy => snap::raw::Encoder::new().compress_vec(&records).expect(IN_MEMORY),
        Codec::Lz4 => {
            let frame = FrameInfo::new().block_size(BlockSize::Max64KB);
            let mut encoder = FrameEncoder::with_frame_info(frame, Vec::new());
            encoder.write_all(&records).expect(IN_MEMORY);
            encoder.finish().expect(IN_MEMORY)
        }
        Codec::Zstd => compress_to_vec(records.as_slice(), CompressionLevel::Fastest),
    }
}
