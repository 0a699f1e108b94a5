#!/usr/bin/env python3
"""Makes data directories with a released walrusd, for tests/nodes/released_data.

  python3 tests/released/make.py WALRUSD OUT

writes three folders and what they hold, each as OUT/NAME.tar.xz and OUT/NAME.json:

  one     one node, stopped by SIGTERM
  killed  one node, killed
  three   three nodes, killed together

Needs confluent-kafka. The peer ports stay in the folders of three nodes, so tests/src/released.rs
names them for each release.
"""

import hashlib
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import tempfile
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

CLIENT, PEER, ADMIN = 21_010, 21_000, 21_020
SETTINGS = "storage:\n  wal-ring-bytes: 64MiB\n  hot-tail-bytes: 16MiB\n"
ENV = dict(os.environ, RUST_LOG="warn", WALRUS_MAX_SEGMENT_BYTES="20000", WALRUS_MONITOR_CHECK_MS="500")
CODECS = {"plain": "none", "gzip": "gzip", "snappy": "snappy", "lz4": "lz4", "zstd": "zstd"}
#: Topics with records, each with RECORDS of them.
WRITTEN = [*CODECS, "configured", "gone", "pruned"]
RECORDS = 300
JOBS = ["one", "two", "three"]
#: Groups, and the partitions that each has committed.
GROUPS = {"readers": [("plain", 0), ("plain", 1), ("zstd", 0)], "idle": [("gzip", 0)]}
CONFIGS = {"retention.ms": "-1", "max.message.bytes": "500000", "message.timestamp.type": "LogAppendTime"}
START_S = 40


def record(topic, number):
    """Key, value and headers of a record."""
    key = None if number % 7 == 0 else f"k{number % 20}".encode()
    value = None if number % 11 == 0 else (f"{topic} {number} " * 30).encode()
    headers = [("n", str(number).encode()), ("empty", b""), ("none", None)]
    return key, value, headers if number % 3 == 0 else None


class Cluster:
    def __init__(self, walrusd, folder, nodes):
        (folder / "small.yaml").write_text(SETTINGS)
        peers = ",".join(f"127.0.0.1:{PEER + id}" for id in range(1, nodes + 1))
        self.processes = []
        for id in range(1, nodes + 1):
            command = [walrusd, "--node-id", id, "--data-dir", folder / str(id)]
            command += ["--client-port", CLIENT + id, "--raft-port", PEER + id, "--admin-port", ADMIN + id]
            command += ["--config", folder / "small.yaml"] + (["--peers", peers] if nodes > 1 else [])
            log = open(folder / f"{id}.log", "w")
            self.processes.append(subprocess.Popen(list(map(str, command)), env=ENV, stdout=log, stderr=log))
        self.bootstrap = ",".join(f"127.0.0.1:{CLIENT + id}" for id in range(1, nodes + 1))
        end = time.monotonic() + START_S
        while not self.serves(nodes):
            if time.monotonic() > end:
                self.stop(signal.SIGKILL)
                sys.exit("walrusd does not serve: " + (folder / "1.log").read_text()[-500:])

    def serves(self, nodes):
        try:
            client = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})
            return len(client.list_topics(timeout=2).brokers) == nodes
        except KafkaException:
            return False

    def stop(self, how):
        for process in self.processes:
            process.send_signal(how)
        for process in self.processes:
            process.wait(30)


def text(*commands):
    """Commands of the text protocol, and their answers."""
    answers = []
    with socket.create_connection(("127.0.0.1", CLIENT + 1), 5) as stream:
        for command in commands:
            stream.sendall(struct.pack("<I", len(command)) + command.encode())
            (length,) = struct.unpack("<I", stream.recv(4, socket.MSG_WAITALL))
            answers.append(stream.recv(length, socket.MSG_WAITALL).decode())
    return answers


