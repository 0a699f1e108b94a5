"""The steps of docs/move-from-kafka.md, with earlier versions of Kafka as the source."""

import contextlib
import json
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, Producer

import brokers
from bench import PATIENCE_S, Bench, same
from moving import Writer
from older_kafka import OlderKafka
from scene import KAFKA, Scene, commit, committed, log, transact

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
#: The limit of the topic `limited`. It is above the hour that Walrus allows by default.
LIMIT = {"message.timestamp.difference.max.ms": str(3 * HOUR_MS)}


def kafka_3_6(scene: Scene) -> None:
    start(scene, "3.6.2")
    move_in(scene, has_way_back=True)
    move_back(scene)


def kafka_2_8(scene: Scene) -> None:
    start(scene, "2.8.2")
    old_format_blocks(scene)
    move_in(scene, has_way_back=True)
    move_back(scene)


def kafka_2_7(scene: Scene) -> None:
    start(scene, "2.7.2")
    move_in(scene, has_way_back=False)
    way_back_is_refused(scene)


def start(scene: Scene, release: str) -> None:
    scene.kafka = OlderKafka(scene.folder / f"kafka-{release}", release, KAFKA)
    scene.start()


def assess(scene: Scene, topics: str, status: int) -> Any:
    return json.loads(scene.ctl(f"link assess {scene.old.bootstrap} --topics {topics} -o json", status))


def findings(report: Any, part: str) -> list[Any]:
    return [finding for finding in report["findings"] if part in finding["message"]]


def write_ahead(bench: Bench, topic: str, ahead_ms: int) -> int | None:
    """Writes a record with a timestamp in the future, and returns the code of its error."""
    errors: list[KafkaError | None] = []
    producer = Producer(bench.settings)
    producer.produce(topic, "ahead", timestamp=int(time.time() * 1000) + ahead_ms,
                     on_delivery=lambda error, _: errors.append(error))
    same(producer.flush(PATIENCE_S), 0, "records without a result")
    return errors[0].code() if errors[0] else None


def check_timestamps(bench: Bench) -> None:
    same(write_ahead(bench, "t", DAY_MS), None, "a day ahead, without a limit")
    same(write_ahead(bench, "limited", 2 * HOUR_MS), None, "within the limit")
    for ahead_ms in (DAY_MS, -DAY_MS):
        same(write_ahead(bench, "limited", ahead_ms), KafkaError.INVALID_TIMESTAMP, "beyond the limit")


def consume(bench: Bench, count: int) -> list[int]:
    """Reads records of `t` as a member of the group `billing`, commits, and returns their offsets."""
    settings = {"group.id": "billing", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    offsets: list[int] = []
    with contextlib.closing(Consumer({**bench.settings, **settings})) as consumer:
        consumer.subscribe(["t"])

        def has_enough() -> bool:
            records = consumer.consume(count - len(offsets), 0.2)
            offsets.extend(record.offset() for record in records if not record.error())
            return len(offsets) == count

        bench.until(has_enough, f"{count} records for the group")
        consumer.commit(asynchronous=False)
    return offsets


def old_format_blocks(scene: Scene) -> None:
    """The first remedy for a topic that is still written in format 1 is its config, not `--from`."""
    scene.old.make("ancient", 1, {"message.format.version": "0.10.2"})
    producer = Producer(scene.old.settings)
    producer.produce("ancient", "a")
    same(producer.flush(PATIENCE_S), 0, "records that were not written")
    report = assess(scene, "ancient", 6)
    (finding,) = findings(report, "format")
    assert finding["class"] == "blocks" and finding["remedy"].startswith("set message.format.version"), finding


def check_assessment(scene: Scene, has_way_back: bool) -> None:
    """The topic `t` is busy meanwhile, and has an open transaction."""
    old = scene.old
    commit(old, "astray", "limited", 5000)
    writer = Writer(old, "busy", {})
    scene.callback(setattr, writer, "writes", False)
    producer = Producer({**old.settings, "transactional.id": "open"})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce("t", "open")
    same(producer.flush(PATIENCE_S), 0, "records that were not written")
    try:
        report = assess(scene, "t,limited", 0)
    finally:
        producer.abort_transaction(PATIENCE_S)
        writer.end()
    same([topic["topic"] for topic in report["topics"]], ["limited", "t"], "the topics that were counted")
    same(len(findings(report, "way back")), 0 if has_way_back else 1, "findings on the way back")
    same([finding["subjects"] for finding in findings(report, "5000")], [["group astray"]], "offsets beyond the end")
    same([finding["subjects"] for finding in findings(report, "timestamps")], [["t"]], "findings on timestamps")


def move_in(scene: Scene, has_way_back: bool) -> None:
    old, new = scene.old, scene.new
    old.make("t", 1)
    old.make("limited", 1, LIMIT)
    old.write("t", "abcdef")
    check_timestamps(old)
    same(consume(old, 3), [0, 1, 2], "what the group reads at Kafka")
    check_assessment(scene, has_way_back)
    scene.ctl(f"link create old {old.bootstrap} --topics t,limited")
    scene.until_state("copying", 2)
    scene.ctl("link verify old")
    same(consume(new, 2), [3, 4], "what the group reads after its move")
    scene.ctl("link promote * --yes --idle 1s")
    check_timestamps(new)


def move_back(scene: Scene) -> None:
    old, new = scene.old, scene.new
    scene.ctl("link reverse * --yes")
    transact(new, ["t"], ["gh!", "ij"])
    new.until(lambda: committed(old, "billing") == 5, "the offset goes back")
    scene.ctl("link demote * --yes")
    old.write("t", "k")
    scene.until_state("copying", 2)
    new.until(lambda: log(new, "t")[-1][2] == b"k", "the mirror follows Kafka again")
    scene.ctl("link verify old")
    records = log(old, "t")
    same(log(new, "t"), records, "the two logs")
    same(b"".join(record[1] or b"" for record in records), b"ij", "committed transactions")
    same(consume(old, 1), [5], "what the group reads after its return")


def way_back_is_refused(scene: Scene) -> None:
    before = log(scene.old, "t")
    for flag in ("--dry-run", "--yes"):
        refused = brokers.walrusctl("--endpoint", scene.walrus.nodes[1].admin, "link", "reverse", "t", flag,
                                    check=False)
        assert refused.returncode == 6 and "Kafka 2.8" in refused.stderr, refused
    scene.until_state("promoted", 2)
    same(log(scene.old, "t"), before, "the log at Kafka")
