"""A link beside MirrorMaker 2. Both copy from one Kafka to one Walrus node, in turn."""

import contextlib
import itertools
import os
import pathlib
import signal
import statistics
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import OffsetSpec

import brokers
import made
from bench import same
from moving import Writer

PARTITIONS, RECORDS, RECORD_BYTES = 4, 400_000, 1_000
WARM_ROUNDS, ROUNDS = 2, 3
IDLE_PARTITIONS, IDLE_TOPICS, IDLE_S = 10_000, 2, 30
IDLE_SHARE_MAX = 0.02


def cpu_s(pids):
    fields = (pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split() for pid in pids)
    return sum(int(one[11]) + int(one[12]) for one in fields) / os.sysconf("SC_CLK_TCK")


def catching_up(scene):
    """The time counts from the first copied record, and the CPU is that of Walrus and MirrorMaker."""
    old, new = scene.old, scene.new
    old.make("bulk", PARTITIONS)
    settings = {"clusters": "old,new", "old.bootstrap.servers": old.bootstrap, "new.bootstrap.servers": new.bootstrap,
                "old->new.enabled": "true", "topics": "bulk", "offset-syncs.topic.location": "target",
                "emit.heartbeats.enabled": "false", "emit.checkpoints.enabled": "false", "tasks.max": 2,
                "plugin.discovery": "service_load", "session.timeout.ms": 600_000, "replication.factor": 1,
                **{f"{name}.replication.factor": 1
                   for name in ("offset.storage", "config.storage", "status.storage", "offset-syncs.topic")}}
    maker = new.run("java", *brokers.JVM_FLAGS, f"-Dlog4j2.configurationFile={brokers.HERE / 'log4j2.xml'}",
                    "-cp", f"{made.jars('connect')}/*", "org.apache.kafka.connect.mirror.MirrorMaker",
                    new.file("mirror.properties", settings), "--clusters", "new")
    scene.link("--forward")
    old.write("bulk", ["first"])
    new.values("old.bulk", 1)
    pids, figures, value = [maker.process.pid, *scene.walrus.pids], {"bulk": [], "old.bulk": []}, os.urandom(RECORD_BYTES)

    def copied(topic):
        asked = new.admin.list_offsets({TopicPartition(topic, at): OffsetSpec.latest() for at in range(PARTITIONS)})
        return sum(one.result().offset for one in asked.values())

    def measure(topic, resume):
        before, cpu = copied(topic), cpu_s(pids)
        same(before, 1 + len(figures[topic]) * RECORDS, f"records in {topic}")
        resume()
        first, began = brokers.until("the first records", lambda: copied(topic) - before), time.monotonic()
        brokers.until("all records", lambda: copied(topic) >= before + RECORDS, 300)
        rate = (RECORDS - first) * RECORD_BYTES / 1e6 / (time.monotonic() - began)
        figures[topic].append((rate, (cpu_s(pids) - cpu) / (RECORDS * RECORD_BYTES / 1e9)))

    producer = Producer({**old.settings, "batch.size": 16_384, "queue.buffering.max.messages": RECORDS})
    for _ in range(WARM_ROUNDS + ROUNDS):
        scene.ctl("link pause old")
        # Its tasks end in a moment.
        time.sleep(1)
        maker.process.send_signal(signal.SIGSTOP)
        for number in range(RECORDS):
            producer.produce("bulk", value, partition=number % PARTITIONS)
        producer.flush()
        os.sync()
        measure("bulk", lambda: scene.ctl("link resume old"))
        os.sync()
        measure("old.bulk", lambda: maker.process.send_signal(signal.SIGCONT))
    maker.kill()
    for name, rounds in zip(("link", "MirrorMaker 2"), figures.values(), strict=True):
        rate, cpu = (statistics.median(column) for column in zip(*rounds[WARM_ROUNDS:], strict=True))
        print(f"{name}: {rate:.0f} MB/s, {cpu:.1f} s of CPU per GB; MB/s by round: {[round(one[0]) for one in rounds]}")


def steady(scene):
    """From a producer at Kafka to a consumer of the mirror; then a promotion under forwarded writes."""
    old, new, lags = scene.old, scene.new, []
    old.make("t", 1)
    scene.until_state("copying", 2)
    with contextlib.closing(Consumer({**new.settings, "group.id": "unused"})) as consumer:
        consumer.assign([TopicPartition("t", 0, 0)])
        writer = Writer(old, "direct", {})
        while len(lags) < 1_500:
            lags.append(-consumer.poll(60).timestamp()[1] + time.time() * 1_000)
        writer.end()
    shares = statistics.quantiles(lags[500:], n=100)
    print(f"lag at 100 records/s: p50 {shares[49]:.0f} ms, p99 {shares[98]:.0f} ms")
    writer = Writer(new, "moved", {})
    writer.goes_on()
    scene.ctl("link promote t --yes --idle 1s")
    writer.goes_on()
    writer.end()
    print(f"longest pause in a promotion: {max(b - a for a, b in itertools.pairwise(writer.times)) * 1_000:.0f} ms")


def idle(scene):
    old, _ = scene.start(settings="")
    # Kafka refuses so many in one request.
    for number in range(IDLE_TOPICS):
        old.make(f"idle-{number}", IDLE_PARTITIONS // IDLE_TOPICS)
    scene.link()

    def is_copying():
        time.sleep(3)
        return [one["state"] for one in scene.status()["topics"]] == ["copying"] * IDLE_TOPICS

    brokers.until("the mirror", is_copying, 600)
    for state in ("copied", "with a paused link"):
        time.sleep(5)
        before = cpu_s(scene.walrus.pids)
        time.sleep(IDLE_S)
        share = (cpu_s(scene.walrus.pids) - before) / IDLE_S
        print(f"{IDLE_PARTITIONS} idle partitions, {state}: {share:.1%} of a core")
        assert share <= IDLE_SHARE_MAX, f"the limit is {IDLE_SHARE_MAX:.0%}"
        scene.ctl("link pause old")


def run(scene):
    scene.start(settings="")
    catching_up(scene)
    steady(scene)
