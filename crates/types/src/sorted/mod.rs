//! An ordered map, an ordered set and sorts that are quick to compile.
//!
//! Map and set have the common methods and the serialised form of `BTreeMap` and `BTreeSet`, and
//! the broker's crates use them instead. The compiler generates a B-tree's code again for each pair
//! of key and value, and a sort for each `collect()` into one.
//!
//! ```text
//!  chunks:  [ a b c ] [ f g h k ] [ m p ]      each chunk is a sorted Vec
//! ```
//!
//! A lookup is two binary searches. A change moves the entries of one chunk, and the list of chunks
//! when a chunk is split or becomes empty. So changes get slower with the size of the map: it is
//! meant for up to about a million entries.

mod entry;
mod iter;
mod map;
mod serialized;
mod set;
mod sort;
#[cfg(test)]
mod tests;

pub use entry::{Entry, OccupiedEntry, VacantEntry};
pub use iter::{IntoIter, IntoKeys, IntoValues, Iter, IterMut, Keys, Range, Values, ValuesMut};
pub use map::SortedMap;
pub use set::SortedSet;
pub use sort::{sort, sort_by, sort_by_key};
