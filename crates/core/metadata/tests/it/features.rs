//! Feature levels: what is written before and after one is finalised, and what an older program says.

use walrus_metadata::{
    BeginOperation, Command, ConfigRefusal, ConfigResource, DecodeError, Feature, FeatureLevel,
    Metadata, Reply, SetConfigs, Steer, Work,
    features::CONFIG,
    journal::{Subject, Value},
};
use walrus_types::{NodeId, PlanId, batch::crc32c};

use crate::world::{NOW, apply, world};

fn finalise(level: Option<&str>) -> Command {
    let changes = vec![(CONFIG.to_owned(), level.map(str::to_owned))];
    Command::SetConfigs(vec![SetConfigs { resource: ConfigResource::Cluster, changes }])
}

#[test]
fn the_feature_level_starts_at_one_and_never_decreases() {
    let mut state = world(3);
    let lower = |known, given| Err(ConfigRefusal::LowerLevel { known, given });
    for (set, level, expected) in [
        (Some("nonsense"), 1, Ok(())),
        (Some("0"), 1, Ok(())),
        (None, 1, Ok(())),
        (Some("2"), 2, Ok(())),
        (Some("2"), 2, Ok(())),
        (Some("1"), 2, lower(2, 1)),
        (None, 2, lower(2, 1)),
        (Some("nonsense"), 2, lower(2, 1)),
    ] {
        assert_eq!(apply(&mut state, &finalise(set)), Reply::ConfigsSet(vec![expected]), "{set:?}");
        assert_eq!(state.features().level(), FeatureLevel(level), "{set:?}");
        assert_eq!(state.features().allows(Feature::NamedLevels), level >= 2, "{set:?}");
    }
}

#[test]
fn a_snapshot_is_of_the_released_version_until_the_second_level_is_finalised() {
    let mut state = world(3);
    for (set, version) in [(None, 4), (Some("1"), 4), (Some("2"), 5)] {
        apply(&mut state, &finalise(set));
        let bytes = state.encode();
        assert_eq!(bytes[0], version, "{set:?}");
        assert_eq!(Metadata::decode(&bytes).as_ref(), Ok(&state), "{set:?}");
    }
}

#[test]
fn a_command_of_a_later_feature_level_is_refused_with_the_version_to_install() {
    let needed = FeatureLevel(FeatureLevel::NEWEST.0 + 1);
    let later = u8::try_from(needed.0).unwrap();
    let refused = Command::decode(&[3, later, 7]).unwrap_err();
    assert_eq!(refused, DecodeError::Level { needed });
    let words = refused.to_string();
    assert!(words.contains("level 6 is needed") && words.contains("\n  next: "), "{words}");
    let mut state = world(1);
    apply(&mut state, &finalise(Some("2")));
    let mut bytes = state.encode();
    bytes.truncate(bytes.len() - 4);
    bytes[1] = later;
    bytes.extend(crc32c(&bytes).to_le_bytes());
    let refused = Metadata::decode(&bytes).unwrap_err().to_string();
    assert_eq!(refused, format!("metadata snapshot cannot be read: {words}"));
    // A program that does not know the level that was finalised cannot continue either.
    apply(&mut state, &finalise(Some(&needed.to_string())));
    assert_eq!(state.features().level().check_known(), Err(DecodeError::Level { needed }));
}

#[test]
fn a_command_of_a_known_feature_level_is_decoded() {
    let released = Command::ProducerIds.encode();
    assert_eq!(released[0], 2);
    let levelled = [&[3, 2], &released[1..]].concat();
    assert_eq!(Command::decode(&levelled), Ok(Command::ProducerIds));
    for cut in 0..levelled.len() {
        assert!(Command::decode(&levelled[..cut]).is_err(), "cut at {cut}");
    }
}

#[test]
fn what_a_node_of_level_three_cannot_read_needs_level_four() {
    let begin = |steer| {
        Command::BeginOperation(BeginOperation {
            work: Work::Steer(steer),
            plan: PlanId::of(1),
            actor: String::new(),
            reason: String::new(),
            segments: 0,
            at: NOW,
        })
    };
    let note = |subject| Command::Note(vec![Value::presence(subject, "name", "key", true)]);
    for (command, level) in [
        (begin(Steer::DrainLeaders(NodeId(1))), 3),
        (begin(Steer::DrainDisk { node: NodeId(1), path: "/a".to_owned() }), 4),
        (begin(Steer::Promote { link: "old".to_owned(), topics: Vec::new() }), 4),
        (note(Subject::Group), 3),
        (note(Subject::Command), 4),
    ] {
        assert_eq!(command.needs(), FeatureLevel(level), "{command:?}");
    }
}

#[test]
fn a_rule_for_a_user_group_in_the_log_is_refused_as_older_nodes_refuse_it_until_level_five() {
    use walrus_metadata::security::{
        Change, Operation, PatternType, Permission, Refusal, ResourceType, Rule,
    };
    let add = Command::ChangeSecurity(vec![Change::AddRule(Rule {
        resource: ResourceType::Topic,
        name: "orders".into(),
        pattern: PatternType::Literal,
        principal: "Group:sales".into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Deny,
    })]);
    assert_eq!(add.needs(), FeatureLevel(5));
    let mut state = world(3);
    for (level, expected) in [("4", Err(Refusal::Principal)), ("5", Ok(true))] {
        apply(&mut state, &finalise(Some(level)));
        assert_eq!(apply(&mut state, &add), Reply::SecurityChanged(vec![expected]));
    }
}
