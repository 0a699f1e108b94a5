//! What is shown is written back equal, or a doubt says what would be lost.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{
    DescriptorPool, DynamicMessage, Kind, MessageDescriptor,
    prost::encoding::{WireType, encode_key, encode_varint},
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_schema::{Format::Protobuf, Parsed};
use walrus_testing::seeds::{self, Reached};

use super::{proto3, shown};
use crate::samples::{json, parse};

const IMPORTS: &str = "import 'google/protobuf/any.proto'; import 'google/protobuf/duration.proto';
    import 'google/protobuf/field_mask.proto'; import 'google/protobuf/struct.proto';
    import 'google/protobuf/timestamp.proto'; import 'google/protobuf/wrappers.proto';";

const PROTO3: &str = "message M { double a = 1; float b = 2; int32 c = 3; int64 d = 4; uint32 e = 5;
    uint64 f = 6; sint32 g = 7; sint64 h = 8; fixed32 i = 9; fixed64 j = 10; sfixed32 k = 11;
    sfixed64 l = 12; bool m = 13; string n = 14; bytes o = 15; E p = 16; optional int32 q = 17;
    repeated float r = 18; repeated E s = 19 [packed = false]; map<sint64, M> t = 20;
    map<bool, double> u = 21; oneof choice { string v = 22; M w = 23; }
    google.protobuf.Any any = 24; google.protobuf.Duration span = 25; google.protobuf.FieldMask mask = 26;
    google.protobuf.Value value = 27; google.protobuf.Timestamp at = 28; google.protobuf.FloatValue boxed = 29;
    google.protobuf.Struct bag = 30; google.protobuf.NullValue nothing = 31;
    int32 first = 32 [json_name = 'second']; int32 second = 33 [json_name = 'first']; }
    enum E { ZERO = 0; ONE = 1; }";

const PROTO2: &str = "message M { optional int32 a = 1 [default = 5]; optional double b = 2;
    repeated sint32 c = 3 [packed = true]; repeated group Part = 4 { optional M d = 1; }
    optional E e = 5; map<string, E> f = 6; extensions 100 to 110; } enum E { ONE = 1; TWO = 2; }
    extend M { optional uint64 more = 100; repeated string tags = 101; }";

/// Writes random messages as a canonical serializer would, so that equal values have equal bytes.
struct Generator(StdRng);

impl Generator {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.0.random_range(0..choices.len())]
    }

    fn message(&mut self, message: &MessageDescriptor, depth: usize) -> Vec<u8> {
        let mut out = Vec::new();
        let mut oneofs = Vec::new();
        let is_entry = message.is_map_entry();
        let chance =
            (3.0 / f64::from(u32::try_from(message.fields().len()).expect("few"))).min(0.6);
        for field in message.fields() {
            let oneof = field.containing_oneof();
            if !is_entry && (depth > 4 || !self.0.random_bool(chance) || oneofs.contains(&oneof)) {
                continue;
            }
            oneofs.extend(oneof.map(Some));
            let kind = field.kind();
            let count = if field.is_list() { self.0.random_range(1..4) } else { 1 };
            let values: Vec<_> = (0..count).map(|_| self.value(&kind, depth)).collect();
            if field.is_packed() {
                encode_key(field.number(), WireType::LengthDelimited, &mut out);
                out.extend(with_length(&values.concat()));
                continue;
            }
            let omits_default =
                !(is_entry || field.supports_presence() || field.is_list() || field.is_map());
            for value in values {
                if field.is_group() {
                    let mut content = &value[..];
                    prost_reflect::prost::decode_length_delimiter(&mut content).expect("a length");
                    encode_key(field.number(), WireType::StartGroup, &mut out);
                    out.extend(content);
                    encode_key(field.number(), WireType::EndGroup, &mut out);
                } else if !omits_default || value.iter().any(|byte| *byte != 0) {
                    encode_key(field.number(), kind.wire_type(), &mut out);
                    out.extend(value);
                }
            }
        }
        for extension in message.extensions() {
            if self.0.random() {
                encode_key(extension.number(), extension.kind().wire_type(), &mut out);
                out.extend(self.value(&extension.kind(), depth));
            }
        }
        out
    }

    fn value(&mut self, kind: &Kind, depth: usize) -> Vec<u8> {
        let random: u64 = self.0.random();
        let mut out = Vec::new();
        match (kind, kind.wire_type()) {
            (Kind::Message(message), _) => return with_length(&self.message(message, depth + 1)),
            (Kind::String, _) => {
                let texts =
                    ["", "a_b", "aB", "a,b", "\"\n{é[", "NaN", "x/M", "x/google.protobuf.Duration"];
                return with_length(self.pick(&texts).as_bytes());
            }
            (Kind::Bytes, _) => {
                return with_length(self.pick(&[&b""[..], b"\xff\xfe", b"\x78\x01"]));
            }
            (_, WireType::ThirtyTwoBit) => {
                let special =
                    [0, 1, 1 << 31, f32::NAN.to_bits(), f32::MAX.to_bits(), 0xff80_0000, u32::MAX];
                let special = self.pick(&special).into();
                out.extend(&self.pick(&[special, random]).to_le_bytes()[..4]);
            }
            (_, WireType::SixtyFourBit) => {
                let special =
                    [0, 1, 1 << 63, f64::NAN.to_bits(), f64::INFINITY.to_bits(), u64::MAX];
                let special = self.pick(&special);
                out.extend(self.pick(&[special, random]).to_le_bytes());
            }
            _ => {
                let numbers =
                    [0, 1, 1, u64::MAX, random, random >> 35, random >> 35, !(random >> 35)];
                encode_varint(self.pick(&numbers), &mut out);
            }
        }
        out
    }
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    encode_varint(bytes.len() as u64, &mut out);
    out.extend(bytes);
    out
}

