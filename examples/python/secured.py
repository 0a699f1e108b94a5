#!/usr/bin/env python3
"""Writes a record to a topic and reads it back, with TLS and as a user.

  pip install confluent-kafka
  python3 secured.py HOST:PORT TOPIC USER PASSWORD_FILE CA_FILE
"""

import pathlib
import sys
import time

from confluent_kafka import Consumer, Producer

address, topic, user, password_file, ca = sys.argv[1:]

settings = {
    "bootstrap.servers": address,
    "security.protocol": "SASL_SSL",
    "ssl.ca.location": ca,
    "sasl.mechanism": "SCRAM-SHA-256",
    "sasl.username": user,
    "sasl.password": pathlib.Path(password_file).read_text().splitlines()[0],
}

text = f"hello from Python at {time.time()}"
failures = []
producer = Producer(settings)
producer.produce(topic, text, on_delivery=lambda error, _: failures.append(error) if error else None)
if producer.flush(20) or failures:
    sys.exit(f"not written: {failures or 'no answer'}")

consumer = Consumer(settings | {"group.id": "readers", "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
end, found = time.monotonic() + 20, False
while not found and time.monotonic() < end:
    record = consumer.poll(1)
    if record and record.error():
        sys.exit(f"not read: {record.error()}")
    found = bool(record) and record.value().decode() == text
consumer.close()
if not found:
    sys.exit("the record did not come back")
print(f"wrote and read: {text}")
