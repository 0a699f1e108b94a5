"""Starts and stops brokers for all Python suites: Walrus from this tree, Kafka from Maven's jars.
`cluster.py` makes a cluster of several.

Each broker is one process on loopback with a data folder of its own, ended by its process id and
by nothing else. Kafka runs as its own scripts would run it: KRaft, 1 GiB heap, G1.
`older_kafka.py` has earlier versions, with ZooKeeper.
"""

import base64
import contextlib
import functools
import itertools
import json
import os
import pathlib
import shutil
import socket
import subprocess
import time
import urllib.request
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Self, TypeVar

import probe

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CACHE = HERE / "cache"

#: How the variables begin that name an object store, its credentials or its CA.
STORE_VARIABLES = ("AWS_", "S3_", "GOOGLE_", "AZURE_", "AZURITE_", "SSL_CERT_")
PROXY_VARIABLES = ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY")

T = TypeVar("T")
Word = str | pathlib.Path

JVM_FLAGS = [
    "-Xms1G", "-Xmx1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
    "-Djava.awt.headless=true",
]

SERVER_PROPERTIES = """\
process.roles=broker,controller
node.id={number}
controller.quorum.{quorum}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}
advertised.listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
log.dirs={data}
num.partitions=4
default.replication.factor={copies}
offsets.topic.replication.factor={copies}
transaction.state.log.replication.factor={copies}
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor={copies}
share.coordinator.state.topic.min.isr=1
group.initial.rebalance.delay.ms=0
log.segment.delete.delay.ms=1000
"""


def kafka_version() -> str:
    text = (HERE / "pom.xml").read_text()
    return text.split("<kafka.version>")[1].split("<")[0]


#: The system gives ports from 32768 on to whoever connects, also between this look and the start of
#: a broker, or while one is down. Programs that run side by side begin at different places.
PORTS = range(22_000, 32_000)
_port_numbers = itertools.count(os.getpid() * 331)


def free_port() -> int:
    """A port that this process has not given out before."""
    for _ in PORTS:
        port = PORTS[next(_port_numbers) % len(PORTS)]
        with socket.socket() as listener, contextlib.suppress(OSError):
            listener.bind(("127.0.0.1", port))
            return port
    raise RuntimeError(f"no port of {PORTS} is free")


def kafka_jars(version: str = "", pom: str = "pom.xml") -> pathlib.Path:
    """The folder with Kafka's jars; they are fetched once, by coordinates."""
    version = version or kafka_version()
    folder = CACHE / f"kafka-{version}"
    if (folder / "complete").exists():
        return folder
    if not shutil.which("java") or not shutil.which("mvn"):
        raise RuntimeError("Kafka needs java and mvn on the PATH")
    shutil.rmtree(folder, ignore_errors=True)
    print(f"fetching Kafka {version} from Maven Central ...", flush=True)
    subprocess.run(
        ["mvn", "-q", "-B", "-f", str(HERE / pom), "validate", "dependency:copy-dependencies",
         f"-Dkafka.version={version}", "-DincludeScope=runtime", f"-DoutputDirectory={folder}"],
        check=True, stdin=subprocess.DEVNULL)
    (folder / "complete").touch()
    return folder


def kafka_cluster_id() -> str:
    text = base64.urlsafe_b64encode(uuid.uuid4().bytes).rstrip(b"=").decode()
    return text.replace("-", "A")  # An id may not begin with a dash.


@functools.cache
def cargo_program(package: str, *flags: str) -> pathlib.Path:
    """Builds a program of this workspace in release mode and says where it is; an environment
    variable of its name (WALRUSD, WALRUS_LOAD) names another."""
    if given := os.environ.get(package.upper().replace("-", "_")):
        return pathlib.Path(given).absolute()
    subprocess.run(["cargo", "build", "--release", "-q", "-p", package, *flags], cwd=ROOT, check=True)
    metadata = subprocess.run(
        ["cargo", "metadata", "--no-deps", "--format-version", "1"],
        cwd=ROOT, check=True, capture_output=True).stdout
    return pathlib.Path(json.loads(metadata)["target_directory"]) / "release" / package