/// The message `M` of `schema`, as the library describes it.
fn described(schema: &Parsed) -> MessageDescriptor {
    let descriptor =
        BASE64_STANDARD.decode(schema.serialized().expect("Protobuf")).expect("base64");
    let mut pool = DescriptorPool::global();
    pool.decode_file_descriptor_proto(&descriptor[..]).expect("a valid descriptor");
    pool.get_message_by_name("M").expect("it has M")
}

fn round_trips(seed: u64) -> Reached {
    let mut generator = Generator(StdRng::seed_from_u64(seed));
    let mut reached = Reached::default();
    for schema in [proto3(&format!("{IMPORTS} {PROTO3}")), parse(Protobuf, PROTO2)] {
        let message = described(&schema);
        for _ in 0..300 {
            let bytes = generator.message(&message, 0);
            let (record, doubt) = shown(&schema, &[&[0], &bytes[..]].concat());
            let again = schema.encode(1, None, record.as_bytes());
            let again = again.unwrap_or_else(|why| panic!("{record}: {why}"));
            assert_eq!(again[6..] == bytes, doubt.is_empty(), "{record}: {doubt}: {bytes:x?}");
            assert!(DynamicMessage::decode(message.clone(), &again[6..]).is_ok(), "{record}");
            reached.count(if doubt.is_empty() { "equal" } else { "doubt" });
            for event in ["@bytes", "\"seconds\"", "\"paths\"", "-0.0", "[more]", "Z\""] {
                if doubt.is_empty() && record.contains(event) {
                    reached.count(event);
                }
            }
        }
    }
    reached
}

#[test]
fn a_record_comes_back_byte_for_byte_unless_it_has_a_doubt() {
    let events = ["equal", "doubt", "@bytes", "\"seconds\"", "\"paths\"", "-0.0", "[more]", "Z\""];
    seeds::run(10, round_trips, &events);
}

/// A schema whose message has the single field `a`, with this type.
fn holding(type_name: &str) -> Parsed {
    proto3(&format!("{IMPORTS} message M {{ {type_name} a = 1; }}"))
}

#[test]
#[rustfmt::skip]
fn unusual_values_have_a_form_that_is_written_back() {
    for (type_name, payload, expected) in [
        ("google.protobuf.Any", &b"\x0a\x09\x0a\x03x/Y\x12\x02\x08\x05"[..], "{'@type':'x/Y','@bytes':'CAU='}"),
        ("google.protobuf.Any", b"\x0a\x09\x0a\x03x/M\x12\x02\x10\x05", "{'@type':'x/M','@bytes':'EAU='}"),
        ("google.protobuf.Any", b"\x0a\x09\x0a\x03x/M\x12\x02\x0a\x00", "{'@type':'x/M','a':{'@type':'','@bytes':''}}"),
        ("google.protobuf.Any", b"\x0a\x20\x0a\x1ax/google.protobuf.Duration\x12\x02\x08\x05", "{'@type':'x/google.protobuf.Duration','value':'5s'}"),
        ("google.protobuf.Timestamp", b"\x0a\x07\x08\x80\x80\x80\x80\x80\x20", "{'seconds':1099511627776,'nanos':0}"),
        ("google.protobuf.FieldMask", b"\x0a\x05\x0a\x03a_b", "'aB'"),
        ("google.protobuf.FieldMask", b"\x0a\x04\x0a\x02aB", "{'paths':['aB']}"),
        ("google.protobuf.FloatValue", b"\x0a\x05\x0d\0\0\xc0\x7f", "'NaN'"),
        ("double", b"\x09\0\0\0\0\0\0\0\x80", "-0.0"),
        ("optional int32", b"\x08\0", "0"),
    ] {
        let schema = holding(type_name);
        let record = json(&format!("{{'a':{expected}}}"));
        assert_eq!(shown(&schema, &[&[0], payload].concat()), (record.clone(), String::new()));
        assert_eq!(&schema.encode(1, None, record.as_bytes()).unwrap()[6..], payload);
    }
}

