//! Which version a request finds when the subject has its schema already.

use std::sync::Arc;

use md5::{Digest as _, Md5};
use walrus_metadata::{
    Command,
    schemas::{Schema, SchemaChange},
};
use walrus_registry::Everything;

use crate::world::{World, play};

/// A registry in which `a` has a version with these digests of `print`, as release 0.3 made them.
fn stored_earlier(format: &str, text: &str, print: Option<&str>) -> World {
    let identity = Md5::digest(print.unwrap_or(text)).into();
    let schema = Arc::new(Schema {
        format: format.to_owned(),
        text: text.to_owned(),
        identity,
        normal: print.map(|_| identity),
        guid: identity,
        ..Schema::default()
    });
    let mut world = World::new();
    let import = SchemaChange::Import { place: ("a".into(), 1), id: 1, is_deleted: false, schema };
    assert!(world.apply(&Command::Schemas(None, vec![import])));
    world
}

#[test]
fn an_old_producer_gets_its_version_although_the_latest_one_has_metadata() {
    play("
        POST /subjects/a/versions int => 'version':1
        POST /subjects/a/versions {'schema':'`long`','metadata':{'properties':{'owner':'x'}}} => 'version':2
        POST /subjects/a/versions int => 'version':1
        POST /compatibility/subjects/a/versions int => true
        POST /subjects/a/versions long => 'version':2
        GET /subjects/a/versions => [1,2]");
}

#[test]
fn a_new_default_of_the_config_leads_to_one_new_version() {
    play("
        POST /subjects/a/versions int => 'version':1
        PUT /config/a {'defaultMetadata':{'properties':{'team':'x'}}} => team
        POST /subjects/a/versions int => 'version':2 team
        POST /subjects/a/versions {'schema':'`long`','metadata':{'properties':{'owner':'y'}}} => 'version':3
        POST /subjects/a/versions int => 'version':2");
}

#[test]
fn an_avro_schema_with_its_references_written_in_is_the_same_schema() {
    play("
        POST /subjects/f/versions {'schema':'{`type`:`fixed`,`name`:`F`,`size`:1}'} => 'id':1
        POST /subjects/a/versions {'schema':'[`F`]','references':[{'name':'F','subject':'f','version':1}]} => 'id':2
        POST /subjects/a {'schema':'[`F`]','references':[{'name':'F','subject':':.:f','version':1}]} => 'id':2
        POST /subjects/a {'schema':'[{`type`:`fixed`,`name`:`F`,`size`:1}]'} => 'id':2
        POST /subjects/a/versions {'schema':'[{`type`:`fixed`,`name`:`F`,`size`:1}]'} => 'id':2
        POST /subjects/a {'schema':'[{`type`:`fixed`,`name`:`F`,`size`:2}]'} => 40403
        GET /schemas/ids/2?format=resolved => fixed
        GET /subjects/a/versions/1/schema?format=resolved => fixed");
}

#[test]
fn an_imported_version_is_found_without_its_version_property_and_without_a_parser() {
    play("
        PUT /mode {'mode':'IMPORT'} => IMPORT
        POST /subjects/a/versions {'schema':'`int`','id':7,'version':3,'metadata':{'properties':{'confluent:version':'3'}}} => 'id':7
        POST /subjects/b/versions {'schema':'broken','id':8} => 'id':8
        DELETE /mode => IMPORT
        POST /subjects/a int => 'id':7
        POST /subjects/a/versions int => 'id':7
        POST /subjects/a/versions long => 'version':4 'confluent:version':'4'
        POST /subjects/a/versions {'schema':'`long`','metadata':{'properties':{'confluent:version':'5'}}} => 'version':5
        POST /subjects/b {'schema':'broken'} => 'id':8
        POST /subjects/b/versions {'schema':'broken'} => 'id':8
        POST /subjects/b {'schema':'other'} => 42201");
}

#[test]
fn an_old_schema_becomes_the_latest_version_only_on_request_and_if_it_is_compatible() {
    play(
        "
        POST /subjects/a/versions int => 'version':1
        POST /subjects/a/versions long => 'version':2
        POST /subjects/a/versions {'schema':'`int`','version':0} => 'version':1
        POST /subjects/a/versions {'schema':'`int`','version':-1} => 40901
        POST /compatibility/subjects/a/versions {'schema':'`int`','version':-1} => false
        PUT /config/a {'compatibility':'NONE'} => NONE
        POST /subjects/a/versions {'schema':'`int`','version':-1} => 'id':1 'version':3
        POST /subjects/a/versions {'schema':'`int`','version':-1} => 'version':3
        POST /subjects/a/versions {'schema':'`long`','version':4} => 'id':2 'version':4
        POST /subjects/a/versions {'schema':'`long`','version':4} => 'version':4
        POST /subjects/a {'schema':'`long`','version':2} => 'version':2
        POST /subjects/a long => 'version':4
        GET /subjects/a/versions => [1,2,3,4]",
    );
}

#[test]
fn a_schema_whose_numbers_were_rounded_is_still_found_and_can_be_replaced() {
    let rounded = r#"{"maximum":1e+20,"title":"\"99999999999999999999.99"}"#;
    let body = r"'schemaType':'JSON','schema':'{`maximum`:99999999999999999999.99,`title`:`\\`99999999999999999999.99`}'";
    stored_earlier("JSON", rounded, Some(rounded)).play(
        &Everything,
        &format!(
            "
            POST /subjects/a {{{body}}} => 'id':1
            POST /subjects/a/versions {{{body}}} => 'id':1
            PUT /config/a {{'compatibility':'NONE'}} => NONE
            POST /subjects/a/versions {{{body},'version':-1}} => 'id':2
            POST /subjects/a/versions {{{body}}} => 'id':2"
        ),
    );
}

#[test]
fn a_long_number_is_not_taken_for_the_round_one_that_this_release_has_stored() {
    let register = |number: &str| {
        format!("POST /subjects/a/versions {{'schemaType':'JSON','schema':'{{`const`:{number}}}'}}")
    };
    let round = register("100000000000000000000");
    let above = register("100000000000000000001");
    let below = register("99999999999999999999.99");
    let with_exponent = register("1e+20");
    play(&format!(
        "
        PUT /config/a {{'compatibility':'NONE'}} => NONE
        {round} => 'id':1
        {above} => 'id':2
        {below} => 'id':3
        {with_exponent} => 'id':1"
    ));
}

#[test]
fn a_text_that_could_not_be_parsed_at_its_import_keeps_its_id() {
    stored_earlier("AVRO", r#"/**/"int""#, None).play(
        &Everything,
        "
        POST /subjects/a/versions int => 'id':1
        PUT /mode?force=true {'mode':'IMPORT'} => IMPORT
        POST /subjects/b/versions {'schema':'/**/`int`','id':1} => 'id':1 'subject':'b'",
    );
}

#[test]
fn a_default_of_the_wrong_type_needs_the_config_that_allows_it() {
    let register = "POST /subjects/a/versions {'schema':'{`type`:`record`,`name`:`R`,`fields`:[{`name`:`f`,`type`:`int`,`default`:null}]}'}";
    play(&format!(
        "
        {register} => 42201 validateNewSchemas
        PUT /config/a {{'validateNewSchemas':false}} => false
        GET /config/a => 'validateNewSchemas':false
        {register} => 'id':1"
    ));
}
