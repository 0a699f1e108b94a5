use walrus_schema::{
    Format::{self, Avro, Json, Protobuf},
    Import, Parsed, Policy,
};

use crate::{
    avro_files::record,
    samples::{SAMPLES, json, parse},
};

/// Each case has the writer, the reader, and how the refusal begins. `@` in `frame` is where they stand.
fn judge(format: Format, frame: &str, cases: &[(&str, &str, &str)]) {
    for (writer, reader, expected) in cases {
        let writer_schema = parse(format, &frame.replace('@', writer));
        let reader_schema = parse(format, &frame.replace('@', reader));
        let why = match reader_schema.reads(&writer_schema, Policy::Strict) {
            Ok(()) => String::new(),
            Err(fault) => fault.to_string(),
        };
        assert!(
            why.starts_with(expected) && why.contains("; ") != expected.is_empty(),
            "{writer} to {reader}: {why}"
        );
    }
}

#[test]
fn a_schema_reads_itself() {
    for (format, text, _) in SAMPLES {
        judge(format, "@", &[(text, text, "")]);
    }
}

#[test]
#[rustfmt::skip]
fn avro_follows_the_resolution_of_its_specification() {
    judge(Avro, "{'type':'record','name':'R','fields':[{'name':@}]}", &[
        ("'a','type':'int'", "'a','type':['null','double']", ""),
        ("'a','type':'long'", "'a','type':'int'", "/a: int cannot read long"),
        ("'a','type':['null','int']", "'a','type':'int'", "/a: int cannot read null"),
        ("'a','type':'int'", "'b','type':'int'", "/b: only the reader has"),
        ("'a','type':'int'},{'name':'b','type':'int'", "'b','type':'int','aliases':['a']", "/b: it matches several"),
        ("'a','type':'int'", "'b','type':'int','default':0", ""),
        ("'a','type':'int'", "'b','type':'int','aliases':['a']", ""),
    ]);
    judge(Avro, "{'type':'enum','name':@}", &[
        ("'E','symbols':['A','B']", "'E','symbols':['A']", "/B: the reader lacks"),
        ("'E','symbols':['A','B']", "'x.E','symbols':['A'],'default':'A'", ""),
        ("'E','symbols':['A']", "'F','symbols':['A']", "the reader has another name"),
        ("'E','symbols':['A']", "'F','symbols':['A'],'aliases':['E']", ""),
    ]);
}

#[test]
#[rustfmt::skip]
fn an_avro_logical_type_may_be_added_or_removed_but_not_changed() {
    for frame in ["{'type':'bytes','logicalType':@}", "{'type':'fixed','name':'F','size':16,'logicalType':@}"] {
        judge(Avro, frame, &[
            ("'decimal','precision':9,'scale':2", "'decimal','precision':9,'scale':4", "the reader has a decimal with precision 9 and scale 4"),
            ("'decimal','precision':9", "'decimal','precision':10", "the reader has a decimal with precision 10"),
            ("'decimal','precision':9", "'decimal','precision':9,'scale':0", ""),
            ("'decimal','precision':9", "'unknown'", ""),
            ("'decimal','precision':9", "'date'", ""),
        ]);
    }
    for frame in ["{'type':@}", "['null',{'type':@},'double']"] {
        judge(Avro, frame, &[
            ("'long','logicalType':'timestamp-millis'", "'long','logicalType':'timestamp-micros'", "the reader has timestamp-micros"),
            ("'long','logicalType':'timestamp-millis'", "'long','logicalType':'local-timestamp-millis'", "the reader has local-"),
            ("'int','logicalType':'time-millis'", "'long','logicalType':'time-micros'", "the reader has time-micros"),
            ("'bytes','logicalType':'decimal','precision':9", "'bytes','logicalType':'big-decimal'", "the reader has big-decimal"),
            ("'long'", "'long','logicalType':'timestamp-millis'", ""),
            ("'string','logicalType':'uuid'", "'string'", ""),
        ]);
    }
}

