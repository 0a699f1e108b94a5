"""A client on the host of the containers.

  client.py SERVERS TOPIC write VALUE...
  client.py SERVERS TOPIC read COUNT       prints the values, sorted
  client.py SERVERS TOPIC time COUNT       prints how long it takes to write that many records
"""

import sys
import time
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


def measure(servers: str, topic: str, count: int) -> None:
    errors: list[object] = []
    producer = Producer({"bootstrap.servers": servers, "on_delivery": lambda error, _: errors.append(error)})
    producer.list_topics(topic, 30)
    for way, flush_every in ("each waits for its acknowledgement", 1), ("one flush at the end", count):
        began = time.monotonic()
        for number in range(1, count + 1):
            producer.produce(topic, b"x" * 100)
            if number % flush_every == 0:
                producer.flush(60)
        print(f"{count} records, {way}: {time.monotonic() - began:.2f} s")
    assert errors == [None] * 2 * count, "not all records were written"


if __name__ == "__main__":
    servers, topic, verb, *rest = sys.argv[1:]
    if verb == "write":
        write(servers, topic, rest)
    elif verb == "time":
        measure(servers, topic, int(rest[0]))
    else:
        read(servers, topic, int(rest[0]))
