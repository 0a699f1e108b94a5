"""Random schemas, judged by Walrus and by another implementation."""

import collections
import json
import os
import random
import subprocess

import jsonschema
import made
from confluent_kafka import Producer
from scene import alone

SEED = os.environ.get("WALRUS_SIM_SEED", "1")
DEFAULTS = {"null": None, "boolean": True, "int": 1, "long": 2, "float": 1.5, "double": 2.5, "bytes": "a", "string": "b"}


def pairs(make, count):
    """Each choice depends on its place in the schema, and the second schema of a pair changes a few."""
    for number in range(count):
        def first(place, options, number=number):
            return random.Random(f"{SEED} {number} {place}").choice(options)

        def second(place, options):
            return first(place + first(place + "?", ["!", *[""] * 7]), options)
        yield make(first, "T"), make(second, "T")


def avro_type(pick, at, outer=()):
    kind = pick(at, ["record", "record", "record", "union", "array", "map"] * (len(at) < 4)
                + ["plain", "plain", "plain", "enum", "fixed", "outer"] * (len(at) > 1))
    more = pick(at + "+", [{}, {}, {"z": 1, "a": {"y": [], "x": "q"}}, {"doc": "text"}])
    if kind == "outer" and outer:
        return pick(at + "o", outer)
    if kind in ("plain", "outer"):
        return {**more, "type": pick(at + "p", list(DEFAULTS))}
    if kind == "union":
        return [pick(at + "p", list(DEFAULTS)), avro_type(pick, at + "0", outer)][:pick(at + "n", [1, 2, 2])]
    if kind in ("array", "map"):
        return {**more, "items" if kind == "array" else "values": avro_type(pick, at + "0", outer), "type": kind}
    named = {**more, "aliases": pick(at + "a", [[], [at], [f"x.{at}"]]), "type": kind,
             "name": at + pick(at + "r", ["", "", "", "R"]), "namespace": pick(at + "s", ["", "x", "x", "x.y"])}
    if kind == "fixed":
        return {**named, "size": pick(at + "n", [1, 2])}
    if kind == "enum":
        return {**named, "symbols": list(pick(at + "n", ["A", "AB", "CBA"])), **pick(at + "d", [{}, {"default": "A"}])}
    # From within a namespace, Walrus finds an outer record that has none, and Java does not.
    outer = [*outer, f"{named['namespace']}.{named['name']}"] if named["namespace"] else outer
    return {**named, "fields": [avro_field(pick, at + it, outer) for it in "012" if pick(at + it + "f", [0, 1, 1])]}


def avro_field(pick, at, outer):
    of = avro_type(pick, at, outer)
    kind = of[0] if isinstance(of, list) else of["type"] if isinstance(of, dict) else ""
    defaults = {**DEFAULTS, "array": [], "map": {}, "enum": "A"}
    default = pick(at + "e", [*[{}, {"default": defaults[kind]}] * 10, {"default": 1}]) if kind in defaults else {}
    # Java's checker throws an exception if a field has its own name as an alias.
    name, alias = pick(at + "m", [*[(at, at + "x")] * 3, (at + "x", at)])
    return {"type": of, "name": name, **default,
            **pick(at + "l", [{}, {"p": 1, "aliases": [alias]}, {"order": "ignore", "doc": "d"}])}


def verdict(node, kind, number, writer, reader):
    """As Judge.java words it, and the writer as it is stored."""
    stored, tested = (node.registry("POST", f"{start}/subjects/s{number}-value/versions", {"schemaType": kind, "schema": json.dumps(it)})
                      for start, it in (("", writer), ("/compatibility", reader)))
    if 42201 in (stored.get("error_code"), tested.get("error_code")):
        return "INVALID", (stored, tested)
    return "COMPATIBLE" if tested["is_compatible"] else "INCOMPATIBLE", stored


