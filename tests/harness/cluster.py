"""Several brokers of a kind as one cluster on one machine, and what can be done to each of them.

A cluster stands where a line of the comparison expects a broker: it has a bootstrap address,
process ids, topic configs. The rest is for the lines that kill, stop and pause nodes. Nodes are
numbered from 1 and are ended by their process ids and by nothing else.
"""

import concurrent.futures
import functools
import json
import pathlib
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Generic, Self, TypeVar

import probe
from brokers import Broker, Kafka, KafkaFlushed, Walrus, Word, kafka_cluster_id, kafka_jars

#: What begins has still to be written: a ring of zeros, internal topics.
SETTLE_S = 3

Node = TypeVar("Node", bound=Broker)


class Cluster(Generic[Node]):
    """Nodes with the same settings. `with` starts them, waits until they serve, and kills them."""

    name: str
    topic_configs: Sequence[str] = ("min.insync.replicas=2",)
    node_class: type[Node]

    def __init__(self, folder: Word, settings: str = "", env: Mapping[str, str] | None = None,
                 count: int = 3) -> None:
        self.folder, self.settings, self.env = pathlib.Path(folder).absolute(), settings, env
        self.copies = min(count, 3)
        self.nodes: dict[int, Node] = {}
        self.founders: list[Node] = []
        for number in range(1, count + 1):
            self.founders.append(self.add(number))
        self.prepare()

    def __enter__(self) -> Self:
        try:
            self.start().ready()
        except BaseException as failure:
            self.__exit__(failure)
            raise
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self.kill()
        if failure:
            print(self.log_tail())

    def add(self, number: int) -> Node:
        """One more node, which is not started yet."""
        node = self.nodes[number] = self.node_class(self.folder / str(number), self.settings, self.env)
        node.number, node.copies, node.founders = number, self.copies, self.founders
        return node

    def prepare(self) -> None:
        """Something to do before the first start."""

    @property
    def running(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.running()]

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.nodes.values())

    @property
    def pids(self) -> list[int]:
        return [node.pid for node in self.running]

    def start(self) -> Self:
        self.started_at = time.monotonic()
        for node in self.nodes.values():
            node.start()
        return self

    def ready(self, timeout_s: float = 120) -> float:
        """Waits until each node sees all that run; the seconds since the start."""
        self.wait_seen(timeout_s)
        ready_s = time.monotonic() - self.started_at
        time.sleep(SETTLE_S)
        return ready_s

    def wait_seen(self, timeout_s: float = 120) -> None:
        running = self.running

        def sees_all(node: Broker) -> bool:
            return sorted(see(node, [])[0]) == sorted(other.number for other in running)

        for node in running:
            node.ready(timeout_s=timeout_s)
            wait(functools.partial(sees_all, node), timeout_s,
                 f"node {node.number} does not see all others")

    def wait_in_sync(self, topic: str, partitions: int, timeout_s: float = 120) -> None:
        """Waits until every partition has all its copies, as every node sees it."""

        def whole(node: Broker) -> bool:
            places = see(node, [topic])[1].get(topic, {})
            return len(places) == partitions and all(
                place.leader >= 0 and len(place.in_sync) == self.copies
                for place in places.values())

        for node in self.running:
            wait(functools.partial(whole, node), timeout_s,
                 f"node {node.number} does not see all of {topic} in sync")

    def kill(self) -> None:
        for node in self.nodes.values():
            node.kill()

    def log_tail(self) -> str:
        return "\n".join(f"node {number}:\n{node.log_tail()}" for number, node in self.nodes.items())

    def controller(self) -> int:
        """Number of the node that leads the metadata."""
        raise NotImplementedError


def see(node: Broker, topics: list[str]) -> probe.Layout:
    """Brokers and places as one node tells them."""
    with probe.Connection(node.bootstrap) as connection:
        return connection.layout(topics)


def wait(holds: Callable[[], object], timeout_s: float, why: str, pause_s: float = 0.02) -> None:
    """Until it holds; a node that does not answer is asked again."""
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            if holds():
                return
        except (OSError, probe.NotReady):
            pass  # It is looked at again below.
        if time.monotonic() > deadline:
            raise RuntimeError(f"after {timeout_s:.0f} s: {why}")
        time.sleep(pause_s)


class WalrusCluster(Cluster[Walrus]):
    """Three of ours: a flush on two disks before every ack."""

    name = "walrus"
    node_class = Walrus

    def controller(self) -> int:
        """As most of the nodes have it; waits while there is none."""
        found: list[int] = []

        def known() -> bool:
            found[:] = {node.ask("/v1/raft")["leader"] for node in self.running}
            return len(found) == 1 and found[0] is not None

        wait(known, 30, "the nodes do not agree on who leads the metadata")
        return found[0]

    version = staticmethod(Walrus.version)


class KafkaCluster(Cluster[Kafka]):
    """Three KRaft nodes, as they come: acks=all is answered out of three page caches."""

    name = "kafka"
    node_class = Kafka

    def prepare(self) -> None:
        kafka_jars()
        cluster_id = kafka_cluster_id()
        for node in self.founders:
            node.cluster_id = cluster_id
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Kafka.configure, self.founders))

    def controller(self) -> int:
        """Each node writes down whom it last voted for or followed."""

        def seen(node: Broker) -> tuple[int, int]:
            path = node.folder / "data" / "__cluster_metadata-0" / "quorum-state"
            state = json.loads(path.read_text())
            return state["leaderEpoch"], state["leaderId"]

        newest = max(seen(node) for node in self.running)[1]
        if newest not in self.nodes:
            raise RuntimeError("there is no controller now")
        return newest

    version = staticmethod(Kafka.version)


class KafkaFlushedCluster(KafkaCluster):
    """Three KRaft nodes that flush every batch before they answer."""

    name = "kafka-flushed"
    topic_configs = (*Cluster.topic_configs, *KafkaFlushed.topic_configs)


CLUSTERS = {kind.name: kind for kind in (KafkaCluster, KafkaFlushedCluster, WalrusCluster)}
