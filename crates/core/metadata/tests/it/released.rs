//! What the released version (feature level 1) wrote is written again, byte for byte, until a later
//! level is finalised: commands, their replies, and a snapshot of what they come to.
//!
//! `released.txt` holds these bytes in hex. A line of it never changes. What a later level adds is
//! tested in `features.rs`.

use walrus_metadata::{
    AddPartitions, Assign, Assignment, BeginOperation, Command, ConfigResource, Digest,
    EndOperation, Metadata, NodeChange, Outcome, Reply, SegmentKey, SetConfigs, SetReplicas, Work,
};
use walrus_types::{Epoch, NodeId, Offset, OperationId, PlanId};

use crate::world::{
    NOW, apply, fence, new_topic, on, partition, prune, register, roll, set_state, topic,
};

const WRITTEN: &str = include_str!("released.txt");

/// One command of each kind at least, each of which changes something.
fn commands() -> Vec<Command> {
    let nodes = |ids: &[i32]| ids.iter().map(|id| NodeId(*id)).collect();
    let add =
        AddPartitions { topic: topic(1), expected: 1, partitions: vec![on(&[2, 3])], at: NOW };
    let set = |resource, key: &str, value: Option<&str>| SetConfigs {
        resource,
        changes: vec![(key.to_owned(), value.map(str::to_owned))],
    };
    let replicas = SetReplicas {
        partition: partition(1, 0),
        segment: SegmentKey::original(Offset(0), Epoch(1)),
        expected: on(&[1, 2, 3]).replicas,
        replicas: on(&[1, 2]).replicas,
        digest: Some(Digest::from(7)),
    };
    let assignment = Some(Assignment { to: nodes(&[2, 1, 3]), from: nodes(&[1, 2, 3]) });
    let begin = BeginOperation {
        work: Work::Drain(NodeId(2)),
        plan: PlanId::of(9),
        actor: "somebody".into(),
        reason: "why".into(),
        segments: 3,
        at: NOW,
    };
    vec![
        Command::Register(register(1, 1)),
        Command::Register(register(2, 1)),
        Command::Register(register(3, 1)),
        Command::CreateTopics(vec![new_topic(1, "t", 1, &[1, 2, 3]), new_topic(2, "u", 1, &[1])]),
        Command::AddPartitions(add),
        Command::SetConfigs(vec![
            set(ConfigResource::Cluster, "a", Some("1")),
            set(ConfigResource::Node(NodeId(1)), "b", Some("2")),
            set(ConfigResource::Topic(topic(1)), "c", None),
        ]),
        Command::Roll(vec![roll(1, 1_000, &[1, 2, 3]), roll(7, 1, &[1, 2, 3])]),
        Command::Roll(vec![roll(2, 2_000, &[2, 1, 3])]),
        Command::SetReplicas(vec![replicas]),
        Command::Prune(vec![prune(3, 1_500)]),
        Command::ProducerIds,
        Command::Assign(vec![Assign { partition: partition(1, 0), expected: None, assignment }]),
        Command::DeleteTopics(vec![topic(2), topic(9)]),
        fence(3, 1),
        set_state(1, NodeChange::Drain),
        set_state(1, NodeChange::Undrain),
        Command::BeginOperation(begin),
        Command::EndOperation(EndOperation {
            id: OperationId(17),
            outcome: Outcome::Cancelled { by: "somebody".into() },
            at: NOW,
        }),
    ]
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn a_cluster_of_the_first_level_writes_what_the_released_version_wrote() {
    let mut state = Metadata::default();
    let mut found = String::new();
    for command in commands() {
        let bytes = command.encode();
        assert_eq!(Command::decode(&bytes).as_ref(), Ok(&command));
        let reply: Reply = apply(&mut state, &command);
        let reply = postcard::to_vec(&reply).unwrap();
        found += &format!("command {}\nreply {}\n", hex(&bytes), hex(&reply));
    }
    found += &format!("snapshot {}\n", hex(&state.encode()));
    let written = WRITTEN.split_once("\n\n").map_or("", |(_words, bytes)| bytes);
    for (line, (found, written)) in found.lines().zip(written.lines()).enumerate() {
        assert_eq!(found, written, "line {line}");
    }
    assert!(found == written, "not as many lines:\n{found}");
}
