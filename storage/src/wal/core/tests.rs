//! The rules of the decider, without a disk.

use super::*;

const FILE: u64 = 32 << 10;

/// A log of `files` files of 8 pages: one for the header, one kept for a mark, six for groups.
fn core(files: u32, groups_in_flight: usize) -> Core {
    let shape = Shape { ring_id: 1, file_bytes: FILE, files };
    let start = Start {
        shape,
        run: 1,
        next: Lsn(1),
        turn: 0,
        at: GROUPS_START,
        marked: Lsn(0),
        last_full: Lsn(0),
        released: Lsn(0),
        released_durable: Lsn(0),
        turns: VecDeque::from([(0, Lsn(1))]),
        files_ready: files,
        first_ready: FILE,
    };
    Core::new(start, Limits { group_bytes_max: 16 << 10, groups_in_flight })
}

fn begin(core: &mut Core, waiting: &[usize]) -> Begun {
    let plan = core.plan(waiting.iter().copied()).unwrap();
    core.begin(plan)
}

/// Writes a group of `pages` pages and makes it durable.
fn write(core: &mut Core, pages: usize) -> Begun {
    let begun = begin(core, &[pages * 4096 - HEADER_BYTES]);
    core.written(begun.header.lsn);
    begun
}

#[test]
fn a_group_takes_what_waits_up_to_its_limit() {
    let core = core(4, 2);
    for (waiting, entries, pages) in [
        (vec![1], 1, 1),
        (vec![4096 - HEADER_BYTES], 1, 1),
        (vec![4096 - HEADER_BYTES, 1], 2, 2),
        (vec![4000; 10], 4, 4),
        (vec![20_000, 1], 2, 5),
        (vec![20_000, 4000], 1, 5),
    ] {
        let plan = core.plan(waiting.iter().copied()).unwrap();
        assert_eq!((plan.entries, plan.bytes), (entries, pages * 4096), "{waiting:?}");
    }
    assert_eq!(core.plan(std::iter::empty()), Err(Blocked::Idle));
}

#[test]
fn no_more_groups_are_begun_than_may_be_under_way() {
    let mut core = core(4, 2);
    begin(&mut core, &[1]);
    begin(&mut core, &[1]);
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::Flights));
    core.written(Lsn(1));
    assert!(core.plan([1].into_iter()).is_ok());
}

#[test]
fn groups_in_flight_lie_in_two_files_at_most() {
    let mut core = core(8, 8);
    let fills_file = [6 * 4096 - HEADER_BYTES];
    begin(&mut core, &fills_file);
    begin(&mut core, &fills_file);
    assert_eq!(core.plan(fills_file.into_iter()), Err(Blocked::Flights));
    core.written(Lsn(1));
    assert_eq!(begin(&mut core, &fills_file).file, 2);
}

#[test]
fn groups_become_durable_in_order_whatever_order_they_complete_in() {
    let mut core = core(4, 4);
    for _ in 0..4 {
        begin(&mut core, &[1]);
    }
    let durable: Vec<_> = [3, 1, 4, 2].map(|lsn| core.written(Lsn(lsn)).0).to_vec();
    assert_eq!(durable, [0, 1, 1, 4]);
}

#[test]
fn a_group_claims_only_what_was_durable_when_it_began() {
    let mut core = core(4, 2);
    let first = begin(&mut core, &[1]);
    let second = begin(&mut core, &[1]);
    assert_eq!((first.header.durable, second.header.durable), (Lsn(0), Lsn(0)));
    core.written(Lsn(2));
    core.written(Lsn(1));
    assert_eq!(begin(&mut core, &[1]).header.durable, Lsn(2));
}

#[test]
fn a_group_that_does_not_fit_begins_the_next_file() {
    let mut core = core(4, 2);
    assert_eq!(write(&mut core, 4).at, 4096);
    let begun = write(&mut core, 3);
    assert_eq!((begun.file, begun.at, begun.header.turn), (1, 4096, 1));
}

#[test]
fn a_file_that_holds_what_is_not_released_is_not_written_again() {
    let mut core = core(2, 2);
    for _ in 0..4 {
        write(&mut core, 3);
    }
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::RingFull));
    core.release(Lsn(2));
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::RingFull), "group 2 is in that file too");
    core.release(Lsn(3));
    assert!(core.plan([1].into_iter()).is_ok());
}

#[test]
fn a_file_is_written_again_only_after_a_durable_group_said_that_it_is_released() {
    let mut core = core(2, 2);
    for _ in 0..4 {
        write(&mut core, 3);
    }
    core.release(Lsn(3));
    let mark = core.plan([1].into_iter()).unwrap();
    assert_eq!(mark, core.mark_here());
    let mark = core.begin(mark);
    assert_eq!((mark.at, mark.header.released), (FILE - 4096, Lsn(3)));
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::Flights), "the mark is not durable yet");
    core.written(mark.header.lsn);
    let begun = begin(&mut core, &[1]);
    assert_eq!((begun.file, begun.header.turn), (0, 2));
}

#[test]
fn an_idle_log_is_marked_once() {
    let mut core = core(4, 2);
    assert_eq!(core.plan_mark(), None, "nothing was written");
    begin(&mut core, &[1]);
    assert_eq!(core.plan_mark(), None, "it is not durable yet");
    core.written(Lsn(1));
    let plan = core.plan_mark().unwrap();
    let mark = core.begin(plan);
    assert_eq!(mark.header.durable, Lsn(1));
    core.written(Lsn(2));
    assert_eq!(core.plan_mark(), None);
    core.release(Lsn(2));
    assert!(core.plan_mark().is_some(), "what is released must be known after a restart");
}

#[test]
fn a_file_that_is_not_made_yet_is_waited_for() {
    let mut core = core(4, 2);
    core.files_are_ready(1);
    for _ in 0..2 {
        write(&mut core, 3);
    }
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::Filling));
    core.files_are_ready(2);
    assert!(core.plan([1].into_iter()).is_ok());
}

#[test]
fn a_first_file_is_written_as_far_as_it_is_ready_and_the_rest_is_waited_for() {
    let mut core = core(4, 2);
    core.files_are_ready(1);
    core.first_is_ready(3 * PAGE);
    // A batch that continues past what is ready is cut there.
    assert_eq!(core.plan([4000; 3].into_iter()).map(|plan| plan.entries), Ok(2));
    assert!(!core.runs_short());
    write(&mut core, 1);
    assert!(core.runs_short());
    write(&mut core, 1);
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::Filling));
    assert_eq!(core.plan_mark(), None);
    core.first_is_ready(FILE);
    assert!(core.plan([1].into_iter()).is_ok() && core.plan_mark().is_some());
    write(&mut core, 3);
    assert!(core.runs_short(), "the next file is not there");
    core.files_are_ready(4);
    assert!(!core.runs_short());
}

#[test]
fn a_failed_log_begins_nothing() {
    let mut core = core(4, 2);
    write(&mut core, 1);
    core.failed();
    assert_eq!(core.plan([1].into_iter()), Err(Blocked::Failed));
    assert_eq!(core.plan_mark(), None);
}

#[test]
fn more_than_is_durable_cannot_be_released() {
    let mut core = core(4, 2);
    write(&mut core, 1);
    core.release(Lsn(u64::MAX));
    assert_eq!(core.released(), Lsn(2));
}