def walrusctl_program() -> pathlib.Path:
    """The one that WALRUSCTL names, else the one beside WALRUSD, else a release build."""
    if "WALRUSD" in os.environ and "WALRUSCTL" not in os.environ:
        if (beside := cargo_program("walrusd").with_name("walrusctl")).exists():
            return beside
    return cargo_program("walrusctl")


def environment(*without: str) -> dict[str, str]:
    """That of this process without proxies, object stores and variables with these prefixes."""
    return {name: value for name, value in os.environ.items()
            if name.upper() not in PROXY_VARIABLES and not name.startswith(STORE_VARIABLES + without)}


def walrusctl(*words: Word, given: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
    """Runs it with `given` as its input, and without the caller's endpoints and credentials."""
    done = subprocess.run([walrusctl_program(), *words], input=given, capture_output=True, text=True,
                          timeout=300, env=environment("WALRUS"))
    if check and done.returncode:
        raise AssertionError(f"walrusctl {' '.join(map(str, words))}: {done.stderr or done.stdout}")
    return done


def until(what: str, look: Callable[[], T], timeout_s: float = 90) -> T:
    """Waits for a true result, and returns it."""
    deadline = time.monotonic() + timeout_s
    while not (found := look()):
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {timeout_s:.0f} s: {what}")
        time.sleep(0.05)
    return found


class Broker:
    """One broker process and its data folder. Attributes may be changed before a start."""

    name: str
    #: Topic configs that belong to this way of running it.
    topic_configs: Sequence[str] = ()
    #: Copies of each partition.
    copies = 1
    #: Its id.
    number = 1
    #: Text for its configuration file: YAML for Walrus, properties for Kafka.
    settings = ""
    #: The first nodes of its cluster; none if it is alone.
    founders: Sequence["Broker"] = ()

    def __init__(self, folder: Word, settings: str = "", env: Mapping[str, str] | None = None) -> None:
        self.folder = pathlib.Path(folder).absolute()
        self.folder.mkdir(parents=True, exist_ok=True)
        self.settings += settings
        self.env = {**environment(), **(env or {})}
        self.client_port, self.raft_port, self.admin_port = free_port(), free_port(), free_port()
        self.process: subprocess.Popen[bytes] | None = None
        self.prepare()

    def prepare(self) -> None:
        """Where a subclass sets its ports, flags and settings."""

    def configure(self) -> None:
        """Writes the files that a start needs."""
        raise NotImplementedError

    def command(self) -> list[str]:
        raise NotImplementedError

    @property
    def peer(self) -> str:
        return f"127.0.0.1:{self.raft_port}"

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.client_port}"

    @property
    def pid(self) -> int:
        assert self.process, "the broker is not started"
        return self.process.pid

    @property
    def pids(self) -> list[int]:
        """Of all processes that serve."""
        return [self.pid]

    def start(self) -> Self:
        self.configure()
        command = self.command()
        self.started_at, self.is_ending = time.monotonic(), False
        with open(self.folder / "broker.log", "ab") as log:
            self.process = subprocess.Popen(
                command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=self.folder, env=self.env)
        return self

    def ready(self, topic: str | None = None, partitions: int = 0, timeout_s: float = 120) -> float:
        """Waits until it serves; returns the seconds since `start`."""
        try:
            probe.wait_ready(self.bootstrap, topic, partitions, timeout_s, self.running)
        except (RuntimeError, TimeoutError) as error:
            raise RuntimeError(f"{self.name}: {error}\n{self.log_tail()}") from None
        return time.monotonic() - self.started_at

    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def signal(self, number: int) -> None:
        os.kill(self.pid, number)

    def terminate(self) -> None:
        """Asks it to end, and does not wait for that."""
        self.is_ending = True
        if self.process:
            self.process.terminate()

    def stop(self, timeout_s: float = 60) -> None:
        """Asks it to end, and makes it end if it does not."""
        if self.process:
            self.process.terminate()
            try:
                self.process.wait(timeout_s)
            except subprocess.TimeoutExpired:
                self.kill()
        self.process = None

    def kill(self) -> None:
        """kill -9: no goodbye, no flush."""
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def log(self) -> str:
        path = self.folder / "broker.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def log_tail(self, lines: int = 15) -> str:
        return "\n".join("    " + line for line in self.log().splitlines()[-lines:])


