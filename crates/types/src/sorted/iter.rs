//! The iterators of a map, in the order of its keys.
//!
//! They are written out because `flatten()` takes several times as much code.

use std::{slice, vec};

use super::map::Place;

/// The entries between two places. Each place is an entry's, or the end of the map.
pub struct Range<'a, K, V> {
    chunks: &'a [Vec<(K, V)>],
    from: Place,
    to: Place,
}

impl<'a, K, V> Range<'a, K, V> {
    pub(super) fn new(chunks: &'a [Vec<(K, V)>], from: Place, to: Place) -> Self {
        Self { chunks, from, to }
    }
}

impl<K, V> Clone for Range<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<'a, K, V> Iterator for Range<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.from == self.to {
            return None;
        }
        let chunk = self.chunks[self.from.chunk].as_slice();
        let (key, value) = &chunk[self.from.index];
        self.from.index += 1;
        if self.from.index == chunk.len() {
            self.from = Place { chunk: self.from.chunk + 1, index: 0 };
        }
        Some((key, value))
    }

    fn last(mut self) -> Option<Self::Item> {
        self.next_back()
    }
}

impl<K, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.from == self.to {
            return None;
        }
        if self.to.index == 0 {
            let chunk = self.to.chunk - 1;
            self.to = Place { chunk, index: self.chunks[chunk].len() };
        }
        self.to.index -= 1;
        let (key, value) = &self.chunks[self.to.chunk].as_slice()[self.to.index];
        Some((key, value))
    }
}

/// All entries.
pub struct Iter<'a, K, V> {
    range: Range<'a, K, V>,
    remaining: usize,
}

impl<'a, K, V> Iter<'a, K, V> {
    pub(super) fn new(range: Range<'a, K, V>, remaining: usize) -> Self {
        Self { range, remaining }
    }
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self::new(self.range.clone(), self.remaining)
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        self.remaining = self.remaining.saturating_sub(1);
        self.range.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.remaining, Some(self.remaining))
    }

    fn last(mut self) -> Option<Self::Item> {
        self.next_back()
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.remaining = self.remaining.saturating_sub(1);
        self.range.next_back()
    }
}

impl<K, V> ExactSizeIterator for Iter<'_, K, V> {}

pub struct IterMut<'a, K, V> {
    chunk: &'a mut [(K, V)],
    later: slice::IterMut<'a, Vec<(K, V)>>,
}

impl<'a, K, V> IterMut<'a, K, V> {
    pub(super) fn new(chunks: &'a mut [Vec<(K, V)>]) -> Self {
        Self { chunk: &mut [], later: chunks.iter_mut() }
    }
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.chunk.is_empty() {
            self.chunk = self.later.next()?;
        }
        let (key, value) = self.chunk.split_off_first_mut()?;
        Some((key, value))
    }
}

pub struct IntoIter<K, V> {
    chunk: vec::IntoIter<(K, V)>,
    later: vec::IntoIter<Vec<(K, V)>>,
    remaining: usize,
}

impl<K, V> IntoIter<K, V> {
    pub(super) fn new(chunks: Vec<Vec<(K, V)>>, remaining: usize) -> Self {
        Self { chunk: Vec::new().into_iter(), later: chunks.into_iter(), remaining }
    }
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.chunk.len() == 0 {
            self.chunk = self.later.next()?.into_iter();
        }
        self.remaining -= 1;
        self.chunk.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.remaining, Some(self.remaining))
    }
}

impl<K, V> ExactSizeIterator for IntoIter<K, V> {}

/// An iterator over the keys or the values of another one.
macro_rules! half {
    ($name:ident $(<$life:lifetime>)?, $entries:ident, $item:ty, $field:tt) => {
        pub struct $name<$($life,)? K, V>(pub(super) $entries<$($life,)? K, V>);

        impl<$($life,)? K, V> Iterator for $name<$($life,)? K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                Some(self.0.next()?.$field)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }

            fn last(self) -> Option<$item> {
                Some(self.0.last()?.$field)
            }
        }
    };
}

/// What the halves of [`Iter`] can do beyond that.
macro_rules! borrowed_half {
    ($name:ident, $field:tt) => {
        impl<K, V> DoubleEndedIterator for $name<'_, K, V> {
            fn next_back(&mut self) -> Option<Self::Item> {
                Some(self.0.next_back()?.$field)
            }
        }

        impl<K, V> ExactSizeIterator for $name<'_, K, V> {}

        impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                Self(self.0.clone())
            }
        }
    };
}

half!(Keys<'a>, Iter, &'a K, 0);
half!(Values<'a>, Iter, &'a V, 1);
half!(ValuesMut<'a>, IterMut, &'a mut V, 1);
half!(IntoKeys, IntoIter, K, 0);
half!(IntoValues, IntoIter, V, 1);
borrowed_half!(Keys, 0);
borrowed_half!(Values, 1);
