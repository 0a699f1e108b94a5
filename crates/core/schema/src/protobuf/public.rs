//! Chains of `import public`. The library follows only their first link, so each imported file is
//! given a public import of all files that it passes on.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{prost::Message as _, prost_types::FileDescriptorProto};

use crate::{budget::Budget, fault::Fault};

/// What the files that have been read pass on, by their names.
#[derive(Default)]
pub(super) struct PublicImports(BTreeMap<String, PassedOn>);

struct PassedOn {
    /// The public imports of a file, directly or not.
    files: BTreeSet<String>,
    /// The number of ways through these imports. The library may walk each of them.
    ways: usize,
}

impl PublicImports {
    /// Adds `file`, which must come after its imports. Returns the encoded fields that its
    /// descriptor lacks.
    pub(super) fn add(
        &mut self,
        file: &FileDescriptorProto,
        budget: &Budget,
    ) -> Result<Vec<u8>, Fault> {
        let mut files = BTreeSet::new();
        for position in &file.public_dependency {
            let position = usize::try_from(*position).ok();
            let Some(name) = position.and_then(|position| file.dependency.get(position)) else {
                continue;
            };
            if files.insert(name.clone())
                && let Some(further) = self.0.get(name)
            {
                budget.spend(further.files.len())?;
                files.extend(further.files.iter().cloned());
            }
        }
        let mut lacking = FileDescriptorProto::default();
        let mut unlisted = files.clone();
        for (position, name) in (0..).zip(&file.dependency) {
            if unlisted.remove(name) && !file.public_dependency.contains(&position) {
                lacking.public_dependency.push(position);
            }
        }
        let listed_count = i32::try_from(file.dependency.len()).map_err(Fault::new)?;
        for (position, name) in (listed_count..).zip(unlisted) {
            lacking.public_dependency.push(position);
            lacking.dependency.push(name);
        }

        let ways = self.ways_through(files.iter()).saturating_add(1);
        budget.scan(self.ways_through(file.dependency.iter().chain(&lacking.dependency)))?;
        self.0.insert(file.name().to_owned(), PassedOn { files, ways });
        Ok(lacking.encode_to_vec())
    }

    fn ways_through<'a>(&self, names: impl Iterator<Item = &'a String>) -> usize {
        let known = names.filter_map(|name| self.0.get(name));
        known.map(|passed_on| passed_on.ways).fold(0, usize::saturating_add)
    }
}