def avro(folder):
    all_, counts = [it for it in pairs(avro_type, 5000) if it[0] != it[1]], collections.Counter()
    subprocess.run(["javac", "-Xlint:all,-path", "-Werror", "-cp", f"{made.java()}/*", "-d", folder, made.HERE / "Judge.java"], check=True)
    judged = subprocess.run(["java", "-cp", f"{made.java()}/*:{folder}", "Judge"], text=True, capture_output=True, check=True,
                            input="".join("\t".join(map(json.dumps, it)) + "\n" for it in all_)).stdout
    with alone(folder) as node:
        for number, (pair, line) in enumerate(zip(all_, judged.splitlines(), strict=True)):
            (ours, stored), (theirs, printed) = verdict(node, "AVRO", number, *pair), line.split("\t")
            assert ours == theirs and (ours == "INVALID" or stored["schema"] == printed), f"{pair}\n{line}\n{ours} {stored}"
            counts[ours] += 1
    print(f"  {dict(counts)}")
    assert len(counts) == 3


def json_type(pick, at):
    if len(at) > 3:
        return pick(at, [True, False, {"type": "integer"}, {"type": "string"}])

    def one(step="0"):
        return json_type(pick, at + step)
    keywords = {
        "type": lambda: pick(at + "t", ["integer", "number", "string", "object", "array", ["null", "integer"]]),
        "enum": lambda: pick(at + "e", [[1], [1, "a"], [None, 2.0, {"a": 1}]]),
        "required": lambda: list(pick(at + "r", ["a", "ab"])), "pattern": lambda: pick(at + "p", ["^a", "b$"]),
        "uniqueItems": lambda: True, "dependentRequired": lambda: {"a": ["b"]},
        "properties": lambda: {it: one(it) for it in pick(at + "n", ["a", "ab", "b"])},
        "patternProperties": lambda: {pick(at + "p", ["^a", "b$"]): one("3")}, "propertyNames": one,
        **dict.fromkeys(["minimum", "exclusiveMaximum", "multipleOf", "maxLength", "minItems", "maxProperties"],
                        lambda: pick(at + "#", [1, 2, 3])),
        **{key: lambda key=key: one(key[0].upper())
           for key in ("additionalProperties", "items", "not", "if", "else", "contains", "unevaluatedProperties", "unevaluatedItems")},
        **dict.fromkeys(["anyOf", "allOf", "oneOf", "prefixItems"], lambda: [one("1"), one("2")]),
    }
    usual = ["type", "properties", "additionalProperties", "anyOf"] * 4
    return {key: keywords[key]() for step in "xyz" if (key := pick(at + step, [*keywords, *usual, *[None] * 20]))}


def json_schema(folder):
    """Validation agrees with Python's jsonschema, and a compatible reader accepts the writer's values."""
    plain = [None, True, 0, 1, 2, 2.5, 3, 4, "", "a", "ab", "bbbb", [], {}]
    values = [*plain, *(nested for it in plain for nested in ([it], [1, it, "a"], {"a": it}, {"a": 1, "b": it}, {"cb": it}))]
    counts, wrong = collections.Counter(), []
    with alone(folder) as node:
        node.ctl("topic", "create", "t", "--partitions", "1", "--set", "walrus.value.schema.validation=payload")
        node.ctl("schema", "config", "t-value", "--set", "compatibility=none")
        producer = Producer({"bootstrap.servers": node.bootstrap, "batch.num.messages": 1})
        for number, pair in enumerate(it for it in pairs(json_type, 5000) if it[0] != it[1]):
            writer, reader = map(jsonschema.Draft202012Validator, pair)
            ours, stored = verdict(node, "JSON", number, *pair)
            counts[ours] += 1
            if ours == "COMPATIBLE" and "oneOf" not in str(pair[1]):
                wrong.extend((pair, it) for it in values if writer.is_valid(it) and not reader.is_valid(it))
            if number < 300:
                node.registry("POST", "/subjects/t-value/versions", {"schemaType": "JSON", "schema": stored["schema"]})
                for value in values:
                    def compare(error, _, value=value, writer=writer):
                        counts["refused" if error else "accepted"] += 1
                        wrong.extend([(writer.schema, value, error)] * (bool(error) == writer.is_valid(value)))
                    producer.produce("t", stored["id"].to_bytes(5) + json.dumps(value).encode(), on_delivery=compare)
        assert producer.flush(120) == 0
    print(f"  {dict(counts)}")
    assert not wrong and len(counts) == 4, wrong[:3]
