"""Workloads as most programs have them, sent by Kafka's Java clients.

All brokers of a comparison run side by side and get the load in turn. Each is first warmed until
its rate is steady. A workload has a topic of its own, and a run begins when the disk has written what
the last one left.
"""

import contextlib
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import brokers
import cluster
from fetching import evict
from warming import COMPILING_MAX, compiling_s

HERE = pathlib.Path(__file__).resolve().parent
#: A rate is steady when two runs in a row have not raised it by this factor.
STEADY, WARM_RUNS_MAX = 1.05, 200
OLD_MB_PER_S = 100
#: The topic of a workload stays while this much is free: deleting is work too, which the next run must wait for.
FREE_BYTES_MIN, DELETION_S = 15 << 30, 5

Report = dict[str, Any]


class Workload(NamedTuple):
    about: str
    partitions: int
    #: For Ordinary.java.
    words: Mapping[str, object]

    @property
    def has_floor(self) -> bool:
        return not {"groups", "old"} & self.words.keys()


AT_ONCE = {"linger.ms": 0}
WORKLOADS = {
    "java-defaults": Workload("One producer with its defaults, as fast as it can.", 6, {}),
    "keyed-100": Workload("100 producers with keys and lz4, 10,000 records/s in all.", 100,
                          {"producers": 100, "keys": 1_000_000, "compression.type": "lz4", "rate": 10_000}),
    "one-in-flight": Workload("The producer waits for each record.", 1, {**AT_ONCE, "waits": 1}),
    "requests-5000": Workload("5,000 requests/s of one record each.", 1, {**AT_ONCE, "rate": 5000, "batch.size": 1200}),
    "groups-1": Workload("From producer to consumer at 1,000 records/s.", 6, {**AT_ONCE, "rate": 1000, "groups": 1}),
    "groups-10": Workload("The same with ten groups.", 6, {**AT_ONCE, "rate": 1000, "groups": 10}),
    "old-reader": Workload(f"1,000 records/s beside a consumer that reads {OLD_MB_PER_S} MB/s from the disk.", 6,
                           {**AT_ONCE, "rate": 1000, "old": "old", "old_mb": OLD_MB_PER_S}),
}


class Floor(brokers.Broker):
    """`walrus-load floor`: reads a request, writes and flushes it, and responds."""

    name = "floor"
    #: The walrus-load that `run` has built.
    program: pathlib.Path

    def configure(self) -> None:
        pass

    def command(self) -> list[str]:
        words = [str(self.program), "floor", "--listen", self.bootstrap, "--file", "log"]
        if self.founders:
            words += ["--peers", ",".join(node.bootstrap for node in self.founders)]
        return words

    def ready(self, topic: str | None = None, partitions: int = 0, timeout_s: float = 120) -> float:
        brokers.until("the floor listens", lambda: "listening" in self.log() or not self.running(), timeout_s)
        if not self.running():
            raise RuntimeError(f"the floor has ended\n{self.log_tail()}")
        return time.monotonic() - self.started_at

    version = staticmethod(brokers.Walrus.version)


class FloorCluster(cluster.Cluster[Floor]):
    """Three floors: each writes and flushes every request, and two have done so before the response."""

    name = Floor.name
    node_class = Floor

    def ready(self, timeout_s: float = 120) -> float:
        """A floor says that it listens when it has connected to the others."""
        for node in self.nodes.values():
            node.ready(timeout_s=timeout_s)
        return time.monotonic() - self.started_at

    version = staticmethod(Floor.version)


def cost(pids: list[int]) -> tuple[float, dict[pathlib.Path, int]]:
    """CPU seconds of the processes, and how often each of their threads has left a processor."""
    switches = {}
    for stat in (stat for pid in pids for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")):
        with contextlib.suppress(OSError):  # The thread has ended.
            switches[stat] = int(stat.read_text().split()[2])
    # What clock_getcpuclockid(3) returns. /proc has hundredths of a second only.
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in pids), switches


