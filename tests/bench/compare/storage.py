"""The storage engine beside Kafka, and beside itself without direct writes."""

import contextlib
import os
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

import cluster
import lines
from brokers import Kafka, Walrus
from table import KAFKA, WALRUS, WALRUS_TWICE

PEERS = (KAFKA, WALRUS_TWICE, WALRUS)


class WalrusTwice(Walrus):
    """Every batch goes through the write-ahead log, and then to its segment file."""

    name = WALRUS_TWICE
    settings = "storage: { direct-writes: false }\n"


class WalrusTwiceCluster(cluster.WalrusCluster):
    name = WALRUS_TWICE
    node_class = WalrusTwice


class NoGrace(Walrus):
    """Retention frees space at once."""

    settings = "segments: { pruned-keep-ms: 0 }\n"


class NoGraceTwice(WalrusTwice):
    settings = WalrusTwice.settings + NoGrace.settings


def device_bytes(folder):
    """What the kernel has written to the device of a folder; None if it has no device."""
    device = os.stat(folder).st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return 512 * int(counters.read_text().split()[6]) if counters.exists() else None


def throughput(record_bytes, batch_bytes):
    def line(bench):
        folder = pathlib.Path(bench.broker.folder)
        bench.create(bench.topic, 6)
        time.sleep(bench.quicker(2, 0))  # A new Walrus fills its write-ahead log with zeros.
        before = device_bytes(folder)
        report = bench.produce(bench.topic, 6, record_bytes, batch_bytes=batch_bytes)
        time.sleep(0.5)  # Walrus writes the last batches to their segments after the acks.
        os.sync()
        stored = sum(log.stat().st_size for log in folder.rglob("0*.log"))
        if before is not None and stored:
            report["device_bytes_per_byte"] = (device_bytes(folder) - before) / stored
        return report

    line.__doc__ = f"Records of {record_bytes} bytes in batches of {batch_bytes:,}, 6 partitions."
    return line


def mixed_retention(bench: lines.Bench) -> dict[str, object]:
    """Small batches for two topics at once. Retention then deletes one of them, with a fifth of the bytes."""
    folder = pathlib.Path(bench.broker.folder)
    bench.create("stays", 4)
    configs = ("retention.ms=1000", "segment.ms=1000")
    bench.load("create-topic", "-t", "expires", "-p", 1, "--replication-factor", bench.broker.copies,
               *(word for config in configs for word in ("--config", config)))
    with ThreadPoolExecutor() as pool:
        loads = [pool.submit(bench.produce, topic, partitions, lines.KIB, "--rate", partitions * 15_000,
                             batch_bytes=lines.SMALL_BATCH_BYTES)
                 for topic, partitions in (("stays", 4), ("expires", 1))]
    report, _of_the_expired = (load.result() for load in loads)
    # Retention is checked every 10 s. The largest figure is the one for which a disk needs room.
    ratios = []
    for _ in range(bench.quicker(25, 2)):
        time.sleep(1)
        ratios.append(space_per_live_byte(folder))
    return {**report, "space_per_byte": max(ratios)}


def space_per_live_byte(folder: pathlib.Path) -> float:
    """The blocks of segment files, for each byte of a segment. The ring has a fixed size."""
    blocks = live = 0
    for path in folder.rglob("0*"):
        # The broker deletes files meanwhile.
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and path.parent.name != "wal":
                facts = path.stat()
                blocks += facts.st_blocks
                live += facts.st_size if path.suffix == ".log" else 0
    return 512 * blocks / live


LINES = {
    "records-1k": (throughput(lines.KIB, lines.BATCH_BYTES), PEERS),
    "records-100": (throughput(100, lines.BATCH_BYTES), PEERS),
    "batches-64k": (throughput(lines.KIB, 64 * lines.KIB), PEERS),
    "batches-16k": (throughput(lines.KIB, lines.SMALL_BATCH_BYTES), PEERS),
}
ALONE = {kind.name: kind for kind in (Kafka, WalrusTwice, Walrus)}
THREE = {kind.name: kind for kind in (
    cluster.KafkaCluster, WalrusTwiceCluster, cluster.WalrusCluster)}
SPACE = {"mixed-retention": (mixed_retention, (WALRUS_TWICE, WALRUS))}
WITHOUT_GRACE = {kind.name: kind for kind in (NoGraceTwice, NoGrace)}
