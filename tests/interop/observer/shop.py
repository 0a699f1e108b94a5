"""Topics and groups that stand still, so that their figures can be compared."""

import contextlib
from typing import Any

import confluent_kafka
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

import made
from traffic import Habits, Traffic

RECORDS = 20
#: The consumers stop at this offset of partition 0, and read the other partitions to their end.
STOP = 7
RETENTION_MS = 86_400_000


def open_shop(traffic: Traffic, has_new_protocol: bool = True) -> None:
    traffic.topic("orders", 3, RECORDS, {"retention.ms": str(RETENTION_MS)})
    traffic.topic("unused", 2)
    traffic.topic("trimmed", 1, RECORDS)
    for deleted in traffic.bench.admin.delete_records([confluent_kafka.TopicPartition("trimmed", 0, 4)]).values():
        deleted.result()
    traffic.commit("empty", "orders", [3, 10, RECORDS])
    traffic.commit("empty", "trimmed", [9])
    for protocol in ("classic", "consumer") if has_new_protocol else ("classic",):
        traffic.consume(protocol, "orders", Habits(fails_at=STOP, protocol=protocol))
        traffic.until_committed(protocol, [STOP, RECORDS, RECORDS])


def add_share_group(traffic: Traffic) -> None:
    """Its member accepts the first records, and then takes no more."""
    earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("group", "share", incremental_configs=[earliest])
    traffic.bench.admin.incremental_alter_configs([resource])[resource].result()
    traffic.topic("jobs", 1, STOP)
    member = confluent_kafka.ShareConsumer({**traffic.bench.settings, "group.id": "share"})
    traffic.enter_context(contextlib.closing(member))
    member.subscribe(["jobs"])
    taken: list[Any] = []

    def has_all() -> bool:
        taken.extend(member.poll(0.5))
        return len(taken) >= STOP

    traffic.bench.until(has_all, "the share group gets its records")
    member.commit_sync()
    traffic.fill("jobs", 1, RECORDS - STOP)


def add_streams_group(traffic: Traffic) -> Any:
    """Returns the program of the group `word-count`, after it has counted one word."""
    bench = traffic.bench
    for topic in ("lines", "counts"):
        traffic.topic(topic, 1)
    program = bench.java(made.jars("connect"), "WordCount", bench.bootstrap, bench.folder / "state", "streams")
    bench.write("lines", ["word"])
    bench.values("counts", 1)
    return program
