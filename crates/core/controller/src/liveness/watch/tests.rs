//! The controller's watch as scripts.

use super::*;

const TERMS: LeaseTimes =
    LeaseTimes { ttl_ms: 1000, ttl_max_ms: 1000, margin_ms: 100, flush_max_ms: 2000 };

fn play(watch: &mut Watch, now: &mut UptimeMs, event: &str) -> String {
    let words: Vec<&str> = event.split(' ').collect();
    let node = |text: &str| NodeId(text.parse().unwrap());
    let life = |text: &str| BrokerEpoch(text.parse().unwrap());
    let beat = |text: &str| Heartbeat { broker_epoch: life(text), ..Heartbeat::default() };
    let say = |fence: Fence| format!("fence {}.{}: {}", fence.node, fence.broker_epoch, fence.why);
    match words[..] {
        // Ticks on the way, as the shell does.
        ["at", ms] => {
            let until: u64 = ms.parse().unwrap();
            let mut said = Vec::new();
            while now.0 < until {
                now.0 = (now.0 + 100).min(until);
                said.extend(watch.tick(*now).into_iter().map(say));
            }
            said.join(", ")
        }
        ["paused", "until", ms] => {
            now.0 = ms.parse().unwrap();
            watch.tick(*now).into_iter().map(say).collect()
        }
        ["register", id, of] => {
            watch.registered(node(id), life(of), *now);
            String::new()
        }
        ["fenced", id, of] => {
            watch.fenced(node(id), life(of), *now);
            String::new()
        }
        ["remove", id] => {
            watch.removed(node(id));
            String::new()
        }
        ["beat", id, of] => format!("{:?}", watch.heartbeat(node(id), beat(of), *now)),
        ["gone", id, of] => {
            watch.process_gone(node(id), life(of), *now).map(say).unwrap_or_default()
        }
        ["silent", id] => format!("{:?}", watch.silent_ms(node(id), *now)),
        ["leases", id] => watch.may_take_leases(node(id), *now).to_string(),
        _ => panic!("{event}?"),
    }
}

/// Plays events from the take-over at 0 on, with node 1 registered in life 7.
#[track_caller]
fn check(script: &[(&str, &str)]) {
    check_after(None, script);
}

/// As [`check`], with the node that was the controller before, and for how long it was missed.
#[track_caller]
fn check_after(before: Option<(i32, u64)>, script: &[(&str, &str)]) {
    let mut now = UptimeMs(0);
    let mut watch = Watch::take_over(TERMS, now);
    if let Some((node, silent_ms)) = before {
        watch = watch.after(NodeId(node), silent_ms);
    }
    watch.registered(NodeId(1), BrokerEpoch(7), now);
    for (at, (event, expected)) in script.iter().enumerate() {
        assert_eq!(play(&mut watch, &mut now, event), *expected, "step {at}: {event}");
    }
}

#[test]
fn silence_for_the_ttl_and_the_margin_is_fenced() {
    check(&[
        ("at 500", ""),
        ("beat 1 7", "Extended"),
        ("at 1600", ""),
        ("at 1601", "fence n1.7: no heartbeat for 1101 ms"),
    ]);
}

#[test]
fn a_node_that_has_registered_is_unproven_until_its_first_heartbeat() {
    let now = UptimeMs(0);
    let broker_epoch = BrokerEpoch(7);
    let mut watch = Watch::take_over(TERMS, now);
    watch.registered(NodeId(1), broker_epoch, now);
    assert!(watch.reach(&Reach::default(), now).unproven.contains(&NodeId(1)));
    watch.heartbeat(NodeId(1), Heartbeat { broker_epoch, applied: 9, ..Heartbeat::default() }, now);
    assert!(watch.reach(&Reach::default(), now).unproven.is_empty());
}

#[test]
fn a_new_controller_waits_a_whole_ttl_before_it_fences_for_silence() {
    // M6.
    check(&[("at 1100", ""), ("at 1101", "fence n1.7: no heartbeat for 1101 ms")]);
    // But a process that is gone is gone.
    check(&[("gone 1 7", "fence n1.7: its process is gone")]);
}

