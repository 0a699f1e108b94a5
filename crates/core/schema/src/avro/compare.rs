//! Whether a reader reads all that a writer can write: the schema resolution of Avro's
//! specification.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
};

use super::model::{Enum, Field, Kind, Schema, Type, TypeIndex, short_name};
use crate::{
    budget::{Assumptions, Budget, TypePair},
    fault::{Fault, first_success, require},
};

pub(crate) fn reads(reader: &Schema, writer: &Schema, budget: &Budget) -> Result<(), Fault> {
    // Types contain no documentation, so a new `doc` is compatible whatever the size of the schema.
    if reader.root == writer.root && reader.types == writer.types {
        return Ok(());
    }
    let mut comparison = Comparison {
        reader,
        writer,
        budget,
        assumptions: Assumptions::default(),
        reader_branches: branches_by_name(reader),
    };
    comparison.reads(reader.root, writer.root)
}

/// The branches of each union of a schema, by the index of the union and then by their names.
type Branches<'a> = BTreeMap<TypeIndex, BTreeMap<&'a str, TypeIndex>>;

struct Comparison<'a> {
    reader: &'a Schema,
    writer: &'a Schema,
    budget: &'a Budget,
    assumptions: Assumptions,
    reader_branches: Branches<'a>,
}

impl Comparison<'_> {
    /// Checks that a type of the reader reads a type of the writer.
    fn reads(&mut self, reader_index: TypeIndex, writer_index: TypeIndex) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        let reader = &self.reader.types[reader_index];
        let writer = &self.writer.types[writer_index];
        let pair = TypePair { reader: reader_index, writer: writer_index };
        match (&reader.kind, &writer.kind) {
            // The writer may choose any of its branches.
            (_, Kind::Union(branches)) => {
                branches.iter().try_for_each(|branch| self.reads(reader_index, *branch))
            }
            (Kind::Union(branches), _) => self.some_branch_reads(branches, pair),
            _ if reads_primitive(reader, writer) => compare_logical_types(reader, writer),
            (Kind::Array(reader_items), Kind::Array(writer_items)) => {
                self.reads(*reader_items, *writer_items).map_err(|fault| fault.at("items"))
            }
            (Kind::Map(reader_values), Kind::Map(writer_values)) => {
                self.reads(*reader_values, *writer_values).map_err(|fault| fault.at("values"))
            }
            (Kind::Fixed(reader_size), Kind::Fixed(writer_size)) => {
                require!(
                    reader_size == writer_size,
                    "the reader has {reader_size} bytes and the writer {writer_size}; keep the size"
                );
                self.compare_names(reader, writer)?;
                compare_logical_types(reader, writer)
            }
            (Kind::Enum(reader_enum), Kind::Enum(writer_enum)) => {
                self.compare_names(reader, writer)?;
                self.once(pair, |comparison| comparison.compare_symbols(reader_enum, writer_enum))
            }
            (Kind::Record(reader_fields), Kind::Record(writer_fields)) => {
                self.compare_names(reader, writer)?;
                self.once(pair, |comparison| {
                    comparison.compare_fields(reader_fields, writer_fields)
                })
            }
            _ => Err(Fault::new(format_args!(
                "{} cannot read {}; keep the type, and add a field for the new one",
                reader.name, writer.name
            ))),
        }
    }

    /// Compares two named types, unless that has succeeded before or is in progress.
    fn once(
        &mut self,
        pair: TypePair,
        compare: impl FnOnce(&mut Self) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let Some(mark) = self.assumptions.assume(pair) else { return Ok(()) };
        let verdict = compare(self);
        if verdict.is_err() {
            self.assumptions.revoke(mark);
        }
        verdict
    }

    /// The reader of `pair` is the union with these `branches`.
    fn some_branch_reads(&mut self, branches: &[TypeIndex], pair: TypePair) -> Result<(), Fault> {
        let writer = &self.writer.types[pair.writer];
        let name = &writer.name;
        let by_name = self.reader_branches.get(&pair.reader);
        let namesake = by_name.and_then(|by_name| by_name.get(name.as_str())).copied();
        // The namesake comes first, or the steps would grow with the square of the union's size.
        let others = branches.iter().copied().filter(|branch| Some(*branch) != namesake);
        let candidates = namesake.into_iter().chain(others);
        // A reader chooses the branch for a primitive type without looking at logical types.
        if writer.meaning().is_some() {
            self.budget.scan(branches.len())?;
            let is_chosen =
                |branch: &TypeIndex| reads_primitive(&self.reader.types[*branch], writer);
            if let Some(chosen) = candidates.clone().find(is_chosen) {
                return self.reads(chosen, pair.writer);
            }
        }
        let attempts = candidates.map(|branch| self.reads(branch, pair.writer));
        first_success(attempts, || {
            Fault::new(format_args!(
                "no branch of the reader's union reads {name}; keep that type in both"
            ))
        })
    }

    /// Named types match if their names do without the namespaces, or by an alias of the reader.
    fn compare_names(&self, reader: &Type, writer: &Type) -> Result<(), Fault> {
        self.budget.scan(reader.aliases.len())?;
        let name = &writer.name;
        require!(
            short_name(&reader.name) == short_name(name) || reader.aliases.contains(name),
            "the reader has another name for {name}; keep it, or add it to the reader's aliases"
        );
        Ok(())
    }

    fn compare_symbols(&self, reader: &Enum, writer: &Enum) -> Result<(), Fault> {
        self.budget.spend(reader.symbols.len() + writer.symbols.len())?;
        if reader.has_default {
            return Ok(());
        }
        let known: BTreeSet<&String> = reader.symbols.iter().collect();
        if let Some(unknown) = writer.symbols.iter().find(|symbol| !known.contains(symbol)) {
            let why = "the reader lacks this symbol; keep it in both, or give the reader's enum a default";
            return Err(Fault::new(why).at(unknown));
        }
        Ok(())
    }

    /// Only the reader's fields count, because a reader skips the fields that it does not know.
    fn compare_fields(&mut self, reader: &[Field], writer: &[Field]) -> Result<(), Fault> {
        self.budget.spend(writer.len())?;
        let writer_types: BTreeMap<&String, TypeIndex> =
            writer.iter().map(|field| (&field.name, field.type_index)).collect();
        for field in reader {
            self.budget.spend(1 + field.aliases.len())?;
            self.compare_field(field, &writer_types).map_err(|fault| fault.at(&field.name))?;
        }
        Ok(())
    }

    /// Compares a field of the reader with the writer's field that has its name or an alias of it.
    fn compare_field(
        &mut self,
        field: &Field,
        writer_types: &BTreeMap<&String, TypeIndex>,
    ) -> Result<(), Fault> {
        let aliases = field.aliases.iter().filter(|alias| **alias != field.name);
        let names = iter::once(&field.name).chain(aliases);
        let mut matches = names.filter_map(|name| writer_types.get(name));
        let Some(writer_type) = matches.next() else {
            require!(
                field.default.is_some(),
                "only the reader has this field; give it a default, or keep it in both"
            );
            return Ok(());
        };
        require!(
            matches.next().is_none(),
            "it matches several fields of the writer; remove an alias"
        );
        self.reads(field.type_index, *writer_type)
    }
}

