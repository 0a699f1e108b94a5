//! Compares the keywords of two nodes that need no comparison of further nodes: types, sizes and
//! ranges, and the keywords that must stay as they are.

use super::{
    model::{Condition, Link, Node, NumberRules, ObjectRules, Reference, Size},
    sameness::Sameness,
    types::{Type, Types},
    value::Value,
};
use crate::{
    budget::Budget,
    fault::{Fault, require},
};

type Compatibility = Result<(), Fault>;

/// Checks that `reader` allows each of `types`, and does not list its values.
pub(super) fn compare_types(reader: &Node, types: Types) -> Compatibility {
    // In this order a fault names `number` and not `integer`, which the writer does not mention.
    for written in types.members().rev() {
        require!(
            reader.types.has(written),
            "the reader rejects {}; keep this type in both",
            written.name()
        );
    }
    // A writer that lists its values is compared value by value, and does not get here.
    let Some(values) = &reader.values else { return Ok(()) };
    let lists = |value| values.sorted.binary_search(&value).is_ok();
    let lists_all = |written| match written {
        Type::Null => lists(Value::Null),
        Type::Boolean => lists(Value::Bool(false)) && lists(Value::Bool(true)),
        _ => false,
    };
    if types.members().all(lists_all) {
        return Ok(());
    }
    Err(stricter(if values.sorted.len() == 1 { "const" } else { "enum" }))
}

/// Checks that no size or range of `reader` rejects a value that `writer` allows among `types`.
pub(super) fn compare_limits(
    reader: &Node,
    writer: &Node,
    types: Types,
    budget: &Budget,
) -> Compatibility {
    if types.has(Type::String)
        && let Some(rules) = &reader.strings
    {
        let written = writer.strings.as_deref();
        compare_sizes(rules.length, written.map(|rules| rules.length), "Length")?;
        let written_pattern = written.and_then(|rules| rules.pattern.as_ref());
        if rules.pattern.is_some() && rules.pattern.as_ref() != written_pattern {
            return Err(differs("pattern"));
        }
    }
    if types.has(Type::Array)
        && let Some(rules) = &reader.arrays
    {
        let written = writer.arrays.as_deref();
        compare_sizes(rules.size, written.map(|rules| rules.size), "Items")?;
        if rules.must_be_unique && !written.is_some_and(|rules| rules.must_be_unique) {
            return Err(stricter("uniqueItems"));
        }
    }
    if types.has(Type::Object)
        && let Some(rules) = &reader.objects
    {
        compare_sizes(rules.size, writer.objects.as_ref().map(|rules| rules.size), "Properties")?;
    }
    if types.and(Types::NUMBERS) != Types::NONE
        && let Some(rules) = &reader.numbers
    {
        compare_numbers(
            rules,
            writer.numbers.as_deref().unwrap_or(&NumberRules::default()),
            budget,
        )?;
    }
    Ok(())
}

/// `what` is the end of the names of the two keywords.
fn compare_sizes(reader: Size, writer: Option<Size>, what: &str) -> Compatibility {
    let writer = writer.unwrap_or_default();
    if reader.min > writer.min {
        return Err(stricter(&format!("min{what}")));
    }
    if reader.max < writer.max {
        return Err(stricter(&format!("max{what}")));
    }
    Ok(())
}

fn compare_numbers(reader: &NumberRules, writer: &NumberRules, budget: &Budget) -> Compatibility {
    // Each bound of the reader needs one of the writer that is at least as strict.
    for bound in &reader.bounds {
        if !writer.bounds.iter().any(|written| bound.covers(written, budget) == Ok(true)) {
            return Err(stricter(bound.side.inclusive_keyword()));
        }
    }
    // A reader of multiples of 2 reads multiples of 6.
    let Some(factor) = &reader.factor else { return Ok(()) };
    match &writer.factor {
        Some(written) if written.is_multiple_of(factor, budget)? => Ok(()),
        _ => Err(stricter("multipleOf")),
    }
}

/// Checks the keywords whose changes are not analysed. If the reader has one that applies to any of
/// `types`, the writer must have the same.
pub(super) fn compare_unanalysed(
    reader: &Node,
    writer: &Node,
    types: Types,
    sameness: &mut Sameness<'_>,
) -> Compatibility {
    let mut keep = |keyword, links: fn(&Node) -> Option<Vec<Link>>| {
        let Some(readers) = links(reader) else { return Ok(()) };
        let writers = links(writer).unwrap_or_default();
        if sameness.holds_for_each(&readers, &writers)? { Ok(()) } else { Err(differs(keyword)) }
    };
    keep("not", |node| Some(vec![node.logic.as_ref()?.not?]))?;
    keep("if", |node| {
        let Condition { test, then, otherwise } = node.logic.as_ref()?.condition?;
        Some(vec![test, then, otherwise])
    })?;
    if types.has(Type::Array) {
        keep("contains", |node| Some(vec![node.arrays.as_ref()?.contains?.wanted]))?;
        let count = |node: &Node| Some(node.arrays.as_ref()?.contains?.count);
        if count(reader).is_some() && count(reader) != count(writer) {
            return Err(differs("contains"));
        }
    }
    if types.has(Type::Object)
        && let Some(rules) = &reader.objects
    {
        keep("propertyNames", |node| Some(vec![node.objects.as_ref()?.names?]))?;
        compare_dependencies(rules, writer.objects.as_deref(), sameness)?;
    }
    for reference in &reader.references {
        if matches!(reference, Reference::MetaSchema(_)) && !writer.references.contains(reference) {
            return Err(differs("$ref"));
        }
    }
    Ok(())
}

fn compare_dependencies(
    reader: &ObjectRules,
    writer: Option<&ObjectRules>,
    sameness: &mut Sameness<'_>,
) -> Compatibility {
    for (name, dependency) in &reader.dependencies {
        let is_kept = match writer.and_then(|rules| rules.dependencies.get(name)) {
            Some(written) if written == dependency => {
                sameness.holds_for_each(&dependency.links, &written.links)?
            }
            _ => false,
        };
        if !is_kept {
            return Err(differs("dependencies").at(name));
        }
    }
    Ok(())
}

fn stricter(keyword: &str) -> Fault {
    Fault::new(format_args!(
        "the reader's {keyword} is new or stricter; remove it, or keep the writer's"
    ))
}

fn differs(keyword: &str) -> Fault {
    Fault::new(format_args!("{keyword:?} is new or differs; keep it as it is"))
}
