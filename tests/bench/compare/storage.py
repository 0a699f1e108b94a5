"""The storage engine beside Kafka, and beside itself without direct writes."""

import os
import pathlib
import time

import cluster
import lines
from brokers import Kafka, Walrus
from table import KAFKA, WALRUS, WALRUS_TWICE

PEERS = (KAFKA, WALRUS_TWICE, WALRUS)


class WalrusTwice(Walrus):
    """Every batch goes through the write-ahead log, and then to its segment file."""

    name = WALRUS_TWICE
    settings = "storage: { direct-writes: false, keep-log-files: never }\n"


class WalrusTwiceCluster(cluster.WalrusCluster):
    name = WALRUS_TWICE
    node_class = WalrusTwice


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


LINES = {
    "records-1k": (throughput(lines.KIB, lines.BATCH_BYTES), PEERS),
    "records-100": (throughput(100, lines.BATCH_BYTES), PEERS),
    "batches-64k": (throughput(lines.KIB, 64 * lines.KIB), PEERS),
}
ALONE = {kind.name: kind for kind in (Kafka, WalrusTwice, Walrus)}
THREE = {kind.name: kind for kind in (
    cluster.KafkaCluster, WalrusTwiceCluster, cluster.WalrusCluster)}
