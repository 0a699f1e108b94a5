//! The map: where an entry is, and how chunks are split and removed.

use std::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    mem,
    ops::{Bound, Index, RangeBounds},
};

use super::{
    Entry, IntoIter, IntoKeys, IntoValues, Iter, IterMut, Keys, OccupiedEntry, Range, VacantEntry,
    Values, ValuesMut,
};

/// The greatest number of entries of a chunk.
pub(super) const CHUNK_ENTRIES_MAX: usize = 64;

/// An ordered map with the methods of `BTreeMap`.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// No chunk is empty, and the keys rise through all chunks.
    pub(super) chunks: Vec<Vec<(K, V)>>,
    pub(super) len: usize,
}

/// Where an entry is, or where it would be inserted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) chunk: usize,
    pub(super) index: usize,
}

impl Place {
    pub(super) const FIRST: Self = Self { chunk: 0, index: 0 };
}

impl<K, V> SortedMap<K, V> {
    pub const fn new() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }

    pub const fn len(&self) -> usize {
        self.len
    }

    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter::new(Range::new(&self.chunks, Place::FIRST, self.end()), self.len)
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut::new(&mut self.chunks)
    }

    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter())
    }

    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut(self.iter_mut())
    }

    pub fn into_keys(self) -> IntoKeys<K, V> {
        IntoKeys(self.into_iter())
    }

    pub fn into_values(self) -> IntoValues<K, V> {
        IntoValues(self.into_iter())
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunks.first()?.first()?;
        Some((key, value))
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunks.last()?.last()?;
        Some((key, value))
    }

    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        if self.is_empty() { None } else { Some(OccupiedEntry { map: self, place: Place::FIRST }) }
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.remove_at(Place::FIRST)) }
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let index = self.chunks.last()?.len() - 1;
        Some(self.remove_at(Place { chunk: self.chunks.len() - 1, index }))
    }

    /// Keeps the entries for which `keep` returns true. It sees them in the order of their keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.retain_dyn(&mut keep);
    }

    /// One copy of this code serves all closures.
    fn retain_dyn(&mut self, keep: &mut dyn FnMut(&K, &mut V) -> bool) {
        let len = &mut self.len;
        self.chunks.retain_mut(|chunk| {
            chunk.retain_mut(|(key, value)| {
                let stays = keep(key, value);
                *len -= usize::from(!stays);
                stays
            });
            release_memory(chunk);
            !chunk.is_empty()
        });
    }

    /// The place after the last entry.
    fn end(&self) -> Place {
        Place { chunk: self.chunks.len(), index: 0 }
    }

    pub(super) fn at(&self, place: Place) -> &(K, V) {
        &self.chunks[place.chunk][place.index]
    }

    pub(super) fn value_at(&mut self, place: Place) -> &mut V {
        &mut self.chunks[place.chunk][place.index].1
    }

    /// Inserts at a place that `find` returned, and returns where the entry is now.
    pub(super) fn insert_at(&mut self, mut place: Place, entry: (K, V)) -> Place {
        const HALF: usize = CHUNK_ENTRIES_MAX / 2;
        if self.chunks.is_empty() {
            self.chunks.insert(0, Vec::new());
        } else if self.chunks[place.chunk].len() == CHUNK_ENTRIES_MAX {
            let upper = self.chunks[place.chunk].split_off(HALF);
            self.chunks.insert(place.chunk + 1, upper);
            if place.index > HALF {
                place = Place { chunk: place.chunk + 1, index: place.index - HALF };
            }
        }
        self.chunks[place.chunk].insert(place.index, entry);
        self.len += 1;
        place
    }

    pub(super) fn remove_at(&mut self, place: Place) -> (K, V) {
        let chunk = &mut self.chunks[place.chunk];
        let entry = chunk.remove(place.index);
        if chunk.is_empty() {
            self.chunks.remove(place.chunk);
        } else {
            release_memory(chunk);
        }
        self.len -= 1;
        entry
    }
}

