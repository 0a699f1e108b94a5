//! Moves versions out of their subjects, so that their ids still resolve.
//!
//! A version goes to `SUBJECT.diverged`, and its id becomes its number, so that both sites give it
//! the same place. A schema that refers to a moved version moves too, and then refers to the new
//! place. Otherwise its reference would mean whatever takes the old one.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_metadata::schemas::{DIVERGED, Schema, SchemaChange, Schemas, SubjectVersion};
use walrus_types::planted;

/// The changes that move these versions, with all that refer to them.
pub(super) fn of(state: &Schemas, versions: Vec<SubjectVersion>) -> Vec<SchemaChange> {
    let places = with_referrers(state, versions);
    let ids: BTreeMap<&SubjectVersion, i32> =
        places.iter().filter_map(|place| Some((place, state.at(place)?.0.id))).collect();
    let mut copies = Vec::new();
    let mut deletions = Vec::new();
    let mut rewritten = Vec::new();
    for place in &places {
        let Some((version, schema)) = state.at(place) else { continue };
        let (subject, number) = place;
        let mut moved = Schema::clone(schema);
        for (reference, target) in moved.references.iter_mut().zip(schema.needs(subject)) {
            if let Some(id) = ids.get(&target) {
                reference.subject = diverged(&reference.subject);
                reference.version = *id;
            }
        }
        // An id gets its new version before it loses the old one, unless its schema has to change.
        let stays_same = moved == **schema && !subject.ends_with(DIVERGED);
        let imports = if stays_same { &mut copies } else { &mut rewritten };
        imports.push(SchemaChange::Import {
            place: (diverged(subject).into(), version.id),
            id: version.id,
            is_deleted: true,
            schema: Arc::new(moved),
        });
        let subject = Arc::clone(subject);
        deletions.push(SchemaChange::Delete {
            subject,
            versions: vec![*number],
            is_permanent: true,
        });
    }
    if planted::is("replaced-id-lost") {
        return deletions;
    }
    rewritten.reverse();
    [copies, deletions, rewritten].concat()
}

fn diverged(subject: &str) -> String {
    format!("{}{DIVERGED}", subject.strip_suffix(DIVERGED).unwrap_or(subject))
}

/// These versions and those that refer to them, each before all versions to which it refers. The
/// search has a stack of its own, because a chain of references can be long.
fn with_referrers(state: &Schemas, versions: Vec<SubjectVersion>) -> Vec<SubjectVersion> {
    enum Step {
        Visit(SubjectVersion),
        Add(SubjectVersion),
    }

    let mut ordered = Vec::new();
    let mut visited = BTreeSet::new();
    let mut stack: Vec<Step> = versions.into_iter().map(Step::Visit).collect();
    while let Some(step) = stack.pop() {
        match step {
            Step::Add(place) => ordered.push(place),
            Step::Visit(place) if visited.insert(place.clone()) => {
                stack.push(Step::Add(place.clone()));
                for id in state.referrers(&place) {
                    stack.extend(state.uses(id).cloned().map(Step::Visit));
                }
            }
            Step::Visit(_) => {}
        }
    }
    ordered
}
