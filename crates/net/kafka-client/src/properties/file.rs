//! The keys and values of a properties file.
//!
//! A backslash begins an escape for `java.util.Properties`, and is an ordinary character for the
//! tools of librdkafka. A file does not say for which it was written, so it is read in both ways.

use std::path::{Path, PathBuf};

use walrus_admin_api::properties::{Values, is_comment, java_values};

use crate::secret_file;

/// The content of a properties file. It has no `Debug`, because it contains passwords.
pub(super) struct Properties<'a> {
    java: Values,
    /// These values have all their backslashes, except one that continues a line.
    written: Values,
    file: &'a Path,
}

impl<'a> Properties<'a> {
    pub(super) fn read(file: &'a Path) -> Result<Self, String> {
        Ok(Self::parse(secret_file::read(file)?.expose(), file))
    }

    pub(super) fn parse(text: &str, file: &'a Path) -> Self {
        Self { java: java_values(text), written: written_values(text), file }
    }

    /// Lets each key with `prefix` replace the same key without it.
    pub(super) fn prefer(&mut self, prefix: &str) {
        for values in [&mut self.java, &mut self.written] {
            let mut preferred = Vec::new();
            for (key, value) in &*values {
                if let Some(key) = key.strip_prefix(prefix) {
                    preferred.push((key.to_owned(), value.clone()));
                }
            }
            values.extend(preferred);
        }
    }

    /// All keys with their values, as Java reads them.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &str)> {
        self.java.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// The value of the first of `keys` that is set, as Java reads it. Java and librdkafka often
    /// differ in their keys.
    pub(super) fn get(&self, keys: &[&str]) -> Option<&str> {
        first(&self.java, keys)
    }

    /// The same value with its backslashes.
    pub(super) fn as_written(&self, keys: &[&str]) -> Option<&str> {
        first(&self.written, keys)
    }

    /// Each reading of each of `keys`, for a caller that can try which password is right.
    pub(super) fn passwords(&self, keys: &[&str]) -> Vec<&str> {
        let mut passwords = Vec::new();
        for key in keys {
            passwords.extend(self.get(&[key]));
            passwords.extend(self.as_written(&[key]));
        }
        passwords.dedup();
        passwords
    }

    /// The value in upper case; empty if it is not set.
    pub(super) fn word(&self, keys: &[&str]) -> String {
        self.get(keys).unwrap_or_default().to_uppercase()
    }

    /// The path in the first of `keys` that is not empty. A relative path begins at the directory
    /// of the file. Its backslashes are escapes, unless a file has them in its name.
    pub(super) fn path(&self, keys: &[&str]) -> Option<PathBuf> {
        let key = keys.iter().find(|key| self.get(&[key]).is_some_and(|path| !path.is_empty()))?;
        let whole = |path| self.file.with_file_name(path);
        let written = self.as_written(&[key]).map(whole).filter(|path| path.is_file());
        written.or_else(|| self.get(&[key]).map(whole))
    }
}

fn first<'a>(values: &'a Values, keys: &[&str]) -> Option<&'a str> {
    keys.iter().find_map(|key| values.get(*key)).map(String::as_str)
}

fn written_values(text: &str) -> Values {
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !is_comment(line)).collect();
    // A backslash at the end of a line continues it, unless the line is a comment.
    let joined = lines.join("\n").replace("\\\n", "");
    let mut values = Values::new();
    for line in joined.lines() {
        if let Some((key, value)) = line.split_once(['=', ':']) {
            values.insert(key.trim().to_lowercase(), value.trim().to_owned());
        }
    }
    values
}
