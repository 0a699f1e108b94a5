use walrus_schema::{Format::Json, Import, Parsed};

use super::{listed, rejection, validate};
use crate::samples::{json, parse};

#[test]
#[rustfmt::skip]
fn each_keyword_rejects_what_it_forbids() {
    validate(&[
        ("{'type':['null','number']}", "'a'", "expected [\"null\",\"number\"], found string"),
        ("{'enum':[{'a':1,'b':[2]},'x']}", "{ 'b' : [2.0], 'a':1 }", ""),
        ("{'enum':[1,2],'const':2}", "1", "expected 2"),
        ("{'maxLength':2}", "'\\u00e9\\ud83d\\ude00'", ""),
        ("{'maxLength':2}", "'abc'", "maxLength is 2"),
        ("{'items':[true],'additionalItems':false}", "[[],{}]", "/1: the schema does not allow"),
        ("{'contains':{'const':1},'maxContains':1}", "[1,2,1]", "2 items fit"),
        ("{'uniqueItems':true}", "[{'a':1,'b':2},{'b':2,'a':1.0}]", "item 1 repeats"),
        ("{'properties':{'a':{'const':2}}}", "{'a':1,'\\u0061':2}", ""),
        ("{'propertyNames':{'maxLength':1}}", "{'ab':1}", "/ab: maxLength"),
        ("{'dependencies':{'a':['b']}}", "{'a':1}", "/b: it is required"),
        ("{'oneOf':[{'const':1},{'type':'integer'}]}", "1", "it fits several"),
        ("{'oneOf':[{'const':2},{'const':1},{'const':2}]}", "2", "it fits several"),
        ("{'if':{'const':1},'else':false}", "2", "the schema does not allow"),
        ("{'anyOf':[{'properties':{'a':true}},{'properties':{'b':true}}],'unevaluatedProperties':false}",
         "{'a':1,'b':1,'c':1}", "/c: the schema does not allow"),
        ("true", "[1,]", "it is not JSON"),
        ("true", &("[".repeat(9_999) + &"]".repeat(9_999)), "it exceeds the limit"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_rule_that_cannot_be_checked_rejects_no_record_wherever_it_stands() {
    for rule in ["{'pattern':'('}", "{'format':'date'}", "{'$ref':'http://json-schema.org/draft-07/schema#'}"] {
        for (frame, payload, expected) in [
            ("@", "'a'", ""),
            ("{'not':@}", "'a'", ""),
            ("{'not':{'not':{'items':@}}}", "['a']", ""),
            ("{'oneOf':[@,true]}", "'a'", ""),
            ("{'if':@,'then':false}", "'a'", ""),
            ("{'if':@,'else':false}", "'a'", ""),
            ("{'contains':@,'maxContains':1}", "['a','b']", ""),
            // These fail whatever the rule says.
            ("{'if':@,'then':false,'else':false}", "'a'", "the schema does not allow"),
            ("{'not':{'anyOf':[@,true]}}", "'a'", "it fits the schema of"),
            ("{'oneOf':[@,true,true]}", "'a'", "it fits several"),
        ] {
            validate(&[(&frame.replace('@', rule), payload, expected)]);
        }
    }
    validate(&[("{'patternProperties':{'(':false},'additionalProperties':false}", "{'a':1}", "")]);
}

#[test]
#[rustfmt::skip]
fn what_validation_cannot_check_is_listed() {
    let two_targets = "{'$ref':'a','$defs':{'a':{'$id':'a','$dynamicAnchor':'n','items':{'$dynamicRef':'#n'}},
        'b':{'$id':'b','$dynamicAnchor':'n'}}}";
    for (schema, expected) in [
        ("{'items':{'format':'date'},'format':'date'}", &["The format \"date\""][..]),
        ("{'format':'date','patternProperties':{'(':true}}", &["The pattern \"(\"", "The format"]),
        ("{'$ref':'http://json-schema.org/draft-07/schema#'}", &["The $ref"]),
        ("{'$schema':'https://shop.invalid/dialect'}", &["The vocabularies"]),
        (two_targets, &["The dynamic reference \"#n\""]),
        ("{'$schema':'http://json-schema.org/draft-07/schema#','properties':{'format':true}}", &[]),
    ] {
        let sentences = parse(Json, schema).unchecked;
        let each_begins = sentences.iter().zip(expected).all(|(found, start)| found.starts_with(start));
        assert!(each_begins && sentences.len() == expected.len(), "{schema}: {sentences:?}");
    }
    let formats = listed(100, |index| format!("{{'format':'f{index}'}}"));
    let sentences = parse(Json, &format!("{{'allOf':[{formats}]}}")).unchecked;
    assert_eq!(sentences[19..], ["81 more rules are not checked."]);
}

#[test]
fn a_dynamic_reference_leads_to_the_anchor_of_the_schema_itself() {
    let schema = "{'$schema':'https://json-schema.org/draft/2020-12/schema','$dynamicAnchor':'n',
        'maxItems':1,'$ref':'list',
        '$defs':{'list':{'$id':'list','$dynamicAnchor':'n','items':{'$dynamicRef':'#n'}}}}";
    validate(&[(schema, "[[1]]", ""), (schema, "[[1,2]]", "/0: maxItems is 1")]);
    assert!(parse(Json, schema).unchecked.is_empty());
}

#[test]
fn an_id_beside_a_reference_counts_from_draft_2019_on() {
    let schema = |draft: &str, outer: &str| {
        format!(
            "{{'$schema':'http://json-schema.org/{draft}/schema','allOf':[{{'$id':'in/','$ref':'a'}}],
            'definitions':{{'outer':{{'$id':'{outer}','const':1}},'inner':{{'$id':'in/a','const':2}}}}}}"
        )
    };
    validate(&[
        (&schema("draft-07", "a"), "0", "expected 1"),
        (&schema("draft/2019-09", "a"), "0", "expected 2"),
        // A schema that can only be resolved with that `$id` stays usable.
        (&schema("draft-07", "b"), "0", "expected 2"),
    ]);
}

