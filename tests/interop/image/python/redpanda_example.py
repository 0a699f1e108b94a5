"""The Redpanda module of Testcontainers starts the image; a record with an Avro schema is produced and consumed."""

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from testcontainers.community.kafka import RedpandaContainer

SCHEMA = '{"type": "record", "name": "Greeting", "fields": [{"name": "text", "type": "string"}]}'
VALUE = SerializationContext("greetings", MessageField.VALUE)


def round_trip(servers: str, registry: str) -> None:
    serialize = AvroSerializer(SchemaRegistryClient({"url": registry}), SCHEMA)
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("greetings", serialize({"text": "hello"}, VALUE))
    assert producer.flush(30) == 0, "the record was not sent"
    # A second client has no cache, so it has to fetch the schema.
    deserialize = AvroDeserializer(SchemaRegistryClient({"url": registry}))
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "readers", "auto.offset.reset": "earliest"})
    consumer.subscribe(["greetings"])
    record = consumer.poll(30)
    assert record is not None, "no record has arrived"
    print(f"consumed {deserialize(record.value(), VALUE)['text']}")
    consumer.close()


if __name__ == "__main__":
    with RedpandaContainer("walrus-redpanda:latest") as redpanda:
        round_trip(redpanda.get_bootstrap_server(), redpanda.get_schema_registry_address())