#[test]
fn the_silence_of_the_controller_before_counts_from_when_voters_missed_it() {
    let silent = [("at 850", ""), ("at 851", "fence n1.7: no heartbeat for 1101 ms")];
    check_after(Some((1, 250)), &silent);
    // Others had nobody to speak to.
    check_after(Some((2, 250)), &[("at 1100", "")]);
    // Once it was heard it is a node like any other.
    let heard = [("at 800", ""), ("beat 1 7", "Extended"), ("at 1900", "")];
    check_after(Some((1, 250)), &heard);
    // When this process had a pause it listens anew, to all alike.
    let paused = [("at 600", ""), ("paused until 1200", ""), ("at 2300", "")];
    check_after(Some((1, 250)), &paused);
}

#[test]
fn a_controller_that_was_paused_does_not_blame_the_others() {
    check(&[
        ("at 500", ""),
        ("beat 1 7", "Extended"),
        ("paused until 9000", ""),
        ("silent 1", "None"),
        ("at 10100", ""),
        ("at 10101", "fence n1.7: no heartbeat for 1101 ms"),
    ]);
}

#[test]
fn a_process_that_is_gone_is_fenced_at_once_and_once() {
    check(&[
        ("beat 1 7", "Extended"),
        ("gone 1 6", ""), // an earlier life
        ("gone 2 7", ""),
        ("gone 1 7", "fence n1.7: its process is gone"),
        ("gone 1 7", ""),
        ("fenced 1 7", ""),
        ("at 5000", ""),
    ]);
}

/// Three nodes from 0 on. Each of them reports every 100 ms how long its flush has taken by then;
/// says which disks count as slow, and who should be fenced for a flush that does not end, at the
/// end of it.
fn disks(until: u64, flush_age: impl Fn(i32, u64) -> u64) -> (Vec<i32>, Option<(i32, Vec<i32>)>) {
    let mut watch = Watch::take_over(TERMS, UptimeMs(0));
    for node in 1..=3 {
        watch.registered(NodeId(node), BrokerEpoch(1), UptimeMs(0));
    }
    for now in (0..=until).step_by(100) {
        for node in 1..=3 {
            let broker_epoch = BrokerEpoch(1);
            let flush_age_ms = flush_age(node, now);
            let beat = Heartbeat { broker_epoch, flush_age_ms, ..Heartbeat::default() };
            let answer = watch.heartbeat(NodeId(node), beat, UptimeMs(now));
            assert_eq!(answer, Answer::Extended, "{node} at {now}");
        }
        assert_eq!(watch.tick(UptimeMs(now)), []);
    }
    let ids = |ids: BTreeSet<NodeId>| ids.into_iter().map(|NodeId(id)| id).collect();
    let stuck = watch.stuck_disk(UptimeMs(until));
    (ids(watch.slow_disks(UptimeMs(until))), stuck.map(|stuck| (stuck.node.0, ids(stuck.others))))
}

/// L15.
#[test]
fn a_disk_is_held_against_the_others() {
    // From 1000 on the flushes of these nodes hang.
    let hangs = |nodes: &'static [i32]| {
        move |node, now: u64| if nodes.contains(&node) { now.saturating_sub(1_000) } else { 0 }
    };
    assert_eq!(disks(2_000, hangs(&[1])), (vec![], None));
    assert_eq!(disks(2_100, hangs(&[1])), (vec![1], None), "it leads nothing");
    assert_eq!(disks(3_000, hangs(&[1])), (vec![1], None));
    assert_eq!(disks(3_100, hangs(&[1])), (vec![1], Some((1, vec![2, 3]))));
    // Slow alike: nobody is quicker. Where one is, the partitions have a say.
    assert_eq!(disks(4_000, hangs(&[1, 2, 3])), (vec![], Some((3, vec![]))));
    assert_eq!(disks(4_000, hangs(&[1, 2])), (vec![], Some((2, vec![3]))));
    // They hang together and are not written at the same moment.
    let later = |node, now: u64| now.saturating_sub(if node == 1 { 1_000 } else { 1_400 });
    for until in (0..9_000).step_by(100) {
        let (slow, stuck) = disks(until, later);
        assert!(slow.is_empty() && stuck.is_none_or(|(_, others)| others.is_empty()), "{until}");
    }
    // They hang together, and the flush of one ends last.
    let last = |node, now: u64| if now < 3_000 || node == 1 && now < 3_500 { now } else { 0 };
    for until in (0..15_000).step_by(100) {
        assert_eq!(disks(until, last).0, [0; 0], "{until}");
    }
    // A flush that took long is over: the leases stay away for a while.
    let once = |node, now: u64| if node == 1 && now == 1_500 { 1_400 } else { 0 };
    assert_eq!(disks(11_400, once), (vec![1], None));
    assert_eq!(disks(11_500, once), (vec![], None));
    // One never ends, and the others are slow: it is fenced where they can do without it.
    let dead = |node, now: u64| if node == 1 { now } else { now % 1_900 };
    assert_eq!(disks(30_000, dead), (vec![], Some((1, vec![]))));
    assert_eq!(disks(30_100, dead), (vec![], Some((1, vec![2, 3]))));
}