class Clients:
    """The JVM with Ordinary.java."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process
        self.numbers = itertools.count()
        #: That of the current workload, for each bench.
        self.topics: dict[Any, str] = {}

    def line(self) -> str:
        assert self.process.stdout
        if line := self.process.stdout.readline():
            return line
        raise RuntimeError("the Java clients have failed")

    def send(self, bench: Any, words: Mapping[str, object], began: Callable[[], object] = lambda: None) -> Report:
        """`bench` is a `lines.Bench`."""
        broker = bench.broker
        words = {"bootstrap.servers": broker.bootstrap, **getattr(broker, "java_words", {}),
                 "warmup_ms": int(bench.warmup * 1000), "ms": int(bench.seconds * 1000), **words}
        print("\t".join(f"{key}={value}" for key, value in words.items()), file=self.process.stdin, flush=True)
        self.line()
        before, compiled_s = cost(broker.pids), compiling_s(broker.pids)
        began()
        self.line()
        after = cost(broker.pids)
        cpu_s = after[0] - before[0]
        compiling = (compiling_s(broker.pids) - compiled_s) / cpu_s
        report: Report = json.loads(self.line())
        switches = sum(count - before[1].get(thread, 0) for thread, count in after[1].items())
        return {**report, "broker_cpu_s_per_million": round(cpu_s * 1e6 / report["records"], 3),
                "switches_per_record": round(switches / report["records"], 3), "compiling": round(compiling, 3)}

    def run(self, bench: Any, workload: Workload) -> Report:
        if bench.broker.name == Floor.name:
            # It takes the number of partitions from the name.
            return self.send(bench, {**workload.words, "topic": f"load-{workload.partitions}"})
        if bench not in self.topics:
            self.topics[bench] = f"load{next(self.numbers)}"
            bench.create(self.topics[bench], workload.partitions)
        if "old" in workload.words:
            make_old(bench)
        report = self.send(bench, {**workload.words, "topic": self.topics[bench]})
        if shutil.disk_usage(bench.broker.folder).free < FREE_BYTES_MIN:
            self.delete_topics()
        os.sync()
        return report

    def delete_topics(self) -> None:
        """Each Fetch between Kafka's nodes gets slower with every partition that is left."""
        while self.topics:
            bench, topic = self.topics.popitem()
            bench.load("delete-topic", "-t", topic)
        time.sleep(DELETION_S)
        os.sync()

    def warm(self, bench: Any, workload: Workload, seconds: float) -> None:
        """Until a record no longer gets cheaper for the broker, nor the rate greater, and it has compiled."""
        best, misses = 0.0, 0
        workload = workload._replace(words={**workload.words, "ms": int(bench.quicker(seconds, 1) * 1000)})
        for _ in range(WARM_RUNS_MAX):
            report = self.run(bench, workload)
            compiling = report["compiling"]
            figure = report["records_per_s"] / report["broker_cpu_s_per_million"]
            best, misses = max(best, figure), 0 if figure > best * STEADY else misses + 1
            print(f"  warming {bench.broker.name}: {report['records_per_s']:,.0f}/s, {compiling:.0%} compiling", flush=True)
            if bench.quick or (misses >= 2 and compiling < COMPILING_MAX):
                return
        raise RuntimeError(f"{bench.broker.name} is not warm after {WARM_RUNS_MAX} runs")


def make_old(bench: Any) -> None:
    """A topic that is on the disk and not in the page cache."""
    if not hasattr(bench, "has_old"):
        bench.create("old", 6)
        bench.fill("old", 6, 1024, int(bench.seconds * OLD_MB_PER_S * 1100), "--batch-bytes", 16_384)
        bench.has_old = True
        time.sleep(1)
    evict(bench.broker.folder)


@contextlib.contextmanager
def clients() -> Iterator[Clients]:
    jars = [str(jar) for start in ("kafka-clients", "lz4", "slf4j-api") for jar in brokers.kafka_jars().glob(f"{start}*")]
    classes = HERE / "cache" / "classes"
    subprocess.run(["javac", "-Xlint:all,-path", "-Werror", "-cp", ":".join(jars), "-d", classes, HERE / "Ordinary.java"],
                   check=True)
    command = ["java", "-Xms2G", "-Xmx2G", "-XX:+AlwaysPreTouch", "-XX:+UseParallelGC",
               "-cp", ":".join([*jars, str(classes)]), "Ordinary"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Clients(process)
        finally:
            process.kill()
