//! Compiles a Protobuf file with its imports, all in memory.
//!
//! The library trusts its input more than a registry can. So each file is checked against limits
//! before it is compiled, and the entries of maps are checked afterwards.

use std::{collections::BTreeMap, slice};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{
    DynamicMessage, FileDescriptor, Kind, MessageDescriptor, ReflectMessage as _, Value,
    prost::encoding,
};
use protox::{
    Compiler,
    file::{File, FileResolver, GoogleFileResolver},
};

use super::{known, model::Schema, print::print};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::{Fault, require},
    ordered::Order,
    text_bytes,
};

/// The name of the schema's own file, as in Confluent's registry.
const ROOT_FILE: &str = "default";
/// The number of the field `name` in a `FileDescriptorProto`.
const FILE_NAME_FIELD: u32 = 1;
/// The library reads the name and the value of an option by recursion, without a limit.
const OPTION_PARTS_MAX: usize = 200;
/// The library stores the full name of everything, so a long name is copied for all inside it.
const FULL_NAME_BYTES_MAX: usize = 512;

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let file = compile(text, imports, budget)?;
    let normal = print(&file, Order::Sorted, budget)?;
    let print = print(&file, Order::AsGiven, budget)?;
    let is_from_text = BASE64_STANDARD.decode(text).is_err();
    if !is_from_text {
        // A registry stores the print, and a descriptor can say what no text can.
        let from_print = parse(&print, imports, budget)?;
        require!(from_print.print == print, "the descriptor cannot be written as text");
    }
    let model = Model::Protobuf(Schema { file, is_from_text });
    Ok(Parsed {
        print,
        normal,
        flaw: None,
        unchecked: Vec::new(),
        bytes: text_bytes(text, imports),
        model,
    })
}

fn compile(text: &str, imports: &[Import], budget: &Budget) -> Result<FileDescriptor, Fault> {
    let mut files = BTreeMap::new();
    for import in imports {
        files.insert(import.name.clone(), read_file(&import.name, &import.text, budget)?);
    }
    files.insert(ROOT_FILE.to_owned(), read_file(ROOT_FILE, text, budget)?);

    let mut compiler = Compiler::with_file_resolver(InMemory { files });
    let pool = compiler.open_file(ROOT_FILE).map_err(compile_fault)?.descriptor_pool();
    for entry in pool.all_messages().filter(MessageDescriptor::is_map_entry) {
        require!(
            is_valid_map_entry(&entry),
            "the map entry {} is not a key and a value",
            entry.name()
        );
    }
    pool.get_file_by_name(ROOT_FILE).ok_or_else(|| Fault::new("the file was not compiled"))
}

/// Gives the compiler its files, so that it never looks at the disk.
struct InMemory {
    /// The schema and its imports, by their names.
    files: BTreeMap<String, File>,
}

impl FileResolver for InMemory {
    /// An import cannot replace one of `google/protobuf/*`, but it can replace a file of `known.rs`.
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let not_found = match GoogleFileResolver::new().open_file(name) {
            Ok(file) => return Ok(file),
            Err(not_found) => not_found,
        };
        if let Some(file) = self.files.get(name) {
            return Ok(file.clone());
        }
        let source = known::source(name).ok_or(not_found)?;
        File::from_source(name, &source)
    }
}

/// Reads one file, which is a descriptor in base64 or else text. Its names are not resolved yet.
fn read_file(name: &str, text: &str, budget: &Budget) -> Result<File, Fault> {
    require!(!text.trim().is_empty(), "it is empty");
    let file = match BASE64_STANDARD.decode(text) {
        Ok(descriptor) => read_descriptor(name, descriptor)?,
        Err(_) => read_source(name, text)?,
    };
    let descriptor = file.file_descriptor_proto();
    let syntax = descriptor.syntax.as_deref().unwrap_or("proto2");
    require!(
        matches!(syntax, "proto2" | "proto3"),
        "the syntax {syntax:?} is not supported; use proto2 or proto3"
    );
    check_limits(&descriptor.transcode_to_dynamic(), 0, budget)?;
    Ok(file)
}

