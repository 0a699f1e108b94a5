"""A client on the host of the containers.

  client.py SERVERS TOPIC write VALUE...
  client.py SERVERS TOPIC read COUNT       prints the values, sorted
"""

import sys
import uuid

from confluent_kafka import Consumer, Producer


def write(servers: str, topic: str, values: list[str]) -> None:
    errors: list[object] = []
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    for value in values:
        producer.produce(topic, value.encode(), value.encode(), on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None] * len(values), f"not all records were written: {errors}"


def read(servers: str, topic: str, count: int) -> None:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    print(*sorted((record.value() or b"").decode() for record in consumer.consume(count, 60)))
    consumer.close()


if __name__ == "__main__":
    servers, topic, verb, *rest = sys.argv[1:]
    if verb == "write":
        write(servers, topic, rest)
    else:
        read(servers, topic, int(rest[0]))
