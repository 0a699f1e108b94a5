"""Compose files that were written for Kafka's images. Only the names of those images are replaced."""

import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from engine import HERE, Engine, until
from libraries import python_program

IMAGE = "walrus-kafka:8.0.0"
REDPANDA_IMAGE = "walrus-redpanda:latest"


def with_walrus(compose_file: Path) -> str:
    text = re.sub(r"image: \S+/redpanda:\S+", f"image: {REDPANDA_IMAGE}", compose_file.read_text())
    return re.sub(r"image: (apache/kafka|confluentinc/cp-kafka|bitnami/kafka):\S+", f"image: {IMAGE}", text)


def write(engine: Engine, servers: str, topic: str, *values: str) -> None:
    engine.run([python_program(), HERE / "python/client.py", servers, topic, "write", *values])


def expect(engine: Engine, servers: str, topic: str, *values: str) -> None:
    done = engine.run([python_program(), HERE / "python/client.py", servers, topic, "read", str(len(values))])
    assert done.stdout.split() == sorted(values), f"{topic} has {done.stdout.split()}\n{done.stderr}"


@dataclass
class Project:
    engine: Engine
    file: Path

    def compose(self, *arguments: str) -> str:
        return self.engine.docker("compose", "--project-name", self.file.stem, "--file", self.file, *arguments)

    def shell(self, service: str, script: str) -> str:
        return self.compose("exec", "-T", service, "sh", "-ec", script)

    def states(self) -> list[str]:
        return self.compose("ps", "--all", "--format", "{{.State}} {{.Health}} {{.ExitCode}}").splitlines()

    def up(self) -> None:
        """Waits until each health check passes, and each init container has ended well."""
        self.compose("up", "--detach")

        def is_settled() -> bool:
            states = self.states()
            assert all(state.endswith(" 0") for state in states), f"a container has failed: {states}"
            is_initialised = "init" not in self.compose("ps", "--services", "--status", "running").split()
            return is_initialised and not any("starting" in state or "unhealthy" in state for state in states)
        until("the containers", is_settled, seconds=120)
        assert is_settled()


@contextlib.contextmanager
def running(engine: Engine, name: str, directory: Path = HERE / "compose") -> Iterator[Project]:
    project = Project(engine, engine.scratch / f"{name}.yml")
    project.file.write_text(with_walrus(directory / project.file.name))
    try:
        project.up()
        yield project
    except AssertionError:
        print(project.compose("logs", "--tail", "30"))
        raise
    finally:
        project.compose("down", "--volumes", "--timeout", "1")


def two_listeners(engine: Engine) -> None:
    with running(engine, "two-listeners") as project:
        write(engine, "localhost:9092", "greetings", "hello")
        expect(engine, "localhost:9092", "greetings", "hello")
        neighbour = ["run", "--rm", "-T", "kafka"]
        read = project.compose(*neighbour, "kafka-console-consumer.sh", "--bootstrap-server", "kafka:19092",
                               "--topic", "greetings", "--from-beginning", "--max-messages", "1")
        assert read == "hello\n", read
        described = project.shell("kafka", "kafka-topics --bootstrap-server kafka:19092 --describe --topic greetings")
        assert "\tPartitionCount: 3\t" in described, described
        log = project.compose("logs")
        assert "KAFKA_HEAP_OPTS is ignored" in log, log


def init_container(engine: Engine) -> None:
    with running(engine, "init-container") as project:
        printed = engine.logs("init-container-init-1")
        assert printed == "Created topic orders.\nCreated topic customers.\ncustomers\norders\n", printed
        again = project.compose("run", "--rm", "-T", "init")
        assert again == "customers\norders\n", again
        described = project.shell("broker", "kafka-topics --bootstrap-server broker:29092 --describe")
        assert re.search(r"Topic: orders\tTopicId: \S{22}\tPartitionCount: 6\t", described), described
        assert "\tConfigs: cleanup.policy=compact,retention.ms=-1\n" in described, described
        write(engine, "localhost:9092", "orders", "a", "b", "c")
        expect(engine, "localhost:9092", "orders", "a", "b", "c")
        project.shell("broker", "test -d /tmp/kraft-combined-logs/node_1")
        # KAFKA_AUTO_CREATE_TOPICS_ENABLE is false.
        project.shell("broker", "! echo a | kafka-console-producer --bootstrap-server broker:29092 --topic other")


def zookeeper(engine: Engine) -> None:
    # A single broker starts although its ZooKeeper is silent. `tests/interop/settings/run` has a real one.
    engine.run(["docker", "build", "--tag", "confluentinc/cp-zookeeper:7.4.4", "-"],
               text='FROM debian:bookworm-slim\nCMD ["sleep", "infinity"]\n')
    with running(engine, "zookeeper") as project:
        write(engine, "localhost:29092", "events", "hello")
        expect(engine, "localhost:29092", "events", "hello", "seed")
        brokers = project.shell("kafka", "kafka-broker-api-versions --bootstrap-server localhost:9092")
        assert brokers.startswith("kafka:9092 (id: 1001 rack: null) -> (\n"), brokers
        log = project.compose("logs", "kafka")
        assert "ZooKeeper does not respond, so this node is a cluster of its own" in log, log


def zookeeper_three(engine: Engine) -> None:
    with running(engine, "zookeeper-three") as project:
        project.shell("kafka-1", "cub kafka-ready -b kafka-1:19092 3 60 && kafka-topics --bootstrap-server kafka-2:19092 "
                                 "--create --topic events --partitions 3 --replication-factor 3")
        write(engine, "localhost:9093", "events", "a", "b", "c")
        expect(engine, "localhost:9094", "events", "a", "b", "c")


def three_nodes(engine: Engine) -> None:
    servers = "localhost:29092,localhost:39092,localhost:49092"
    values = [f"payment-{number}" for number in range(20)]
    describe = "kafka-topics --bootstrap-server kafka-2:19092 --describe --topic payments"
    with running(engine, "three-nodes") as project:
        for node in "kafka-1", "kafka-2", "kafka-3":
            cluster = project.shell(node, "kafka-cluster cluster-id --bootstrap-server localhost:19092")
            assert cluster == "Cluster ID: 4L6g3nShT-eMCtK--X86sw\n", cluster
        project.shell("kafka-3", "cub kafka-ready -b localhost:19092 3 5")
        assert "\tReplicationFactor: 3\t" in project.shell("kafka-2", describe)
        write(engine, servers, "payments", *values[:10])

        def under_replicated() -> int:
            return len(project.shell("kafka-2", f"{describe} --under-replicated-partitions").splitlines())
        until("replicas that are in sync", lambda: under_replicated() == 0)
        project.compose("kill", "kafka-1")
        write(engine, servers, "payments", *values[10:])
        expect(engine, servers, "payments", *values)
        until("under-replicated partitions", lambda: under_replicated() == 3)
        project.compose("start", "kafka-1")
        until("the return of the node", lambda: under_replicated() == 0)


def volume(engine: Engine) -> None:
    with running(engine, "volume") as project:
        write(engine, "127.0.0.1:9092", "kept", "before")
        project.compose("stop")
        assert project.states()[0].endswith(" 0"), f"SIGTERM does not stop the node: {project.states()}"
        project.compose("down")
        project.up()
        write(engine, "127.0.0.1:9092", "kept", "after")
        expect(engine, "127.0.0.1:9092", "kept", "before", "after")
