//! When a kept file is given up.

use super::*;

const FILE_BYTES: u64 = 1_000;
const HOUR: Duration = Duration::from_secs(3_600);
const NOW: Situation = Situation { now: Duration::ZERO, dead_bytes_free: 0, is_short: false };

fn log(name: &str) -> &Path {
    Path::new(name)
}

fn next(ledger: &Ledger, situation: Situation) -> Option<KeptId> {
    ledger.next_to_give_up(situation, |_| true)
}

fn half_of_each(ids: Range<u64>) -> BTreeMap<KeptId, u64> {
    ids.map(|id| (KeptId(id), FILE_BYTES / 2)).collect()
}

/// Files 1 to 10, as a start finds them. The logs `a` and `b` have half of each.
fn found() -> Ledger {
    let stage = Stage::Clean { batch_bytes: FILE_BYTES };
    let mut ledger = Ledger::new((1..=10).map(|id| (KeptId(id), stage)));
    for id in 1..=10 {
        ledger.measured(KeptId(id), FILE_BYTES);
    }
    ledger
}

fn shared_by_two() -> Ledger {
    let mut ledger = found();
    ledger.set_user(log("a"), half_of_each(1..11), Duration::ZERO);
    ledger.set_user(log("b"), half_of_each(1..11), Duration::ZERO);
    ledger.completed(Duration::ZERO);
    ledger
}

#[test]
fn no_file_of_an_earlier_run_is_given_up_before_all_logs_are_known() {
    let mut ledger = found();
    assert_eq!(next(&ledger, Situation { is_short: true, ..NOW }), None);
    ledger.completed(Duration::ZERO);
    assert_eq!(next(&ledger, NOW), Some(KeptId(1)));
}

#[test]
fn a_file_without_deleted_batches_stays_even_on_a_full_disk() {
    let later = Situation { now: HOUR, is_short: true, ..NOW };
    assert_eq!(next(&shared_by_two(), later), None);
}

#[test]
fn a_file_with_deleted_batches_waits_for_the_others_until_its_time_or_a_full_disk() {
    let mut ledger = shared_by_two();
    ledger.set_user(log("a"), half_of_each(2..11), HOUR);
    assert_eq!(next(&ledger, NOW), None);
    assert_eq!(ledger.unerased_bytes(Duration::ZERO, FILE_BYTES), 0);
    assert_eq!(ledger.unerased_bytes(HOUR, FILE_BYTES), FILE_BYTES);
    assert_eq!(next(&ledger, Situation { now: HOUR, ..NOW }), Some(KeptId(1)));
    assert_eq!(next(&ledger, Situation { is_short: true, ..NOW }), Some(KeptId(1)));

    ledger.set_user(log("b"), half_of_each(2..11), HOUR);
    assert_eq!(next(&ledger, NOW), Some(KeptId(1)), "an unused file costs no copy");
}

#[test]
fn files_are_given_up_until_they_take_at_most_a_quarter_more_than_their_live_bytes() {
    let mut ledger = shared_by_two();
    ledger.set_user(log("a"), half_of_each(7..11), HOUR);
    let mut of_b = half_of_each(1..11);
    while let Some(id) = next(&ledger, NOW) {
        assert_eq!(ledger.users_of(id), [log("b")]);
        of_b.remove(&id);
        ledger.set_user(log("b"), of_b.clone(), HOUR);
        ledger.deleted(id);
    }
    let KeptStats { files, bytes, dead_bytes, .. } = ledger.stats();
    assert_eq!((files, bytes, dead_bytes), (6, 6 * FILE_BYTES, FILE_BYTES));
}

#[test]
fn batches_that_were_deleted_before_a_start_are_erased_at_once() {
    let mut ledger = found();
    ledger.set_user(log("a"), half_of_each(2..11), Duration::ZERO);
    ledger.set_user(log("b"), half_of_each(1..11), Duration::ZERO);
    ledger.completed(Duration::ZERO);
    assert_eq!(next(&ledger, NOW), Some(KeptId(1)));
}

#[test]
fn a_file_of_the_log_is_never_given_up() {
    let mut ledger = Ledger::new([]);
    ledger.add(KeptId(1), Stage::InLog);
    assert_eq!(next(&ledger, Situation { is_short: true, ..NOW }), None);
}

#[test]
fn a_file_that_cannot_be_given_up_does_not_hold_up_the_others() {
    let mut ledger = shared_by_two();
    ledger.set_user(log("a"), half_of_each(3..11), Duration::ZERO);
    assert_eq!(ledger.next_to_give_up(NOW, |id| id != KeptId(1)), Some(KeptId(2)));
}

#[test]
fn a_new_file_is_given_up_although_an_old_log_cannot_be_read() {
    let mut ledger = found();
    ledger.add(KeptId(11), Stage::Clean { batch_bytes: FILE_BYTES });
    assert_eq!(next(&ledger, NOW), Some(KeptId(11)));
}