def fill(cluster, nodes):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    done = lambda futures: [future.result() for future in futures.values()]
    topics = [NewTopic(name, 2, nodes) for name in CODECS]
    topics += [NewTopic("configured", 1, nodes, config=CONFIGS), NewTopic("empty", 3, nodes)]
    done(admin.create_topics(topics + [NewTopic(name, 1, nodes) for name in ("gone", "pruned")]))
    for topic in WRITTEN:
        settings = {"enable.idempotence": True, "linger.ms": 2, "compression.type": CODECS.get(topic, "none")}
        producer = Producer({"bootstrap.servers": cluster.bootstrap, **settings})
        for number in range(RECORDS):
            key, value, headers = record(topic, number)
            producer.produce(topic, key=key, value=value, headers=headers)
            if number % 30 == 0 and producer.flush(20):
                sys.exit("records were not acknowledged")
        if producer.flush(20):
            sys.exit("records were not acknowledged")
    done(admin.delete_records([TopicPartition("pruned", 0, 120)]))
    done(admin.delete_topics(["gone"]))
    done(admin.create_partitions([NewPartitions("empty", 5)]))
    for group, places in GROUPS.items():
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group})
        offsets = [TopicPartition(topic, at, 17 + at, metadata=f"note {at} é") for topic, at in places]
        consumer.commit(offsets=offsets, asynchronous=False)
        consumer.close()
    answers = text("REGISTER jobs", *(f"PUT jobs {job}" for job in JOBS), "GET jobs")
    assert answers[-1] == "OK one", answers
    # What GET handed out is committed a moment later.
    time.sleep(2)


def read(bootstrap, topic, partition):
    """What a partition holds; each record as offset, timestamp and the digest of its content."""
    settings = {"group.id": "reader", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    low, high = consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=20)
    consumer.assign([TopicPartition(topic, partition, low)])
    records = []
    while low + len(records) < high:
        message = consumer.poll(20)
        assert message is not None and not message.error(), (topic, partition, message)
        content = repr((message.key(), message.value(), message.headers()))
        records.append([message.offset(), message.timestamp()[1], hashlib.sha256(content.encode()).hexdigest()[:16]])
    consumer.close()
    return {"low": low, "high": high, "records": records}


def holds(cluster):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    topics = admin.list_topics(timeout=20).topics
    places = [(name, at) for name in sorted(topics) if name[:2] != "__" for at in sorted(topics[name].partitions)]
    partitions = {f"{name}/{at}": read(cluster.bootstrap, name, at) for name, at in places}
    groups = {group: {f"{t}/{at}": [17 + at, f"note {at} é"] for t, at in places} for group, places in GROUPS.items()}
    asked = admin.describe_configs([ConfigResource("topic", name) for name in ("configured", "plain")])
    configs = {}
    for resource, future in asked.items():
        entries = future.result().items()
        configs[resource.name] = {name: one.value for name, one in entries if not one.is_default}
    return {"partitions": partitions, "groups": groups, "configs": configs}


def make(walrusd, out, name, nodes, how):
    with tempfile.TemporaryDirectory() as folder:
        folder = pathlib.Path(folder)
        cluster = Cluster(walrusd, folder, nodes)
        try:
            fill(cluster, nodes)
            held = holds(cluster)
        finally:
            cluster.stop(how)
        with tarfile.open(out / f"{name}.tar.xz", "w:xz") as packed:
            for id in range(1, nodes + 1):
                packed.add(folder / str(id), arcname=str(id))
    (out / f"{name}.json").write_text(json.dumps({"nodes": nodes, **held}, ensure_ascii=False, separators=(",", ":")) + "\n")
    print(name, (out / f"{name}.tar.xz").stat().st_size >> 10, "KiB")


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    walrusd, out = sys.argv[1], pathlib.Path(sys.argv[2])
    out.mkdir(parents=True, exist_ok=True)
    make(walrusd, out, "one", 1, signal.SIGTERM)
    make(walrusd, out, "killed", 1, signal.SIGKILL)
    make(walrusd, out, "three", 3, signal.SIGKILL)


if __name__ == "__main__":
    main()
