"""Confluent's serializers of three languages read each other, and what walrusctl writes."""

import base64
import functools
import importlib
import itertools
import json
import os
import re
import subprocess
import sys

import brokers
import confluent_kafka.schema_registry as registry
import made
from confluent_kafka.schema_registry import avro, json_schema, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format
from scene import alone

VALUE = {"item": "tea ü", "price": {"cents": 250}}
#: For each format: the name of a reference, its schema, and a schema that uses it.
SCHEMAS = {
    "AVRO": ("shop.Money", '{"type": "record", "name": "shop.Money", "fields": [{"name": "cents", "type": "int"}]}',
             """{"type": "record", "name": "Order", "namespace": "shop", "fields": [
                {"name": "item", "type": "string"}, {"name": "price", "type": "shop.Money"}]}"""),
    "JSON": ("money.json", '{"type": "object", "properties": {"cents": {"type": "integer"}}}',
             '{"type": "object", "title": "Order", "properties": {"item": {"type": "string"}, "price": {"$ref": "money.json"}}}'),
    "PROTOBUF": ("shop/money.proto", 'syntax = "proto3"; package shop; message Money { int32 cents = 1; }',
                 """syntax = "proto3"; package shop; import "shop/money.proto"; import "google/protobuf/timestamp.proto";
                    option java_package = "shop.orders"; // A comment.
                    message Other { map<string, int64> by_name = 1; optional google.protobuf.Timestamp at = 2; }
                    message Order { string item = 1; Money price = 2; }"""),
}


def example(folder):
    """The program of the manual, and walrusctl with the record and the schema that it writes."""
    [program] = re.findall(r"```python\n(.*?)```", (brokers.ROOT / "docs/schemas.md").read_text(), re.S)
    commands = """
        walrusctl consume orders
        echo '{"item":"jam","amount":200}' | walrusctl produce orders --schema orders-value
        walrusctl consume orders --where '@.amount > 100'
        walrusctl schema get orders-value > order.avsc
        walrusctl schema check orders-value --file order.avsc
        walrusctl schema register orders-value --file order.avsc
        walrusctl schema diff orders-value
    """
    with alone(folder) as node:
        program = program.replace("http://127.0.0.1:8081", node.url).replace("127.0.0.1:9091", node.bootstrap)
        subprocess.run([sys.executable, "-c", program], check=True, timeout=60)
        env = {"PATH": f"{brokers.walrusctl_program().parent}:{os.environ['PATH']}", "WALRUS_ENDPOINTS": node.admin}
        said = subprocess.check_output(["sh", "-ec", commands], env=env, cwd=folder, text=True)
        assert said.startswith('{"item":"tea","amount":3}\n{"item":"jam","amount":200}\ncompatible'), said


def python(jobs):
    """A job without `bytes` writes VALUE, and gets `bytes` and `header`. One with them gets `value`."""
    for job in jobs:
        client, kind = registry.SchemaRegistryClient({"url": job["url"]}), job["schema"]["schemaType"]
        schema, message = registry.Schema.from_dict(job["schema"]), importlib.import_module("order_pb2").Order
        headers = [("__value_schema_id", base64.b64decode(job["header"]))] if job.get("header") else []
        context = SerializationContext(job["topic"], MessageField.VALUE, headers)
        if "bytes" in job:
            read = (avro.AvroDeserializer(client) if kind == "AVRO"
                    else json_schema.JSONDeserializer(None, schema_registry_client=client) if kind == "JSON"
                    else protobuf.ProtobufDeserializer(message, {}, client))(base64.b64decode(job["bytes"]), context)
            yield {"value": json_format.MessageToDict(read) if kind == "PROTOBUF" else read}
            continue
        conf = {"auto.register.schemas": job["registers"]}
        if job["inHeader"]:
            conf["schema.id.serializer"] = registry.header_schema_id_serializer
        written = (avro.AvroSerializer(client, schema, conf=conf)(VALUE, context) if kind == "AVRO"
                   else json_schema.JSONSerializer(schema, client, conf=conf)(VALUE, context) if kind == "JSON"
                   else protobuf.ProtobufSerializer(message, client, conf)(message(**VALUE), context))
        yield {"bytes": base64.b64encode(written).decode(), "header": headers and base64.b64encode(headers[0][1]).decode() or ""}


def program(command, folder, jobs):
    return json.loads(subprocess.check_output([*command, folder / "all.pb"], input=json.dumps(jobs), text=True, timeout=120))


def run(folder):
    name, money, order = SCHEMAS["PROTOBUF"]
    (folder / "shop").mkdir()
    (folder / name).write_text(money)
    (folder / "order.proto").write_text(order)
    subprocess.run([sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=.", "--include_imports",
                    "-oall.pb", name, "order.proto"], cwd=folder, check=True)
    sys.path.append(str(folder))
    languages = {"python": python, "go": functools.partial(program, made.go(), folder),
                 "js": functools.partial(program, made.javascript(), folder)}
    with alone(folder) as node:
        records = [record for language in languages.items() for record in write(node, *language)]
        for record in list(records):
            records.append(through_broker(node, record))
        for language, work in languages.items():
            for record, read in zip(records, work(records), strict=True):
                assert read["value"] == VALUE, (language, record, read)
        print(f"  {len(records)} records, each read by {', '.join(languages)} and walrusctl")


def write(node, language, work):
    jobs = []
    for kind, registers, in_header in itertools.product(SCHEMAS, (False, True), (False, True)):
        (name, money, order), topic = SCHEMAS[kind], f"{language}-{kind}-{len(jobs)}"
        schema = {"schemaType": kind, "schema": order, "references": [{"name": name, "subject": name, "version": 1}]}
        if not registers:
            node.ctl("schema", "register", name, "-f", "/dev/stdin", given=money)
            assert "id" in node.registry("POST", f"/subjects/{topic}-value/versions", schema)
        jobs.append({"url": node.url, "topic": topic, "schema": schema, "registers": registers, "inHeader": in_header, "value": VALUE})
    records = [{**job, **done, "value": None} for job, done in zip(jobs, work(jobs), strict=True)]
    assert all(bool(it["header"]) == it["inHeader"] for it in records), records
    return records


def through_broker(node, record):
    """The record passes validation, and walrusctl reads it. Returns what walrusctl makes of that."""
    topic, headers = record["topic"], [{"name": "__value_schema_id", "value_base64": record["header"]}] * record["inHeader"]
    node.ctl("topic", "create", topic, "--partitions", "1", "--set", "walrus.value.schema.validation=payload")
    node.ctl("produce", topic, "--format=json", given=json.dumps({"value_base64": record["bytes"], "headers": headers}))
    message = ["--message", "Order"] * ("PROTOBUF" in topic)
    node.ctl("produce", topic, "--format=json", "--schema", f"{topic}-value", *message, given=node.ctl("consume", topic, "-ojson"))
    theirs, ours = map(json.loads, node.ctl("consume", topic, "-ojson").splitlines())
    assert theirs["value"] == ours["value"] == VALUE, (theirs, ours)
    return {**record, "bytes": ours["value_base64"], "header": ""}