#[test]
fn a_byte_order_mark_before_a_schema_is_ignored() {
    let import = Import { name: "a".into(), text: json("\u{feff}{'type':'null'}") };
    let schema = Parsed::new(Json, &json("\u{feff}{'$ref':'a'}"), &[import]).unwrap();
    assert_eq!(schema.print, json("{'$ref':'a'}"));
    assert_eq!(rejection(&schema, "1"), "expected \"null\", found integer");
}

#[test]
fn a_valid_record_has_enough_steps_for_many_alternatives() {
    let codes = listed(5_000, |code| format!("{{'const':{code},'title':'a code'}}"));
    let codes = format!("{{'items':{{'oneOf':[{codes}]}}}}");
    let events = listed(1_000, |kind| format!("{{'properties':{{'kind':{{'const':{kind}}}}}}}"));
    let events = format!("{{'oneOf':[{events}]}}");
    validate(&[
        (&codes, &format!("[{}]", listed(5_000, |code| code.to_string())), ""),
        (&codes, "[1,5000]", "/1: it fits no schema of oneOf"),
        (&events, "{'kind':999}", ""),
        (
            &format!("{{'items':{events}}}"),
            &format!("[{}]", listed(30, |_| "{'kind':9}".into())),
            "",
        ),
    ]);
}

#[test]
fn a_large_schema_does_not_give_a_small_record_all_steps() {
    let twice = |level| {
        let next = format!("{{'$ref':'#/{}'}}", level + 1);
        format!("'{level}':{{'allOf':[{next},{next}]}}")
    };
    let padding = "a".repeat(100_000);
    let schema = format!("{{'$ref':'#/0',{},'40':true,'title':'{padding}'}}", listed(40, twice));
    let why = rejection(&parse(Json, &schema), "1");
    let steps: usize = why.split(' ').find_map(|word| word.parse().ok()).expect(&why);
    assert!((20_000..40_000).contains(&steps), "{why}");
}

#[test]
fn a_file_with_a_byte_order_mark_can_be_compacted() {
    let compact = walrus_schema::compact(walrus_schema::Format::Json, "\u{feff}{ }");
    assert_eq!(compact.as_deref(), Ok("{}"));
}