#[test]
fn a_disk_of_which_nothing_was_heard_is_not_quick() {
    let mut watch = Watch::take_over(TERMS, UptimeMs(0));
    for node in 1..=3 {
        watch.registered(NodeId(node), BrokerEpoch(1), UptimeMs(0));
    }
    let beat = |flush_age_ms| Heartbeat {
        broker_epoch: BrokerEpoch(1),
        flush_age_ms,
        ..Heartbeat::default()
    };
    for (flush_age_ms, now) in [(3_000, 10), (31_000, 20)] {
        watch.heartbeat(NodeId(1), beat(flush_age_ms), UptimeMs(now));
        assert!(watch.stuck_disk(UptimeMs(now)).unwrap().others.is_empty());
        assert!(watch.slow_disks(UptimeMs(now)).is_empty());
    }
    watch.heartbeat(NodeId(2), beat(0), UptimeMs(30));
    assert_eq!(watch.stuck_disk(UptimeMs(30)).unwrap().others, BTreeSet::from([NodeId(2)]));
}

#[test]
fn a_node_that_is_condemned_for_its_disk_may_not_write_again() {
    let mut watch = Watch::take_over(TERMS, UptimeMs(0));
    watch.registered(NodeId(1), BrokerEpoch(7), UptimeMs(0));
    let stuck = Stuck { node: NodeId(1), ms: 2_001, others: BTreeSet::new() };
    let fence = watch.condemn(&stuck, UptimeMs(10)).unwrap();
    assert_eq!(fence.why.to_string(), "a disk flush has been hanging for 2001 ms");
    assert_eq!(play(&mut watch, &mut UptimeMs(20), "beat 1 7"), "Fenced");
    let again = watch.tick(UptimeMs(10 + FENCE_AGAIN_MS));
    assert_eq!(again, [fence], "until metadata has it");
}

#[test]
fn a_fence_is_asked_for_until_metadata_has_it_and_nothing_takes_it_back() {
    check(&[
        ("gone 1 7", "fence n1.7: its process is gone"),
        ("beat 1 7", "Fenced"),
        ("at 499", ""),
        ("at 500", "fence n1.7: its process is gone"),
        ("at 600", ""),
        ("fenced 1 7", ""),
        ("at 9000", ""),
        ("beat 1 7", "Fenced"),
    ]);
}

#[test]
fn only_the_present_life_is_extended() {
    check(&[
        ("beat 1 6", "Fenced"),
        ("beat 1 8", "Withheld"), // metadata here does not have it yet
        ("register 1 8", ""),
        ("beat 1 8", "Extended"),
        ("beat 1 7", "Fenced"),
        ("register 1 7", ""), // an old entry again
        ("beat 1 8", "Extended"),
        ("beat 2 1", "Withheld"),
        ("remove 1", ""),
        ("beat 1 8", "Withheld"),
    ]);
}

#[test]
fn placement_hears_who_is_silent_and_for_how_long() {
    check(&[
        ("beat 1 7", "Extended"),
        ("at 1000", ""),
        ("silent 1", "None"),
        ("at 1050", ""),
        ("silent 1", "Some(1050)"),
        ("gone 1 7", "fence n1.7: its process is gone"),
        ("fenced 1 7", ""),
        ("at 10000", ""),
        ("silent 1", "Some(10000)"),
        ("register 1 8", ""),
        ("silent 1", "None"),
    ]);
    check(&[("fenced 1 7", ""), ("silent 1", "Some(0)"), ("silent 2", "None")]);
}

