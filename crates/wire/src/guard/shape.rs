//! The types of the generated tables: the shape of a message.
//!
//! A shape has the fields of a message in their order, for all versions, and how each one is
//! encoded. [`super::Walker`] checks bytes against it.

/// As a last version: no end.
pub(super) const FOREVER: i16 = i16::MAX;
/// No version.
pub(super) const NEVER: Span = Span(1, 0);

/// The first and the last version.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span(pub(super) i16, pub(super) i16);

impl Span {
    pub(super) const fn holds(self, version: i16) -> bool {
        self.0 <= version && version <= self.1
    }
}

/// The shape of one message.
#[derive(Debug)]
pub(super) struct Shape {
    pub(super) key: i16,
    pub(super) name: &'static str,
    /// The versions in Kafka's definitions.
    pub(super) versions: Span,
    /// The first version with compact lengths and tagged fields.
    pub(super) flexible: i16,
    pub(super) fields: &'static [Field],
}

/// Name, versions, versions in which it may be null, tag, encoding.
#[derive(Debug)]
pub(super) struct Field(
    pub(super) &'static str,
    pub(super) Span,
    pub(super) Span,
    pub(super) Option<u32>,
    pub(super) Kind,
);

/// How a value is encoded. Lengths are compact in flexible versions.
#[derive(Debug)]
pub(super) enum Kind {
    /// This many bytes.
    Fixed(u8),
    String,
    /// Bytes or records.
    Bytes,
    Array(&'static Self),
    Struct(&'static [Field]),
}
