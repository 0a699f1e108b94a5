"""A Kafka, a Walrus cluster, and what the cases do with both."""

import contextlib
import json
import pathlib
import runpy
import time

from confluent_kafka import (OFFSET_BEGINNING, Consumer, ConsumerGroupTopicPartitions, KafkaError, Producer,
                             TopicPartition)

import brokers
import cluster
from bench import PATIENCE_S, Bench, same
from reader import Reader

KAFKA = ("offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n"
         "log.cleaner.backoff.ms=200\nlog.retention.hours=720\n")
WALRUS = ("storage: {wal-ring-bytes: 128MiB}\nsegments: {check-ms: 500}\n"
          "groups: {offsets-partitions: 3, initial-delay-ms: 0}\ntransactions: {partitions: 3}\n")
READERS = runpy.run_path(str(brokers.ROOT / "tests/interop/clients/run"))["READERS"]


class Scene(contextlib.ExitStack):
    def __init__(self, folder):
        super().__init__()
        self.folder, self.new = pathlib.Path(folder), None
        self.kafka = brokers.Kafka(self.folder / "kafka", KAFKA)

    def start(self, nodes=1, settings=WALRUS):
        """Returns the benches of Kafka and of Walrus."""
        self.callback(self.kafka.start().kill)
        self.walrus = self.enter_context(cluster.WalrusCluster(self.folder / "walrus", settings, count=nodes))
        self.kafka.ready()
        self.old = self.enter_context(Bench(self.kafka, self.folder / "old", kills=False))
        self.new = self.enter_context(Bench(self.walrus, self.folder / "new", kills=True))
        return self.old, self.new

    def ctl(self, line, status=0):
        """`status` is the expected exit status; None for any."""
        endpoints = (f"--endpoint={node.admin}" for node in self.walrus.nodes.values())
        done = brokers.walrusctl(*endpoints, *line.split(), check=False)
        assert status in (None, done.returncode), f"{line}: status {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def link(self, flags=""):
        self.ctl(f"link create old {self.kafka.bootstrap} --topics * {flags}")

    def status(self):
        said = self.ctl("link status -o json", None)
        return json.loads(said)["items"][0] if said else {"topics": [], "groups": []}

    def until_state(self, state, topics=1):
        """Waits until all topics have this state, and no lag."""
        def holds():
            return [(one["state"], one.get("lag", 0)) for one in self.status()["topics"]] == [(state, 0)] * topics

        self.new.until(holds, state)

    def restart_kafka(self, meanwhile=lambda: None):
        self.kafka.kill()
        meanwhile()
        self.kafka.start().ready()

    def reader(self, library, bench, topic, assignor="range"):
        reader = Reader(READERS[library](), bench.bootstrap, topic, f"{library}-{assignor}", assignor)
        self.callback(reader.process.kill)
        return reader

    def report(self):
        if not self.new:
            return self.kafka.log_tail()
        return "\n".join([self.ctl("link status --partitions", None), self.walrus.log_tail(),
                          self.kafka.log_tail(), self.old.logs(), self.new.logs()])


def log(bench, topic, partition=0, isolation="read_committed"):
    """Offset, key, value, timestamp and headers of each record."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True,
                "isolation.level": isolation, "check.crcs": True, "fetch.wait.max.ms": 50}
    records, deadline = [], time.monotonic() + PATIENCE_S
    with contextlib.closing(Consumer({**bench.settings, **settings})) as consumer:
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
        while time.monotonic() < deadline:
            for one in consumer.consume(1000, 0.05):
                if not one.error():
                    records.append((one.offset(), one.key(), one.value(), one.timestamp(), one.headers()))
                elif one.error().code() == KafkaError._PARTITION_EOF:
                    return records
    raise AssertionError(f"{topic} has no end after {records[-1:]}")


def commit(bench, group, topic, offset):
    offsets = ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, offset)])
    alter = bench.admin.alter_consumer_group_offsets
    bench.until(lambda: not alter([offsets])[group].result().topic_partitions[0].error, "a commit")


def committed(bench, group):
    asked = bench.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])
    return sum(one.offset for one in asked[group].result().topic_partitions)


def transact(bench, topics, transactions, codec="none"):
    """Each transaction has a letter for each key; with a `!` it is aborted."""
    producer = Producer({**bench.settings, "transactional.id": codec, "compression.type": codec, "linger.ms": 100})
    producer.init_transactions(PATIENCE_S)
    for keys in transactions:
        producer.begin_transaction()
        for topic in topics:
            for key in keys.strip("!"):
                producer.produce(topic, f"{codec} {keys} " * 20, key, partition=0, headers={"h": key})
        same(producer.flush(PATIENCE_S), 0, "records that were not written")
        (producer.abort_transaction if "!" in keys else producer.commit_transaction)(PATIENCE_S)
