//! Parses an Avro schema, and prints it as Avro's Java library does.
//!
//! One pass makes the types and their print, because the print has what the types do not need:
//! documentation and custom properties.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    encode::check_defaults,
    inline::inline,
    logical::Logical,
    model::{
        Enum, Field, Kind, NAME_BYTES_MAX, Prints, Resolved, Schema, Type, TypeIndex, full_name,
        namespace_of, primitive, short_name,
    },
};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::{Fault, require},
    ordered::{self, Mapping, Order, Ordered},
    text_bytes,
};

/// The keys that Avro defines for a type. Any other key is a custom property.
const TYPE_KEYS: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "items", "values", "symbols", "size"];
/// The keys that Avro defines for a field.
const FIELD_KEYS: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    // Avro's Java library also accepts a name before its definition, and an equal second definition.
    // Few files need that, so only those that fail are rewritten.
    let read_inlined = |text: &str| inline(ordered::parse_leniently(text)?, Vec::new(), budget);
    parse_files(text, imports, &ordered::parse_leniently, budget)
        .or_else(|_| parse_files(text, imports, &read_inlined, budget))
}

/// Makes the JSON of a file from its text.
type Read<'a> = &'a dyn Fn(&str) -> Result<Ordered, Fault>;

fn parse_files(
    text: &str,
    imports: &[Import],
    read: Read<'_>,
    budget: &Budget,
) -> Result<Parsed, Fault> {
    let mut parser = Parser::new(Order::AsGiven, budget);
    let print = parser.file_with_imports(text, imports, read)?;
    let normal = Parser::new(Order::Sorted, budget).file_with_imports(text, imports, read)?;
    let Parser { mut schema, flaw, first_of_file, .. } = parser;
    let flaw = flaw.or_else(|| check_defaults(&schema, first_of_file, budget).err());
    if !imports.is_empty() {
        // A schema is valid even if it cannot be written in one piece, so this has its own budget.
        let prints = Budget::for_schema(|budget| prints_in_one_piece(text, imports, budget));
        schema.resolved = prints.map_or(Resolved::Impossible, Resolved::Inlined);
    }
    Ok(Parsed {
        print,
        normal,
        flaw,
        unchecked: Vec::new(),
        bytes: text_bytes(text, imports),
        model: Model::Avro(schema),
    })
}

fn prints_in_one_piece(text: &str, imports: &[Import], budget: &Budget) -> Result<Prints, Fault> {
    let imports: Result<Vec<Ordered>, Fault> =
        imports.iter().map(|import| ordered::parse_leniently(&import.text)).collect();
    let whole = inline(ordered::parse_leniently(text)?, imports?, budget)?;
    Ok(Prints {
        print: Parser::new(Order::AsGiven, budget).file(&whole)?,
        normal: Parser::new(Order::Sorted, budget).file(&whole)?,
    })
}

struct Parser<'a> {
    schema: Schema,
    /// The records, enums and fixed types by their full names.
    named: BTreeMap<String, TypeIndex>,
    /// The first type of the file that is being parsed. The types before it are from imports.
    first_of_file: TypeIndex,
    /// The last flaw of that file. The flaws of an import do not concern the schema.
    flaw: Option<Fault>,
    /// The order in which custom properties are printed.
    order: Order,
    budget: &'a Budget,
}

struct ParsedType {
    index: TypeIndex,
    print: Ordered,
}

struct ParsedField {
    field: Field,
    print: Ordered,
}

impl<'a> Parser<'a> {
    fn new(order: Order, budget: &'a Budget) -> Self {
        Self {
            schema: Schema::default(),
            named: BTreeMap::new(),
            first_of_file: 0,
            flaw: None,
            order,
            budget,
        }
    }

    /// Parses the imports and then `text`, whose print it returns.
    fn file_with_imports(
        &mut self,
        text: &str,
        imports: &[Import],
        read: Read<'_>,
    ) -> Result<String, Fault> {
        for Import { name, text } in imports {
            read(text)
                .and_then(|given| self.file(&given))
                .map_err(|fault| Fault::new(format_args!("in the reference {name}: {fault}")))?;
        }
        self.file(&read(text)?)
    }

