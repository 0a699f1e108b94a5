"""Kafka Connect in distributed mode, Debezium, and MirrorMaker 2."""

import json
import os
import shutil
import subprocess
import tempfile
import urllib.request

from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition

import brokers
import made
from bench import Bench, same
from fetched import need

JSON = "org.apache.kafka.connect.json.JsonConverter"


class Worker:
    """One worker whose source connectors write exactly once."""

    def __init__(self, bench, name, plugins=None):
        self.bench, self.port = bench, brokers.free_port()
        settings = {
            "bootstrap.servers": bench.bootstrap, "group.id": name,
            "listeners": f"http://127.0.0.1:{self.port}", "plugin.discovery": "service_load",
            "exactly.once.source.support": "enabled", "offset.flush.interval.ms": 500,
            "session.timeout.ms": 6000, "scheduled.rebalance.max.delay.ms": 0,
            "offset.storage.partitions": 3, "status.storage.partitions": 2,
            **({"plugin.path": plugins} if plugins else {})}
        for kind in ("config", "offset", "status"):
            settings[f"{kind}.storage.topic"] = f"{name}-{kind}"
            settings[f"{kind}.storage.replication.factor"] = bench.nodes.copies
        for part in ("key", "value"):
            settings |= {f"{part}.converter": JSON, f"{part}.converter.schemas.enable": "false"}
        self.program = bench.java(made.jars("connect"), "org.apache.kafka.connect.cli.ConnectDistributed",
                                  bench.file("worker.properties", settings))

    def add(self, name, settings):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}/connectors/{name}/config", json.dumps(settings).encode(),
            {"Content-Type": "application/json"}, method="PUT")

        def added():
            try:
                return urllib.request.urlopen(request, timeout=60).status
            except OSError:
                return None

        self.bench.until(added, f"the connector {name}")

    def delivers_once(self, topic, write, number_of):
        """Three rounds of numbers, with a kill of the worker and of a broker between them."""
        for round in range(3):
            write(range(round * 200, (round + 1) * 200))
            self.bench.values(topic, round * 200 + 1, "read_uncommitted")
            if round == 0:
                self.program.restart()
            if round == 1:
                self.bench.kill_broker(3)
        found = [number_of(json.loads(value)) for value in self.bench.values(topic, 600)]
        same(sorted(found), list(range(600)), "records")


def file_source(bench):
    path = bench.folder / "lines.txt"
    path.touch()
    bench.make("from-file")
    worker = Worker(bench, "files")
    worker.add("file", {"connector.class": "FileStreamSource", "file": str(path), "topic": "from-file"})

    def write(numbers):
        with open(path, "a") as lines:
            lines.writelines(f"{number}\n" for number in numbers)

    worker.delivers_once("from-file", write, int)


def postgres(bench):
    """Starts a server. Returns its port, and a function that runs a statement."""
    need("initdb", "postgres", "psql")
    # PostgreSQL refuses to run as root.
    user = {"user": "nobody"} if os.geteuid() == 0 else {}
    folder, port = bench.enter_context(tempfile.TemporaryDirectory()), brokers.free_port()
    if user:
        shutil.chown(folder, **user)
    quiet = {"check": True, "stdout": subprocess.DEVNULL, "cwd": folder}
    subprocess.run(["initdb", "-U", "postgres", "-A", "trust", "-N", folder], **quiet, **user)
    server = bench.run("postgres", "-D", folder, "-h", "127.0.0.1", "-p", port, "-k", folder,
                       "-c", "wal_level=logical", **user).process
    # SIGQUIT ends its children too.
    bench.callback(lambda: (server.send_signal(3), server.wait()))
    psql = ["psql", "-h", "127.0.0.1", "-p", str(port), "-U", "postgres", "-c"]
    bench.until(lambda: not subprocess.run([*psql, ""], capture_output=True).returncode, "PostgreSQL")
    return port, lambda statement: subprocess.run([*psql, statement], **quiet)


def debezium(bench):
    port, sql = postgres(bench)
    sql("create table orders (id int primary key)")
    plugins = bench.folder / "plugins"
    plugins.mkdir()
    (plugins / "debezium").symlink_to(made.jars("debezium"))
    bench.make("shop.public.orders")
    worker = Worker(bench, "changes", plugins)
    worker.add("shop", {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "exactly.once.support": "required", "plugin.name": "pgoutput", "topic.prefix": "shop",
        "database.hostname": "127.0.0.1", "database.port": port, "database.user": "postgres",
        "database.dbname": "postgres"})
    # Debezium repeats a snapshot that a kill has interrupted, so the rounds begin after it.
    sql("create table first (id int primary key); insert into first values (1)")
    bench.until(lambda: sql("update first set id = id + 1") and any(
        value and '"op":"c"' in value for _, value in bench.read("shop.public.first")), "changes")
    worker.delivers_once(
        "shop.public.orders",
        lambda ids: sql(f"insert into orders select generate_series({ids[0]}, {ids[-1]})"),
        lambda change: change["after"]["id"])


def mirror(bench):
    """From a Kafka to the cluster under test: records, the topic's configs, a group's offset."""
    kafka = brokers.Kafka(bench.folder / "kafka").start()
    bench.callback(kafka.kill)
    kafka.ready()
    source = Bench(kafka, bench.folder / "source", kills=False)
    source.make("orders", 1, {"retention.ms": "86400123"})
    written = [str(number) for number in range(500)]
    source.write("orders", written[:300])

    def commit(offset):
        offsets = ConsumerGroupTopicPartitions("readers", [TopicPartition("orders", 0, offset)])
        source.admin.alter_consumer_group_offsets([offsets])["readers"].result()

    commit(300)
    settings = {
        "clusters": "old,new", "old.bootstrap.servers": kafka.bootstrap,
        "new.bootstrap.servers": bench.bootstrap, "old->new.enabled": "true",
        "new.exactly.once.source.support": "enabled", "dedicated.mode.enable.internal.rest": "true",
        "listeners": f"http://127.0.0.1:{brokers.free_port()}", "plugin.discovery": "service_load",
        "old.consumer.isolation.level": "read_committed", "sync.group.offsets.enabled": "true",
        "offset.lag.max": 0, "offset-syncs.topic.location": "target",
        "emit.heartbeats.enabled": "false", "offset.flush.interval.ms": 500,
        "offset.storage.partitions": 3, "replication.factor": bench.nodes.copies,
        **{f"{what}.interval.seconds": 1 for what in
           ("emit.checkpoints", "sync.group.offsets", "refresh.groups", "sync.topic.configs")}}
    bench.java(made.jars("connect"), "org.apache.kafka.connect.mirror.MirrorMaker",
               bench.file("mirror.properties", settings), "--clusters", "new")
    bench.values("old.orders", 300)
    bench.kill_broker(1)
    source.write("orders", written[300:])
    same(bench.values("old.orders", 500), written, "records")
    same(bench.config("old.orders", "retention.ms"), "86400123", "retention.ms")
    commit(500)

    def has_offset():
        asked = bench.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("readers")])
        return any(one.offset > 0 for one in asked["readers"].result().topic_partitions)

    bench.until(has_offset, "the offset of the group")
