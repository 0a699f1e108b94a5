//! Reads a schema, and prints it as Avro's Java library does.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    encode::check_defaults,
    logical::Logical,
    model::{Field, Kind, Schema, Type, split},
};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::{Fault, require},
    ordered::{self, Mapping, Ordered},
};

const NAME_BYTES_MAX: usize = 1024;
/// Other keys are properties.
const OF_TYPES: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "items", "values", "symbols", "size"];
const OF_FIELDS: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let read = |text: &str, sorts: bool| {
        let mut parser = Parser {
            schema: Schema::default(),
            names: BTreeMap::new(),
            first_own: 0,
            flaw: None,
            sorts,
            budget,
        };
        for Import { name, text } in imports {
            parser
                .file(text)
                .map_err(|why| Fault::new(format_args!("in the reference {name}: {why}")))?;
        }
        parser.file(text).map(|print| (parser, print))
    };
    let (Parser { schema, flaw, first_own, .. }, print) = read(text, false)?;
    let (_, normal) = read(text, true)?;
    let flaw = flaw.or_else(|| check_defaults(&schema, first_own, budget).err());
    Ok(Parsed {
        print,
        normal,
        flaw,
        bytes: crate::bytes(text, imports),
        model: Model::Avro(schema),
    })
}

struct Parser<'a> {
    schema: Schema,
    names: BTreeMap<String, usize>,
    /// The types before this one are from other files.
    first_own: usize,
    flaw: Option<Fault>,
    /// Whether properties are printed in the order of their names.
    sorts: bool,
    budget: &'a Budget,
}

/// A type, and its print.
type Read = Result<(usize, Ordered), Fault>;

