//! Compiles a Protobuf file with its imports, all in memory.
//!
//! The library trusts its input more than a registry can. So each file is checked by `limits.rs`
//! before it is compiled, and the entries of maps are checked afterwards.

use std::{cell::RefCell, collections::BTreeMap};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{
    FileDescriptor, Kind, MessageDescriptor,
    prost::{Message as _, encoding},
    prost_types::FileDescriptorProto,
};
use protox::{
    Compiler,
    file::{File, FileResolver, GoogleFileResolver},
};

use super::{
    known, limits::Census, model::Schema, print::print, public::PublicImports, raw::read_field,
    source, twins,
};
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
/// The number of the field with positions and comments in a `FileDescriptorProto`.
const SOURCE_INFO_FIELD: u32 = 9;
/// A fault in a file with more declarations is reported without its line.
const LOCATED_DECLARATIONS_MAX: usize = 5_000;
const NO_EDITIONS: &str = "editions are not supported; use the syntax proto2 or proto3";

/// Whether the library gets the position of each part of a text. Positions take several times the
/// memory of the parts, and the library searches all of them for each option and each fault.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Positions {
    Dropped,
    Kept,
}

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let mut census = Census::default();
    let files = read_files(text, imports, Positions::Dropped, &mut census, budget)?;
    let file = match compile(files) {
        Ok(file) => file,
        Err(fault) if census.declarations > LOCATED_DECLARATIONS_MAX => return Err(fault),
        Err(fault) => {
            let files = read_files(text, imports, Positions::Kept, &mut Census::default(), budget)?;
            return Err(compile(files).err().unwrap_or(fault));
        }
    };
    let normal = print(&file, Order::Sorted, budget)?;
    let print = print(&file, Order::AsGiven, budget)?;
    let is_from_text = BASE64_STANDARD.decode(text).is_err();
    let mut flaw = census.flaw();
    if !is_from_text {
        // A registry stores the print, and a descriptor can say what no text can.
        let from_print = parse(&print, imports, budget)?;
        require!(from_print.print == print, "the descriptor cannot be written as text");
        flaw = from_print.flaw;
    }
    let model = Model::Protobuf(Schema { file, is_from_text, declarations: census.declarations });
    Ok(Parsed {
        print,
        normal,
        flaw,
        unchecked: Vec::new(),
        bytes: text_bytes(text, imports),
        model,
    })
}

/// Reads the schema and its imports. `positions` applies to the schema's own file.
fn read_files(
    text: &str,
    imports: &[Import],
    positions: Positions,
    census: &mut Census,
    budget: &Budget,
) -> Result<InMemory, Fault> {
    let mut files = BTreeMap::new();
    let mut public_imports = PublicImports::default();
    for Import { name, text } in imports {
        let uncompiled = read_file(name, text, Positions::Dropped)?;
        census.add(uncompiled.file.file_descriptor_proto(), budget)?;
        let added_fields = public_imports.add(uncompiled.file.file_descriptor_proto(), budget)?;
        files.insert(name.clone(), uncompiled.adapted(&added_fields)?);
    }
    // No file imports the schema's own, so it needs no further imports, which its print would show.
    let root = read_file(ROOT_FILE, text, positions)?;
    census.add(root.file.file_descriptor_proto(), budget)?;
    public_imports.add(root.file.file_descriptor_proto(), budget)?;
    files.insert(ROOT_FILE.to_owned(), root.adapted(&[])?);
    Ok(InMemory { files: RefCell::new(files) })
}

fn compile(files: InMemory) -> Result<FileDescriptor, Fault> {
    let mut compiler = Compiler::with_file_resolver(files);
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
    /// The schema and its imports, by their names. The compiler asks once for each, and takes it.
    files: RefCell<BTreeMap<String, File>>,
}

