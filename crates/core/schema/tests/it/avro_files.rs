//! Which texts are Avro schemas, and how they are printed.

use walrus_schema::{
    Format::{Avro, Json},
    Import, Parsed,
};

use crate::samples::{decoded, json, parse};

/// A record whose fields `f0`, `f1` and so on have these types.
pub(crate) fn record(name: &str, types: &[&str]) -> String {
    let field = |(index, given)| format!("{{'name':'f{index}','type':{given}}}");
    let fields: Vec<String> = types.iter().enumerate().map(field).collect();
    format!("{{'type':'record','name':'{name}','fields':[{}]}}", fields.join(","))
}

fn with_imports(text: &str, imports: &[&str]) -> Parsed {
    let import = |text: &&str| Import { name: "other".into(), text: json(text) };
    let imports: Vec<Import> = imports.iter().map(import).collect();
    Parsed::new(Avro, &json(text), &imports).expect("the schema is valid")
}

#[test]
fn a_number_keeps_its_value_in_a_print_and_its_stored_form_where_that_is_exact() {
    for (given, printed) in [
        ("1", "1"),
        ("1.0", "1.0"),
        ("1.50", "1.5"),
        ("1e3", "1000.0"),
        ("-0", "-0.0"),
        ("1E-7", "1e-7"),
        ("18446744073709551615", "18446744073709551615"),
        ("100000000000000000000", "1e+20"),
        ("18446744073709551617", "18446744073709551617"),
        ("99999999999999999999.99", "99999999999999999999.99"),
        ("1e-400", "1e-400"),
    ] {
        let schema = parse(Avro, &format!("{{'type':'int','x':{given}}}"));
        let expected = json(&format!("{{'type':'int','x':{printed}}}"));
        assert_eq!([&schema.print, &schema.normal], [&expected; 2]);
        assert!(walrus_schema::pretty(&schema.print).contains(&format!(": {printed}\n")));
        let print = parse(Json, &format!("{{'maximum':{given}}}")).print;
        assert_eq!(print, json(&format!("{{'maximum':{printed}}}")));
    }
}

#[test]
fn comments_a_byte_order_mark_bare_nan_and_repeated_keys_are_read_as_plain_json() {
    for (given, plain) in [
        ("\u{feff}/* a * b */ // c\r\n{'type'/**/:'int' // d\n} // e", "'int'"),
        ("{'type':'int','x':'/* // */'}", "{'type':'int','x':'/* // */'}"),
        ("{'type':'int','x':[NaN,-Infinity]}", "{'type':'int','x':['NaN','-Infinity']}"),
        ("{'type':'int','x':1,'y':2,'x':3}", "{'type':'int','x':3,'y':2}"),
    ] {
        assert_eq!(parse(Avro, given).print, json(plain));
    }
}

#[test]
fn a_text_that_is_not_json_is_rejected_with_its_position() {
    for (given, expected) in [
        ("", "expected value at line 1 column 1"),
        ("['int',]", "expected value at line 1 column 8"),
        ("['int'\n 'long']", "expected `,` or `]` at line 2 column 2"),
        ("{'type':'int',}", "expected a key in double quotes at line 1 column 15"),
        ("{'type' 'int'}", "expected `:` at line 1 column 9"),
        ("{'x':01}", "expected value at line 1 column 6"),
        ("{'x':1.}", "expected value at line 1 column 6"),
        ("'int' 1", "more text follows the value at line 1 column 7"),
        ("'int' /* a", "a comment has no end at line 1 column 7"),
        ("'\\x'", "an invalid escape at line 1 column 1"),
    ] {
        let why = Parsed::new(Avro, &json(given), &[]).unwrap_err().to_string();
        assert!(why.starts_with("it is not JSON: ") && why.ends_with(expected), "{given}: {why}");
    }
}

#[test]
fn a_schema_with_references_resolves_to_the_print_of_the_same_schema_in_one_piece() {
    let id = "{'type':'fixed','name':'Id','size':1,'z':1,'a':2}";
    let city = record("geo.City", &["'Id'", "['null','City']"]);
    let home = record("m.Home", &["'geo.City'"]);
    let user = record("m.User", &["{'type':'map','values':'Home'}", "'geo.City'", "'Id'"]);
    let schema = with_imports(&user, &[id, &city, &home, &city, &record("Unused", &[])]);

    let id = id.replace("'size'", "'namespace':'','size'");
    let home = record("Home", &[&record("geo.City", &[&id, "['null','City']"])]);
    let homes = format!("{{'type':'map','values':{home}}}");
    let whole = parse(Avro, &record("m.User", &[&homes, "'geo.City'", "'Id'"]));
    for parsed in [&schema, &whole] {
        assert_eq!(parsed.resolved(false), Some(&*whole.print));
        assert_eq!(parsed.resolved(true), Some(&*whole.normal));
    }
    assert_eq!(parse(Json, "{}").resolved(false), None);
}

#[test]
fn a_schema_whose_files_define_one_name_differently_is_not_resolved() {
    let first = record("A", &[&record("Shared", &["'int'"])]);
    let second = record("B", &[&record("Shared", &["'string'"])]);
    assert_eq!(with_imports("['A','B']", &[&first, &second]).resolved(false), None);
}

#[test]
fn a_type_may_be_used_before_its_definition_and_be_defined_equally_twice() {
    let inner = record("Inner", &["['null','Outer']"]);
    let usual = parse(Avro, &record("a.Outer", &[&inner, "'Inner'"]));
    for types in [["'Inner'", &inner], [&inner, &inner]] {
        assert_eq!(parse(Avro, &record("a.Outer", &types)).print, usual.print);
    }
    let differing = record("a.Outer", &[&inner, &record("Inner", &[])]);
    let why = Parsed::new(Avro, &json(&differing), &[]).unwrap_err();
    assert_eq!(why.to_string(), "the type a.Inner is defined twice");
}

#[test]
fn a_default_is_checked_as_javas_parser_checks_it_and_only_a_fitting_one_is_written() {
    for (field, registers, is_written) in [
        ("'double','default':NaN", true, true),
        ("'double','default':'1.5'", true, true),
        ("'float','default':3.14159265358979", true, true),
        ("{'type':'fixed','name':'F','size':4},'default':''", true, false),
        ("{'type':'enum','name':'E','symbols':['A']},'default':'B'", true, false),
        ("'int','default':3.0", false, false),
        ("'bytes','default':0", false, false),
        ("['null','int'],'default':{'int':1}", false, false),
    ] {
        let schema = parse(Avro, &record("R", &[field]));
        assert_eq!(schema.flaw.is_none(), registers, "{field}");
        assert_eq!(schema.encode(1, None, b"{}").is_ok(), is_written, "{field}");
    }
}

#[test]
fn forty_nested_optional_records_are_parsed_written_and_read() {
    let mut text = "'int'".to_owned();
    for level in 0..40 {
        text = record(&format!("R{level}"), &[&format!("['null',{text}]")]);
    }
    let schema = parse(Avro, &text);
    let value = json(&format!("{}1{}", "{'f0':".repeat(40), "}".repeat(40)));
    assert_eq!(decoded(&schema, &schema.encode(1, None, value.as_bytes()).unwrap()), value);
}
