//! A compiled Protobuf file, and the questions about it that the library does not answer.

use prost_reflect::{FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor};

#[derive(Debug)]
pub(crate) struct Schema {
    /// The pool of this file also has its imports.
    pub(super) file: FileDescriptor,
    /// Whether the schema was given as text, and not as a descriptor.
    pub(crate) is_from_text: bool,
    /// The number of messages, fields, enum values and options, with those of the imports.
    pub(crate) declarations: usize,
}

impl Schema {
    /// The messages of the file at all levels, without those of its imports.
    pub(super) fn own_messages(&self) -> impl Iterator<Item = MessageDescriptor> {
        self.file.parent_pool().all_messages().filter(|message| message.parent_file() == self.file)
    }
}

/// The oneof in which the file declares `field`. The compiler also puts each `optional` field of
/// proto3 into a oneof, which does not count.
pub(super) fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|oneof| !oneof.is_synthetic())
}

/// A type as a file writes it. A message or an enum has its full name with a leading dot.
pub(super) fn type_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => format!(".{}", message.full_name()),
        Kind::Enum(enumeration) => format!(".{}", enumeration.full_name()),
        scalar => format!("{scalar:?}"),
    }
}
