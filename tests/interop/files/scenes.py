"""The clusters whose files are damaged, and the history that each has before that."""

import base64
import contextlib
import dataclasses
import pathlib
import signal
import subprocess
import time
import uuid
from collections.abc import Iterator
from typing import Any

import brokers
import cluster
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic, ResourceType

SETTINGS = """\
storage: { wal-ring-bytes: 64MiB, hot-tail-bytes: 16MiB }
segments: { check-ms: 500 }
groups: { offsets-partitions: 1, initial-delay-ms: 0 }
transactions: { partitions: 1 }
"""
#: Has the transactions and the group, and one open segment through the whole history.
ORDERS = "orders"
#: Its open segment is sealed after the older copy is taken.
ROLLED = "rolled"
#: Is created after the older copy is taken.
LATER = "later"
COMPACTED = "compacted"
#: Its writes make the write-ahead log release the other topics. Nothing about it is checked.
FILLER = "filler"
OFFSETS = "__consumer_offsets"
TRANSACTIONS = "__transaction_state"
GROUP = "billing"
TIMEOUT_S = 90


@dataclasses.dataclass(frozen=True)
class Scene:
    name: str
    nodes: int
    is_killed: bool
    #: One node has missed the last writes. A follower is damaged, and the leader starts last.
    has_laggard: bool = False


SCENES = [
    Scene("one", nodes=1, is_killed=False),
    Scene("one-killed", nodes=1, is_killed=True),
    Scene("three", nodes=3, is_killed=True),
    Scene("three-lagging", nodes=3, is_killed=True, has_laggard=True),
]


@dataclasses.dataclass
class History:
    """What the clients know when the nodes have ended."""

    scene: Scene
    #: Has the nodes' directories, in `newest` and in `older`.
    directory: pathlib.Path
    #: The values that a consumer with read_committed must get, by topic.
    committed: dict[str, list[bytes]] = dataclasses.field(default_factory=dict)
    aborted: list[bytes] = dataclasses.field(default_factory=list)
    group_offset: int = 0
    #: The names of the topics by the names of their directories.
    topics: dict[str, str] = dataclasses.field(default_factory=dict)
    leader: int = 1
    #: The node whose files are damaged.
    victim: int = 1

    def node_directory(self, root: pathlib.Path) -> pathlib.Path:
        return root / str(self.victim) / "data" / f"node_{self.victim}"


def nodes_in(directory: pathlib.Path, scene: Scene) -> cluster.WalrusCluster:
    """The ports are fixed, because the metadata has them. So each cluster needs its own network namespace."""
    nodes = cluster.WalrusCluster(directory, SETTINGS, count=scene.nodes)
    for number, node in nodes.nodes.items():
        node.client_port = 19090 + number
        node.raft_port = 16000 + number
        node.admin_port = 17070 + number
    return nodes


def copy(source: pathlib.Path, target: pathlib.Path) -> None:
    """Most of a write-ahead log is zeros, which become holes."""
    subprocess.run(["cp", "-a", "--sparse=always", "-T", source, target], check=True)


class Clients:
    """Kafka clients of a cluster. Each call waits for its result, and raises an error without one."""

    def __init__(self, nodes: cluster.WalrusCluster) -> None:
        self.copies = nodes.copies
        self.config = {"bootstrap.servers": nodes.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 300,
                       "topic.metadata.refresh.interval.ms": 2000, "allow.auto.create.topics": False}
        self.admin = AdminClient(self.config)

    def create(self, topic: str, config: dict[str, str] | None = None) -> None:
        wanted = NewTopic(topic, 1, self.copies, config=config or {})
        self.admin.create_topics([wanted], request_timeout=TIMEOUT_S)[topic].result()

    def producer(self) -> Any:
        return Producer({**self.config, "enable.idempotence": True, "linger.ms": 0, "batch.num.messages": 1,
                         "message.timeout.ms": TIMEOUT_S * 1000})

    def transactor(self) -> Any:
        producer = Producer({**self.config, "transactional.id": "writer", "linger.ms": 0, "batch.num.messages": 1,
                             "transaction.timeout.ms": 2 * TIMEOUT_S * 1000})
        producer.init_transactions(TIMEOUT_S)
        return producer

    def consumer(self, isolation: str = "read_committed") -> contextlib.closing[Any]:
        return contextlib.closing(Consumer({
            **self.config, "group.id": GROUP, "isolation.level": isolation, "enable.auto.commit": False,
            "enable.partition.eof": True, "auto.offset.reset": "earliest", "check.crcs": True,
            "fetch.wait.max.ms": 50}))

    def commit(self, offset: int) -> None:
        with self.consumer() as consumer:
            consumer.commit(offsets=[TopicPartition(ORDERS, 0, offset)], asynchronous=False)


def write(producer: Any, topic: str, values: list[bytes], key: bytes | None = None) -> list[int]:
    """Writes a batch for each value, and returns the offsets."""
    results: list[tuple[Any, Any]] = []
    for value in values:
        producer.produce(topic, value, key or value, partition=0,
                         on_delivery=lambda error, record: results.append((error, record.offset())))
    producer.flush(TIMEOUT_S)
    errors = [error.str() for error, _ in results if error]
    if errors or len(results) < len(values):
        raise RuntimeError(f"{topic} takes no writes: {errors[0] if errors else 'no response'}")
    return [offset for _, offset in results]