/// Chunks are never merged, so one that lost most of its entries must not keep their memory.
fn release_memory<T>(chunk: &mut Vec<T>) {
    let wanted = 2 * chunk.len() + 2;
    if chunk.capacity() > 2 * wanted {
        chunk.shrink_to(wanted);
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the place of the key, or as the error the place at which to insert it.
    // The searches are loops because those of `slice` take several times as much code.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        let chunks = self.chunks.as_slice();
        if chunks.is_empty() {
            return Err(Place::FIRST);
        }
        // The last chunk that does not begin after the key, or else the first one.
        let (mut chunk, mut after) = (0, chunks.len());
        while chunk + 1 < after {
            let middle = chunk.midpoint(after);
            match chunks[middle].as_slice()[0].0.borrow().cmp(key) {
                Ordering::Greater => after = middle,
                Ordering::Less | Ordering::Equal => chunk = middle,
            }
        }
        let entries = chunks[chunk].as_slice();
        let (mut index, mut after) = (0, entries.len());
        while index < after {
            let middle = index.midpoint(after);
            match entries[middle].0.borrow().cmp(key) {
                Ordering::Less => index = middle + 1,
                Ordering::Equal => return Ok(Place { chunk, index: middle }),
                Ordering::Greater => after = middle,
            }
        }
        Err(Place { chunk, index })
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(&self.at(place).1)
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(self.value_at(place))
    }

    /// Returns the value that the key had before. That key stays.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(place) => Some(mem::replace(self.value_at(place), value)),
            Err(place) => {
                self.insert_at(place, (key, value));
                None
            }
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(self.remove_at(place).1)
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.find(&key) {
            Ok(place) => Entry::Occupied(OccupiedEntry { map: self, place }),
            Err(place) => Entry::Vacant(VacantEntry { map: self, place, key }),
        }
    }

    /// The entries with keys in the range. A range that ends before it starts has none.
    pub fn range<Q: Ord + ?Sized>(&self, range: impl RangeBounds<Q>) -> Range<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let from = match range.start_bound() {
            Bound::Included(key) => self.boundary(key, false),
            Bound::Excluded(key) => self.boundary(key, true),
            Bound::Unbounded => Place::FIRST,
        };
        let to = match range.end_bound() {
            Bound::Included(key) => self.boundary(key, true),
            Bound::Excluded(key) => self.boundary(key, false),
            Bound::Unbounded => self.end(),
        };
        let is_reversed = (to.chunk, to.index) < (from.chunk, from.index);
        Range::new(&self.chunks, from, if is_reversed { from } else { to })
    }

    /// The place of the first entry from the key on, or after it; else the end.
    fn boundary<Q: Ord + ?Sized>(&self, key: &Q, after_key: bool) -> Place
    where
        K: Borrow<Q>,
    {
        let place = match self.find(key) {
            Ok(place) => Place { index: place.index + usize::from(after_key), ..place },
            Err(place) => place,
        };
        if !self.is_empty() && place.index == self.chunks[place.chunk].len() {
            return Place { chunk: place.chunk + 1, index: 0 };
        }
        place
    }

    /// Removes the entries from the key on and returns them.
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let place = self.boundary(key, false);
        let mut chunks = self.chunks.split_off(place.chunk);
        if place.index > 0 {
            let upper = chunks[0].split_off(place.index);
            self.chunks.push(mem::replace(&mut chunks[0], upper));
        }
        let len = chunks.iter().map(Vec::len).sum();
        self.len -= len;
        Self { chunks, len }
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

// Equal maps may be cut into other chunks, so nothing that compares is derived.
impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let mut others = other.iter();
        self.len == other.len && self.iter().all(|entry| others.next() == Some(entry))
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len.hash(state);
        for entry in self {
            entry.hash(state);
        }
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    #[track_caller]
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has no such key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter::new(self.chunks, self.len)
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}
