"""The storage engine beside Kafka, beside Krabka, and beside itself without direct writes.

Krabka is measured where `KRABKA` names a folder with `crabka-broker` and `crabka-format`.
"""

import os
import pathlib
import subprocess
import time
import uuid

import cluster
import lines
from brokers import Broker, Kafka, Walrus
from table import CPU, KAFKA, KRABKA, RATE, RESULTS, WALRUS, WALRUS_TWICE, Page, at

PROGRAMS = pathlib.Path(os.environ["KRABKA"]) if "KRABKA" in os.environ else None
PEERS = (KAFKA, *([KRABKA] if PROGRAMS else []), WALRUS_TWICE, WALRUS)


class Twice:
    """Every batch goes through the write-ahead log."""

    def command(self):
        settings = self.folder / "walrus.yaml"
        settings.write_text("storage: { direct-writes: false }\n")
        return [*super().command(), "--config", str(settings)]


class WalrusTwice(Twice, Walrus):
    name = WALRUS_TWICE


class WalrusTwiceCluster(cluster.WalrusCluster):
    name = WALRUS_TWICE
    node_class = type("TwiceNode", (Twice, cluster.WalrusNode), {})


class KrabkaNode(cluster.Node, Broker):
    """One Krabka, which flushes nothing before it acknowledges."""

    name = KRABKA

    def prepare(self):
        self.client_port, self.controller_port, self.metrics_port = (
            self.cluster.ports.take() for _ in range(3))
        self.directory = uuid.uuid4()
        self.voter = f"{self.number}@127.0.0.1:{self.controller_port}"

    def common(self):
        return ["--log-dir", str(self.folder / "data"), "--cluster-id", str(self.cluster.id)]

    def format(self, nodes):
        voters = ",".join(f"{node.voter}:{node.directory}" for node in nodes)
        subprocess.run(
            [PROGRAMS / "crabka-format", *self.common(), "--node-id", str(self.number),
             "--directory-id", str(self.directory), "--initial-controllers", voters],
            check=True, capture_output=True)
        (self.folder / "broker.toml").write_text("\n".join([
            f"broker_id = {self.number}", f'log_dir = "{self.folder / "data"}"',
            'inter_broker_listener_name = "plain"',
            f"controller_quorum_voters = {[node.voter for node in nodes]}",
            "[[listeners]]", 'name = "plain"', 'protocol = "Plaintext"',
            f'bind_addr = "{self.bootstrap}"', f'advertised = "{self.bootstrap}"']))

    def command(self):
        return ["env", f"CONTROLLER_AT=127.0.0.1:{self.controller_port}", "RUST_LOG=warn",
                str(PROGRAMS / "crabka-broker"), *self.common(), "--broker-id", str(self.number),
                "--config-file", str(self.folder / "broker.toml"),
                "--metrics-listen-addr", f"127.0.0.1:{self.metrics_port}"]


class KrabkaCluster(cluster.Cluster):
    name = KRABKA
    node_class = KrabkaNode

    def prepare(self):
        self.id = uuid.uuid4()
        self.nodes = {number: self.nodes[number] for number in range(1, self.copies + 1)}
        for node in self.nodes.values():
            node.format(list(self.nodes.values()))

    @staticmethod
    def version():
        return "Krabka 745b610"


class KrabkaAlone(KrabkaCluster):
    copies, topic_configs = 1, ()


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
ALONE = {kind.name: kind for kind in (Kafka, KrabkaAlone, WalrusTwice, Walrus)}
THREE = {kind.name: kind for kind in (
    cluster.KafkaCluster, KrabkaCluster, WalrusTwiceCluster, cluster.WalrusCluster)}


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
