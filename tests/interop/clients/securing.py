#!/usr/bin/env python3
"""Secures three running nodes while clients write and read, in the steps of docs/security.md and with
the flags that it gives. Prints a line for each rule: NAME, ok | fail, why.

  tests/interop/clients/securing.py [--first-port 23100]      with a Python that has confluent-kafka
"""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient

sys.dont_write_bytecode = True

import secured  # noqa: E402

SECTION = "Secure a running cluster"
NODES = (1, 2, 3)
LIMIT_S = 60


def steps():
    """The flags of both restarts, as the page has them, for the folder `certs`."""
    text = secured.PAGE.read_text().split(f"## {SECTION}\n")[1].split("\n## ")[0]
    lines = [line.split() for line in text.splitlines() if line.strip().startswith("walrusd ")]
    return [["certs" if word == "node1" else word for word in line[1:]] for line in lines]


class Cluster:
    """Three nodes, each a process that is restarted with other flags."""

    def __init__(self, ports):
        self.clients, self.peers, self.admins = ports[:3], ports[3:6], ports[6:9]
        self.bootstrap = ",".join(f"127.0.0.1:{port}" for port in self.clients)
        self.programs = secured.programs(pathlib.Path("bin"))
        self.processes = {}
        self.login = []

    def start(self, node, flags):
        at = node - 1
        peers = ",".join(f"127.0.0.1:{port}" for port in self.peers)
        command = [self.programs / "walrusd", "--node-id", str(node), "--data-dir", "data",
                   "--client-port", self.clients[at], "--raft-port", self.peers[at],
                   "--admin-port", self.admins[at], "--peers", peers, *flags]
        with open(f"node{node}.log", "ab") as log:
            self.processes[node] = subprocess.Popen(command, stdout=log, stderr=log,
                                                    stdin=subprocess.DEVNULL, env=self.env())
        return self

    def env(self):
        clean = {name: value for name, value in os.environ.items() if not name.startswith("WALRUS")}
        return clean | {"WALRUS_ENDPOINTS": ",".join(f"127.0.0.1:{port}" for port in self.admins)}

    def ctl(self, *arguments):
        done = subprocess.run([self.programs / "walrusctl", *self.login, *arguments], env=self.env(),
                              capture_output=True, text=True, timeout=2 * LIMIT_S)
        if done.returncode != 0:
            raise RuntimeError(f"walrusctl {' '.join(arguments)}: {done.stdout}{done.stderr}")
        return done.stdout

    def healthy(self):
        """Waits until all nodes serve. A node that starts may still be missing from an answer."""
        end = time.monotonic() + LIMIT_S
        while f"{len(NODES)} nodes" not in self.ctl("cluster", "health", "--wait", "--timeout", "1m"):
            if time.monotonic() > end:
                raise RuntimeError("the nodes do not find each other")
            time.sleep(0.2)

    def restart(self, flags):
        """One node after the other, as the page says."""
        for node in NODES:
            self.processes[node].terminate()
            self.processes[node].wait(LIMIT_S)
            self.start(node, flags)
            self.healthy()

    def logs(self):
        return "".join(pathlib.Path(f"node{node}.log").read_text(errors="replace") for node in NODES)

    def stop(self):
        for process in self.processes.values():
            process.kill()
            process.wait()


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
    for node in NODES:
        cluster.start(node, [])
    cluster.healthy()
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
    cluster = Cluster(secured.free_ports(args.first_port))
    try:
        secure(cluster)
    except Exception as error:
        say("every step works", f"{type(error).__name__}: {error}".replace("\n", " "))
        print(cluster.logs()[-2000:], file=sys.stderr)
    finally:
        cluster.stop()
        os.chdir("/")
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