fn branches_by_name(schema: &Schema) -> Branches<'_> {
    let mut unions = Branches::new();
    for (index, Type { kind, .. }) in schema.types.iter().enumerate() {
        if let Kind::Union(branches) = kind {
            let named =
                branches.iter().map(|branch| (schema.types[*branch].name.as_str(), *branch));
            unions.insert(index, named.collect());
        }
    }
    unions
}

/// Whether both types are primitive, and the writer's is the reader's or can be promoted to it.
fn reads_primitive(reader: &Type, writer: &Type) -> bool {
    matches!(
        (&reader.kind, &writer.kind),
        (Kind::Null, Kind::Null)
            | (Kind::Boolean, Kind::Boolean)
            | (Kind::Int, Kind::Int)
            | (Kind::Long, Kind::Int | Kind::Long)
            | (Kind::Float, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float | Kind::Double)
            | (Kind::Bytes | Kind::String, Kind::Bytes | Kind::String)
    )
}

/// A reader converts nothing, so with another logical type it would read another value. A logical
/// type may be added or removed: the specification lets any reader use the underlying type.
fn compare_logical_types(reader: &Type, writer: &Type) -> Result<(), Fault> {
    let (Some(read), Some(written)) = (reader.meaning(), writer.meaning()) else { return Ok(()) };
    require!(
        read == written,
        "the reader has {read} and the writer {written}; keep the logical type, and add a field for the new one"
    );
    Ok(())
}
