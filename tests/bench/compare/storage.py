"""The storage engine beside Kafka, and beside itself without direct writes."""

import os
import pathlib
import time

import cluster
import lines
from brokers import Kafka, Walrus
from table import CPU, KAFKA, KRABKA, RATE, RESULTS, WALRUS, WALRUS_TWICE, Page, at

PEERS = (KAFKA, WALRUS_TWICE, WALRUS)


class WalrusTwice(Walrus):
    """Every batch goes through the write-ahead log."""

    name = WALRUS_TWICE
    settings = "storage: { direct-writes: false }\n"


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


#: name: (title, bytes of a record, bytes of a batch)
LOADS = {
    "records-1k": ("1 KiB, batches of 1 MB", lines.KIB, lines.BATCH_BYTES),
    "records-100": ("100 B, batches of 1 MB", 100, lines.BATCH_BYTES),
    "batches-64k": ("1 KiB, batches of 64 KiB", lines.KIB, 64 * lines.KIB),
}
LINES = {name: (throughput(*sizes), PEERS) for name, (_, *sizes) in LOADS.items()}
ALONE = {kind.name: kind for kind in (Kafka, WalrusTwice, Walrus)}
THREE = {kind.name: kind for kind in (
    cluster.KafkaCluster, WalrusTwiceCluster, cluster.WalrusCluster)}


def page(name, title, goals):
    """`goals` has the least throughput and the most CPU, as factors of a peer, by line."""
    rows = []
    for line, (what, *_) in LOADS.items():
        of_line = goals.get(line, {}).items()
        rows += [
            (what, line, at("records_per_s"), "records/s", RATE,
             [("ratio", peer, ">=", least) for peer, (least, _) in of_line]),
            ("… broker CPU", line, at("broker_cpu_s_per_million"), "s per million", CPU,
             [("ratio", peer, "<=", most) for peer, (_, most) in of_line]),
            ("… written to the device", line, at("device_bytes_per_byte"), "per byte stored", CPU,
             [("bound", None, "<=", 1.1)]),
        ]
    return Page(name, title, RESULTS / name, rows,
                ["Medians over the rounds, least and greatest in brackets."],
                brokers=(WALRUS, WALRUS_TWICE, KAFKA, KRABKA))


PAGE = page("storage", "Storage, one node", {
    "records-1k": {KAFKA: (2.0, 0.4), KRABKA: (1.2, 1.0)}, "records-100": {KRABKA: (1.1, 1.0)}})
PAGE_3 = page("storage-3", "Storage, three nodes", {
    "records-1k": {KAFKA: (3.0, 0.3), KRABKA: (1.8, 1.0)}, "records-100": {KRABKA: (1.4, 1.0)}})
