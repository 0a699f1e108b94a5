//! The rules of fetch sessions.

use futures::FutureExt as _;
use walrus_broker::watchers::Watcher as _;

use super::*;

fn key(partition: i32) -> Key {
    (TopicKey::Name("t".into()), partition)
}

fn wanted(from: i64) -> PartitionRequest {
    PartitionRequest { from: Offset(from), bytes_max: 1, leader_epoch: -1, last_fetched_epoch: -1 }
}

fn begin(sessions: &Sessions, now: Instant, id: i32, partitions: i32) -> Scope {
    let all = (0..partitions).map(|partition| (key(partition), wanted(0))).collect();
    sessions.scope(0, 0, all, &[], now, id).unwrap()
}

#[test]
fn a_session_continues_only_with_the_next_epoch() {
    let sessions = Sessions::new(2, 100);
    let now = Instant::now();
    assert!(matches!(begin(&sessions, now, 7, 2), Scope::New(_)));
    let next = |id, epoch| sessions.scope(id, epoch, vec![], &[], now, 9).map(drop);
    assert_eq!(next(8, 1), Err(SessionError::NotFound));
    assert_eq!(next(7, 2), Err(SessionError::WrongEpoch));
    assert_eq!(next(7, 1), Ok(()));
    assert_eq!(next(7, 1), Err(SessionError::WrongEpoch), "a repeated request");
    assert_eq!(next(7, 2), Ok(()));
}

#[test]
fn changes_and_forgotten_partitions_change_the_session() {
    let sessions = Sessions::new(2, 100);
    let now = Instant::now();
    begin(&sessions, now, 7, 3);
    let scope = sessions.scope(7, 1, vec![(key(1), wanted(5))], &[key(0)], now, 9).unwrap();
    let Scope::Incremental(session) = scope else { panic!("the session continues") };
    assert_eq!(session.lock().due(), [(key(1), wanted(5)), (key(2), wanted(0))]);
}

#[test]
fn the_next_response_starts_after_the_last_served_partition() {
    let sessions = Sessions::new(2, 100);
    let now = Instant::now();
    let Scope::New(session) = begin(&sessions, now, 7, 3) else { panic!("the cache is not full") };
    let mut session = session.lock();
    session.served(&key(1));
    let order: Vec<i32> = session.due().into_iter().map(|((_, index), _)| index).collect();
    assert_eq!(order, [2, 0, 1]);
}

#[test]
fn unchanged_partitions_are_omitted_but_errors_are_repeated() {
    let sessions = Sessions::new(2, 100);
    let now = Instant::now();
    let Scope::New(session) = begin(&sessions, now, 7, 1) else { panic!("the cache is not full") };
    let mut session = session.lock();
    let told = |high_watermark, error| LastResponse {
        high_watermark,
        last_stable: 0,
        log_start: 0,
        error,
    };
    for (told, news) in [
        (told(4, 0), true),
        (told(4, 0), false),
        (told(5, 0), true),
        (told(5, 3), true),
        (told(5, 3), true),
        (told(5, 0), true),
        (told(5, 0), false),
    ] {
        assert_eq!(session.has_news(&key(0), told), news, "{told:?}");
    }
}

#[test]
fn the_cache_is_bounded_and_evicts_only_idle_sessions() {
    let sessions = Sessions::new(2, 5);
    let now = Instant::now();
    assert!(matches!(begin(&sessions, now, 1, 2), Scope::New(_)));
    assert!(matches!(begin(&sessions, now, 2, 2), Scope::New(_)));
    assert!(matches!(begin(&sessions, now, 3, 1), Scope::Full(_)), "no slot");
    let later = now + EVICTION_MIN;
    assert!(matches!(begin(&sessions, later, 3, 4), Scope::Full(_)), "too many partitions");
    assert!(matches!(begin(&sessions, later, 3, 1), Scope::New(_)), "an idle session was evicted");
    assert!(sessions.count() <= 2);
}

const VIEW: View = View { applied: 1, committed_only: false, rack_hash: 0 };
const AT_END: LastResponse =
    LastResponse { high_watermark: 0, last_stable: 0, log_start: 0, error: 0 };

/// A session of three idle partitions, and their bells.
fn idle_session(sessions: &Sessions, now: Instant) -> (Scope, Vec<Arc<Bell>>) {
    let scope = begin(sessions, now, 7, 3);
    scope.update_due(Some(VIEW), now);
    let mut bells = Vec::new();
    for partition in 0..3 {
        let mut session = scope.session().unwrap().lock();
        let key = key(partition);
        assert!(!session.make_idle(&key, wanted(0), AT_END, |_| true), "the client lacks its end");
        session.has_news(&key, AT_END);
        assert!(
            !session.make_idle(&key, wanted(1), AT_END, |_| true),
            "it asks for another offset"
        );
        assert!(
            !session.make_idle(&key, wanted(0), AT_END, |_| false),
            "the partition has changed"
        );
        assert!(session.make_idle(&key, wanted(0), AT_END, |bell| {
            bells.push(Arc::clone(bell));
            true
        }));
    }
    (scope, bells)
}

#[test]
fn an_idle_partition_is_read_only_after_it_has_changed_or_the_client_has_named_it() {
    let sessions = Sessions::new(2, 100);
    let now = Instant::now();
    let (scope, bells) = idle_session(&sessions, now);
    assert_eq!(scope.update_due(Some(VIEW), now), 0);
    let request = Arc::default();
    assert!(scope.watch_idle(&request));
    assert!(scope.session().unwrap().lock().has_missed(&key(1), 1));

    bells[1].wake();
    assert!(request.notified().now_or_never().is_some());
    assert!(!scope.watch_idle(&request));
    assert!(!scope.session().unwrap().lock().has_missed(&key(1), 1));
    bells[0].wake();
    sessions.scope(7, 1, vec![(key(2), wanted(5))], &[key(0)], now, 9).unwrap();
    scope.update_due(Some(VIEW), now);
    assert_eq!(scope.due(), [(key(1), wanted(0)), (key(2), wanted(5))]);
}

#[test]
fn all_partitions_are_read_with_new_metadata_without_a_lease_and_after_a_while() {
    let now = Instant::now();
    for (view, at) in
        [(Some(View { applied: 2, ..VIEW }), now), (None, now), (Some(VIEW), now + READ_ALL_EVERY)]
    {
        let (scope, _bells) = idle_session(&Sessions::new(2, 100), now);
        assert_eq!(scope.update_due(view, at), 3, "{view:?}");
    }
}
