//! The schema ids of linked clusters.

use std::{collections::BTreeMap, sync::Arc};

use uuid::Uuid;
use walrus_metadata::{
    Command, LinkChange, Metadata, Register,
    schemas::{RANGED_ID_MIN, Schema, SchemaChange},
};
use walrus_types::ClusterId;

use crate::world::{apply, register, upgraded};

/// Ids that are this far apart come from different ranges.
const RANGE_IDS: u32 = 1 << 17;

fn cluster_id(number: u128) -> ClusterId {
    ClusterId(Uuid::from_u128(number))
}

fn cluster(number: u128, level: u8) -> Metadata {
    let mut state = Metadata::default();
    apply(
        &mut state,
        &Command::Register(Register { cluster: cluster_id(number), ..register(1, 1) }),
    );
    upgraded(state, level)
}

fn linked(number: u128, source: u128, level: u8) -> Metadata {
    let mut state = cluster(number, level);
    let create = LinkChange::Set { settings: BTreeMap::new(), random: 7 };
    for change in [create, LinkChange::Pin(cluster_id(source).to_string())] {
        apply(&mut state, &Command::Link("link".to_owned(), change.into()));
    }
    state
}

/// Registers a schema that is new if `mark` is, and returns its id.
fn new_id(state: &mut Metadata, mark: u8) -> i32 {
    let schema = Arc::new(Schema { identity: [mark; 16], guid: [mark; 16], ..Schema::default() });
    let change = SchemaChange::Register { subject: "s".into(), schema, normalizes: false };
    apply(state, &Command::Schemas(None, vec![change]));
    state.schemas().versions_of("s").next().unwrap().1.id
}

#[test]
fn two_linked_clusters_never_share_a_range_of_ids() {
    for a in (1..200).step_by(2) {
        let b = a + 1;
        let [at_a, at_b] = [linked(a, b, 5), linked(b, a, 5)].map(|mut site| new_id(&mut site, 1));
        assert!(at_a.min(at_b) >= RANGED_ID_MIN);
        // Ranges that are an odd number apart differ whatever the hash of a cluster id is.
        assert_eq!(at_a.abs_diff(at_b) / RANGE_IDS % 2, 1, "{at_a} and {at_b}");
    }
}

#[test]
fn ids_count_from_one_without_a_link_or_before_level_five() {
    assert_eq!(new_id(&mut cluster(1, 5), 1), 1);
    assert_eq!(new_id(&mut linked(1, 2, 4), 1), 1);
}

#[test]
fn a_cluster_stays_in_its_range_after_a_copied_id_and_a_restart() {
    let mut state = linked(1, 2, 5);
    let first = new_id(&mut state, 1);
    let schema = Arc::new(Schema { identity: [2; 16], guid: [2; 16], ..Schema::default() });
    let id = first + 3 * RANGE_IDS.cast_signed();
    let copy = SchemaChange::Import { place: ("other".into(), 1), id, is_deleted: false, schema };
    apply(&mut state, &Command::Schemas(None, vec![copy]));
    assert_eq!(state.schemas().id_max(), id);
    let mut restarted = Metadata::decode(&state.encode()).unwrap();
    assert_eq!(new_id(&mut restarted, 3), first + 1);
}
