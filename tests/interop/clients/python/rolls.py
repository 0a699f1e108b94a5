"""Clients do not notice that a segment ends while its leader stays.

One client after the other reads a partition that is written to steadily and begins a new segment
several times a second. None may stand still, be refused a Fetch, or ask for Metadata because of it.

  rolls.py BOOTSTRAP PREFIX COMMANDS      COMMANDS is JSON: the command of each reader

A reader is a member of a group as groups.py has them, alone in its group. It commits what it got at
once. With the address of the admin API in WALRUS_ADMIN, refusals and requests are counted.
"""

import json
import os
import sys
import threading
import time

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

import records
from reader import Reader, counted

#: Kafka takes no smaller segments.
SEGMENT_BYTES = 1 << 20
RECORD_BYTES = 4_000
WRITE_EVERY_S = 0.002
#: Records before a reader is watched: it has found its place then.
BEGINS = 300
WATCHED_S = 8
#: A client that is refused waits for half a second or more (librdkafka) or two (sarama). What the
#: producer waits for an acknowledgement is no fault of the reader.
PAUSE_MAX_S = 0.45

bootstrap, prefix, commands = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
metrics = os.environ.get("WALRUS_ADMIN")
BASE = {"bootstrap.servers": bootstrap, "broker.address.family": "v4"}
admin = AdminClient(BASE)


def counts():
    if not metrics:
        return {}
    return {
        "rolls": counted("walrus_segments_rolled_total"),
        "refused Fetches": counted('walrus_request_errors_total{api="Fetch"'),
        "Metadata requests": counted('walrus_requests_total{api="Metadata"'),
    }


def write(topic, stop, acked):
    """Writes until `stop`, and notes when acknowledgements came."""
    def delivered(error, _):
        if not error:
            acked.append(time.monotonic())

    producer = Producer({**BASE, "linger.ms": 0})
    while not stop.is_set():
        producer.produce(topic, value=b"x" * RECORD_BYTES, partition=0, on_delivery=delivered)
        producer.poll(WRITE_EVERY_S)
    producer.flush(20)


def longest_pause(times, since, until):
    within = [since, *(at for at in times if since < at < until), until]
    return max(later - earlier for earlier, later in zip(within, within[1:]))


def reads(language):
    def case():
        topic = f"{prefix}-{language}"
        new = NewTopic(topic, 1, 1, config={"segment.bytes": str(SEGMENT_BYTES)})
        admin.create_topics([new], operation_timeout=20)[topic].result(30)
        records.settled(bootstrap, topic, 1)
        stop, acked = threading.Event(), []
        writer = threading.Thread(target=write, args=(topic, stop, acked), daemon=True)
        writer.start()
        reader = Reader(commands[language], bootstrap, topic, topic)
        try:
            reader.until(BEGINS)
            since, before = time.monotonic(), counts()
            time.sleep(WATCHED_S)
            until, after = time.monotonic(), counts()
        finally:
            reader.end()
            stop.set()
            writer.join()
        pause, written = (longest_pause(times, since, until) for times in (reader.came, acked))
        more = {name: after[name] - before[name] for name in after}
        found = (f"{len(reader.came)} records, longest pause {pause * 1000:.0f} ms "
                 f"(producer {written * 1000:.0f} ms), {more}")
        assert pause < PAUSE_MAX_S + written, found
        rolls = more.pop("rolls", 1)
        assert rolls and not any(more.values()), found
        return found

    return case


cases = records.Cases()
for each in commands:
    cases.run(each, reads(each))
