//! A protocol of a classic member.

use bytes::Bytes;

/// A protocol that a member supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Protocol {
    pub name: String,
    /// The member's metadata, which only the leader understands.
    pub metadata: Bytes,
}