impl Parser<'_> {
    fn file(&mut self, text: &str) -> Result<String, Fault> {
        (self.first_own, self.flaw) = (self.schema.types.len(), None);
        let (root, print) = self.any(&ordered::parse(text)?, "")?;
        self.schema.root = root;
        ordered::print(&print)
    }

    fn add(&mut self, kind: Kind, name: &str, given: &Ordered) -> usize {
        let logical = Logical::of(given);
        self.schema.types.push(Type { kind, name: name.to_owned(), aliases: Vec::new(), logical });
        self.schema.types.len() - 1
    }

    fn any(&mut self, given: &Ordered, space: &str) -> Read {
        let _level = self.budget.enter()?;
        if let Some(branches) = given.as_sequence() {
            return self.union(branches, space);
        }
        let word = given.as_str().map_or_else(|| text(given, "type"), Ok)?;
        let mut print = Mapping::from_iter([("type".into(), word.into())]);
        let mut inner = |key: &str| {
            let (inner, shown) = self.any(needed(given, key)?, space).map_err(|why| why.at(key))?;
            print.insert(key.into(), shown);
            Ok::<_, Fault>(inner)
        };
        let kind = match (primitive(word), word) {
            (Some(kind), _) => kind,
            _ if given.is_string() => return self.reference(word, space),
            (_, "array") => Kind::Array(inner("items")?),
            (_, "map") => Kind::Map(inner("values")?),
            (_, "record" | "error" | "enum" | "fixed") => return self.named(given, space, print),
            _ => return self.reference(word, space),
        };
        self.properties(given, &OF_TYPES, &mut print)?;
        Ok((self.add(kind, word, given), if print.len() == 1 { word.into() } else { print.into() }))
    }

    fn reference(&self, name: &str, space: &str) -> Read {
        let found = self
            .names
            .get_key_value(&self.full(name, space)?)
            .or_else(|| self.names.get_key_value(name));
        let (name, index) = found.ok_or_else(|| {
            Fault::new(format_args!(
                "the type {name:?} is not defined; define it first, or add a reference"
            ))
        })?;
        Ok((*index, relative(name, space).into()))
    }

    fn union(&mut self, given: &[Ordered], space: &str) -> Read {
        let read = given.iter().map(|branch| self.any(branch, space));
        let (branches, prints): (Vec<_>, Vec<_>) = read.collect::<Result<_, _>>()?;
        let types = || branches.iter().map(|it| &self.schema.types[*it]);
        require!(
            !types().any(|it| matches!(it.kind, Kind::Union(_))),
            "a union cannot contain a union"
        );
        distinct(types().map(|it| &it.name))?;
        Ok((self.add(Kind::Union(branches), "union", &Ordered::Null), prints.into()))
    }

    fn named(&mut self, given: &Ordered, outer: &str, mut print: Mapping) -> Read {
        let name = self.full(text(given, "name")?, given["namespace"].as_str().unwrap_or(outer))?;
        let (space, short) = split(&name);
        self.check_name(short)?;
        let index = self.add(Kind::Null, &name, given);
        let is_new = self.names.insert(name.clone(), index).is_none_or(|it| it < self.first_own);
        require!(is_new && primitive(&name).is_none(), "the type {name} is defined twice");
        print.insert("name".into(), short.into());
        print.extend((space != outer).then(|| ("namespace".into(), space.into())));
        print.extend(doc(given));
        self.schema.types[index].kind = match text(given, "type")? {
            "fixed" => {
                let size = given["size"].as_u64().and_then(|it| it.try_into().ok());
                print.extend(entry(given, "size"));
                Kind::Fixed(
                    size.ok_or_else(|| Fault::new(format_args!("{name} needs a \"size\"")))?,
                )
            }
            "enum" => self.symbols(given, &mut print)?,
            _ => {
                let read = list(given, "fields")?.iter().map(|field| self.field(field, space));
                let (fields, prints): (Vec<_>, Vec<_>) = read.collect::<Result<_, _>>()?;
                distinct(fields.iter().map(|it| &it.name))?;
                print.insert("fields".into(), prints.into());
                Kind::Record(fields)
            }
        };
        self.properties(given, &OF_TYPES, &mut print)?;
        let aliases: Vec<_> =
            aliases(given)?.iter().map(|it| self.full(it, space)).collect::<Result<_, _>>()?;
        if !aliases.is_empty() {
            print.insert("aliases".into(), aliases.iter().map(|it| relative(it, space)).collect());
        }
        self.schema.types[index].aliases = aliases;
        Ok((index, print.into()))
    }

    fn symbols(&mut self, given: &Ordered, print: &mut Mapping) -> Result<Kind, Fault> {
        let symbols = words(given, "symbols")?;
        let default = given["default"].as_str();
        symbols.iter().try_for_each(|it| self.check_name(it))?;
        distinct(symbols.iter())?;
        if let Some(other) = default.filter(|default| !symbols.iter().any(|it| it == default)) {
            self.flaw = Some(Fault::new(format_args!("the default {other:?} is not a symbol")));
        }
        print.extend(entry(given, "symbols").into_iter().chain(entry(given, "default")));
        Ok(Kind::Enum { symbols, has_default: default.is_some() })
    }

    fn field(&mut self, given: &Ordered, space: &str) -> Result<(Field, Ordered), Fault> {
        let name = text(given, "name")?;
        let aliases = aliases(given)?;
        self.check_name(name)?;
        let (of, shown) =
            needed(given, "type").and_then(|it| self.any(it, space)).map_err(|why| why.at(name))?;
        let mut print = Mapping::from_iter([("name".into(), name.into()), ("type".into(), shown)]);
        print.extend(doc(given).into_iter().chain(entry(given, "default")));
        print.extend(entry(given, "order").filter(|(_, order)| order != "ascending"));
        print.extend(entry(given, "aliases").filter(|_| !aliases.is_empty()));
        self.properties(given, &OF_FIELDS, &mut print)?;
        let default = given.get("default").map(ordered::sorted).transpose()?;
        Ok((Field { name: name.to_owned(), aliases, of, default }, print.into()))
    }

    fn properties(
        &self,
        given: &Ordered,
        known: &[&str],
        print: &mut Mapping,
    ) -> Result<(), Fault> {
        let all = given
            .as_mapping()
            .into_iter()
            .flatten()
            .filter(|(key, _)| !known.iter().any(|it| *key == it));
        let own: Mapping = all.map(|(key, value)| (key.clone(), value.clone())).collect();
        print.extend(if self.sorts {
            serde_json::from_value(ordered::sorted(&own.into())?).map_err(Fault::new)?
        } else {
            own
        });
        Ok(())
    }

    fn full(&self, name: &str, space: &str) -> Result<String, Fault> {
        require!(
            name.len() + space.len() <= NAME_BYTES_MAX,
            "a name exceeds {NAME_BYTES_MAX} bytes"
        );
        self.budget.scan(space.len())?;
        Ok(if space.is_empty() || name.contains('.') {
            name.trim_start_matches('.').to_owned()
        } else {
            format!("{space}.{name}")
        })
    }

    fn check_name(&mut self, name: &str) -> Result<(), Fault> {
        require!(name.len() <= NAME_BYTES_MAX, "a name exceeds {NAME_BYTES_MAX} bytes");
        if !name.starts_with(|it: char| !it.is_numeric())
            || !name.chars().all(|it| it.is_alphanumeric() || it == '_')
        {
            self.flaw =
                Some(Fault::new(format_args!("{name:?} is not a name: use letters, digits and _")));
        }
        Ok(())
    }
}