#[test]
fn a_new_doc_is_compatible_even_if_the_types_are_too_deep_to_compare() {
    let link = |index: usize| record(&format!("R{index}"), &[&format!("'R{}'", index + 1)]);
    let mut chain = vec![record("R200", &[])];
    chain.extend((0..200).rev().map(link));
    let import = [Import { name: "R0".into(), text: json(&format!("[{}]", chain.join(","))) }];
    let with_doc = |doc: &str| {
        let text = record("Top", &[&format!("'R0','doc':'{doc}'")]);
        Parsed::new(Avro, &json(&text), &import).unwrap()
    };
    assert_eq!(with_doc("new").reads(&with_doc("old"), Policy::Strict), Ok(()));
}

#[test]
fn a_large_union_and_a_large_enum_in_many_fields_can_grow() {
    let events: Vec<String> = (0..3_000).map(|index| record(&format!("R{index}"), &[])).collect();
    judge(Avro, &format!("[@{}]", events.join(",")), &[("", "'null',", "")]);
    let symbols: Vec<String> = (0..5_000).map(|index| format!("'S{index}'")).collect();
    let codes = format!("{{'type':'enum','name':'E','symbols':[@{}]}}", symbols.join(","));
    let mut types = vec!["'E'"; 300];
    types[0] = &codes;
    judge(Avro, &record("R", &types), &[("", "'NEW',", "")]);
}

#[test]
#[rustfmt::skip]
fn protobuf_goes_by_the_numbers_of_fields() {
    judge(Protobuf, "syntax = 'proto3'; message M { @ }", &[
        ("int32 a = 1; string b = 2;", "uint64 c = 1; M d = 3;", ""),
        ("int32 a = 1;", "sint32 a = 1;", "/M/a: sint32 cannot read int32"),
        ("map<string, M> a = 1;", "map<string, M> b = 1;", ""),
        ("map<string, M> a = 1;", "map<string, bool> a = 1;", "/M/a: bool cannot"),
        ("message N {}", "", "/M.N: the reader lacks this message"),
        ("repeated int32 a = 1;", "optional int32 a = 1;", "/M/a: it is repeated"),
        ("M a = 1;", "oneof o { M a = 1; M b = 2; }", ""),
        ("M a = 1; M b = 2;", "oneof o { M a = 1; M b = 2; }", "/M/o: the writer can set several"),
        ("oneof o { M a = 1; } M b = 2;", "oneof o { M a = 1; M b = 2; }", "/M/o: the writer can set several"),
        ("oneof o { M a = 1; M b = 2; }", "oneof o { M a = 1; }", "/M/b: the reader's oneof lacks"),
        ("oneof o { M a = 1; }", "", ""),
    ]);
    judge(Protobuf, "@", &[
        ("package a;", "package b;", "the reader has the package"),
        ("message M { required int32 a = 1; }", "message M {}", "/M/a: only one schema requires"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_json_schema_must_accept_all_that_the_writer_allows() {
    judge(Json, "{@}", &[
        ("'type':'integer','maximum':5", "'type':['number','null'],'exclusiveMaximum':6", ""),
        ("'type':'number'", "'type':'integer'", "the reader rejects number"),
        ("'maximum':5", "'exclusiveMaximum':5", "the reader's maximum"),
        ("'enum':[1,2]", "'enum':[1]", "the reader rejects 2"),
        ("'type':'string'", "'oneOf':[{'type':'null'},{'type':'string'}]", ""),
        ("", "'properties':{'a':{'type':'null'}}", "/a: the writer allows any additional"),
        ("", "'properties':{'a':{}}", ""),
        ("'properties':{'a':{'type':'null'}}", "", ""),
        ("'additionalProperties':false", "'properties':{'a':{'type':'null'}}", ""),
        ("'properties':{'a':{}},'additionalProperties':false", "'additionalProperties':false", "/a: the reader forbids"),
        ("", "'required':['a']", "/a: only the reader requires"),
        ("", "'required':['a'],'properties':{'a':{'default':1}}", ""),
        ("'not':{'$ref':'#/x'},'x':false", "'not':{'$ref':'#/x'},'x':true", "\"not\" is new or differs"),
    ]);
    let reader = parse(Json, "{'properties':{'a':{'type':'null'}}}");
    for (writer, expected) in [
        ("{}", true),
        ("{'allOf':[{},{'properties':{'a':{'type':'null'}}}]}", true),
        ("{'allOf':[{},{'properties':{'a':{'type':'string'}}}]}", false),
    ] {
        assert_eq!(reader.reads(&parse(Json, writer), Policy::Lenient).is_ok(), expected, "{writer}");
    }
}
