//! Whether a node of the reader and one of the writer say the same, also in all that they lead to.
//!
//! Each pair of nodes is compared once, without recursion. So this works for schemas of any size
//! and depth, and for keywords whose changes `compare.rs` cannot judge.

use std::collections::BTreeMap;

use super::model::{Link, Schema};
use crate::{
    budget::{Budget, TypePair},
    fault::Fault,
};

pub(super) struct Sameness<'a> {
    reader: &'a Schema,
    writer: &'a Schema,
    budget: &'a Budget,
    known: BTreeMap<TypePair, bool>,
}

impl<'a> Sameness<'a> {
    pub(super) fn new(reader: &'a Schema, writer: &'a Schema, budget: &'a Budget) -> Self {
        Self { reader, writer, budget, known: BTreeMap::new() }
    }

    pub(super) fn holds(&mut self, reader: Link, writer: Link) -> Result<bool, Fault> {
        let first = TypePair { reader: reader.0, writer: writer.0 };
        // Each pair that `first` leads to, with the pairs that lead to it directly.
        let mut parents = BTreeMap::from([(first, Vec::new())]);
        let mut pending = vec![first];
        let mut different = Vec::new();
        while let Some(pair) = pending.pop() {
            if let Some(is_same) = self.known.get(&pair) {
                different.extend((!is_same).then_some(pair));
                continue;
            }
            let reader = &self.reader[Link(pair.reader)];
            let writer = &self.writer[Link(pair.writer)];
            self.budget.scan(reader.weight.min(writer.weight))?;
            self.budget.spend(reader.links.len().min(writer.links.len()))?;
            if reader != writer {
                different.push(pair);
                continue;
            }
            for (reader, writer) in reader.links.iter().zip(&writer.links) {
                let child = TypePair { reader: reader.0, writer: writer.0 };
                let child_parents = parents.entry(child).or_insert_with(|| {
                    pending.push(child);
                    Vec::new()
                });
                child_parents.push(pair);
            }
        }
        // A difference spreads to all pairs that lead to it. The pairs that remain are the same.
        while let Some(pair) = different.pop() {
            self.known.insert(pair, false);
            different.extend(parents.remove(&pair).unwrap_or_default());
        }
        let is_same = parents.contains_key(&first);
        self.known.extend(parents.into_keys().map(|pair| (pair, true)));
        Ok(is_same)
    }

    /// Whether the two lists lead to the same nodes, position by position.
    pub(super) fn holds_for_each(
        &mut self,
        readers: &[Link],
        writers: &[Link],
    ) -> Result<bool, Fault> {
        for (reader, writer) in readers.iter().zip(writers) {
            if !self.holds(*reader, *writer)? {
                return Ok(false);
            }
        }
        Ok(readers.len() == writers.len())
    }
}