class Author:
    """Plays the history of a scene."""

    def __init__(self, nodes: cluster.WalrusCluster, history: History) -> None:
        self.nodes = nodes
        self.history = history
        self.clients = Clients(nodes)
        self.producer = self.clients.producer()
        self.transactor = self.clients.transactor()
        self.serial = 0

    def values(self, count: int) -> list[bytes]:
        """No value is a part of another, so that they can be searched for in files."""
        self.serial += count
        return [b"<record %05d>" % number for number in range(self.serial - count, self.serial)]

    def write(self, topic: str, count: int) -> list[int]:
        values = self.values(count)
        self.history.committed.setdefault(topic, []).extend(values)
        return write(self.producer, topic, values)

    def round(self) -> None:
        """Records, a commit of the group, and two transactions. The last batch is an abort marker."""
        self.history.group_offset = self.write(ORDERS, 10)[-1] + 1
        self.clients.commit(self.history.group_offset)
        committed = self.values(3)
        self.transactor.begin_transaction()
        write(self.transactor, ORDERS, committed)
        self.transactor.commit_transaction(TIMEOUT_S)
        self.history.committed[ORDERS] += committed
        aborted = self.values(3)
        self.transactor.begin_transaction()
        end = write(self.transactor, ORDERS, aborted)[-1] + 2
        self.transactor.abort_transaction(TIMEOUT_S)
        self.history.aborted += aborted
        brokers.until("the abort marker", lambda: self.chain(ORDERS)["items"][-1].get("end", 0) >= end)

    def chain(self, topic: str) -> Any:
        chain = self.nodes.running[0].ask(f"/v1/topics/{topic}/partitions/0/segments")
        chain["items"].sort(key=lambda segment: segment["epoch"])
        return chain

    def roll(self, topic: str) -> None:
        node = self.nodes.running[0]
        epoch = self.chain(topic)["items"][-1]["epoch"]
        plan = node.ask("/v1/plans", {"verb": "rollover", "which": {"these": [{"topic": topic}]}})
        node.ask(f"/v1/plans/{plan['id']}/run", {"actor": "sweep", "reason": ""})
        brokers.until(f"a roll of {topic}", lambda: self.chain(topic)["items"][-1]["epoch"] > epoch)

    def pass_checkpoints(self) -> None:
        for _ in range(16):
            write(self.producer, FILLER, [b"filler"])
            time.sleep(0.3)

    def fill_metadata_log(self) -> None:
        """Changes the metadata until raft_meta has a snapshot."""
        raft_meta = self.history.node_directory(self.nodes.folder) / "raft_meta"
        for change in range(2000):
            if any(raft_meta.glob("snapshot-*")):
                return
            replicas = ",".join(f"{number}:{change}" for number in range(900))
            config = ConfigResource(ResourceType.TOPIC, FILLER, {"leader.replication.throttled.replicas": replicas})
            self.clients.admin.alter_configs([config])[config].result()
        raise RuntimeError("the metadata log gets no snapshot")

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        for node in self.nodes.running:
            node.signal(signal.SIGSTOP)
        yield
        for node in self.nodes.running:
            node.signal(signal.SIGCONT)

    def play(self) -> None:
        history = self.history
        for topic in (ORDERS, ROLLED, FILLER):
            self.clients.create(topic)
        self.clients.create(COMPACTED, config={"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"})
        self.fill_metadata_log()
        write(self.producer, COMPACTED, self.values(10), key=b"replaced")
        self.write(COMPACTED, 10)
        newest = self.values(1)
        write(self.producer, COMPACTED, newest, key=b"replaced")
        history.committed[COMPACTED] += newest
        self.round()
        self.round()
        for topic in (ORDERS, COMPACTED, OFFSETS, TRANSACTIONS):
            self.roll(topic)
        self.round()
        self.write(ROLLED, 10)
        self.pass_checkpoints()
        with self.paused():
            copy(self.nodes.folder, history.directory / "older")

        self.write(ROLLED, 10)
        self.roll(ROLLED)
        self.clients.create(LATER)
        self.write(LATER, 10)
        history.leader = history.victim = self.chain(ORDERS)["items"][-1]["leader"]
        for topic in (*history.committed, FILLER, OFFSETS, TRANSACTIONS):
            history.topics[directory_name(self.chain(topic)["topic_id"])] = topic
        if history.scene.has_laggard:
            history.victim, laggard = (number for number in self.nodes.nodes if number != history.leader)
            self.nodes.nodes[laggard].kill()
        self.round()
        self.pass_checkpoints()
        # The write-ahead log still has this round after a kill, so it shows where the segment ends.
        # A follower without that knowledge is the greater danger to the leader's records.
        if not history.scene.has_laggard:
            self.round()
        if history.scene.is_killed:
            for node in self.nodes.running:
                node.signal(signal.SIGSTOP)
        else:
            self.nodes.nodes[1].stop()


def directory_name(topic_id: str) -> str:
    return str(uuid.UUID(bytes=base64.urlsafe_b64decode(topic_id + "==")))


def prepare(scene: Scene, directory: pathlib.Path) -> History:
    history = History(scene, directory)
    with nodes_in(directory / "newest", scene) as nodes:
        Author(nodes, history).play()
    return history