impl FileResolver for InMemory {
    /// An import cannot replace one of `google/protobuf/*`, but it can replace a file of `known.rs`.
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let not_found = match GoogleFileResolver::new().open_file(name) {
            Ok(file) => return Ok(file),
            Err(not_found) => not_found,
        };
        if let Some(file) = self.files.borrow_mut().remove(name) {
            return Ok(file);
        }
        let source = known::source(name).ok_or(not_found)?;
        File::from_source(name, &source)
    }
}

/// One file whose names are not resolved yet.
struct Uncompiled {
    file: File,
    /// The bytes of a file that was given as a descriptor. Only they have its custom options.
    encoded: Option<Vec<u8>>,
}

impl Uncompiled {
    /// The file with `added_fields` in its descriptor, and with names that the library accepts.
    fn adapted(self, added_fields: &[u8]) -> Result<File, Fault> {
        let descriptor = self.file.file_descriptor_proto();
        let renames = twins::to_compile(descriptor);
        if renames.is_empty() && added_fields.is_empty() {
            return Ok(self.file);
        }
        let mut bytes = self.encoded.unwrap_or_else(|| descriptor.encode_to_vec());
        bytes.extend(added_fields);
        let bytes = twins::renamed(&bytes, renames)?;
        File::decode_file_descriptor_proto(&bytes[..]).map_err(Fault::new)
    }
}

/// Reads one file, which is a descriptor in base64 or else text.
fn read_file(name: &str, text: &str, positions: Positions) -> Result<Uncompiled, Fault> {
    require!(!text.trim().is_empty(), "it is empty");
    let encoded = match BASE64_STANDARD.decode(text) {
        Ok(descriptor) => Some(prepared_descriptor(name, &descriptor)?),
        Err(_) => None,
    };
    let file = match &encoded {
        Some(bytes) => File::decode_file_descriptor_proto(&bytes[..]).map_err(Fault::new)?,
        None => read_source(name, text, positions)?,
    };
    let descriptor = file.file_descriptor_proto();
    let syntax = descriptor.syntax.as_deref().unwrap_or("proto2");
    require!(syntax != "editions", "{NO_EDITIONS}");
    require!(
        matches!(syntax, "proto2" | "proto3"),
        "the syntax {syntax:?} is not supported; use proto2 or proto3"
    );
    Ok(Uncompiled { file, encoded })
}

/// The encoded descriptor under the file name `name`, without positions and comments.
fn prepared_descriptor(name: &str, mut rest: &[u8]) -> Result<Vec<u8>, Fault> {
    let mut prepared = Vec::new();
    while !rest.is_empty() {
        let from_key = rest;
        let (number, _) = read_field(&mut rest).map_err(|why| {
            Fault::new(format_args!("it is neither a .proto file nor a descriptor: {why}"))
        })?;
        if number != SOURCE_INFO_FIELD {
            prepared.extend(&from_key[..from_key.len() - rest.len()]);
        }
    }
    // The last value of a field counts, so this replaces the name that the descriptor has.
    encoding::string::encode(FILE_NAME_FIELD, &name.to_owned(), &mut prepared);
    Ok(prepared)
}

fn read_source(name: &str, text: &str, positions: Positions) -> Result<File, Fault> {
    let file = File::from_source(name, &source::prepared(text)?).map_err(compile_fault)?;
    let mut descriptor = FileDescriptorProto::from(file);
    if positions == Positions::Dropped {
        descriptor.source_code_info = None;
    }
    descriptor.message_type.iter_mut().for_each(twins::rename_implied_oneofs);
    Ok(File::from(descriptor))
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
        return Fault::new(NO_EDITIONS);
    }
    let remedy = if error.is_file_not_found() { "; add a reference with that name" } else { "" };
    // Only the `Debug` form has the position. It names the file, and users do not know that name.
    let message = format!("{error:?}{remedy}");
    match message.strip_prefix(&format!("{ROOT_FILE}:")) {
        Some(rest) if rest.starts_with(|first: char| first.is_ascii_digit()) => {
            Fault::new(format_args!("line {rest}"))
        }
        Some(rest) => Fault::new(rest.trim_start()),
        None => Fault::new(message),
    }
}
