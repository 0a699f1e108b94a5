use super::*;

const EPOCH: BrokerEpoch = BrokerEpoch(1);

/// One sign for each node from 1 on: `+` works, `-` fails, and any other has no result.
fn dials(signs: &str) -> Vec<Dial> {
    let known = (1..).zip(signs.chars()).filter(|(_, sign)| "+-".contains(*sign));
    known
        .map(|(id, sign)| Dial { node: NodeId(id), broker_epoch: EPOCH, works: sign == '+' })
        .collect()
}

/// One word for each node from 1 on: its dials, or `old`.
fn reach(text: &str) -> Reach {
    reach_after(text, &Reach::default())
}

fn reach_after(text: &str, before: &Reach) -> Reach {
    let all: Vec<_> = text.split(' ').map(|word| (word != "old").then(|| dials(word))).collect();
    let mut witnesses = Vec::new();
    for (id, dials) in (1..).zip(&all) {
        witnesses.push(Witness { node: NodeId(id), broker_epoch: EPOCH, dials: dials.as_deref() });
    }
    Reach::of(&witnesses, before)
}

fn ids(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(|node| node.0.to_string()).collect()
}

#[test]
fn a_node_is_unreachable_only_if_most_others_say_so_and_another_is_reached() {
    for (text, expected, why) in [
        (".++ -.+ -+.", "1", "both others fail"),
        (".+ -.", "1", "the only other node fails"),
        (".++ -.+ ++.", "", "one link is broken"),
        (".++ ... ++.", "", "one node reaches nobody"),
        ("... ... ...", "", "nobody reaches anybody"),
        (".- -.", "", "no node is better"),
        (".++ -.+ old", "", "an old node is no evidence"),
        (".++++ -.+++ -+.++ +++.+ ++++.", "", "half is not most"),
        (".++++ -.+++ -+.++ -++.+ old", "1", "most fail without the old node"),
    ] {
        assert_eq!(ids(&reach(text).unreachable), expected, "{why}");
    }
}

#[test]
fn a_node_stays_unreachable_while_a_new_witness_has_no_evidence() {
    let before = reach(".+ -.");
    assert_eq!(ids(&reach_after(".++ -.+ .+.", &before).unreachable), "1");
    assert_eq!(ids(&reach_after(".++ -.+ ++.", &before).unreachable), "");
    assert_eq!(ids(&reach(".++ -.+ .+.").unreachable), "");
}

#[test]
fn a_node_is_unproven_until_another_has_reached_its_present_broker_epoch() {
    assert_eq!(ids(&reach(".+. +.. ++.").unproven), "3");
    assert_eq!(ids(&reach(".++ old old").unproven), "", "nobody could prove the first");
    let earlier = dials(".+");
    let first = Witness { node: NodeId(1), broker_epoch: EPOCH, dials: Some(&earlier) };
    let restarted = Witness { node: NodeId(2), broker_epoch: BrokerEpoch(2), dials: None };
    assert_eq!(ids(&Reach::of(&[first, restarted], &Reach::default()).unproven), "2");
}

#[test]
fn failures_count_after_several_and_for_a_while_after_the_last() {
    let mut dialer = Dialer::default();
    let mut round = |signs, ms| dialer.round(&dials(signs), false, UptimeMs(ms));
    assert_eq!(round("++", 0), dials("++"));
    for _ in 1..DIAL_FAILURES_MIN {
        assert_eq!(round("-+", 0), dials(".+"));
    }
    assert_eq!(round("-+", 0), dials("-+"));
    assert_eq!(round("++", KEPT_MS - 1), dials("-+"));
    assert_eq!(round("++", KEPT_MS), dials("++"));
}

#[test]
fn the_first_success_after_a_start_counts_at_once() {
    let mut dialer = Dialer::default();
    for _ in 0..DIAL_FAILURES_MIN {
        dialer.round(&dials("-+"), false, UptimeMs(0));
    }
    assert_eq!(dialer.round(&dials("++"), false, UptimeMs(1)), dials("++"));
}

#[test]
fn a_node_that_reaches_nobody_blames_nobody() {
    for (signs, reaches_itself, expected) in [("--", true, ""), ("-", false, ""), ("-", true, "-")]
    {
        let mut dialer = Dialer::default();
        let mut evidence = Vec::new();
        for _ in 0..DIAL_FAILURES_MIN {
            evidence = dialer.round(&dials(signs), reaches_itself, UptimeMs(0));
        }
        assert_eq!(evidence, dials(expected), "{signs} {reaches_itself}");
    }
}

#[test]
fn failures_while_nobody_was_reached_do_not_count_afterwards() {
    let mut dialer = Dialer::default();
    for _ in 0..DIAL_FAILURES_MIN {
        dialer.round(&dials("--"), false, UptimeMs(0));
    }
    assert_eq!(dialer.round(&dials("-+"), false, UptimeMs(1)), dials(".+"));
}

/// One letter for each voter from 2 on: `h` is heard, `u` is not, and `d` is down.
fn voters(letters: &str) -> Vec<Voter> {
    let voter =
        |(id, letter)| Voter { node: NodeId(id), follows: letter != 'd', is_heard: letter == 'h' };
    (2..).zip(letters.chars()).map(voter).collect()
}

#[test]
fn an_unreachable_controller_hands_over_to_a_sound_voter_and_not_again_at_once() {
    let mut resignation = Resignation::default();
    let mut look = |text, letters, ms| {
        resignation.look(NodeId(1), &reach(text), &voters(letters), UptimeMs(ms))
    };
    let to = |id| Some((NodeId(id), ResignReason::Unreachable));
    assert_eq!(look(".++ +.+ ++.", "hh", 0), None);
    assert_eq!(look(".+- -.+ -+.", "dh", 0), None, "one is down, and one is in doubt");
    assert_eq!(look(".-+ -.+ -+.", "hh", 0), to(3));
    assert_eq!(look(".+ -.", "hd", RESIGN_AGAIN_MS - 1), None);
    assert_eq!(look(".+ -.", "hd", RESIGN_AGAIN_MS), to(2));
}

#[test]
fn a_controller_without_heartbeats_hands_over_only_if_the_others_can_elect_without_it() {
    for (letters, resigns) in
        [("uu", true), ("ud", false), ("uh", false), ("u", false), ("huuu", true)]
    {
        let mut resignation = Resignation::default();
        let mut look =
            |ms| resignation.look(NodeId(1), &Reach::default(), &voters(letters), UptimeMs(ms));
        assert_eq!([look(0), look(UNHEARD_MS - 1)], [None, None]);
        assert_eq!(look(UNHEARD_MS).is_some(), resigns, "{letters}");
    }
}