    /// Parses the JSON of a whole file, and returns its print.
    fn file(&mut self, given: &Ordered) -> Result<String, Fault> {
        self.first_of_file = self.schema.types.len();
        self.flaw = None;
        let root = self.any_type(given, "")?;
        self.schema.root = root.index;
        ordered::print(&root.print)
    }

    /// Parses a type in any of its forms: a list for a union, a name, or an object. `namespace` is
    /// that of the record around it.
    fn any_type(&mut self, given: &Ordered, namespace: &str) -> Result<ParsedType, Fault> {
        let _depth = self.budget.enter()?;
        if let Some(branches) = given.as_array() {
            return self.union(branches, namespace);
        }
        let word = match given.as_str() {
            Some(word) => word,
            None => string_at(given, "type")?,
        };
        if let Some(kind) = primitive(word) {
            return Ok(self.unnamed_type(kind, word, given, begin_print(word)));
        }
        // The words below begin a definition only in an object. Alone they are names like any other.
        if given.as_str().is_some() {
            return self.reference(word, namespace);
        }
        match word {
            "array" => {
                let mut print = begin_print(word);
                let items = self.element_type(given, "items", namespace, &mut print)?;
                Ok(self.unnamed_type(Kind::Array(items), word, given, print))
            }
            "map" => {
                let mut print = begin_print(word);
                let values = self.element_type(given, "values", namespace, &mut print)?;
                Ok(self.unnamed_type(Kind::Map(values), word, given, print))
            }
            "record" | "error" | "enum" | "fixed" => self.named_type(word, given, namespace),
            _ => self.reference(word, namespace),
        }
    }

    /// Parses the type of the items of an array, or of the values of a map.
    fn element_type(
        &mut self,
        given: &Ordered,
        key: &str,
        namespace: &str,
        print: &mut Mapping,
    ) -> Result<TypeIndex, Fault> {
        let given_element = value_at(given, key)?;
        let element = self.any_type(given_element, namespace).map_err(|fault| fault.at(key))?;
        print.insert(key.into(), element.print);
        Ok(element.index)
    }

    /// Adds a primitive type, an array or a map.
    fn unnamed_type(
        &mut self,
        kind: Kind,
        word: &str,
        given: &Ordered,
        mut print: Mapping,
    ) -> ParsedType {
        print.extend(self.custom_properties(given, &TYPE_KEYS));
        let index = self.add_type(kind, word, Logical::of(given));
        // `{"type": "int"}` is printed as `"int"`.
        let print = if print.len() == 1 { word.into() } else { print.into() };
        ParsedType { index, print }
    }

    /// Finds a type that was defined earlier: in `namespace`, or else without a namespace.
    fn reference(&self, name: &str, namespace: &str) -> Result<ParsedType, Fault> {
        let in_namespace = self.named.get_key_value(&full_name(name, namespace, self.budget)?);
        let Some((full_name, index)) = in_namespace.or_else(|| self.named.get_key_value(name))
        else {
            return Err(Fault::new(format_args!(
                "the type {name:?} is not defined; define it, or add a reference"
            )));
        };
        Ok(ParsedType { index: *index, print: relative_name(full_name, namespace).into() })
    }

    fn union(&mut self, given: &[Ordered], namespace: &str) -> Result<ParsedType, Fault> {
        let mut branches = Vec::new();
        let mut prints = Vec::new();
        for given_branch in given {
            let branch = self.any_type(given_branch, namespace)?;
            branches.push(branch.index);
            prints.push(branch.print);
        }
        let types = || branches.iter().map(|index| &self.schema.types[*index]);
        let has_union = types().any(|branch| matches!(branch.kind, Kind::Union(_)));
        require!(!has_union, "a union cannot contain a union");
        require_distinct(types().map(|branch| &branch.name))?;
        let index = self.add_type(Kind::Union(branches), "union", None);
        Ok(ParsedType { index, print: prints.into() })
    }

