"""The Kafka module of Testcontainers starts the image in both modes; a record is produced and consumed."""

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer


def round_trip(servers: str) -> None:
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("greetings", b"hello")
    assert producer.flush(30) == 0, "the record was not sent"
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "readers", "auto.offset.reset": "earliest"})
    consumer.subscribe(["greetings"])
    record = consumer.poll(30)
    assert record is not None, "no record has arrived"
    print(f"consumed {(record.value() or b'').decode()}")
    consumer.close()


def with_zookeeper() -> None:
    with KafkaContainer("walrus-kafka:8.0.0") as kafka:
        round_trip(kafka.get_bootstrap_server())


def with_kraft() -> None:
    with KafkaContainer("walrus-kafka:8.0.0").with_kraft() as kafka:
        round_trip(kafka.get_bootstrap_server())


if __name__ == "__main__":
    with_zookeeper()
    with_kraft()
