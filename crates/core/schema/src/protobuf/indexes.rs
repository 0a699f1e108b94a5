//! How a record names its message.
//!
//! A file can have many messages, so a record has a list of indexes: that of a top-level message,
//! then that of a message inside it, and so on. The list begins with its length. A single 0 is
//! short for the list `[0]`.

use prost_reflect::MessageDescriptor;

use super::model::Schema;
use crate::{
    fault::Fault,
    wire::{Body, read_zigzag, write_count},
};

/// The payload of a record without its indexes, and what they can mean.
pub(super) struct Indexed<'a> {
    /// The most probable message.
    pub(super) message: MessageDescriptor,
    /// The messages that other serializers mean by the same indexes.
    pub(super) alternatives: Vec<MessageDescriptor>,
    pub(super) bytes: &'a [u8],
}

/// The compiler adds a nested message for the entries of each map. Serializers disagree on whether
/// and where those count.
#[derive(Clone, Copy)]
enum MapEntries {
    /// They count where the map is declared, as in the descriptor.
    InPlace,
    NotCounted,
    /// They count before all declared messages. That is their place in code that was generated from
    /// a registry's print of the file, which has the fields first.
    First,
}

pub(super) fn read<'a>(schema: &Schema, mut body: Body<'a>) -> Result<Indexed<'a>, Fault> {
    // The indexes follow the tag, wherever that stands.
    let rest = body.header_rest.as_mut().unwrap_or(&mut body.payload);
    let count = read_zigzag(rest)?;
    if count < 0 {
        return Err(unknown_indexes());
    }
    let top_index = if count == 0 { 0 } else { read_index(rest)? };
    let top = schema.file.messages().nth(top_index).ok_or_else(unknown_indexes)?;
    if count <= 1 {
        return Ok(Indexed { message: top, alternatives: Vec::new(), bytes: body.payload });
    }

    let nested_indexes = *rest;
    let mut messages = Vec::new();
    for map_entries in [MapEntries::InPlace, MapEntries::NotCounted, MapEntries::First] {
        let mut unread = nested_indexes;
        let Some(message) = map_entries.descend(&top, count - 1, &mut unread) else { continue };
        *rest = unread;
        if !messages.contains(&message) {
            messages.push(message);
        }
    }
    if messages.is_empty() {
        return Err(unknown_indexes());
    }
    Ok(Indexed { message: messages.remove(0), alternatives: messages, bytes: body.payload })
}

/// Appends the indexes of `message`, with the entries of maps counted as in the descriptor.
pub(super) fn write(message: &MessageDescriptor, out: &mut Vec<u8>) {
    // The path in the descriptor has the number of a field before each index.
    let indexes = message.path().iter().skip(1).step_by(2);
    let indexes: Vec<usize> = indexes.map(|index| index.unsigned_abs() as usize).collect();
    if indexes == [0] {
        write_count(0, out);
        return;
    }
    write_count(indexes.len(), out);
    for index in indexes {
        write_count(index, out);
    }
}

impl MapEntries {
    /// Follows the next `count` indexes of `rest`, beginning inside `top`.
    fn descend(
        self,
        top: &MessageDescriptor,
        count: i64,
        rest: &mut &[u8],
    ) -> Option<MessageDescriptor> {
        let mut message = top.clone();
        for _ in 0..count {
            message = self.nested_message(&message, read_index(rest).ok()?)?;
        }
        Some(message)
    }

    fn nested_message(self, parent: &MessageDescriptor, index: usize) -> Option<MessageDescriptor> {
        let is_declared = |message: &MessageDescriptor| !message.is_map_entry();
        let uncounted = match self {
            Self::InPlace => return parent.child_messages().nth(index).filter(is_declared),
            Self::NotCounted => 0,
            Self::First => parent.child_messages().filter(MessageDescriptor::is_map_entry).count(),
        };
        parent.child_messages().filter(is_declared).nth(index.checked_sub(uncounted)?)
    }
}

fn read_index(rest: &mut &[u8]) -> Result<usize, Fault> {
    usize::try_from(read_zigzag(rest)?).map_err(|_negative| unknown_indexes())
}

fn unknown_indexes() -> Fault {
    Fault::new("the schema has no message with these indexes")
}