#[test]
fn a_doubt_names_the_field_whose_value_would_change() {
    for (type_name, payload, expected) in [
        ("int32", &b"\0\x08\x81\x80\x80\x80\x10"[..], "/a has a number that is too large"),
        ("float", b"\0\x0d\x01\0\xc0\x7f", "/a has a NaN with further bits"),
        ("google.protobuf.Value", b"\0\x0a\0", "/a has a Value without content"),
    ] {
        let (_, doubt) = shown(&holding(type_name), payload);
        assert!(doubt.starts_with(expected), "{doubt}");
    }
}

#[test]
fn of_repeated_values_the_last_counts_and_messages_are_merged() {
    let schema = proto3(
        "message M { int32 a = 1; N b = 2; oneof o { int32 c = 3; int32 d = 4; } map<int32, int32> e = 5; }
         message N { int32 x = 1; int32 y = 2; }",
    );
    let payload = b"\0\x08\x01\x12\x02\x08\x01\x20\x01\x18\x02\x08\x02\x12\x02\x10\x02\x2a\x02\x10\x01\x2a\x02\x10\x02";
    let (record, _) = shown(&schema, payload);
    assert_eq!(record, json("{'a':2,'b':{'x':1,'y':2},'c':2,'e':{'0':2}}"));
}

#[test]
#[rustfmt::skip]
fn a_value_that_does_not_fit_is_rejected_and_never_rounded() {
    for (type_name, given, expected) in [
        ("int64", "9007199254740993.0", Ok("9007199254740993")),
        ("uint64", "'1.8446744073709551615e19'", Ok("18446744073709551615")),
        ("int64", "9223372036854775808", Err("cannot hold")),
        ("int32", "1.00000000000000000001", Err("cannot hold")),
        ("uint32", "-1", Err("cannot hold")),
        ("int32", "1e999999999", Err("cannot hold")),
        ("float", "0.1", Ok("0.1")),
        ("float", "0.10000000149011612", Ok("0.1")),
        ("double", "0.10000000000000001", Ok("0.1")),
        ("float", "16777217", Err("the nearest value is 16777216.0")),
        ("float", "'1e39'", Err("cannot hold")),
        ("float", "1e-50", Err("cannot hold")),
        ("double", "1234567890123456.78", Err("cannot hold")),
        ("google.protobuf.Value", "[9007199254740993]", Err("cannot hold")),
        ("google.protobuf.Timestamp", "'2026-01-31T09:00:00.5+01:00'", Ok("'2026-01-31T08:00:00.500Z'")),
        ("google.protobuf.Timestamp", "'2026-01-31T08:00:00.0000000001Z'", Err("whole nanoseconds")),
        ("google.protobuf.Timestamp", "'2016-12-31T23:59:60Z'", Err("expected a time")),
        ("google.protobuf.Duration", "'0.0000000001s'", Err("whole nanoseconds")),
        ("google.protobuf.Any", "{'@type':'x/Y','b':1}", Err("with the key @bytes")),
        ("map<int32, bool>", "{'1':true,'1.0':false}", Err("given twice")),
        ("int32", "1,'a':2", Err("given twice")),
    ] {
        let schema = holding(type_name);
        let result = schema.encode(1, None, json(&format!("{{'a':{given}}}")).as_bytes());
        match (result, expected) {
            (Ok(bytes), Ok(value)) => assert_eq!(shown(&schema, &bytes[5..]).0, json(&format!("{{'a':{value}}}"))),
            (Err(why), Err(part)) => assert!(why.to_string().contains(part), "{given}: {why}"),
            (result, _) => panic!("{given}: {result:?}"),
        }
    }
}