class Kafka(Broker):
    """Kafka as it comes: acks=all is answered out of the page cache."""

    name = "kafka"
    cluster_id = ""

    @property
    def config(self) -> pathlib.Path:
        return self.folder / "server.properties"

    def configure(self) -> None:
        voters = ",".join(f"{node.number}@{node.peer}" for node in self.founders)
        quorum = f"voters={voters}" if voters else f"bootstrap.servers={self.peer}"
        self.config.write_text(SERVER_PROPERTIES.format(
            number=self.number, quorum=quorum, copies=self.copies, client=self.client_port,
            controller=self.raft_port, data=self.folder / "data") + self.settings)
        if not (self.folder / "data").exists():
            subprocess.run(
                self.java("kafka.tools.StorageTool", "format", "-t", self.cluster_id or kafka_cluster_id(),
                          "-c", str(self.config), *([] if voters else ["--standalone"])),
                check=True, stdout=subprocess.DEVNULL, stdin=subprocess.DEVNULL)

    def java(self, main: str, *arguments: str, flags: Sequence[str] = ()) -> list[str]:
        return ["java", *flags, f"-Dlog4j2.configurationFile={HERE / 'log4j2.xml'}",
                "-cp", f"{kafka_jars()}/*", main, *arguments]

    def command(self) -> list[str]:
        return self.java("kafka.Kafka", str(self.config), flags=JVM_FLAGS)

    @staticmethod
    def version() -> str:
        return f"Kafka {kafka_version()}"


class KafkaFlushed(Kafka):
    """Kafka that flushes every batch before it answers, as Walrus does."""

    name = "kafka-flushed"
    topic_configs = ("flush.messages=1",)


class Walrus(Broker):
    """Walrus from this tree: a flush before every ack."""

    name = "walrus"
    #: Another walrusd than that of `cargo_program`.
    program: pathlib.Path | None = None
    flags: Sequence[Word] = ()

    @property
    def admin(self) -> str:
        return f"127.0.0.1:{self.admin_port}"

    def configure(self) -> None:
        if self.settings:
            (self.folder / "walrus.yaml").write_text(self.settings)

    def command(self) -> list[str]:
        words = [self.program or cargo_program("walrusd"), "--node-id", self.number,
                 "--data-dir", self.folder / "data", "--raft-port", self.raft_port,
                 "--client-port", self.client_port, "--admin-port", self.admin_port, *self.flags]
        if self.settings:
            words += ["--config", self.folder / "walrus.yaml"]
        if self in self.founders:
            words += ["--peers", ",".join(node.peer for node in self.founders)]
        elif self.founders:
            words += ["--join", self.founders[0].peer]
        return [str(word) for word in words]

    def ask(self, path: str, body: object = None) -> Any:
        """One request to its admin port."""
        request = urllib.request.Request(f"http://{self.admin}{path}")
        if body is not None:
            request.data = json.dumps(body).encode()
            request.add_header("Content-Type", "application/json")
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=30) as answer:
            text = answer.read().decode()
        return json.loads(text) if path.startswith("/v1/") else text

    @staticmethod
    def version() -> str:
        """The last commit that changed what is built, or for a program in WALRUSD, what WALRUSD_COMMIT or it says."""
        if given := os.environ.get("WALRUSD_COMMIT"):
            return f"Walrus {given}"
        if "WALRUSD" in os.environ:
            said = subprocess.check_output([cargo_program("walrusd"), "--version"], text=True)
            return said.splitlines()[0].replace("walrusd", "Walrus")
        commit = subprocess.run(
            ["git", "log", "-1", "--format=%h", "--", "*.rs", "Cargo.toml", "Cargo.lock"],
            cwd=ROOT, capture_output=True, text=True).stdout.strip()
        changed = subprocess.run(["git", "status", "--porcelain", "--", "*.rs", "Cargo.*"],
                                 cwd=ROOT, capture_output=True, text=True).stdout.strip()
        return f"Walrus {commit or 'without git'}{' (changed)' if changed else ''}"


BROKERS = {broker.name: broker for broker in (Kafka, KafkaFlushed, Walrus)}
