//! The limits of a file, which are checked before it is compiled.

use std::ops::Range;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

use crate::{
    budget::Budget,
    fault::{Fault, require},
};

/// The messages, fields, enum values, options and the like in a new schema with its imports. The
/// memory of a compiled schema grows with their number, and hardly with its comments.
const DECLARATIONS_MAX: usize = 50_000;
/// The library reports a number once for each reserved range that has it, and keeps all reports.
/// This limits the ranges that overlap others, multiplied by the declarations.
const OVERLAP_REPORTS_MAX: usize = 200_000;
/// The library reads the name and the value of an option by recursion, without a limit.
const OPTION_PARTS_MAX: usize = 200;
/// The library stores the full name of everything, so a long name is copied for all inside it.
const FULL_NAME_BYTES_MAX: usize = 512;

/// What the files of one schema declare.
#[derive(Default)]
pub(super) struct Census {
    pub(super) declarations: usize,
    overlapping_ranges: usize,
}

/// The options that a part of a file still has as text. Each kind of part has a type of its own.
macro_rules! options_of {
    ($part:expr) => {
        $part.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

impl Census {
    /// Adds `file`, and checks its names and options.
    pub(super) fn add(&mut self, file: &FileDescriptorProto, budget: &Budget) -> Result<(), Fault> {
        let package = file.package();
        require!(
            package.is_empty() || package.split('.').all(is_identifier),
            "{package:?} is not a name"
        );
        let scope = full_name_bytes(file.name().len(), package)?;
        self.options(options_of!(file))?;
        for message in &file.message_type {
            self.message(message, scope, budget)?;
        }
        for enumeration in &file.enum_type {
            self.enumeration(enumeration, scope)?;
        }
        for extension in &file.extension {
            self.declare(extension.name(), options_of!(extension), scope)?;
        }
        for service in &file.service {
            let scope = self.declare(service.name(), options_of!(service), scope)?;
            for method in &service.method {
                self.declare(method.name(), options_of!(method), scope)?;
            }
        }
        require!(
            self.overlapping_ranges.saturating_mul(self.declarations) <= OVERLAP_REPORTS_MAX,
            "{} reserved ranges overlap others; reserve each number once",
            self.overlapping_ranges
        );
        Ok(())
    }

    /// Why the schema is too large to be registered. One that is already stored stays usable.
    pub(super) fn flaw(&self) -> Option<Fault> {
        (self.declarations > DECLARATIONS_MAX).then(|| {
            Fault::new(format_args!(
                "with its references it has {} messages, fields, enum values and options, and the \
                 limit is {DECLARATIONS_MAX}; remove those that its records do not need",
                self.declarations
            ))
        })
    }

    /// `scope` is the length of the names around the message.
    fn message(
        &mut self,
        message: &DescriptorProto,
        scope: usize,
        budget: &Budget,
    ) -> Result<(), Fault> {
        let _depth = budget.enter()?;
        let scope = self.declare(message.name(), options_of!(message), scope)?;
        for field in message.field.iter().chain(&message.extension) {
            self.declare(field.name(), options_of!(field), scope)?;
        }
        for oneof in &message.oneof_decl {
            self.declare(oneof.name(), options_of!(oneof), scope)?;
        }
        for range in &message.extension_range {
            self.declarations += 1;
            self.options(options_of!(range))?;
        }
        let ranges = message.reserved_range.iter();
        self.reserve(ranges.map(|range| range.start().into()..range.end().into()).collect());
        for enumeration in &message.enum_type {
            self.enumeration(enumeration, scope)?;
        }
        message.nested_type.iter().try_for_each(|nested| self.message(nested, scope, budget))
    }

    fn enumeration(
        &mut self,
        enumeration: &EnumDescriptorProto,
        scope: usize,
    ) -> Result<(), Fault> {
        let scope = self.declare(enumeration.name(), options_of!(enumeration), scope)?;
        for value in &enumeration.value {
            self.declare(value.name(), options_of!(value), scope)?;
        }
        let ranges = enumeration.reserved_range.iter();
        self.reserve(
            ranges.map(|range| range.start().into()..i64::from(range.end()) + 1).collect(),
        );
        Ok(())
    }

    /// Adds one named part, and returns the length of its full name.
    fn declare(
        &mut self,
        name: &str,
        options: &[UninterpretedOption],
        scope: usize,
    ) -> Result<usize, Fault> {
        // The library finds things by their full names, and panics if it cannot.
        require!(is_identifier(name), "{name:?} is not a name");
        self.declarations += 1;
        self.options(options)?;
        full_name_bytes(scope, name)
    }

    fn options(&mut self, options: &[UninterpretedOption]) -> Result<(), Fault> {
        self.declarations += options.len();
        for option in options {
            // A name is like `(a).b.c`, and a value like `{ a { b: 1 } }`.
            let parts = option.name.len().max(option.aggregate_value().matches(['{', '<']).count());
            require!(
                parts <= OPTION_PARTS_MAX,
                "an option exceeds the limit of {OPTION_PARTS_MAX} parts"
            );
        }
        Ok(())
    }

    fn reserve(&mut self, mut ranges: Vec<Range<i64>>) {
        self.declarations += ranges.len();
        ranges.sort_by_key(|range| range.start);
        let mut reserved_end = i64::MIN;
        for range in ranges {
            if range.start < reserved_end {
                self.overlapping_ranges += 1;
            }
            reserved_end = reserved_end.max(range.end);
        }
    }
}

fn full_name_bytes(scope: usize, name: &str) -> Result<usize, Fault> {
    let bytes = scope + name.len();
    require!(bytes <= FULL_NAME_BYTES_MAX, "a full name exceeds {FULL_NAME_BYTES_MAX} bytes");
    Ok(bytes)
}

fn is_identifier(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
