//! Equal ids in several contexts.

use serde_json::{Value, json};
use walrus_metadata::schemas::Schemas;
use walrus_registry::{Everything, Outcome, Registry, Request};

use crate::world::{World, play};

/// The id 1 is `int` in the default context and `long` in the shop. Only the first has the id 2.
fn with_shop() -> World {
    play(
        "
        POST /subjects/people/versions int => 'id':1
        POST /subjects/notes/versions string => 'id':2
        POST /subjects/:.shop:orders/versions long => 'id':1",
    )
}

fn registry(world: &World) -> Registry<'_> {
    Registry { state: world.0.schemas(), rights: &Everything, frozen: &|| None }
}

#[test]
fn an_id_is_read_in_the_context_that_has_the_subject() {
    with_shop().play(
        &Everything,
        "
        GET /schemas/ids/1 => int
        GET /schemas/ids/1?subject=people => int 'subject':'people'
        GET /schemas/ids/1?subject=orders => long 'subject':':.shop:orders' 'version':1
        GET /schemas/ids/1/versions?subject=orders => [{'subject':':.shop:orders','version':1}]
        GET /schemas/ids/1?subject=:.shop: => long
        GET /schemas/ids/1?subject=dead-letters => int
        PUT /config/renamed {'alias':':.shop:orders'} => alias
        GET /schemas/ids/1?subject=renamed => long",
    );
}

#[test]
fn an_id_that_may_mean_a_foreign_schema_is_not_found() {
    with_shop().play(
        &Everything,
        "
        GET /schemas/ids/2?subject=orders => 40403
        GET /schemas/ids/1?subject=:.shop:other => 40403
        POST /subjects/:.copy:orders/versions long => 'id':1
        GET /schemas/ids/1?subject=orders => long
        POST /subjects/:.test:orders/versions bytes => 'id':1
        GET /schemas/ids/1?subject=orders => 40403 several
        GET /schemas/ids/1?subject=:.test:orders => bytes",
    );
}

#[test]
fn a_request_that_names_the_default_context_gets_no_schema_of_another() {
    with_shop().play(
        &Everything,
        "
        GET /schemas/ids/1?subject=:.:orders => int
        GET /contexts/./schemas/ids/1?subject=orders => int
        GET /schemas/ids/2?subject=:.:orders => string",
    );
}

#[test]
fn the_error_for_an_ambiguous_id_does_not_name_the_target_of_an_alias() {
    let mut world = with_shop().play(
        &Everything,
        "
        POST /subjects/:.test:orders/versions bytes => 'id':1
        PUT /config/renamed {'alias':'orders'} => alias",
    );
    let error = world.ask(&Everything, "GET /schemas/ids/1?subject=renamed").to_string();
    assert!(error.contains("several contexts") && !error.contains("orders"), "{error}");
}

#[test]
fn only_an_answer_that_no_newer_state_changes_is_settled() {
    let world = with_shop();
    for (subject, expected) in
        [("", true), (":.shop:", true), ("people", true), ("orders", false), ("new", false)]
    {
        let request = Request::new("GET", &format!("/schemas/ids/1?subject={subject}"), Vec::new());
        assert_eq!(registry(&world).is_settled(&request), expected, "{subject}");
    }
}

#[test]
fn a_subject_is_read_in_the_only_context_that_has_it() {
    with_shop().play(
        &Everything,
        "
        POST /subjects/orders long => ':.shop:orders'
        GET /subjects/orders/versions/latest => ':.shop:orders'
        GET /subjects/:.:orders/versions/latest => 40401
        DELETE /subjects/orders => 40401
        POST /subjects/:.test:orders/versions bytes => 'id':1
        GET /subjects/orders/versions/latest => 40401",
    );
}

#[test]
fn only_an_empty_context_is_deleted_and_its_ids_stay_spent() {
    with_shop().play(
        &Everything,
        "
        PUT /config/:.shop: {'compatibility':'NONE'} => NONE
        DELETE /subjects/:.shop:orders => [1]
        DELETE /contexts/.shop => 42211
        GET /contexts => ['.','.shop']
        DELETE /subjects/:.shop:orders?permanent=true => [1]
        DELETE /contexts/shop => null
        DELETE /contexts/:.: => 42205
        GET /contexts => ['.']
        GET /config/:.shop: => 40408
        POST /subjects/:.shop:orders/versions int => 'id':2",
    );
}

#[test]
fn franz_go_finds_its_subject_however_it_names_the_context() {
    let world = with_shop();
    for (user_agent, context, expected) in [
        ("franz-go", "shop", "orders"),
        ("franz-go", ".shop", ":.shop:orders"),
        ("curl/8", "shop", ":.shop:orders"),
    ] {
        let path = format!("/contexts/{context}/subjects/:.shop:orders/versions/1");
        let request = Request::new("GET", &path, Vec::new()).sent_by(user_agent);
        let Ok(Outcome::Json(version)) = registry(&world).decide(&request) else {
            panic!("{path} is not found");
        };
        assert_eq!(version["subject"], expected, "{user_agent} in {context}");
    }
}

#[test]
fn a_response_names_a_version_only_if_the_request_names_its_subject() {
    let mut world = with_shop();
    let mut fields = |path: &str| -> Value {
        let response = world.ask(&Everything, &format!("GET {path}"));
        response.as_object().unwrap().keys().cloned().collect()
    };
    assert_eq!(fields("/schemas/ids/1"), json!(["guid", "schema", "schemaType"]));
    assert_eq!(
        fields("/schemas/ids/1?subject=people"),
        json!(["deleted", "guid", "schema", "schemaType", "subject", "version"])
    );
    assert_eq!(
        fields("/subjects/people/versions/1"),
        json!(["deleted", "guid", "id", "schema", "schemaType", "subject", "version"])
    );
}

#[test]
fn a_copy_deletes_a_referrer_before_its_target_whatever_their_ids_are() {
    let world = play("
        POST /subjects/first/versions int => 'id':1
        POST /subjects/f/versions {'schema':'{`type`:`fixed`,`name`:`F`,`size`:1}'} => 'id':2
        POST /subjects/:.x:a/versions {'schema':'[`F`]','references':[{'name':'F','subject':':.:f','version':1}]} => 'id':1
        POST /subjects/:.x:b/versions {'schema':'[`F`]','references':[{'name':'F','subject':':.:f','version':1}]} => 'id':1");
    let copy = world.0.schemas();
    assert_eq!(copy.changed(None, &copy.surplus(&Schemas::default())).unwrap().bytes(), 0);
}
