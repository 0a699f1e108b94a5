//! The invariants of the registry after any changes, also those that no proposer would send. An
//! assertion that such a change could break would stop every node that applies it.

use std::sync::Arc;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_metadata::{
    Command, Metadata, Reply,
    schemas::{Reference, Schema, SchemaChange, SchemaRefusal, Settings, SubjectVersion},
};
use walrus_testing::seeds::{self, Reached};

use crate::world::{apply, upgraded_world};

/// There are few names and numbers, so that the changes meet each other.
const SUBJECTS: [&str; 4] = ["a", "b", ":.x:a", ":.:a"];

fn subject(random: &mut StdRng) -> &'static str {
    SUBJECTS[random.random_range(0..SUBJECTS.len())]
}

fn place(random: &mut StdRng) -> SubjectVersion {
    (subject(random).into(), random.random_range(0..3))
}

/// The digests have nothing to do with the content, because the metadata cannot check them.
fn schema(random: &mut StdRng) -> Arc<Schema> {
    let mut references = Vec::new();
    while random.random_bool(0.3) {
        let (subject, version) = place(random);
        references.push(Reference { name: String::new(), subject: subject.to_string(), version });
    }
    let is_parsed = random.random_bool(0.5);
    let text = "x".repeat(random.random_range(0..5));
    let mut digest = || [random.random_range(0..6_u8); 16];
    let normal = if is_parsed { Some(digest()) } else { None };
    let identity = digest();
    let guid = digest();
    Arc::new(Schema { text, references, identity, normal, guid, ..Schema::default() })
}

fn change(random: &mut StdRng) -> SchemaChange {
    match random.random_range(0..12) {
        0..3 => SchemaChange::Register {
            subject: subject(random).into(),
            schema: schema(random),
            normalizes: random.random(),
        },
        3..6 => SchemaChange::Import {
            place: place(random),
            id: random.random_range(-1..12),
            is_deleted: random.random(),
            schema: schema(random),
        },
        6..10 => SchemaChange::Delete {
            subject: subject(random).into(),
            versions: (0..4).filter(|_| random.random()).collect(),
            is_permanent: random.random(),
        },
        10 => {
            let mut settings = Settings::new();
            if random.random() {
                settings.insert("key".to_owned(), "x".repeat(random.random_range(0..5)));
            }
            SchemaChange::Set(subject(random).to_owned(), settings)
        }
        _ => SchemaChange::Skip(random.random_range(-1..12)),
    }
}

fn simulate(seed: u64) -> Reached {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut reached = Reached::default();
    let mut state = upgraded_world(1);
    for _ in 0..100 {
        let count = random.random_range(1..4);
        let changes = (0..count).map(|_| change(random)).collect();
        let versions_before = state.schemas().versions().len();
        let Reply::SchemasChanged(result) = apply(&mut state, &Command::Schemas(None, changes))
        else {
            panic!("the reply belongs to another command");
        };
        reached.count(match result {
            Ok(()) if state.schemas().versions().len() < versions_before => "removed",
            Ok(()) => "applied",
            Err(SchemaRefusal::IdTaken(_)) => "id taken",
            Err(SchemaRefusal::NoReference(_)) => "no reference",
            Err(SchemaRefusal::Referenced { .. }) => "referenced",
            Err(_) => "rejected otherwise",
        });
        // Decoding checks the whole state, and builds the indexes again, in every kind of build.
        assert_eq!(Metadata::decode(&state.encode()).as_ref(), Ok(&state));
    }
    reached
}

#[test]
fn no_sequence_of_changes_breaks_the_registry() {
    seeds::run(50, simulate, &["applied", "removed", "id taken", "no reference", "referenced"]);
}