fn primitive(word: &str) -> Option<Kind> {
    Some(match word {
        "null" => Kind::Null,
        "boolean" => Kind::Boolean,
        "int" => Kind::Int,
        "long" => Kind::Long,
        "float" => Kind::Float,
        "double" => Kind::Double,
        "bytes" => Kind::Bytes,
        "string" => Kind::String,
        _ => return None,
    })
}

fn relative<'a>(name: &'a str, space: &str) -> &'a str {
    match split(name) {
        (own, short) if own == space && primitive(short).is_none() => short,
        _ => name,
    }
}

fn distinct<'a>(names: impl Iterator<Item = &'a String>) -> Result<(), Fault> {
    let mut seen = BTreeSet::new();
    for name in names {
        require!(seen.insert(name), "{name} occurs twice");
    }
    Ok(())
}

fn entry(given: &Ordered, key: &str) -> Option<(Ordered, Ordered)> {
    Some((key.into(), given.get(key)?.clone()))
}

fn doc(given: &Ordered) -> Option<(Ordered, Ordered)> {
    entry(given, "doc").filter(|(_, doc)| doc.is_string())
}

fn needed<'a>(given: &'a Ordered, key: &str) -> Result<&'a Ordered, Fault> {
    given.get(key).ok_or_else(|| Fault::new(format_args!("{key:?} is missing")))
}

fn text<'a>(given: &'a Ordered, key: &str) -> Result<&'a str, Fault> {
    needed(given, key)?.as_str().ok_or_else(|| Fault::new(format_args!("{key:?} must be a string")))
}

fn list<'a>(given: &'a Ordered, key: &str) -> Result<&'a Vec<Ordered>, Fault> {
    needed(given, key)?
        .as_sequence()
        .ok_or_else(|| Fault::new(format_args!("{key:?} must be a list")))
}

fn words(given: &Ordered, key: &str) -> Result<Vec<String>, Fault> {
    let all: Option<_> =
        list(given, key)?.iter().map(|it| it.as_str().map(str::to_owned)).collect();
    all.ok_or_else(|| Fault::new(format_args!("{key:?} must be strings")))
}

fn aliases(given: &Ordered) -> Result<Vec<String>, Fault> {
    if given["aliases"].is_null() { Ok(Vec::new()) } else { words(given, "aliases") }
}
