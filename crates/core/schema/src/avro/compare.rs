//! The schema resolution of Avro's specification.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{Field, Kind, Schema, Type, split};
use crate::{
    budget::{Assumed, Budget},
    fault::{self, Fault, require},
};

pub(crate) fn reads(reader: &Schema, writer: &Schema, budget: &Budget) -> Result<(), Fault> {
    Pair { reader, writer, budget, assumed: Assumed::default() }.reads(reader.root, writer.root)
}

struct Pair<'a> {
    reader: &'a Schema,
    writer: &'a Schema,
    budget: &'a Budget,
    assumed: Assumed,
}

impl Pair<'_> {
    fn reads(&mut self, reader: usize, writer: usize) -> Result<(), Fault> {
        let _level = self.budget.enter()?;
        let read = &self.reader.types[reader];
        let written = &self.writer.types[writer];
        let ours = &read.name;
        let theirs = &written.name;
        match (&read.kind, &written.kind) {
            (_, Kind::Union(all)) => all.iter().try_for_each(|it| self.reads(reader, *it)),
            (Kind::Union(all), _) => {
                fault::any(all.iter().map(|it| self.reads(*it, writer)), || {
                    Fault::new(format_args!(
                        "no branch of the reader's union reads {theirs}; keep that type in both"
                    ))
                })
            }
            (Kind::Null, Kind::Null)
            | (Kind::Boolean, Kind::Boolean)
            | (Kind::Int, Kind::Int)
            | (Kind::Long, Kind::Int | Kind::Long)
            | (Kind::Float, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float | Kind::Double)
            | (Kind::Bytes | Kind::String, Kind::Bytes | Kind::String) => Ok(()),
            (Kind::Array(one), Kind::Array(other)) => {
                self.reads(*one, *other).map_err(|it| it.at("items"))
            }
            (Kind::Map(one), Kind::Map(other)) => {
                self.reads(*one, *other).map_err(|it| it.at("values"))
            }
            (Kind::Fixed(one), Kind::Fixed(other)) => {
                require!(
                    one == other,
                    "the reader has {one} bytes and the writer {other}; keep the size"
                );
                self.names(read, written)
            }
            (Kind::Enum { symbols, has_default }, Kind::Enum { symbols: all, .. }) => {
                self.names(read, written)?;
                self.budget.spend(symbols.len() + all.len())?;
                let known: BTreeSet<_> = symbols.iter().collect();
                let lacks = all.iter().find(|it| !has_default && !known.contains(it));
                let why = "the reader lacks this symbol; keep it in both, or give the reader's enum a default";
                lacks.map_or(Ok(()), |symbol| Err(Fault::new(why).at(symbol)))
            }
            (Kind::Record(one), Kind::Record(other)) => {
                self.names(read, written)?;
                let Some(mark) = self.assumed.add((reader, writer)) else { return Ok(()) };
                self.fields(one, other).inspect_err(|_| self.assumed.revoke(mark))
            }
            _ => Err(Fault::new(format_args!(
                "{ours} cannot read {theirs}; keep the type, and add a field for the new one"
            ))),
        }
    }

    fn names(&self, read: &Type, Type { name, .. }: &Type) -> Result<(), Fault> {
        self.budget.scan(read.aliases.len())?;
        let is_same = split(&read.name).1 == split(name).1 || read.aliases.contains(name);
        require!(
            is_same,
            "the reader has another name for {name}; keep it, or add it to the reader's aliases"
        );
        Ok(())
    }

    fn fields(&mut self, read: &[Field], written: &[Field]) -> Result<(), Fault> {
        self.budget.spend(written.len())?;
        let written: BTreeMap<_, _> = written.iter().map(|it| (&it.name, it.of)).collect();
        read.iter().try_for_each(|Field { name, aliases, of, default }| {
            self.budget.spend(1 + aliases.len())?;
            let mut found = [name]
                .into_iter()
                .chain(aliases.iter().filter(|it| *it != name))
                .filter_map(|it| written.get(it));
            let result = match found.next() {
                Some(_) if found.next().is_some() => {
                    Err(Fault::new("it matches several fields of the writer; remove an alias"))
                }
                Some(theirs) => self.reads(*of, *theirs),
                None if default.is_some() => Ok(()),
                None => Err(Fault::new(
                    "only the reader has this field; give it a default, or keep it in both",
                )),
            };
            result.map_err(|why| why.at(name))
        })
    }
}
