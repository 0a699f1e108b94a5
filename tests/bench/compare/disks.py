"""Walrus beside itself: with more disks, and with background work."""

import statistics
import tempfile
import time
from collections.abc import Callable
from typing import Any

import brokers
import cluster

DISK_BYTES_PER_S = 50_000_000
#: The size of the topic that is scrubbed, uploaded or copied, for each measured second.
OLD_RECORDS_PER_S = 80_000

Report = dict[str, Any]


class Hooked(brokers.Walrus):
    flags = ("--enable-test-hooks",)


def ctl(node: brokers.Walrus, *words: brokers.Word) -> None:
    brokers.walrusctl("--endpoint", node.admin, *words, "--yes")


def four_disks(bench: Any) -> Report:
    """24 partitions on one disk and then on four, each of which writes 50 MB/s."""
    node, rates = bench.broker, []
    for topic, added in (("one", 0), ("four", 3)):
        for folder in (node.folder / f"disk-{number}" for number in range(added)):
            folder.mkdir()
            ctl(node, "disk", "add", "1", folder)
        node.ask("/test/fault", {"disk": {"write_bytes_per_s": DISK_BYTES_PER_S}})
        bench.create(topic, 24)
        time.sleep(bench.quicker(3, 0))  # New logs are filled with zeros.
        # As from many producers: five requests do not keep four disks busy.
        rates.append(bench.produce(topic, 24, 1024, "-X", "max.in.flight=60")["mb_per_s"])
        bench.load("delete-topic", "-t", topic)
    return {"one_mb_per_s": rates[0], "mb_per_s": rates[1], "times_one": rates[1] / rates[0]}


def beside(work: str, metric: str, begin: Callable[[brokers.Walrus], None]) -> Callable[[Any], Report]:
    def line(bench: Any) -> Report:
        nodes = bench.broker.running if isinstance(bench.broker, cluster.Cluster) else [bench.broker]

        def done() -> float:
            pages = "".join(node.ask("/metrics") for node in nodes)
            return sum(float(one.split()[-1]) for one in pages.splitlines() if one.startswith(metric))

        def p99() -> float:
            """The median of single seconds: one pause of a shared machine does not decide."""
            words = ("-t", bench.topic, "-p", 6, "-s", 1024, "--acks", "all", "--rate", 1000, "--linger-ms", 0)
            return float(statistics.median(
                bench.load("produce", *words, "--warmup", 0.3, "--seconds", 1)["latency"]["p99_us"]
                for _ in range(int(bench.seconds))))

        bench.create(bench.topic, 6)
        bench.load("create-topic", "-t", "old", "-p", 6, "--config", f"segment.bytes={16 << 20}")
        bench.fill("old", 6, 1024, int(bench.seconds * OLD_RECORDS_PER_S))
        time.sleep(bench.quicker(2, 0))
        quiet = p99()
        begin(nodes[0])
        before, began = done(), time.monotonic()
        busy = p99()
        if not (worked := done() - before):
            raise RuntimeError(f"{work} has done nothing")
        return {"quiet_p99_us": quiet, "p99_times_quiet": busy / quiet, "mb_per_s": worked / (time.monotonic() - began) / 1e6}

    line.__doc__ = f"1,000 records/s, alone and beside {work}."
    return line


def add_bucket(node: Any) -> None:
    """In memory: a real one does not share the node's disk. The folder goes with the node."""
    node.bucket = tempfile.TemporaryDirectory(dir="/dev/shm")
    ctl(node, "bucket", "add", f"file://{node.bucket.name}")


ONLY = [brokers.Walrus.name]
LINES = {
    "four-disks": (four_disks, ONLY),
    "scrubber": (beside("the scrubber", "walrus_scrub_read_bytes_total",
                        lambda node: ctl(node, "config", "set", "scrub.period-ms=1000")), ONLY),
    "uploads": (beside("uploads", "walrus_bucket_uploaded_bytes_total",
                       add_bucket), ONLY),
}
OF_THREE = {
    "repair": (beside("the repair", "walrus_segments_copied_bytes_total",
                      lambda node: ctl(node, "topic", "replication-factor", "old", "--to", "3")), ONLY),
}
