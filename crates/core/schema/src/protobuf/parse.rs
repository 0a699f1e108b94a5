//! Compiles a file with its imports, all in memory.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, ReflectMessage as _, Value};
use protox::{
    Compiler,
    file::{File, FileResolver, GoogleFileResolver},
};

use super::{known, payload::Schema, print::print};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::{Fault, require},
};

/// The name of a file that has none, as in Confluent's registry.
const ROOT: &str = "default";
/// The library reads the value of an option by recursion, without a limit.
const OPTION_PARTS_MAX: usize = 200;
/// The library stores the full name of everything.
const NAME_BYTES_MAX: usize = 512;

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let texts = imports.iter().map(|it| (&*it.name, &*it.text)).chain([(ROOT, text)]);
    let files = texts.map(|(name, text)| Ok((name.to_owned(), file(name, text, budget)?)));
    let mut compiler = Compiler::with_file_resolver(InMemory(files.collect::<Result<_, Fault>>()?));
    let pool = compiler.open_file(ROOT).map_err(with_position)?.descriptor_pool();
    for entry in pool.all_messages().filter(|it| it.is_map_entry()) {
        let is_key = |it: FieldDescriptor| {
            !matches!(
                it.kind(),
                Kind::Message(_) | Kind::Enum(_) | Kind::Bytes | Kind::Float | Kind::Double
            )
        };
        let is_pair = entry.fields().map(|it| it.number()).eq([1, 2])
            && entry.get_field(1).is_some_and(is_key)
            && !entry.fields().any(|it| it.is_list());
        require!(is_pair, "the map entry {} is not a key and a value", entry.name());
    }
    let file =
        pool.get_file_by_name(ROOT).ok_or_else(|| Fault::new("the file was not compiled"))?;
    let normal = print(&file, true, budget)?;
    let print = print(&file, false, budget)?;
    let schema = Schema { file, is_from_text: BASE64_STANDARD.decode(text).is_err() };
    if !schema.is_from_text {
        // The print is what a registry stores, and a descriptor can say what no text can.
        require!(
            parse(&print, imports, budget)?.print == print,
            "the descriptor cannot be written as text"
        );
    }
    Ok(Parsed {
        print,
        normal,
        flaw: None,
        bytes: crate::bytes(text, imports),
        model: Model::Protobuf(schema),
    })
}

struct InMemory(BTreeMap<String, File>);

impl FileResolver for InMemory {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        GoogleFileResolver::new().open_file(name).or_else(|missing| match self.0.get(name) {
            Some(file) => Ok(file.clone()),
            None => File::from_source(name, &known::source(name).ok_or(missing)?),
        })
    }
}

fn file(name: &str, text: &str, budget: &Budget) -> Result<File, Fault> {
    require!(!text.trim().is_empty(), "it is empty");
    let file = if let Ok(mut bytes) = BASE64_STANDARD.decode(text) {
        // The last value of a field counts, and the first field is the name.
        prost_reflect::prost::encoding::string::encode(1, &name.to_owned(), &mut bytes);
        File::decode_file_descriptor_proto(&bytes[..]).map_err(Fault::new)?
    } else if text.contains("(confluent.") && !text.contains(known::META) {
        File::from_source(name, &format!("{text}\nimport '{}';", known::META))
            .map_err(with_position)?
    } else {
        File::from_source(name, text).map_err(with_position)?
    };
    let syntax = file.file_descriptor_proto().syntax.as_deref().unwrap_or("proto2");
    require!(
        ["proto2", "proto3"].contains(&syntax),
        "the syntax {syntax:?} is not supported; use proto2 or proto3"
    );
    check_limits(&file.file_descriptor_proto().transcode_to_dynamic(), 0, budget)?;
    Ok(file)
}

/// `part` is a part of a descriptor, and `scope` the length of the names around it.
fn check_limits(part: &DynamicMessage, mut scope: usize, budget: &Budget) -> Result<(), Fault> {
    let _level = budget.enter()?;
    for (field, value) in part.fields() {
        let parts = match (field.name(), value) {
            ("source_code_info", _) => 0,
            ("aggregate_value", Value::String(text)) => text.matches(['{', '<']).count(),
            ("name", Value::List(of_option)) => of_option.len(),
            ("name" | "package", Value::String(name)) => {
                // The library finds things by their full names, and panics if it cannot.
                let is_word = |it: &str| {
                    !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
                };
                let is_name = match (part.descriptor().name(), field.name()) {
                    (_, "package") => name.is_empty() || name.split('.').all(is_word),
                    ("FileDescriptorProto", _) => true,
                    _ => is_word(name),
                };
                require!(is_name, "{name:?} is not a name");
                scope += name.len();
                0
            }
            _ => {
                let mut inner = value
                    .as_list()
                    .unwrap_or(std::slice::from_ref(value))
                    .iter()
                    .filter_map(Value::as_message);
                inner.try_for_each(|it| check_limits(it, scope, budget))?;
                0
            }
        };
        require!(
            parts <= OPTION_PARTS_MAX,
            "an option exceeds the limit of {OPTION_PARTS_MAX} parts"
        );
        require!(scope <= NAME_BYTES_MAX, "a full name exceeds {NAME_BYTES_MAX} bytes");
    }
    Ok(())
}

fn with_position(why: protox::Error) -> Fault {
    if why.to_string().ends_with("found 'edition'") {
        return Fault::new("editions are not supported; use the syntax proto2 or proto3");
    }
    let next = if why.is_file_not_found() { "; add a reference with that name" } else { "" };
    Fault::new(format!("{why:?}{next}").replacen(&format!("{ROOT}:"), "line ", 1))
}
