"""Every client library reads the logs that compaction leaves, which Kafka's does not leave like that.

  shapes.py BOOTSTRAP PREFIX COMMANDS      COMMANDS is JSON: the command of each reader

Each gets every record once, is quiet at the end of the log, and gets the record that is written
then. Without the address of the admin API in WALRUS_ADMIN, the broker is no Walrus and nothing runs.
"""

import json
import os
import sys
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

import records
from reader import PATIENCE_S, Reader, counted

#: What is written: a key with a value, a key with a tombstone (-), or the end of a transaction. Then
#: the offsets that stay.
SHAPES = {
    "deleted-end": ("a b c -c", [0, 1]),
    "marker-end": ("a b commit", [0, 1]),
    "aborted-end": ("a commit b c abort", [0]),
    "holes": ("a b c d e -a -c -d f", [1, 4, 8]),
    "nothing-left": ("a b -a -b", []),
}
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000", "delete.retention.ms": "100"}
QUIET_S = 2
#: For each reader in that time. One that is answered at once sends hundreds.
FETCHES_MAX = 20

bootstrap, prefix, commands = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
BASE = {"bootstrap.servers": bootstrap, "broker.address.family": "v4"}


def write(topic, words):
    """Returns the log end offset."""
    in_transactions = words[-1] in ("commit", "abort")
    producer = Producer({**BASE, "transactional.id": topic} if in_transactions else BASE)
    if in_transactions:
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
    for word in words:
        if word in ("commit", "abort"):
            getattr(producer, f"{word}_transaction")(PATIENCE_S)
            producer.begin_transaction()
        else:
            producer.produce(topic, None if word[0] == "-" else b"v", word.lstrip("-"))
            assert producer.flush(PATIENCE_S) == 0
    return len(words)


def stored(topic):
    """The offsets of the records, and the offset at which librdkafka reports the end."""
    consumer = Consumer({**BASE, "group.id": topic, "enable.auto.commit": False,
                         "enable.partition.eof": True, "isolation.level": "read_uncommitted"})
    consumer.assign([TopicPartition(topic, 0, 0)])
    offsets = []
    while (one := consumer.poll(PATIENCE_S)) is not None and not one.error():
        offsets.append(one.offset())
    consumer.close()
    assert one is not None and one.error().code() == KafkaError._PARTITION_EOF, f"no end of {topic}"
    return offsets, one.offset()


def compacted(ends):
    began = time.monotonic()
    for name, (_, stay) in SHAPES.items():
        # A transaction that commits looks the same before and after.
        while (counted("walrus_compaction_runs_total") < len(SHAPES)
               or stored(f"{prefix}-{name}") != (stay, ends[name])):
            assert time.monotonic() < began + 2 * PATIENCE_S, f"{name}: {stored(f'{prefix}-{name}')}"
            time.sleep(0.5)


def reads(name, end):
    topic, stay = f"{prefix}-{name}", SHAPES[name][1]
    readers = {language: Reader(command, bootstrap, topic, f"{topic}-{language}")
               for language, command in commands.items()}
    try:
        for reader in readers.values():
            reader.until(len(stay))
        # A log without records does not show when its readers have begun.
        time.sleep(0 if stay else 5 * QUIET_S)
        before = counted('walrus_requests_total{api="Fetch"')
        time.sleep(QUIET_S)
        fetches = counted('walrus_requests_total{api="Fetch"') - before
        write(topic, ["z"])
        for reader in readers.values():
            reader.until(len(stay) + 1)
    finally:
        for reader in readers.values():
            reader.end()
    wrong = {language: reader.offsets[:10] for language, reader in readers.items()
             if reader.offsets != [*stay, end]}
    assert not wrong, f"expected {[*stay, end]}: {wrong}"
    assert fetches <= FETCHES_MAX * len(readers), f"{fetches} Fetch requests at the end of the log"
    return f"{len(readers)} clients, {fetches} Fetch requests in {QUIET_S} s"


def main():
    cases = records.Cases()
    if "WALRUS_ADMIN" not in os.environ:
        cases.say("all", "skip", "these logs are those of Walrus")
        return
    admin = AdminClient(BASE)
    new = [NewTopic(f"{prefix}-{name}", 1, 1, config=COMPACTED) for name in SHAPES]
    for created in admin.create_topics(new, operation_timeout=20).values():
        created.result(30)
    ends = {name: write(f"{prefix}-{name}", words.split()) for name, (words, _) in SHAPES.items()}
    cases.run("compacted", lambda: compacted(ends))
    for name, end in ends.items():
        cases.run(name, lambda name=name, end=end: reads(name, end))


main()
