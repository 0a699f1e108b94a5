use walrus_schema::{
    Format::{Avro, Json, Protobuf},
    Import, Parsed,
};

use crate::samples::{SAMPLES, json, parse};

#[test]
fn a_print_and_a_descriptor_are_the_same_schema_as_their_text() {
    for (format, text, _) in SAMPLES {
        let schema = parse(format, text);
        // Often enough that a random order of a map shows.
        for other in schema.serialized().iter().chain([&schema.print]).cycle().take(20) {
            let again = Parsed::new(format, other, &[]).unwrap();
            assert_eq!((&again.print, again.serialized()), (&schema.print, schema.serialized()));
        }
    }
}

#[test]
#[rustfmt::skip]
fn layout_never_counts_order_counts_without_normalisation_and_content_always() {
    for (format, one, other, expected) in [
        (Avro, "{ 'type': 'string' }", "'string'", (true, true)),
        (Avro, "{'size':1,'name':'a.F','type':'fixed'}", "{'type':'fixed','namespace':'a','name':'F','size':1}", (true, true)),
        (Avro, "{'type':'int','a':1,'b':2}", "{'type':'int','b':2,'a':1}", (false, true)),
        (Avro, "{'type':'string','avro.java.string':'String'}", "'string'", (false, false)),
        (Json, "{'title':'a', 'type':'null'}", "{'type':'null','title':'a'}", (false, true)),
        (Protobuf, "package p; message A { optional A a = 1; }", "package p; /* */ message A { optional .p.A a=1; }", (true, true)),
        (Protobuf, "message A { optional A a = 1; optional A b = 2; }", "message A { optional A b = 2; optional A a = 1; }", (false, true)),
        (Protobuf, "message A {} message B {}", "message B {} message A {}", (false, false)),
    ] {
        let first = parse(format, one);
        let second = parse(format, other);
        assert_eq!((first.print == second.print, first.normal == second.normal), expected, "{one}");
    }
}

#[test]
#[rustfmt::skip]
fn a_reference_is_found_among_the_imports_and_nowhere_else() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../playbooks/schema.json");
    let url = format!("file://{file}");
    for (format, text, name, imported) in [
        (Avro, "['a.F']", "a.F", "{'type':'fixed','name':'a.F','size':1}"),
        (Protobuf, "import 'a/b.proto'; message A { optional B b = 1; }", "a/b.proto", "message B {}"),
        (Json, "{'$id':'https://shop.invalid/a','items':{'$ref':'b.json#/x/y'}}", "b.json", "{'x':{'y':{'$ref':'#'}}}"),
        (Json, &format!("{{'$ref':'{url}'}}"), &url, "true"),
    ] {
        let missing = Parsed::new(format, &json(text), &[]).unwrap_err().to_string();
        assert!(missing.contains("add a reference"), "{missing}");
        Parsed::new(format, &json(text), &[Import { name: name.into(), text: json(imported) }]).unwrap();
    }
}

#[test]
fn the_types_of_google_and_confluent_need_no_reference() {
    let names = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng \
                 localized_text money month phone_number postal_address quaternion timeofday";
    let imports: String =
        names.split(' ').map(|name| format!("import 'google/type/{name}.proto';")).collect();
    assert_eq!(
        parse(Protobuf, &(imports + "import 'confluent/type/decimal.proto';"))
            .print
            .lines()
            .count(),
        19
    );
}
