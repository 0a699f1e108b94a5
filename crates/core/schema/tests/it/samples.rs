//! Schemas that use most of their format, each with a record. JSON is written with single quotes.

use walrus_schema::{
    Format::{self, Avro, Json, Protobuf},
    Parsed,
    wire::{Body, Part},
};

#[rustfmt::skip]
pub(crate) const SAMPLES: [(Format, &str, &str); 4] = [
    (Avro, "{'type':'record','name':'Order','namespace':'shop','fields':[
        {'name':'id','type':'long'}, {'name':'note','type':['null','string'],'default':null},
        {'name':'price','type':{'type':'bytes','logicalType':'decimal','precision':6,'scale':2}},
        {'name':'at','type':{'type':'long','logicalType':'timestamp-millis'}},
        {'name':'day','type':{'type':'int','logicalType':'date'}},
        {'name':'state','type':{'type':'enum','name':'State','symbols':['NEW','PAID']}},
        {'name':'rates','type':{'type':'map','values':{'type':'array','items':'double'}}},
        {'name':'hash','type':{'type':'fixed','name':'Hash','size':2}}, {'name':'next','type':['null','Order']}]}",
     "{'id':-9223372036854775807,'note':'ü\\n','price':'-0.05','at':'1969-12-31T23:59:59.999Z','day':'2026-01-31',\
      'state':'PAID','rates':{'a':[0.30000000000000004,'NaN'],'b':[]},'hash':'/wA=','next':null}"),
    (Protobuf, "syntax = 'proto3'; package shop; import 'google/protobuf/timestamp.proto'; import 'google/type/money.proto';
        option java_package = 'a.b'; // A comment.
        message Order { message Before {} map<string, int32> counts = 3; message Line { repeated sint32 sizes = 1; }
          uint64 order_id = 1 [(confluent.field_meta) = { params: [{key: 'b' value: '1'}, {key: 'a' value: '2'}] }];
          oneof pay { string card = 4 [json_name = 'c']; google.type.Money cash = 5; } optional State state = 6;
          google.protobuf.Timestamp at = 7; repeated Line lines = 8; reserved 10 to 12; reserved 'old'; }
        enum State { NEW = 0; PAID = 1 [deprecated = true]; } service Shop { rpc Buy(stream Order) returns (Order); }",
     "{'order_id':18446744073709551615,'counts':{'a':1},'card':'x','state':'NEW','at':'2026-01-31T08:00:00Z','lines':[{'sizes':[-1,2]}]}"),
    (Protobuf, "option optimize_for = SPEED; message Old { required int32 a = 1 [default = -1]; optional bytes b = 2 [default = '\\xff'];
          repeated group Part = 3 { optional double c = 1 [default = -inf]; } extensions 100 to max; }
        extend Old { optional int32 more = 100; }",
     "{'a':1,'b':'AA==','part':[{'c':1.5}]}"),
    (Json, "{'type':'object','required':['id'],'additionalProperties':false,'definitions':{'n':{'type':'integer','minimum':1}},
        'properties':{'id':{'$ref':'#/definitions/n'},'tags':{'items':{'pattern':'^a'},'uniqueItems':true},
          'next':{'oneOf':[{'type':'null'},{'$ref':'#'}]}}}",
     "{'tags':['a'],'id':1,'next':{'id':2}}"),
];

pub(crate) fn json(text: &str) -> String {
    text.replace('\'', "\"")
}

pub(crate) fn parse(format: Format, text: &str) -> Parsed {
    Parsed::new(format, &json(text), &[]).unwrap_or_else(|why| panic!("{text}: {why}"))
}

pub(crate) fn body(bytes: &[u8]) -> Body<'_> {
    Part::Value.split(bytes, [].into_iter()).expect("it has a prefix").1
}

pub(crate) fn decoded(schema: &Parsed, bytes: &[u8]) -> String {
    let mut out = Vec::new();
    schema
        .decode(body(bytes), &mut out)
        .map_or_else(|why| why.to_string(), |_| String::from_utf8_lossy(&out).into())
}
