//! The map and the set against those of the standard library.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{BuildHasher as _, RandomState},
    ops::Bound,
};

use super::{map::CHUNK_ENTRIES_MAX, *};
use crate::chance::Chance;

type Map = SortedMap<u64, u64>;
type Model = BTreeMap<u64, u64>;

/// Enough keys for a dozen chunks.
const KEYS: u64 = 900;

/// One change of both. While `grows`, most changes insert.
fn change(chance: &mut Chance, grows: bool, map: &mut Map, model: &mut Model) {
    let (key, value) = (chance.below(KEYS), chance.below(1_000));
    match chance.below(if grows { 8 } else { 300 }) {
        0..=3 => assert_eq!(map.insert(key, value), model.insert(key, value)),
        4 => assert_eq!(map.entry(key).or_insert(value), model.entry(key).or_insert(value)),
        5 => assert_eq!(
            map.entry(key).and_modify(|old| *old += 1).or_default(),
            model.entry(key).and_modify(|old| *old += 1).or_default()
        ),
        6 => assert_eq!(map.get_mut(&key), model.get_mut(&key)),
        7..=199 => assert_eq!(map.remove(&key), model.remove(&key)),
        200..=239 => assert_eq!(map.pop_first(), model.pop_first()),
        240..=279 => assert_eq!(map.pop_last(), model.pop_last()),
        280..=294 => assert_eq!(
            map.first_entry().map(OccupiedEntry::remove_entry),
            model.first_entry().map(|entry| entry.remove_entry())
        ),
        295..=297 => {
            let keep = |one: &u64, value: &mut u64| {
                *value += 1;
                one.abs_diff(key) > 70 || one.is_multiple_of(50)
            };
            map.retain(keep);
            model.retain(keep);
        }
        _ => {
            let (upper, expected) = (map.split_off(&key), model.split_off(&key));
            check(&upper, &expected);
            check(map, model);
            if value.is_multiple_of(2) {
                (*map, *model) = (upper, expected);
            }
        }
    }
}

#[track_caller]
fn check(map: &Map, model: &Model) {
    assert!(map.chunks.iter().all(|chunk| (1..=CHUNK_ENTRIES_MAX).contains(&chunk.len())));
    assert_eq!((map.len(), map.iter().len()), (model.len(), model.len()));
    assert_eq!(format!("{map:?}"), format!("{model:?}"));
    assert!(map.keys().rev().eq(model.keys().rev()));
    assert!(map.clone().values_mut().eq(model.clone().values_mut()));
    assert!(map.clone().into_iter().eq(model.clone()));
    assert_eq!(map.first_key_value(), model.first_key_value());
    assert_eq!(map.last_key_value(), model.last_key_value());
    assert_eq!(map.values().last(), model.values().last());
}

/// Reads a range of both, from its two ends in turns.
fn check_range(chance: &mut Chance, map: &Map, model: &Model) {
    let from = chance.below(KEYS);
    let to = from + 1 + chance.below(150);
    let mut bound = |key| match chance.below(9) {
        0..=3 => Bound::Included(key),
        4..=7 => Bound::Excluded(key),
        _ => Bound::Unbounded,
    };
    let bounds = (bound(from), bound(to));
    let (mut found, mut expected) = (map.range(bounds), model.range(bounds));
    loop {
        let (found, expected) = match chance.below(2) {
            0 => (found.next(), expected.next()),
            _ => (found.next_back(), expected.next_back()),
        };
        assert_eq!(found, expected, "{bounds:?}");
        if expected.is_none() {
            break;
        }
    }
    assert_eq!(map.get(&from), model.get(&from));
}

#[test]
fn a_map_equals_a_btree_map_after_any_changes() {
    for seed in 1..=12 {
        println!("seed {seed}");
        let mut chance = Chance::seeded(seed);
        let (mut map, mut model) = (Map::new(), Model::new());
        for step in 0..6_000 {
            change(&mut chance, step % 2_000 < 1_300, &mut map, &mut model);
            check_range(&mut chance, &map, &model);
            if step % 100 == 0 {
                check(&map, &model);
            }
        }
    }
}

