//! Ids, compatibility, deletion, permissions and races.

use std::collections::BTreeMap;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_metadata::{
    Command,
    schemas::{SchemaId, Schemas},
    security::Operation,
};
use walrus_registry::{Everything, Outcome, Rights};
use walrus_testing::seeds::{self, Reached};

use crate::world::{World, play};

#[test]
fn a_schema_has_one_id_in_its_context_and_a_known_one_causes_no_command() {
    let world = play("
        POST /subjects/a/versions int => 'id':1 'version':1
        POST /subjects/a/versions long => 'id':2 'version':2
        POST /subjects/b%2Fc/versions {'schema':'{`type`:`long`}','references':null,'metadata':{'tags':{}},'new':1} => 'id':2
        POST /contexts/.x/subjects/a/versions long => 'id':1 ':.x:a'
        GET /schemas/ids/1?subject=:.x:a => long
        GET /schemas/ids/2/versions => 'a','version':2 'b/c'
        GET /subjects?offset=1&limit=1 => ['a']
        GET /contexts => ['.','.x']
        GET /schemas?latestOnly=true&subjectPrefix=a&limit=1 => long
        GET /subjects/a/versions/-1/schema => long
        POST /subjects/a int => 'version':1
        POST /subjects/a null => 40403
        POST /subjects/z int => 40401
        GET /subjects/a/versions/3 => 40402
        GET /subjects/a/versions/0 => 42202
        POST /subjects/a/versions what => 42201
        POST /subjects/%00/versions int => 42208
        GET /associations/resources/-/t => :404,");
    assert!(matches!(
        world.decide(&Everything, "POST /subjects/a/versions int"),
        Ok(Outcome::Json(_))
    ));
}

#[test]
fn each_level_compares_its_versions_in_its_directions() {
    for (level, expected) in [
        ("BACKWARD", [true, false]),
        ("forward", [false, true]),
        ("FULL", [false; 2]),
        ("NONE", [true; 2]),
        ("BACKWARD_TRANSITIVE", [false; 2]),
        ("FORWARD_TRANSITIVE", [false; 2]),
        ("FULL_TRANSITIVE", [false; 2]),
    ] {
        let mut world = play(&format!(
            "
            PUT /config {{'compatibility':'NONE'}} => 'compatibility':'NONE'
            POST /subjects/a/versions string => 'id':1
            POST /subjects/a/versions long => 'id':2
            GET /config/a => 40408
            GET /config/a?defaultToGlobal=true => 'compatibilityLevel':'NONE'
            PUT /config/a {{'compatibility':'SOME'}} => 42203
            PUT /config/a {{'compatibility':'{level}'}} => {level}"
        ));
        let mut test = |kind| {
            let line = format!("POST /compatibility/subjects/a/versions {kind}");
            world.ask(&Everything, &line)["is_compatible"] == true
        };
        assert_eq!([test("double"), test("int")], expected, "{level}");
    }
}

#[test]
fn metadata_is_inherited_and_separates_compatibility_groups() {
    play("
        PUT /config/a {'compatibilityGroup':'major','defaultMetadata':{'properties':{'team':'x'}}} => major
        POST /subjects/a/versions {'schema':'`int`','metadata':{'properties':{'major':'1'}}} => 'major':'1','team':'x'
        POST /subjects/a/versions int => 'version':1
        POST /subjects/a/versions null => 40901
        POST /subjects/a/versions {'schema':'`null`','metadata':{'properties':{'major':'2'}}} => 'version':2
        GET /subjects/a/metadata?key=major&value=1 => 'version':1");
}

#[test]
fn a_subject_keeps_its_config_until_it_is_deleted_permanently() {
    play(
        "
        POST /subjects/a/versions int => 'id':1
        PUT /config/a {'compatibility':'FULL'} => FULL
        DELETE /subjects/a => [1]
        GET /config/a => FULL
        DELETE /subjects/a?permanent=true => [1]
        GET /config/a => 40408
        ",
    );
}

#[test]
fn a_deleted_id_resolves_until_it_is_gone_and_never_gets_another_schema() {
    play(
        "
        POST /subjects/a/versions int => 'id':1
        DELETE /subjects/a?permanent=true => 40405
        DELETE /subjects/a/versions/1?permanent=true => 40407
        DELETE /subjects/a => [1]
        DELETE /subjects/a => 40404
        DELETE /subjects/a/versions/1 => 40406
        GET /subjects => []
        GET /subjects?deleted=true => ['a']
        GET /schemas/ids/1 => int
        DELETE /subjects/a?permanent=true => [1]
        GET /schemas/ids/1 => 40403
        POST /subjects/a/versions null => 'id':2
        PUT /mode {'mode':'IMPORT'} => 42205
        PUT /mode?force=true {'mode':'IMPORT'} => 'mode':'IMPORT'
        POST /subjects/a/versions long => 42205
        POST /subjects/b/versions {'schema':'`long`','id':1} => 42205 another
        POST /subjects/b/versions {'schema':'`long`','id':2} => 42205 another
        POST /subjects/b/versions {'schema':'broken','id':50,'version':7} => 'id':50 'version':7
        PUT /mode {'mode':'READONLY'} => 'mode':'READONLY'
        POST /subjects/c/versions long => 42205
        POST /subjects/a/versions null => 'id':2
        DELETE /mode => READONLY
        POST /subjects/c/versions long => 'id':51",
    );
}

#[test]
fn a_referenced_version_stays_and_is_read_by_those_who_read_its_referrer() {
    struct WritesA;

    impl Rights for WritesA {
        fn allows(&self, operation: Operation, subject: Option<&str>) -> bool {
            (operation, subject) == (Operation::Write, Some("a"))
        }

        fn check(&self, operation: Operation, subject: Option<&str>) -> Result<(), String> {
            if self.allows(operation, subject) { Ok(()) } else { Err(String::new()) }
        }
    }

    let world = play("
        POST /subjects/f/versions {'schema':'{`type`:`fixed`,`name`:`F`,`size`:1}'} => 'id':1
        POST /subjects/a/versions {'schema':'[`F`]','references':[{'name':'F','subject':'f','version':2}]} => 42201
        POST /subjects/a/versions {'schema':'[`F`]','references':[{'name':'F','subject':'f','version':-1}]} => 'id':2
        POST /subjects/secret/versions int => 'id':3
        GET /subjects/f/versions/1/referencedby => [2]
        DELETE /subjects/f => 42206");
    let world = world.play(&WritesA, "
        GET /subjects => ['a']
        GET /subjects/f/versions/1 => fixed
        GET /schemas/ids/1 => fixed
        GET /schemas/ids/3 => 40301
        GET /subjects/secret/versions/1 => 40301
        POST /subjects/a/versions {'schema':'`int`','references':[{'name':'x','subject':'secret','version':1}]} => 40301
        POST /subjects/f/versions int => 40301
        DELETE /subjects/a => 40301
        PUT /config/a {'compatibility':'NONE'} => 40301
        PUT /mode/a {'mode':'READONLY'} => 40301");
    let empty = Schemas::default();
    let source = world.0.schemas();
    let copy = empty.changed(None, &empty.lacks(source)).unwrap();
    assert_eq!((copy.lacks(source), copy.bytes()), (Vec::new(), source.bytes()));
    assert_eq!(copy.changed(None, &copy.surplus(&empty)).unwrap().bytes(), 0);
}

/// Nodes decide on old states, and their commands arrive late, twice, and in any order.
fn race(seed: u64) -> Reached {
    const WIDER: [&str; 4] = ["int", "long", "float", "double"];
    let mut random = StdRng::seed_from_u64(seed);
    let mut reached = Reached::default();
    let mut world = World::new();
    let mut sent = Vec::new();
    let mut meanings = BTreeMap::new();
    for _ in 0..100 {
        let subject = random.random_range(0..3);
        let line = match WIDER.get(random.random_range(0..6)) {
            Some(kind) => format!("POST /subjects/{subject}/versions {kind}"),
            None => format!("DELETE /subjects/{subject}?permanent={}", random.random_bool(0.5)),
        };
        if let Ok(Outcome::Change(changes, _)) = world.decide(&Everything, &line) {
            sent.insert(0, Command::Schemas(Some(world.0.schemas().revision()), changes));
        }
        let Some(command) = sent.get(random.random_range(0..4)) else { continue };
        reached.count(if world.apply(command) { "applied" } else { "stale" });
        let state = world.0.schemas();
        let mut last = BTreeMap::new();
        let mut ids = BTreeMap::new();
        for ((subject, _), version) in state.versions() {
            let text =
                &state.get(&SchemaId::new("", version.id)).expect("a version has a schema").text;
            let width = WIDER.iter().position(|kind| text.contains(kind));
            assert_eq!(
                *meanings.entry(version.id).or_insert(width),
                width,
                "an id has one schema for ever"
            );
            assert_eq!(*ids.entry(width).or_insert(version.id), version.id, "a schema has one id");
            assert!(
                version.is_deleted || last.insert(subject, width) < Some(width),
                "each version reads the one before"
            );
        }
    }
    reached
}

#[test]
fn commands_that_race_keep_ids_and_compatibility() {
    seeds::run(50, race, &["applied", "stale"]);
}
