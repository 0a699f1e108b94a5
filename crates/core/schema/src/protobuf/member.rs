//! A field or an extension of a message. The library has no type for both.

use prost_reflect::{
    ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
    prost::encoding::WireType,
};

use super::twins::{json_name_of, name_of};
use crate::fault::Fault;

#[derive(Clone)]
pub(super) enum Member {
    Field(FieldDescriptor),
    Extension(ExtensionDescriptor),
}

impl Member {
    pub(super) fn by_number(message: &MessageDescriptor, number: u32) -> Result<Self, Fault> {
        let field = message.get_field(number).map(Self::Field);
        let member = field.or_else(|| message.get_extension(number).map(Self::Extension));
        member.ok_or_else(|| Fault::new(format_args!("{} has no field {number}", message.name())))
    }

    /// The member that a key in JSON means. The names of the file come before the JSON names,
    /// because records are shown with them, and the name of one field can be another's JSON name.
    pub(super) fn by_key(message: &MessageDescriptor, key: &str) -> Option<Self> {
        let has_name = |field: &FieldDescriptor| name_of(field) == key;
        let field = message
            .get_field_by_name(key)
            .filter(has_name)
            .or_else(|| message.fields().find(has_name))
            .or_else(|| message.fields().find(|field| json_name_of(field) == key));
        let extension = || message.get_extension_by_json_name(key).map(Self::Extension);
        field.map(Self::Field).or_else(extension)
    }

    /// The key under which the member is shown.
    pub(super) fn key(&self) -> &str {
        match self {
            Self::Field(field) => name_of(field),
            Self::Extension(extension) => extension.json_name(),
        }
    }

    pub(super) fn number(&self) -> u32 {
        match self {
            Self::Field(field) => field.number(),
            Self::Extension(extension) => extension.number(),
        }
    }

    pub(super) fn kind(&self) -> Kind {
        match self {
            Self::Field(field) => field.kind(),
            Self::Extension(extension) => extension.kind(),
        }
    }

    pub(super) fn is_list(&self) -> bool {
        match self {
            Self::Field(field) => field.is_list(),
            Self::Extension(extension) => extension.is_list(),
        }
    }

    /// The message of the entries, if this is a map.
    pub(super) fn map_entry(&self) -> Option<MessageDescriptor> {
        let is_map = match self {
            Self::Field(field) => field.is_map(),
            Self::Extension(extension) => extension.is_map(),
        };
        if is_map { self.kind().as_message().cloned() } else { None }
    }

    pub(super) fn oneof(&self) -> Option<OneofDescriptor> {
        match self {
            Self::Field(field) => field.containing_oneof(),
            Self::Extension(_) => None,
        }
    }

    /// Whether a reader can tell the default value from no value.
    pub(super) fn has_presence(&self) -> bool {
        match self {
            Self::Field(field) => field.supports_presence(),
            Self::Extension(extension) => extension.supports_presence(),
        }
    }

    /// How a single value is encoded.
    pub(super) fn wire_type(&self) -> WireType {
        let is_group = match self {
            Self::Field(field) => field.is_group(),
            Self::Extension(extension) => extension.is_group(),
        };
        if is_group { WireType::StartGroup } else { self.kind().wire_type() }
    }

    /// Whether writers put all values behind one key. The library's own answer overlooks the option
    /// `packed` in a file that was given as text.
    pub(super) fn is_packed(&self) -> bool {
        let (declared, file) = match self {
            Self::Field(field) => (field.field_descriptor_proto(), field.parent_file()),
            Self::Extension(extension) => {
                (extension.field_descriptor_proto(), extension.parent_file())
            }
        };
        let option = declared.options.as_ref().and_then(|options| options.packed);
        self.is_list()
            && self.kind().wire_type() != WireType::LengthDelimited
            && option.unwrap_or(file.syntax() == Syntax::Proto3)
    }
}
