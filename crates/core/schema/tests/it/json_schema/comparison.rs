use walrus_schema::{Format::Json, Policy};

use super::{compare, listed};
use crate::samples::parse;

#[test]
#[rustfmt::skip]
fn a_list_of_types_equals_its_alternatives() {
    let list = "{'type':['string','null'],'pattern':'a'}";
    let alternatives = "{'anyOf':[{'type':'string','pattern':'a'},{'type':'null'}]}";
    compare(&[
        (list, alternatives, ""),
        (alternatives, list, ""),
        (list, "{'oneOf':[{'const':null},{'$ref':'#/s'}],'s':{'type':'string'}}", ""),
        ("{'type':['string','null','array']}", "{'anyOf':[{'type':'string'},{'type':'null'}]}", "no alternative"),
        ("{'type':['number','null']}", "{'anyOf':[{'type':'integer'},{'type':'null'}]}", "no alternative"),
        ("{'type':['string','null']}", alternatives, "no alternative"),
        ("{'type':'boolean'}", "{'enum':[true,false]}", ""),
        ("{'type':'boolean'}", "{'enum':[true,1]}", "the reader's enum"),
    ]);
}

#[test]
fn an_empty_schema_equals_true() {
    compare(&[
        ("{'not':{}}", "{'not':true}", ""),
        ("{'not':true}", "{'not':{}}", ""),
        ("{'not':{}}", "false", ""),
        ("{'not':false}", "{'not':{}}", "\"not\" is new or differs"),
    ]);
}

#[test]
fn long_lists_are_compared_in_one_pass() {
    type Entry = fn(usize) -> String;
    let lists: [(&str, usize, Entry); 3] = [
        ("enum", 50_000, |code| format!("'c{code}'")),
        ("oneOf", 10_000, |code| format!("{{'const':{code},'title':'a code'}}")),
        ("anyOf", 3_000, |kind| format!("{{'properties':{{'kind':{{'const':{kind}}}}}}}")),
    ];
    for (keyword, count, entry) in lists {
        let count = walrus_testing::seeds::sample(count);
        let shorter = format!("{{'{keyword}':[{}]}}", listed(count, |index| entry(index + 1)));
        let longer = format!("{{'{keyword}':[{}]}}", listed(count + 1, entry));
        let rejection = if keyword == "anyOf" { "/kind: the reader" } else { "the reader rejects" };
        compare(&[(&shorter, &longer, ""), (&longer, &shorter, rejection)]);
    }
}

#[test]
fn a_change_of_annotations_is_always_compatible() {
    let chain = listed(500, |link| format!("'{link}':{{'items':{{'$ref':'#/{}'}}}}", link + 1));
    let deep = format!("{{'$ref':'#/0',{chain},'500':{{@'type':'null'}}}}");
    let large = format!(
        "{{@'enum':[{}]}}",
        listed(walrus_testing::seeds::sample(300_000), |code| code.to_string())
    );
    for frame in [
        "{'not':{@'type':'null'}}",
        "{'if':{@'type':'null'},'then':{@'minimum':1}}",
        "{'contains':{@'type':'null'},'propertyNames':{@'minLength':1}}",
        "{'dependentSchemas':{'a':{@'required':['b']}}}",
        "{@'properties':{'a':{@'type':'null'}},'unevaluatedProperties':false}",
        "{@'properties':{'a':true},'patternProperties':{'(':{@'type':'null'}}}",
        &deep,
        &large,
    ] {
        let plain = frame.replace('@', "");
        let annotated =
            frame.replace('@', "'title':'a','description':'b','$comment':'c','examples':[1],");
        compare(&[(&plain, &annotated, ""), (&annotated, &plain, "")]);
        // The same holds beside a real change.
        if frame.len() < 100 {
            let writer = format!("{{'items':{plain},'maxItems':1}}");
            compare(&[(&writer, &format!("{{'items':{annotated}}}"), "")]);
        }
    }
}

#[test]
#[rustfmt::skip]
fn a_property_or_a_value_with_the_name_of_an_annotation_is_not_one() {
    compare(&[
        ("{'not':{'properties':{'title':false}}}", "{'not':{'properties':{'title':true}}}", "\"not\" is new"),
        ("{'const':{'description':'a'}}", "{'const':{'description':'b'}}", "the reader rejects"),
        ("{'$ref':'#/examples/0','examples':[true]}", "{'$ref':'#/examples/0','examples':[false]}", "the reader forbids"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_change_that_depends_on_an_unchecked_rule_is_not_called_compatible() {
    compare(&[
        ("{'enum':['a']}", "{'pattern':'('}", "a rule of the reader cannot be checked"),
        ("{'enum':['a']}", "{'format':'date'}", ""),
        ("true", "{'$ref':'http://json-schema.org/draft-07/schema'}", "\"$ref\" is new"),
        ("{'properties':{'a':true},'additionalProperties':false}", "{'patternProperties':{'(':false}}", "/a: the pattern"),
        ("{'properties':{'a':false},'patternProperties':{'(':false}}", "{'properties':{'a':true},'patternProperties':{'(':false}}", ""),
    ]);
}

#[test]
fn a_comparison_that_reaches_a_limit_has_no_verdict() {
    for (length, is_undecided) in [(5, false), (500, true)] {
        let links = listed(length, |link| format!("'{link}':{{'$ref':'#/{}'}}", link + 1));
        let chain = |end| parse(Json, &format!("{{'$ref':'#/0',{links},'{length}':{end}}}"));
        let fault = chain("false").reads(&chain("true"), Policy::Strict).unwrap_err();
        assert_eq!(fault.is_undecided(), is_undecided, "{fault}");
    }
}
