//! Prints a Protobuf file as text, with full type names and without comments. So a text and its
//! descriptor have the same print.

use std::{
    collections::VecDeque,
    fmt::Display,
    ops::{Range, RangeInclusive},
};

use prost_reflect::{
    Cardinality, DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor,
    FileDescriptor, Kind, MessageDescriptor, MethodDescriptor, OneofDescriptor, ServiceDescriptor,
    Syntax, prost_types::FieldDescriptorProto,
};

use super::{
    model::{declared_oneof, type_name},
    options::{default_option, in_brackets, option_list, quoted},
    twins::{camel_case, json_name_of, name_of},
};
use crate::{
    budget::Budget,
    fault::{Fault, require},
    ordered::Order,
};

/// Prints `file`. The sorted print is only for comparing, and may not compile.
pub(super) fn print(file: &FileDescriptor, order: Order, budget: &Budget) -> Result<String, Fault> {
    let mut printer =
        Printer { out: String::new(), depth: 0, syntax: file.syntax(), order, budget };
    printer.file(file)?;
    Ok(printer.out)
}

struct Printer<'a> {
    out: String,
    /// The number of open blocks.
    depth: usize,
    syntax: Syntax,
    /// The order of imports and fields.
    order: Order,
    budget: &'a Budget,
}

impl Printer<'_> {
    fn file(&mut self, file: &FileDescriptor) -> Result<(), Fault> {
        self.line(match self.syntax {
            Syntax::Proto2 => "syntax = \"proto2\";",
            Syntax::Proto3 => "syntax = \"proto3\";",
        })?;
        if !file.package_name().is_empty() {
            self.line(&format!("package {};", file.package_name()))?;
        }
        self.imports(file)?;
        self.options(&file.options())?;
        for message in file.messages() {
            self.message(&message)?;
        }
        for enumeration in file.enums() {
            self.enumeration(&enumeration)?;
        }
        for extension in file.extensions() {
            self.extension(&extension)?;
        }
        for service in file.services() {
            self.service(&service)?;
        }
        Ok(())
    }

    fn imports(&mut self, file: &FileDescriptor) -> Result<(), Fault> {
        let descriptor = file.file_descriptor_proto();
        let mut lines = Vec::new();
        for (index, path) in (0..).zip(&descriptor.dependency) {
            let is_public = descriptor.public_dependency.contains(&index);
            let modifier = if is_public { "public " } else { "" };
            lines.push(format!("import {modifier}{};", quoted(path)));
        }
        if self.order == Order::Sorted {
            lines.sort();
        }
        lines.iter().try_for_each(|line| self.line(line))
    }

    fn message(&mut self, message: &MessageDescriptor) -> Result<(), Fault> {
        self.block(&format!("message {}", message.name()), |printer| printer.message_body(message))
    }

    fn message_body(&mut self, message: &MessageDescriptor) -> Result<(), Fault> {
        self.options(&message.options())?;
        self.fields_and_nested_messages(message)?;
        for enumeration in message.child_enums() {
            self.enumeration(&enumeration)?;
        }
        for extension in message.child_extensions() {
            self.extension(&extension)?;
        }
        self.ranges("extensions", message.extension_ranges().map(inclusive))?;
        self.ranges("reserved", message.reserved_ranges().map(inclusive))?;
        self.reserved_names(message.reserved_names())
    }

    /// A record names a nested message by its position, so the print must keep the positions. Maps
    /// and groups declare nested messages too, which is why fields and messages are interleaved.
    fn fields_and_nested_messages(&mut self, message: &MessageDescriptor) -> Result<(), Fault> {
        let mut fields: Vec<_> = message.fields().collect();
        let mut unprinted: VecDeque<_> = message.child_messages().collect();
        match self.order {
            Order::AsGiven => fields.sort_by_key(|field| position_in_file(field.path())),
            Order::Sorted => {
                fields.sort_by_key(FieldDescriptor::number);
                // Sorting moves the maps and groups, so all messages are printed before them.
                while let Some(nested) = unprinted.pop_front() {
                    self.message(&nested)?;
                }
            }
        }
        // Each run is either fields of one oneof, or a single field.
        for run in fields.chunk_by(are_in_one_oneof) {
            for field in run.iter().filter(|field| field.is_map() || field.is_group()) {
                self.messages_before(field, &mut unprinted)?;
            }
            match declared_oneof(&run[0]) {
                Some(oneof) => self.oneof(&oneof, run)?,
                None => self.field(&run[0])?,
            }
        }
        unprinted.iter().try_for_each(|nested| self.message(nested))
    }

    /// Prints the messages before the one that a map or group declares. That one is only removed
    /// from `unprinted`, because `field` stands for it.
    fn messages_before(
        &mut self,
        field: &FieldDescriptor,
        unprinted: &mut VecDeque<MessageDescriptor>,
    ) -> Result<(), Fault> {
        let kind = field.kind();
        while let Some(nested) = unprinted.pop_front() {
            if kind.as_message() == Some(&nested) {
                break;
            }
            self.message(&nested)?;
        }
        Ok(())
    }

    fn oneof(&mut self, oneof: &OneofDescriptor, fields: &[FieldDescriptor]) -> Result<(), Fault> {
        self.block(&format!("oneof {}", oneof.name()), |printer| {
            printer.options(&oneof.options())?;
            fields.iter().try_for_each(|field| printer.field(field))
        })
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<(), Fault> {
        let label = self.label(field.cardinality(), field.field_descriptor_proto());
        let name = name_of(field);
        let ending = format!("= {}{}", field.number(), in_brackets(&field_options(field)?));
        match &field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let types: Vec<_> = entry.fields().map(|part| type_name(&part.kind())).collect();
                self.line(&format!("map<{}> {name} {ending};", types.join(", ")))
            }
            Kind::Message(group) if field.is_group() => {
                let head = format!("{label}group {} {ending}", group.name());
                self.block(&head, |printer| printer.message_body(group))
            }
            kind => self.line(&format!("{label}{} {name} {ending};", type_name(kind))),
        }
    }

    /// Each extension gets an `extend` block of its own.
    fn extension(&mut self, extension: &ExtensionDescriptor) -> Result<(), Fault> {
        let name = extension.name();
        require!(!extension.is_group(), "the extension {name} is a group, which is not supported");
        let label = self.label(extension.cardinality(), extension.field_descriptor_proto());
        let type_name = type_name(&extension.kind());
        let options = in_brackets(&extension_options(extension)?);
        let field = format!("{label}{type_name} {name} = {}{options};", extension.number());
        let head = format!("extend .{}", extension.containing_message().full_name());
        self.block(&head, |printer| printer.line(&field))
    }

    /// The word before the type of a field, with its space.
    fn label(&self, cardinality: Cardinality, field: &FieldDescriptorProto) -> &'static str {
        // In proto2, only the fields of a oneof go without a label.
        let needs_label = self.syntax == Syntax::Proto2 && field.oneof_index.is_none();
        match cardinality {
            Cardinality::Repeated => "repeated ",
            Cardinality::Required => "required ",
            Cardinality::Optional if needs_label || field.proto3_optional() => "optional ",
            Cardinality::Optional => "",
        }
    }

    fn enumeration(&mut self, enumeration: &EnumDescriptor) -> Result<(), Fault> {
        // Even the sorted print keeps the order of the file, because the first value is the default.
        let mut values: Vec<_> = enumeration.values().collect();
        values.sort_by_key(|value| position_in_file(value.path()));
        self.block(&format!("enum {}", enumeration.name()), |printer| {
            printer.options(&enumeration.options())?;
            for value in values {
                let options = in_brackets(&option_list(&value.options())?);
                printer.line(&format!("{} = {}{options};", value.name(), value.number()))?;
            }
            printer.ranges("reserved", enumeration.reserved_ranges())?;
            printer.reserved_names(enumeration.reserved_names())
        })
    }

    fn service(&mut self, service: &ServiceDescriptor) -> Result<(), Fault> {
        self.block(&format!("service {}", service.name()), |printer| {
            printer.options(&service.options())?;
            service.methods().try_for_each(|method| printer.method(&method))
        })
    }

    fn method(&mut self, method: &MethodDescriptor) -> Result<(), Fault> {
        let modifier = |is_stream| if is_stream { "stream " } else { "" };
        let head = format!(
            "rpc {}({}.{}) returns ({}.{})",
            method.name(),
            modifier(method.is_client_streaming()),
            method.input().full_name(),
            modifier(method.is_server_streaming()),
            method.output().full_name(),
        );
        self.block(&head, |printer| printer.options(&method.options()))
    }

    fn options(&mut self, options: &DynamicMessage) -> Result<(), Fault> {
        for option in option_list(options)? {
            self.line(&format!("option {option};"))?;
        }
        Ok(())
    }

    fn ranges<T: Display>(
        &mut self,
        keyword: &str,
        ranges: impl Iterator<Item = RangeInclusive<T>>,
    ) -> Result<(), Fault> {
        for range in ranges {
            self.line(&format!("{keyword} {} to {};", range.start(), range.end()))?;
        }
        Ok(())
    }

    fn reserved_names<'n>(&mut self, names: impl Iterator<Item = &'n str>) -> Result<(), Fault> {
        for name in names {
            self.line(&format!("reserved {};", quoted(name)))?;
        }
        Ok(())
    }

    /// Prints `head`, and then in braces what `body` prints.
    fn block(
        &mut self,
        head: &str,
        body: impl FnOnce(&mut Self) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        if self.depth == 0 {
            self.out.push('\n');
        }
        self.line(&format!("{head} {{"))?;
        self.depth += 1;
        body(self)?;
        self.depth -= 1;
        self.line("}")
    }

    fn line(&mut self, text: &str) -> Result<(), Fault> {
        self.out.push_str(&"  ".repeat(self.depth));
        self.out.push_str(text);
        self.out.push('\n');
        self.budget.scan(text.len() + self.depth)
    }
}