    /// Parses the definition of a record, an enum or a fixed, as `word` says.
    fn named_type(
        &mut self,
        word: &str,
        given: &Ordered,
        outer_namespace: &str,
    ) -> Result<ParsedType, Fault> {
        let given_namespace = given["namespace"].as_str().unwrap_or(outer_namespace);
        let name = full_name(string_at(given, "name")?, given_namespace, self.budget)?;
        let namespace = namespace_of(&name);
        let index = self.declare(&name, given)?;

        let mut print = begin_print(word);
        print.insert("name".into(), short_name(&name).into());
        if namespace != outer_namespace {
            print.insert("namespace".into(), namespace.into());
        }
        copy_doc(given, &mut print);
        let kind = match word {
            "fixed" => fixed(&name, given, &mut print)?,
            "enum" => self.enumeration(given, &mut print)?,
            _ => self.record(given, namespace, &mut print)?,
        };
        print.extend(self.custom_properties(given, &TYPE_KEYS));
        let aliases = self.type_aliases(given, namespace, &mut print)?;

        let declared = &mut self.schema.types[index];
        declared.kind = kind;
        declared.aliases = aliases;
        Ok(ParsedType { index, print: print.into() })
    }

    /// Adds a named type before its kind is known, so that its own fields can refer to it.
    fn declare(&mut self, name: &str, given: &Ordered) -> Result<TypeIndex, Fault> {
        self.check_name(short_name(name))?;
        let index = self.add_type(Kind::Null, name, Logical::of(given));
        let earlier = self.named.insert(name.to_owned(), index);
        // A file may define a type of an import again: two imports often contain the same one.
        let is_new = earlier.is_none_or(|earlier| earlier < self.first_of_file);
        require!(is_new && primitive(name).is_none(), "the type {name} is defined twice");
        Ok(index)
    }

    fn enumeration(&mut self, given: &Ordered, print: &mut Mapping) -> Result<Kind, Fault> {
        let symbols = strings_at(given, "symbols")?;
        for symbol in &symbols {
            self.check_name(symbol)?;
        }
        require_distinct(symbols.iter())?;
        let default = given["default"].as_str();
        if let Some(default) = default
            && !symbols.iter().any(|symbol| symbol == default)
        {
            self.flaw = Some(Fault::new(format_args!("the default {default:?} is not a symbol")));
        }
        copy_key(given, "symbols", print);
        copy_key(given, "default", print);
        Ok(Kind::Enum(Enum { symbols, has_default: default.is_some() }))
    }

    fn record(
        &mut self,
        given: &Ordered,
        namespace: &str,
        print: &mut Mapping,
    ) -> Result<Kind, Fault> {
        let mut fields = Vec::new();
        let mut prints = Vec::new();
        for given_field in list_at(given, "fields")? {
            let parsed = self.field(given_field, namespace)?;
            fields.push(parsed.field);
            prints.push(parsed.print);
        }
        require_distinct(fields.iter().map(|field| &field.name))?;
        print.insert("fields".into(), prints.into());
        Ok(Kind::Record(fields))
    }

    fn field(&mut self, given: &Ordered, namespace: &str) -> Result<ParsedField, Fault> {
        let name = string_at(given, "name")?;
        let aliases = given_aliases(given)?;
        self.check_name(name)?;
        let field_type = value_at(given, "type")
            .and_then(|given_type| self.any_type(given_type, namespace))
            .map_err(|fault| fault.at(name))?;

        let mut print = Mapping::new();
        print.insert("name".into(), name.into());
        print.insert("type".into(), field_type.print);
        copy_doc(given, &mut print);
        copy_key(given, "default", &mut print);
        // The print leaves out what equals the default.
        if given["order"].as_str() != Some("ascending") {
            copy_key(given, "order", &mut print);
        }
        if !aliases.is_empty() {
            copy_key(given, "aliases", &mut print);
        }
        print.extend(self.custom_properties(given, &FIELD_KEYS));

        let default = given.get("default").cloned();
        let field = Field { name: name.to_owned(), aliases, type_index: field_type.index, default };
        Ok(ParsedField { field, print: print.into() })
    }

    /// Returns the aliases of a named type as full names, and prints them.
    fn type_aliases(
        &self,
        given: &Ordered,
        namespace: &str,
        print: &mut Mapping,
    ) -> Result<Vec<String>, Fault> {
        let mut aliases = Vec::new();
        for alias in given_aliases(given)? {
            aliases.push(full_name(&alias, namespace, self.budget)?);
        }
        if !aliases.is_empty() {
            let relative = aliases.iter().map(|alias| relative_name(alias, namespace).into());
            print.insert("aliases".into(), Ordered::Array(relative.collect()));
        }
        Ok(aliases)
    }

