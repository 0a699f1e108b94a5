//! Prints a file as text, with full type names and without comments. So a text and its descriptor
//! have the same print.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use prost_reflect::{
    Cardinality, DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor,
    FileDescriptor, Kind, MessageDescriptor, ServiceDescriptor, Syntax, Value,
    prost_types::FieldDescriptorProto,
};

use super::payload::oneof;
use crate::{
    budget::Budget,
    fault::{Fault, require},
};

/// With `sorts` the result is only good for comparing.
pub(super) fn print(file: &FileDescriptor, sorts: bool, budget: &Budget) -> Result<String, Fault> {
    let is_proto2 = file.syntax() == Syntax::Proto2;
    let mut printer = Printer { out: String::new(), depth: 0, is_proto2, sorts, budget };
    printer.line(&format!("syntax = \"proto{}\";", if is_proto2 { 2 } else { 3 }))?;
    if !file.package_name().is_empty() {
        printer.line(&format!("package {};", file.package_name()))?;
    }
    let raw = file.file_descriptor_proto();
    let import = |(name, at): (&String, i32)| {
        format!(
            "import {}{};",
            if raw.public_dependency.contains(&at) { "public " } else { "" },
            quoted(name)
        )
    };
    let mut imports: Vec<_> = raw.dependency.iter().zip(0..).map(import).collect();
    if sorts {
        imports.sort();
    }
    imports.iter().try_for_each(|it| printer.line(it))?;
    printer.options(&file.options())?;
    file.messages().try_for_each(|it| printer.message(&it))?;
    file.enums().try_for_each(|it| printer.constants(&it))?;
    file.extensions().try_for_each(|it| printer.extension(&it))?;
    file.services().try_for_each(|it| printer.service(&it))?;
    Ok(printer.out)
}

struct Printer<'a> {
    out: String,
    depth: usize,
    is_proto2: bool,
    sorts: bool,
    budget: &'a Budget,
}

type Printed = Result<(), Fault>;

impl Printer<'_> {
    fn line(&mut self, text: &str) -> Printed {
        self.out.extend([&*"  ".repeat(self.depth), text, "\n"]);
        self.budget.scan(text.len() + self.depth)
    }

    fn block(&mut self, head: &str, body: impl FnOnce(&mut Self) -> Printed) -> Printed {
        let _level = self.budget.enter()?;
        self.out.extend((self.depth == 0).then_some('\n'));
        self.line(&format!("{head} {{"))?;
        self.depth += 1;
        body(self)?;
        self.depth -= 1;
        self.line("}")
    }

    fn options(&mut self, all: &DynamicMessage) -> Printed {
        options(all)?.iter().try_for_each(|it| self.line(&format!("option {it};")))
    }

    fn message(&mut self, of: &MessageDescriptor) -> Printed {
        self.block(&format!("message {}", of.name()), |this| this.body(of))
    }

    fn body(&mut self, of: &MessageDescriptor) -> Printed {
        self.options(&of.options())?;
        let mut fields: Vec<_> = of.fields().collect();
        let mut nested: VecDeque<_> = of.child_messages().collect();
        if self.sorts {
            fields.sort_by_key(FieldDescriptor::number);
            nested.drain(..).try_for_each(|it| self.message(&it))?;
        } else {
            fields.sort_by_key(|it| it.path().last().copied());
        }
        for some in fields.chunk_by(|one, other| oneof(one).is_some() && oneof(one) == oneof(other))
        {
            // Maps and groups declare messages too, and records name a message by its position.
            for declared in
                some.iter().filter(|it| it.is_map() || it.is_group()).map(FieldDescriptor::kind)
            {
                while let Some(earlier) =
                    nested.pop_front().filter(|it| Some(it) != declared.as_message())
                {
                    self.message(&earlier)?;
                }
            }
            match oneof(&some[0]) {
                None => self.field(&some[0])?,
                Some(oneof) => self.block(&format!("oneof {}", oneof.name()), |this| {
                    this.options(&oneof.options())?;
                    some.iter().try_for_each(|it| this.field(it))
                })?,
            }
        }
        nested.iter().try_for_each(|it| self.message(it))?;
        of.child_enums().try_for_each(|it| self.constants(&it))?;
        of.child_extensions().try_for_each(|it| self.extension(&it))?;
        let closed = |it: std::ops::Range<u32>| it.start..=it.end.saturating_sub(1);
        self.ranges("extensions", of.extension_ranges().map(closed))?;
        self.ranges("reserved", of.reserved_ranges().map(closed))?;
        of.reserved_names().try_for_each(|it| self.line(&format!("reserved {};", quoted(it))))
    }

    fn ranges<T: std::fmt::Display>(
        &mut self,
        word: &str,
        mut all: impl Iterator<Item = RangeInclusive<T>>,
    ) -> Printed {
        all.try_for_each(|it| self.line(&format!("{word} {} to {};", it.start(), it.end())))
    }

    fn label(&self, cardinality: Cardinality, raw: &FieldDescriptorProto) -> &'static str {
        match cardinality {
            Cardinality::Repeated => "repeated ",
            Cardinality::Required => "required ",
            _ if raw.proto3_optional() || self.is_proto2 && raw.oneof_index.is_none() => {
                "optional "
            }
            Cardinality::Optional => "",
        }
    }

    fn field(&mut self, of: &FieldDescriptor) -> Printed {
        let raw = of.field_descriptor_proto();
        let kind = of.kind();
        let name = of.name();
        let mut all = Vec::from_iter(default(raw, || of.default_value(), &kind)?);
        if of.json_name() != camel_case(name) {
            all.push(format!("json_name = {}", quoted(of.json_name())));
        }
        all.extend(options(&of.options())?);
        let label = self.label(of.cardinality(), raw);
        let end = format!("= {}{}", of.number(), bracketed(&all));
        match &kind {
            Kind::Message(entry) if of.is_map() => {
                let parts: Vec<_> = entry.fields().map(|it| type_name(&it.kind())).collect();

                self.line(&format!("map<{}> {name} {end};", parts.join(", ")))
            }
            Kind::Message(group) if of.is_group() => {
                self.block(&format!("{label}group {} {end}", group.name()), |this| this.body(group))
            }
            _ => self.line(&format!("{label}{} {name} {end};", type_name(&kind))),
        }
    }

    fn extension(&mut self, of: &ExtensionDescriptor) -> Printed {
        require!(!of.is_group(), "the extension {} is a group, which is not supported", of.name());
        let raw = of.field_descriptor_proto();
        let kind = of.kind();
        let all =
            [Vec::from_iter(default(raw, || of.default_value(), &kind)?), options(&of.options())?]
                .concat();
        let field = format!(
            "{}{} {} = {}{};",
            self.label(of.cardinality(), raw),
            type_name(&kind),
            of.name(),
            of.number(),
            bracketed(&all)
        );
        self.block(&format!("extend .{}", of.containing_message().full_name()), |this| {
            this.line(&field)
        })
    }

    fn constants(&mut self, of: &EnumDescriptor) -> Printed {
        let mut all: Vec<_> = of.values().collect();
        // The first one is the default.
        all.sort_by_key(|it| it.path().last().copied());
        self.block(&format!("enum {}", of.name()), |this| {
            this.options(&of.options())?;
            for one in all {
                this.line(&format!(
                    "{} = {}{};",
                    one.name(),
                    one.number(),
                    bracketed(&options(&one.options())?)
                ))?;
            }
            this.ranges("reserved", of.reserved_ranges())?;
            of.reserved_names().try_for_each(|it| this.line(&format!("reserved {};", quoted(it))))
        })
    }

    fn service(&mut self, of: &ServiceDescriptor) -> Printed {
        let side = |streams, of: MessageDescriptor| {
            format!("({}.{})", if streams { "stream " } else { "" }, of.full_name())
        };
        self.block(&format!("service {}", of.name()), |this| {
            this.options(&of.options())?;
            of.methods().try_for_each(|it| {
                let takes = side(it.is_client_streaming(), it.input());
                let returns = side(it.is_server_streaming(), it.output());
                this.block(&format!("rpc {}{takes} returns {returns}", it.name()), |this| {
                    this.options(&it.options())
                })
            })
        })
    }
}