fn read_descriptor(name: &str, mut descriptor: Vec<u8>) -> Result<File, Fault> {
    // The last value of a field counts, so this replaces the name that the descriptor has.
    encoding::string::encode(FILE_NAME_FIELD, &name.to_owned(), &mut descriptor);
    File::decode_file_descriptor_proto(&descriptor[..]).map_err(Fault::new)
}

fn read_source(name: &str, text: &str) -> Result<File, Fault> {
    let lacks_import = text.contains("(confluent.") && !text.contains(known::CONFLUENT_META);
    if !lacks_import {
        return File::from_source(name, text).map_err(compile_fault);
    }
    // The import comes last, so that faults have the right line numbers.
    let with_import = format!("{text}\nimport '{}';", known::CONFLUENT_META);
    File::from_source(name, &with_import).map_err(compile_fault)
}

/// Checks the names and options in `part`, which is a file's descriptor or a message inside it.
/// `scope_bytes` is the length of the names around that part.
fn check_limits(
    part: &DynamicMessage,
    mut scope_bytes: usize,
    budget: &Budget,
) -> Result<(), Fault> {
    let _depth = budget.enter()?;
    for (field, value) in part.fields() {
        match (field.name(), value) {
            // Positions and comments are large, and have neither names nor options.
            ("source_code_info", _) => {}
            // The value of an option like `{ a { b: 1 } }`.
            ("aggregate_value", Value::String(text)) => {
                check_option_parts(text.matches(['{', '<']).count())?;
            }
            // The name of an option like `(a).b.c`.
            ("name", Value::List(name_parts)) => check_option_parts(name_parts.len())?,
            ("name" | "package", Value::String(name)) => {
                // The library finds things by their full names, and panics if it cannot.
                require!(is_valid_name(part, field.name(), name), "{name:?} is not a name");
                scope_bytes += name.len();
                require!(
                    scope_bytes <= FULL_NAME_BYTES_MAX,
                    "a full name exceeds {FULL_NAME_BYTES_MAX} bytes"
                );
            }
            _ => {
                let values = value.as_list().unwrap_or(slice::from_ref(value));
                for inner in values.iter().filter_map(Value::as_message) {
                    check_limits(inner, scope_bytes, budget)?;
                }
            }
        }
    }
    Ok(())
}

fn check_option_parts(count: usize) -> Result<(), Fault> {
    require!(count <= OPTION_PARTS_MAX, "an option exceeds the limit of {OPTION_PARTS_MAX} parts");
    Ok(())
}

/// Whether `name` can stand in the `field` of `part`, which is `name` or `package`.
fn is_valid_name(part: &DynamicMessage, field: &str, name: &str) -> bool {
    if field == "package" {
        return name.is_empty() || name.split('.').all(is_identifier);
    }
    // The name of a file is a path.
    part.descriptor().name() == "FileDescriptorProto" || is_identifier(name)
}

fn is_identifier(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Any message can claim to be the entry of a map, and the library then relies on its form.
fn is_valid_map_entry(entry: &MessageDescriptor) -> bool {
    let has_key_and_value = entry.fields().map(|field| field.number()).eq([1, 2]);
    has_key_and_value
        && entry.get_field(1).is_some_and(|key| can_be_map_key(&key.kind()))
        && !entry.fields().any(|field| field.is_list())
}

fn can_be_map_key(kind: &Kind) -> bool {
    !matches!(kind, Kind::Message(_) | Kind::Enum(_) | Kind::Bytes | Kind::Float | Kind::Double)
}

/// An error of the compiler, with its position and a remedy.
fn compile_fault(error: protox::Error) -> Fault {
    if error.to_string().ends_with("found 'edition'") {
        return Fault::new("editions are not supported; use the syntax proto2 or proto3");
    }
    let remedy = if error.is_file_not_found() { "; add a reference with that name" } else { "" };
    // Only the `Debug` form has the position. It names the file, and users do not know that name.
    let message = format!("{error:?}{remedy}");
    Fault::new(message.replacen(&format!("{ROOT_FILE}:"), "line ", 1))
}