#[test]
fn a_node_that_is_fenced_again_and_again_waits_for_leases_longer_each_time() {
    // L1.
    let mut now = UptimeMs(0);
    let mut watch = Watch::take_over(TERMS, now);
    let node = NodeId(1);
    watch.registered(node, BrokerEpoch(1), now);
    assert!(watch.may_take_leases(node, now));
    let waits = [0, 5_000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000];
    for (life, wait_ms) in (1..).zip(waits) {
        // Fenced by the controller, or by its own next life: both count, once.
        if life % 2 == 0 {
            watch.fenced(node, BrokerEpoch(life), now);
        }
        watch.registered(node, BrokerEpoch(life + 1), now);
        let at = |ms: u64| UptimeMs(now.0 + ms);
        assert_eq!(watch.may_take_leases(node, now), wait_ms == 0, "life {life}");
        assert!(wait_ms == 0 || !watch.may_take_leases(node, at(wait_ms - 1)), "life {life}");
        assert!(watch.may_take_leases(node, at(wait_ms)), "life {life}");
        now = at(wait_ms);
    }
    now.0 += FORGIVEN_AFTER_MS;
    watch.registered(node, BrokerEpoch(99), now);
    assert!(watch.may_take_leases(node, now), "it is forgiven");
    watch.fenced(node, BrokerEpoch(99), now);
    assert!(!watch.may_take_leases(node, UptimeMs(now.0 + 999_999)), "a fenced life gets none");
}

/// A watch whose leases may stretch, after heartbeats of node 1 at these times.
fn stretching(beats: impl IntoIterator<Item = u64>) -> (Watch, UptimeMs) {
    let mut now = UptimeMs(0);
    let mut watch = Watch::take_over(LeaseTimes { ttl_max_ms: 10_000, ..TERMS }, now);
    let broker_epoch = BrokerEpoch(7);
    watch.registered(NodeId(1), broker_epoch, now);
    for at in beats {
        assert_eq!(play(&mut watch, &mut now, &format!("at {at}")), "");
        let beat = Heartbeat { broker_epoch, applied: 9, ..Heartbeat::default() };
        watch.heartbeat(NodeId(1), beat, now);
    }
    (watch, now)
}

#[test]
fn a_node_whose_heartbeats_are_late_gets_more_time_until_they_are_punctual_again() {
    let late = [100, 1_000, 2_500];
    let (mut watch, mut now) = stretching(late);
    assert_eq!(play(&mut watch, &mut now, "at 5600"), "");
    assert_eq!(play(&mut watch, &mut now, "at 5601"), "fence n1.7: no heartbeat for 3101 ms");

    let (mut watch, mut now) = stretching(late.into_iter().chain((2_600..=13_000).step_by(100)));
    assert_eq!(play(&mut watch, &mut now, "at 14101"), "fence n1.7: no heartbeat for 1101 ms");
}

#[test]
fn a_controller_that_is_always_late_itself_still_fences_a_silent_node() {
    let (mut watch, mut now) = stretching([100]);
    let mut said = Vec::new();
    for at in [1_100, 2_100, 3_100, 4_100] {
        said.push(play(&mut watch, &mut now, &format!("paused until {at}")));
    }
    assert_eq!(said, ["", "", "", "fence n1.7: no heartbeat for 3000 ms"]);
}

#[test]
fn a_stop_is_known_when_every_other_node_has_followed_up_a_response_that_names_it() {
    let mut watch = Watch::take_over(TERMS, UptimeMs(0));
    let broker_epoch = BrokerEpoch(7);
    for node in 1..=3 {
        watch.registered(NodeId(node), broker_epoch, UptimeMs(0));
    }
    for (at, node) in [(10, 1), (20, 2), (120, 2), (400, 3), (500, 3)] {
        assert!(!watch.is_known_to_leave(NodeId(1), UptimeMs(at)), "at {at}");
        let beat = Heartbeat { broker_epoch, is_leaving: node == 1, ..Heartbeat::default() };
        watch.heartbeat(NodeId(node), beat, UptimeMs(at));
    }
    assert!(watch.is_known_to_leave(NodeId(1), UptimeMs(500)));
}