pub(super) fn type_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(it) => format!(".{}", it.full_name()),
        Kind::Enum(it) => format!(".{}", it.full_name()),
        scalar => format!("{scalar:?}"),
    }
}

fn default(
    raw: &FieldDescriptorProto,
    read: impl Fn() -> Value,
    kind: &Kind,
) -> Result<Option<String>, Fault> {
    raw.default_value
        .as_ref()
        .map(|_| Ok(format!("default = {}", values(&read(), kind)?.concat())))
        .transpose()
}

fn options(all: &DynamicMessage) -> Result<Vec<String>, Fault> {
    assignments(all, ['(', ')'], " =")
}

/// A line for each value of each field. The names of extensions stand in brackets.
fn assignments(
    of: &DynamicMessage,
    [open, close]: [char; 2],
    sign: &str,
) -> Result<Vec<String>, Fault> {
    require!(of.unknown_fields().next().is_none(), "it has an option that no import defines");
    let fields = of.fields().map(|(it, value)| (it.name().to_owned(), it.kind(), value));
    let extensions = of
        .extensions()
        .map(|(it, value)| (format!("{open}{}{close}", it.full_name()), it.kind(), value));
    let mut all = Vec::new();
    for (name, kind, value) in fields.chain(extensions) {
        all.extend(values(value, &kind)?.iter().map(|value| format!("{name}{sign} {value}")));
    }
    Ok(all)
}

fn values(value: &Value, kind: &Kind) -> Result<Vec<String>, Fault> {
    Ok(vec![match (value, kind) {
        (Value::List(all), _) => {
            return all.iter().map(|it| Ok(values(it, kind)?.concat())).collect();
        }
        (Value::Map(all), Kind::Message(entry)) => {
            let kind = entry.map_entry_value_field().kind();
            let pairs = BTreeMap::from_iter(all).into_iter().map(|(key, it)| {
                Ok(format!(
                    "{{ key: {} value: {} }}",
                    Value::from(key.clone()),
                    values(it, &kind)?.concat()
                ))
            });
            return pairs.collect();
        }
        (Value::Message(it), _) => format!("{{ {} }}", assignments(it, ['[', ']'], ":")?.join(" ")),
        (Value::EnumNumber(number), Kind::Enum(all)) => {
            all.get_value(*number).map_or_else(|| number.to_string(), |it| it.name().to_owned())
        }
        (Value::F32(_) | Value::F64(_), _) => value.to_string().to_lowercase(),
        _ => value.to_string(),
    }])
}

fn bracketed(options: &[String]) -> String {
    if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) }
}

fn quoted(text: &str) -> String {
    Value::String(text.to_owned()).to_string()
}

/// The JSON name of a field that declares none.
fn camel_case(name: &str) -> String {
    let pairs =
        name.chars().zip([' '].into_iter().chain(name.chars())).filter(|(it, _)| *it != '_');
    pairs.map(|(it, before)| if before == '_' { it.to_ascii_uppercase() } else { it }).collect()
}