fn field_options(field: &FieldDescriptor) -> Result<Vec<String>, Fault> {
    let mut options = Vec::new();
    if field.field_descriptor_proto().default_value.is_some() {
        options.push(default_option(&field.default_value(), &field.kind())?);
    }
    // A descriptor may state the default JSON name, which its text leaves out.
    if json_name_of(field) != camel_case(name_of(field)) {
        options.push(format!("json_name = {}", quoted(json_name_of(field))));
    }
    options.extend(option_list(&field.options())?);
    Ok(options)
}

fn extension_options(extension: &ExtensionDescriptor) -> Result<Vec<String>, Fault> {
    let mut options = Vec::new();
    if extension.field_descriptor_proto().default_value.is_some() {
        options.push(default_option(&extension.default_value(), &extension.kind())?);
    }
    options.extend(option_list(&extension.options())?);
    Ok(options)
}

/// The library lists fields and the values of an enum by number. The last step of their `path` is
/// their position among their siblings in the file.
fn position_in_file(path: &[i32]) -> Option<i32> {
    path.last().copied()
}

fn are_in_one_oneof(left: &FieldDescriptor, right: &FieldDescriptor) -> bool {
    let oneof = declared_oneof(left);
    oneof.is_some() && oneof == declared_oneof(right)
}

/// A descriptor has the end of a range of field numbers, and a text has the last number.
fn inclusive(range: Range<u32>) -> RangeInclusive<u32> {
    range.start..=range.end.saturating_sub(1)
}
