"""Producers and consumers of librdkafka that behave well or badly, each in a thread."""

import contextlib
import dataclasses
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from bench import PATIENCE_S

VALUE = b'{"order": 1, "note": "' + b"x" * 80 + b'"}'
#: The longest that Kafka allows by default.
TRANSACTION_MS = 900_000


@dataclasses.dataclass(frozen=True)
class Habits:
    """How a consumer behaves."""

    commits_every_s: float = 1
    seconds_per_record: float = 0
    #: It cannot process this offset of partition 0, and continues with its other partitions.
    fails_at: int | None = None
    #: It stops polling at this offset of partition 0.
    hangs_at: int | None = None
    #: It ends after this time, and a new consumer takes its place.
    lives_s: float = float("inf")
    #: It takes these partitions without joining the group, as Flink and Spark do.
    assigns: Sequence[int] = ()
    protocol: str = "classic"


HEALTHY = Habits()


class Traffic(contextlib.ExitStack):
    """The clients of one cluster. A failure in one of their threads fails the proof at its end."""

    def __init__(self, bench: Any) -> None:
        super().__init__()
        self.bench = bench
        self.producer = Producer({**bench.settings, "enable.idempotence": True, "linger.ms": 200})
        self.ended = threading.Event()
        self.threads: list[threading.Thread] = []
        self.failures: list[Exception] = []
        self.callback(self.end)

    def end(self) -> None:
        self.ended.set()
        for thread in self.threads:
            thread.join(PATIENCE_S)
        self.producer.purge()
        if self.failures:
            raise self.failures.pop()

    def spawn(self, work: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                work()
            except Exception as failure:
                self.failures.append(failure)

        self.threads.append(threading.Thread(target=guarded, daemon=True))
        self.threads[-1].start()

    def topic(self, name: str, partitions: int, records: int = 0, configs: Mapping[str, str] | None = None) -> None:
        self.bench.make(name, partitions, {"min.insync.replicas": str(min(self.bench.nodes.copies, 2)),
                                           **(configs or {})})
        self.fill(name, partitions, records)

    def fill(self, topic: str, partitions: int, records: int, age_s: float = 0) -> None:
        """Writes this number of records to each partition."""
        for partition in range(partitions):
            for _ in range(records):
                self.producer.produce(topic, VALUE, partition=partition, timestamp=int((time.time() - age_s) * 1000))
        if records:
            assert self.producer.flush(PATIENCE_S) == 0, f"records for {topic} were not written"

    def keep_writing(self, topic: str, per_second: Sequence[int]) -> None:
        """`per_second` has the rate of each partition. All records of a partition have the same key."""
        def write() -> None:
            while not self.ended.wait(1):
                for partition, rate in enumerate(per_second):
                    for _ in range(rate):
                        self.producer.produce(topic, VALUE, f"customer-{partition}", partition=partition)
                self.producer.poll(0)

        self.spawn(write)

    def open_transaction(self, topic: str, name: str) -> Any:
        """Returns its producer."""
        producer = Producer({**self.bench.settings, "transactional.id": name, "transaction.timeout.ms": TRANSACTION_MS})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce(topic, VALUE, partition=0)
        assert producer.flush(PATIENCE_S) == 0, f"the transaction {name} has written nothing"
        self.callback(producer.purge)
        return producer

    def commit(self, group: str, topic: str, offsets: Sequence[int]) -> None:
        """Commits without a member."""
        places = [TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)]

        def is_done(admin: Any) -> bool:
            asked = admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, places)])[group]
            return not asked.exception() and not any(one.error for one in asked.result().topic_partitions)

        if not is_done(self.bench.admin):
            # The usual client can keep the coordinator of a broker that was killed.
            self.bench.until(lambda: is_done(AdminClient(self.bench.settings)), f"a commit of {group}")

    def committed(self, group: str) -> list[int]:
        # librdkafka 2.16.2 can crash if it asks for offsets before the group has a coordinator.
        listed = self.bench.admin.list_consumer_groups().result().valid
        if all(known.group_id != group for known in listed):
            return []
        asked = self.bench.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group]
        places = [] if asked.exception() else asked.result().topic_partitions
        return [place.offset for place in sorted(places, key=lambda place: (place.topic, place.partition))]

    def until_committed(self, group: str, offsets: Sequence[int]) -> None:
        """Waits until the group has these offsets in its first partitions."""
        self.bench.until(lambda: self.committed(group)[:len(offsets)] == list(offsets), f"{group} is at {offsets}")

    def consume(self, group: str, topic: str, habits: Habits = HEALTHY) -> None:
        settings = {**self.bench.settings, "group.id": group, "client.id": f"{group}-app",
                    "group.protocol": habits.protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                    "enable.auto.offset.store": False, "max.poll.interval.ms": 3_600_000}

        def live() -> None:
            while not self.ended.is_set():
                with contextlib.closing(Consumer(settings)) as consumer:
                    if habits.assigns:
                        consumer.assign([TopicPartition(topic, partition) for partition in habits.assigns])
                    else:
                        consumer.subscribe([topic])
                    self.poll(consumer, habits)

        self.spawn(live)

    def poll(self, consumer: Any, habits: Habits) -> None:
        ends_at = time.monotonic() + habits.lives_s
        commits_at = 0.0
        while time.monotonic() < ends_at and not self.ended.is_set():
            record = consumer.poll(0.5)
            if record and not record.error():
                self.process(consumer, record, habits)
            if time.monotonic() >= commits_at and commit(consumer):
                commits_at = time.monotonic() + habits.commits_every_s

    def process(self, consumer: Any, record: Any, habits: Habits) -> None:
        if record.partition() == 0 and record.offset() == habits.fails_at:
            consumer.pause([TopicPartition(record.topic(), 0)])
        elif record.partition() == 0 and record.offset() == habits.hangs_at:
            commit(consumer)
            self.ended.wait()
        else:
            self.ended.wait(habits.seconds_per_record)
            # A rebalance may have taken the partition away.
            with contextlib.suppress(KafkaException):
                consumer.store_offsets(record)


def commit(consumer: Any) -> bool:
    """It fails if there is nothing new, and during a rebalance."""
    try:
        consumer.commit(asynchronous=False)
    except KafkaException:
        return False
    return True