#[test]
fn a_range_that_ends_before_it_starts_is_empty() {
    let map: Map = (0..KEYS).map(|key| (key, 0)).collect();
    for (from, to) in [(5, 4), (800, 3), (KEYS + 1, 0)] {
        assert_eq!(map.range(from..to).count(), 0, "{from}..{to}");
    }
    assert_eq!(map.range((Bound::Excluded(5), Bound::Excluded(5))).count(), 0);
}

#[test]
fn maps_with_the_same_entries_are_equal_whatever_the_order_of_their_insertion() {
    let rising: Map = (0..KEYS).map(|key| (key, key)).collect();
    let mut falling: Map = (0..KEYS).rev().map(|key| (key, key)).collect();
    assert_ne!(rising.chunks, falling.chunks);
    assert_eq!(rising, falling);
    assert!(rising.cmp(&falling).is_eq());
    let hasher = RandomState::new();
    assert_eq!(hasher.hash_one(&rising), hasher.hash_one(&falling));
    falling.insert(700, 701);
    assert_ne!(rising, falling);
    assert!(rising < falling);
}

#[test]
fn a_map_that_lost_most_entries_does_not_keep_their_memory() {
    let full: Map = (0..6_400).map(|key| (key, 0)).collect();
    let (mut retained, mut removed) = (full.clone(), full);
    retained.retain(|key, _| key % 32 == 0);
    for key in (0..6_400).filter(|key| key % 32 != 0) {
        removed.remove(&key);
    }
    for map in [retained, removed] {
        let capacity: usize = map.chunks.iter().map(Vec::capacity).sum();
        assert!(capacity <= 8 * map.len(), "{capacity} for {} entries", map.len());
    }
}

#[test]
fn sets_are_compared_like_btree_sets() {
    let cases: [&[u8]; 5] = [&[], &[1], &[3, 1, 1], &[2, 4], &[4, 3, 2, 1]];
    for (one, other) in cases.iter().flat_map(|one| cases.map(|other| (*one, other))) {
        let sorted = |items: &[u8]| items.iter().copied().collect::<SortedSet<u8>>();
        let btree = |items: &[u8]| items.iter().copied().collect::<BTreeSet<u8>>();
        let (a, b, model_a, model_b) = (sorted(one), sorted(other), btree(one), btree(other));
        assert!(a.difference(&b).eq(model_a.difference(&model_b)), "{a:?} {b:?}");
        assert!(a.range(2..4).eq(model_a.range(2..4)), "{a:?}");
        assert_eq!(a.cmp(&b), model_a.cmp(&model_b), "{a:?} {b:?}");
        assert_eq!(format!("{a:?}"), format!("{model_a:?}"));
    }
}

#[test]
fn the_serialised_form_is_that_of_the_btree_types() {
    for len in [0, 1, 300] {
        let map = |key: u64| (key, (0..key % 4).collect::<SortedSet<u64>>());
        let model = |key: u64| (key, (0..key % 4).collect::<BTreeSet<u64>>());
        let map: SortedMap<_, _> = (0..len).map(map).collect();
        let model: BTreeMap<_, _> = (0..len).map(model).collect();
        let bytes = postcard::to_allocvec(&model).unwrap();
        assert_eq!(postcard::to_allocvec(&map).unwrap(), bytes);
        assert_eq!(postcard::from_bytes(&bytes).as_ref(), Ok(&map));
    }
}

#[test]
fn entries_are_read_in_any_order_and_the_last_value_of_a_key_wins() {
    let bytes = postcard::to_allocvec(&vec![(2_u64, 1_u64), (1, 1), (2, 9)]).unwrap();
    assert_eq!(postcard::from_bytes(&bytes), Ok(Map::from([(1, 1), (2, 9)])));
}

#[test]
fn a_sort_gives_the_order_of_the_stable_sort_of_slices() {
    for len in 0..200 {
        let mut chance = Chance::seeded(len);
        let mut items: Vec<(u64, u64)> = (0..len).map(|at| (chance.below(20), at)).collect();
        let mut expected = items.clone();
        expected.sort_by_key(|(key, _)| *key);
        sort_by_key(&mut items, |(key, _)| *key);
        assert_eq!(items, expected, "seed {len}");
    }
}
