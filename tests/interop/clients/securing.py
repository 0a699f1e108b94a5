#!/usr/bin/env python3
"""Secures three running nodes while clients write and read, in the steps of docs/security.md and with
the flags that it gives. Prints a line for each rule: NAME, ok | fail, why.

  tests/interop/clients/securing.py [--first-port 23100]      with a Python that has confluent-kafka
"""

import argparse
import os
import pathlib
import shutil
import sys
import tempfile
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "harness"))
sys.dont_write_bytecode = True

import brokers  # noqa: E402
import secured  # noqa: E402
from cluster import WalrusCluster  # noqa: E402

SECTION = "Secure a running cluster"
LIMIT_S = 60


def steps():
    """The flags of both restarts, as the page has them, for the folder `certs`."""
    text = secured.PAGE.read_text().split(f"## {SECTION}\n")[1].split("\n## ")[0]
    lines = [line.split() for line in text.splitlines() if line.strip().startswith("walrusd ")]
    return [["../certs" if word == "node1" else word for word in line[1:]] for line in lines]


class Cluster(WalrusCluster):
    """Three nodes that are restarted with other flags."""

    def __init__(self, folder, ports):
        super().__init__(folder)
        self.login = []
        for at, node in enumerate(self.founders):
            node.client_port, node.raft_port, node.admin_port = map(int, ports[at::3])
            node.env = brokers.environment("WALRUS")

    def ctl(self, *arguments):
        endpoints = [f"--endpoint={node.admin}" for node in self.founders]
        return brokers.walrusctl(*endpoints, *self.login, *arguments).stdout

    def healthy(self):
        """Waits until all nodes serve. A node that starts may still be missing from an answer."""
        brokers.until("the nodes find each other",
                      lambda: "3 nodes" in self.ctl("cluster", "health", "--wait", "--timeout", "1m"))

    def restart(self, flags):
        """One node after the other, as the page says."""
        for node in self.founders:
            node.terminate()
            node.process.wait(LIMIT_S)
            node.flags = flags
            node.start()
            self.healthy()

    def logs(self):
        return "".join(node.log() for node in self.founders)


class Load:
    """Writes numbers and reads them back, until it is stopped."""

    def __init__(self, name, settings):
        self.name, self.settings = name, settings
        self.acknowledged, self.refused, self.read = set(), [], set()
        self.ends = threading.Event()
        self.threads = [threading.Thread(target=one, daemon=True) for one in (self.write, self.follow)]
        for thread in self.threads:
            thread.start()

    def write(self):
        def answered(error, message):
            if error:
                self.refused.append(str(error))
            else:
                self.acknowledged.add(message.value())

        producer = Producer(self.settings | {"enable.idempotence": True})
        number = 0
        while not self.ends.is_set():
            number += 1
            producer.produce("orders", f"{self.name} {number}", on_delivery=answered)
            producer.poll(0.01)
        if producer.flush(LIMIT_S):
            self.refused.append("no answer")

    def follow(self):
        consumer = Consumer(self.settings | {
            "group.id": f"readers-{self.name}", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        end = None
        while end is None or time.monotonic() < end and not self.acknowledged <= self.read:
            message = consumer.poll(0.2)
            if message and not message.error():
                self.read.add(message.value())
            if self.ends.is_set() and not self.threads[0].is_alive():
                end = end or time.monotonic() + LIMIT_S
        consumer.close()

    def begun(self):
        end = time.monotonic() + LIMIT_S
        while not self.read & self.acknowledged:
            if time.monotonic() > end:
                raise RuntimeError(f"{self.name}: nothing came back: {self.refused[:3]}")
            time.sleep(0.05)
        return self

    def stop(self):
        """What went wrong, or nothing."""
        self.ends.set()
        for thread in self.threads:
            thread.join(2 * LIMIT_S)
        lost = len(self.acknowledged - self.read)
        return f"{lost} lost, refused: {self.refused[:3]}" if lost or self.refused else ""


def say(name, wrong, why=""):
    print(f"{name}\t{'fail' if wrong else 'ok'}\t{wrong or why}", flush=True)


def secure(cluster):
    accept_both, require = steps()
    cluster.start().healthy()
    cluster.ctl("topic", "create", "orders", "--partitions", "3")
    open_settings = {"bootstrap.servers": cluster.bootstrap, "log_level": 0}
    load = Load("open", open_settings).begun()

    cluster.ctl("tls", "init", "certs")
    cluster.restart(accept_both)
    cluster.login = ["--tls-dir", "certs"]
    password = cluster.ctl("user", "create", "alice").strip()
    cluster.ctl("acl", "allow", "alice", "read,write", "topic:orders")
    cluster.ctl("acl", "allow", "alice", "read", "group:readers-*")
    is_logged = "would be denied by the rules principal=User:ANONYMOUS" in cluster.logs()
    say("clients without login are logged", "" if is_logged else "no line in any log")

    moved = Load("secured", open_settings | {
        "security.protocol": "SASL_SSL", "ssl.ca.location": "certs/ca.pem",
        "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "alice", "sasl.password": password,
    }).begun()
    say("clients go on without TLS", load.stop(), f"{len(load.acknowledged)} records")
    cluster.restart(require)
    say("clients go on with TLS", moved.stop(), f"{len(moved.acknowledged)} records")
    try:
        AdminClient(open_settings).list_topics(timeout=3)
        say("TLS is required at the end", "a client without TLS got an answer")
    except KafkaException:
        say("TLS is required at the end", "")


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--first-port", type=int, help="use the ports from this one on")
    args = parser.parse_args()
    folder = tempfile.mkdtemp(prefix="walrus-securing-")
    os.chdir(folder)
    cluster = Cluster(folder, secured.free_ports(args.first_port))
    try:
        secure(cluster)
    except Exception as error:
        say("every step works", f"{type(error).__name__}: {error}".replace("\n", " "))
        print(cluster.logs()[-2000:], file=sys.stderr)
    finally:
        cluster.kill()
        os.chdir("/")
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