    /// The entries of `given` that Avro does not define, in the order of the print.
    fn custom_properties(&self, given: &Ordered, avro_keys: &[&str]) -> Mapping {
        let mut properties = Mapping::new();
        for (key, value) in given.as_object().into_iter().flatten() {
            if !avro_keys.contains(&key.as_str()) {
                properties.insert(key.clone(), value.clone());
            }
        }
        if self.order == Order::Sorted {
            properties.sort_keys();
            properties.values_mut().for_each(Ordered::sort);
        }
        properties
    }

    fn add_type(&mut self, kind: Kind, name: &str, logical: Option<Logical>) -> TypeIndex {
        let index = self.schema.types.len();
        self.schema.types.push(Type { kind, name: name.to_owned(), aliases: Vec::new(), logical });
        index
    }

    /// Rejects a name that is too long. Wrong characters are only a flaw, because they do not
    /// affect the encoding of records.
    fn check_name(&mut self, name: &str) -> Result<(), Fault> {
        require!(name.len() <= NAME_BYTES_MAX, "a name exceeds {NAME_BYTES_MAX} bytes");
        let is_valid = name.starts_with(|first: char| !first.is_numeric())
            && name.chars().all(|character| character.is_alphanumeric() || character == '_');
        if !is_valid {
            self.flaw =
                Some(Fault::new(format_args!("{name:?} is not a name: use letters, digits and _")));
        }
        Ok(())
    }
}

fn fixed(name: &str, given: &Ordered, print: &mut Mapping) -> Result<Kind, Fault> {
    let Some(size) = given["size"].as_usize() else {
        return Err(Fault::new(format_args!("{name} needs a \"size\"")));
    };
    copy_key(given, "size", print);
    Ok(Kind::Fixed(size))
}

/// How `full_name` is written inside `namespace`. A type `shop.int` keeps its namespace even there,
/// or it would be read as the primitive type.
fn relative_name<'a>(full_name: &'a str, namespace: &str) -> &'a str {
    let short = short_name(full_name);
    let is_unambiguous = namespace_of(full_name) == namespace && primitive(short).is_none();
    if is_unambiguous { short } else { full_name }
}

fn require_distinct<'a>(names: impl Iterator<Item = &'a String>) -> Result<(), Fault> {
    let mut seen = BTreeSet::new();
    for name in names {
        require!(seen.insert(name), "{name} occurs twice");
    }
    Ok(())
}

/// The print of a type has `type` as its first key.
fn begin_print(word: &str) -> Mapping {
    Mapping::from_iter([("type".into(), word.into())])
}

/// Copies an entry to the print, if `given` has it.
fn copy_key(given: &Ordered, key: &str, print: &mut Mapping) {
    if let Some(value) = given.get(key) {
        print.insert(key.into(), value.clone());
    }
}

/// Some clients write `"doc": null`, which must not make another schema.
fn copy_doc(given: &Ordered, print: &mut Mapping) {
    if given["doc"].as_str().is_some() {
        copy_key(given, "doc", print);
    }
}

fn given_aliases(given: &Ordered) -> Result<Vec<String>, Fault> {
    if given["aliases"].is_null() { Ok(Vec::new()) } else { strings_at(given, "aliases") }
}

fn value_at<'a>(given: &'a Ordered, key: &str) -> Result<&'a Ordered, Fault> {
    given.get(key).ok_or_else(|| Fault::new(format_args!("{key:?} is missing")))
}

fn string_at<'a>(given: &'a Ordered, key: &str) -> Result<&'a str, Fault> {
    let string = value_at(given, key)?.as_str();
    string.ok_or_else(|| Fault::new(format_args!("{key:?} must be a string")))
}

fn list_at<'a>(given: &'a Ordered, key: &str) -> Result<&'a [Ordered], Fault> {
    let list = value_at(given, key)?.as_array();
    list.ok_or_else(|| Fault::new(format_args!("{key:?} must be a list")))
}

fn strings_at(given: &Ordered, key: &str) -> Result<Vec<String>, Fault> {
    let strings: Option<Vec<String>> =
        list_at(given, key)?.iter().map(|value| value.as_str().map(str::to_owned)).collect();
    strings.ok_or_else(|| Fault::new(format_args!("{key:?} must be strings")))
}
