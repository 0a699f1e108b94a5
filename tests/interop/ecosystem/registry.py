"""A stand-in for a schema registry, which no package has: it uses a topic as those do."""

from confluent_kafka import Producer

from bench import same


def stand_in(bench):
    """`_schemas` has to be compacted, and a reader has to reach a record that it has just written."""
    bench.make("_schemas", 1, {"cleanup.policy": "compact", "segment.ms": "200",
                               "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "100"})
    same(bench.config("_schemas", "cleanup.policy"), "compact", "cleanup.policy")
    producer, schemas = Producer({**bench.settings, "acks": "all"}), {}
    for version in range(200):
        subject, schema = f"subject-{version % 10}", None if version % 7 == 0 else f"v{version}"
        producer.produce("_schemas", schema, subject)
        schemas[subject] = schema
    expected = {subject: schema for subject, schema in schemas.items() if schema}

    def is_compacted():
        producer.produce("_schemas", None, "noop")
        same(producer.flush(60), 0, "records that were not written")
        records = bench.read("_schemas")
        same({subject: schema for subject, schema in dict(records).items() if schema}, expected,
             "schemas after a start")
        return sum(subject != "noop" for subject, _ in records) == len(expected)

    bench.until(is_compacted, "only the newest schemas are left")
