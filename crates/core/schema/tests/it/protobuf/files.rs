//! Which files are accepted, and which may follow each other.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{prost::Message as _, prost_types::FileDescriptorProto};
use walrus_schema::{Format::Protobuf, Import, Parsed, Policy};

use super::{proto3, shown};
use crate::samples::{json, parse};

fn refusal(text: &str) -> String {
    Parsed::new(Protobuf, text, &[]).expect_err("it is rejected").to_string()
}

#[test]
#[rustfmt::skip]
fn fields_with_similar_names_keep_them_in_prints_descriptors_and_records() {
    for (text, first, second) in [
        ("syntax = 'proto3'; message M { int32 Name = 1; optional int32 name = 2 [deprecated = true]; }", "Name", "name"),
        ("syntax = 'proto3'; message M { optional int32 _a = 1; optional int32 a = 2; }", "_a", "a"),
        ("message M { optional int32 user_id = 1; optional int32 userId = 2; }", "user_id", "userId"),
        ("message M { optional int32 userId = 1; optional int32 user_id = 2; }", "userId", "user_id"),
    ] {
        let schema = parse(Protobuf, text);
        assert!(schema.print.contains(&format!(" {second} = 2")) && !schema.print.contains("json_name"));
        let descriptor = schema.serialized().unwrap();
        let file = FileDescriptorProto::decode(&BASE64_STANDARD.decode(&descriptor).unwrap()[..]).unwrap();
        assert_eq!(file.message_type[0].field[1].name(), second);
        assert_eq!(Parsed::new(Protobuf, &descriptor, &[]).unwrap().print, schema.print);

        let record = json(&format!("{{'{first}':1,'{second}':2}}"));
        assert_eq!(schema.encode(1, None, record.as_bytes()).unwrap()[5..], [0, 8, 1, 16, 2]);
        assert_eq!(shown(&schema, &[0, 8, 1, 16, 2]), (record, String::new()));
    }
}

#[test]
fn names_that_protoc_rejects_are_rejected_with_their_line() {
    for text in [
        "syntax = 'proto3'; message M { int32 user_id = 1;\n int32 userId = 2; }",
        "message M { optional int32 a = 1;\n optional int32 a = 2; }",
        "message M { optional int32 a_b = 1; optional int32 aB = 2;\n optional N c = 3; }",
    ] {
        let why = refusal(text);
        assert!(why.starts_with("line 2:"), "{why}");
    }
}

#[test]
fn a_byte_order_mark_and_comments_change_nothing() {
    let text = "message M { optional int32 a = 1 [(confluent.field_meta).doc = 'a // b']; }";
    let plain = parse(Protobuf, text);
    for before in
        ["\u{feff}", "// It needs confluent/meta.proto.\n", "/* confluent/meta.proto ' */"]
    {
        let other = parse(Protobuf, &format!("{before}{text}"));
        assert_eq!(other.print, plain.print);
        assert_eq!(
            other.reads(&plain, Policy::Strict).and(plain.reads(&other, Policy::Strict)),
            Ok(())
        );
    }
}

#[test]
fn a_chain_of_public_imports_is_followed_within_a_budget() {
    let through_chain = |length: usize| {
        let mut imports = vec![Import { name: "0".into(), text: "message Far {}".into() }];
        for link in 1..=length {
            let text = format!("import public '{}';", link - 1);
            imports.push(Import { name: link.to_string(), text });
        }
        let text = format!("import '{length}'; message M {{ optional Far a = 1; }}");
        Parsed::new(Protobuf, &text, &imports)
    };
    assert_eq!(through_chain(4).unwrap().print.matches("import").count(), 1);
    assert!(through_chain(31).unwrap_err().to_string().contains("exceeds the limit"));
}

#[test]
fn a_missing_import_is_named_with_a_remedy() {
    let expected = "import 'absent.proto' not found; add a reference with that name";
    assert_eq!(refusal("import 'absent.proto';"), expected);
}

#[test]
fn editions_are_rejected_by_name() {
    let file = FileDescriptorProto { syntax: Some("editions".into()), ..Default::default() };
    let descriptor = BASE64_STANDARD.encode(file.encode_to_vec());
    for text in ["// A comment.\nedition = '2023'; message M { int32 a = 1; }", &descriptor] {
        assert!(refusal(text).starts_with("editions are not supported"), "{text}");
    }
}

#[test]
fn a_single_number_cannot_read_packed_ones() {
    for (writer, reader, is_compatible) in [
        ("repeated int32 a = 1;", "int32 a = 1;", false),
        ("repeated double a = 1;", "oneof o { double a = 1; }", false),
        ("repeated int32 a = 1 [packed = false];", "int32 a = 1;", true),
        ("int32 a = 1;", "repeated int32 a = 1;", true),
        ("repeated string a = 1;", "string a = 1;", true),
    ] {
        let schema = |fields: &str| proto3(&format!("message M {{ {fields} }}"));
        let verdict = schema(reader).reads(&schema(writer), Policy::Strict);
        assert_eq!(verdict.is_ok(), is_compatible, "{writer} to {reader}");
    }
}

#[test]
fn the_remedies_for_a_new_message_work() {
    let old = proto3("message M {}");
    let inline = proto3("message M { N a = 1; } message N {}");
    let why = old.reads(&inline, Policy::Strict).unwrap_err().to_string();
    assert!(why.contains("in an imported file") && why.contains("BACKWARD"), "{why}");
    assert_eq!(inline.reads(&old, Policy::Strict), Ok(()));

    let imports = [Import { name: "n.proto".into(), text: "message N {}".into() }];
    let text = "syntax = 'proto3'; import 'n.proto'; message M { N a = 1; }";
    let new = Parsed::new(Protobuf, text, &imports).unwrap();
    assert_eq!(old.reads(&new, Policy::Strict).and(new.reads(&old, Policy::Strict)), Ok(()));
}

#[test]
fn a_schema_with_too_many_declarations_cannot_be_registered_but_decodes() {
    // The message, its field and the enum are three more.
    for (values, has_flaw) in [(49_997, false), (49_998, true)] {
        let values: String = (0..values).map(|number| format!("V{number}={number};")).collect();
        let schema = proto3(&format!("message M {{ E a = 1; }} enum E {{ {values} }}"));
        let flaw = schema.flaw.as_ref().map(ToString::to_string).unwrap_or_default();
        assert_eq!(flaw.contains("the limit is 50000"), has_flaw, "{flaw}");
        assert_eq!(shown(&schema, &[0, 8, 7]).0, json("{'a':'V7'}"));
    }
}

#[test]
fn a_small_file_cannot_make_the_compiler_multiply_its_parts() {
    let numbers: Vec<_> = (1..1_000).map(|number| number.to_string()).collect();
    let fields: String =
        numbers.iter().map(|number| format!("optional M f{number} = {number};")).collect();
    for (body, expected) in [
        (format!("{fields} {}", "reserved 1 to max;".repeat(1_000)), "reserve each number once"),
        (
            format!("extensions {} /* ; */ [(a) = ']{}'];", numbers.join(","), "a".repeat(1_000)),
            "join the ranges",
        ),
    ] {
        let why = refusal(&format!("message M {{ {body} }}"));
        assert!(why.ends_with(expected), "{why}");
    }
}
