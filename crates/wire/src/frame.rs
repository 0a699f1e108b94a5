//! Frames: how many bytes the next request has, and how much memory to allocate for it.
//!
//! ```text
//!  0  i32  length of what follows
//!  4  i16  api key          ┐ the header's fixed part,
//!  6  i16  api version      │ whatever its version
//!  8  i32  correlation id   ┘
//! ```
//!
//! The length is checked as soon as the API key has arrived, before any memory is allocated. The
//! memory grows with the bytes that have arrived. Where to read next: `request.rs` decodes a frame
//! without its length.

use walrus_types::limits::{CONTROL_FRAME_BYTES_MAX, FRAME_BYTES_MAX, FRAME_STEP_BYTES};

use crate::versions::Api;

/// The size of the length field.
pub const LENGTH_BYTES: usize = 4;
/// The least size of a request without its length field: API key, version and correlation id.
pub const HEADER_BYTES_MIN: usize = 8;
/// The number of bytes after which a frame can be checked: its length and its API key.
const JUDGED_AT: usize = LENGTH_BYTES + 2;

/// The greatest size of frames, without their length field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameLimits {
    /// For Produce.
    pub produce: usize,
    /// For all other requests.
    pub control: usize,
}

impl Default for FrameLimits {
    fn default() -> Self {
        Self { produce: FRAME_BYTES_MAX, control: CONTROL_FRAME_BYTES_MAX }
    }
}

/// What the first bytes of a frame show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    /// Call again after this many bytes have arrived.
    Need(usize),
    /// The size of the frame, including its length field.
    Frame(usize),
}

/// Why a frame is refused. The next request cannot be found then, so the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The length is less than that of any header.
    #[error("invalid frame length {0}: a request has at least {HEADER_BYTES_MIN} bytes")]
    Short(i32),
    #[error("a request of {bytes} bytes (API key {key}) exceeds the limit of {limit}")]
    TooLarge {
        /// The length in the frame.
        bytes: usize,
        /// The API key.
        key: i16,
        /// The greatest length for this API key.
        limit: usize,
    },
}

/// Checks the frame at the start of `bytes`.
///
/// # Errors
/// [`FrameError`] if the frame is shorter than a header or exceeds its limit.
pub fn measure(bytes: &[u8], limits: FrameLimits) -> Result<Measure, FrameError> {
    let Some((length, rest)) = bytes.split_first_chunk::<LENGTH_BYTES>() else {
        return Ok(Measure::Need(JUDGED_AT));
    };
    let length = i32::from_be_bytes(*length);
    let Some(frame) = usize::try_from(length).ok().filter(|frame| *frame >= HEADER_BYTES_MIN)
    else {
        return Err(FrameError::Short(length));
    };
    let Some(key) = rest.first_chunk::<2>() else {
        return Ok(Measure::Need(JUDGED_AT));
    };
    let key = i16::from_be_bytes(*key);
    let limit = if key == Api::Produce.key() { limits.produce } else { limits.control };
    if frame > limit {
        return Err(FrameError::TooLarge { bytes: frame, key, limit });
    }
    Ok(Measure::Frame(LENGTH_BYTES + frame))
}

/// How many bytes to allocate when `have` of a frame's `total` bytes have arrived.
///
/// At most a fixed step, or as many as have arrived. So a length field alone cannot make a node
/// allocate much.
#[must_use]
pub fn room(total: usize, have: usize) -> usize {
    total.saturating_sub(have).min(have.max(FRAME_STEP_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: FrameLimits = FrameLimits { produce: 1000, control: 100 };

    #[track_caller]
    fn check(length: i32, key: i16, expected: Result<Measure, FrameError>) {
        let mut bytes = length.to_be_bytes().to_vec();
        bytes.extend_from_slice(&key.to_be_bytes());
        assert_eq!(measure(&bytes, LIMITS), expected, "length {length}, key {key}");
    }

    #[test]
    fn a_length_below_a_header_is_refused() {
        for length in [i32::MIN, -1, 0, 7] {
            check(length, 0, Err(FrameError::Short(length)));
            // The key is not waited for.
            assert_eq!(measure(&length.to_be_bytes(), LIMITS), Err(FrameError::Short(length)));
        }
        check(8, 0, Ok(Measure::Frame(12)));
    }

    #[test]
    fn the_limit_depends_on_the_kind() {
        check(1000, 0, Ok(Measure::Frame(1004)));
        check(1001, 0, Err(FrameError::TooLarge { bytes: 1001, key: 0, limit: 1000 }));
        for key in [1, 3, 18, 1234, -1] {
            check(100, key, Ok(Measure::Frame(104)));
            check(101, key, Err(FrameError::TooLarge { bytes: 101, key, limit: 100 }));
        }
    }

    #[test]
    fn a_frame_is_checked_as_soon_as_its_api_key_is_read() {
        for have in 0..6 {
            assert_eq!(measure(&[0, 0, 0, 50, 0, 3][..have], LIMITS), Ok(Measure::Need(6)));
        }
        assert_eq!(measure(&[0, 0, 0, 50, 0, 3], LIMITS), Ok(Measure::Frame(54)));
    }

    #[test]
    fn the_buffer_grows_with_received_bytes_not_with_the_announced_length() {
        let total = FRAME_BYTES_MAX;
        let mut have = 6;
        let mut steps = 0;
        while have < total {
            let more = room(total, have);
            assert!(more > 0 && more <= have.max(FRAME_STEP_BYTES));
            have += more;
            steps += 1;
        }
        assert_eq!(have, total);
        assert!(steps < 12, "{steps} steps");
        assert_eq!(room(100, 6), 94, "a small frame is one step");
        assert_eq!(room(100, 100), 0);
    }
}
