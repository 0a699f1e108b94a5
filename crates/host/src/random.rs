//! Random values, which are good enough for secrets.
//!
//! They come from the system's `getrandom`, which a simulation derives from its seed.

use rand::{
    distr::{
        Distribution, StandardUniform,
        uniform::{SampleRange, SampleUniform},
    },
    rngs::ThreadRng,
};
use uuid::Uuid;

/// Any value of the type.
pub fn any<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    rand::random()
}

/// A value in `range`.
///
/// # Panics
/// The range is empty.
pub fn range<T: SampleUniform>(range: impl SampleRange<T>) -> T {
    rand::random_range(range)
}

/// A UUID of version 4.
pub fn uuid() -> Uuid {
    Uuid::new_v4()
}

/// The generator of this thread, for functions such as `choose`.
pub fn rng() -> ThreadRng {
    rand::rng()
}
