"""The workloads of playbooks move in and back. `walrusctl history check` judges what all of them saw."""

import json
import subprocess
import time

import brokers
from bench import PATIENCE_S, same
from scene import committed

PRODUCER = {"rate": 200, "value_bytes": {"least": 100, "most": 1000}, "compression": [], "acks": "idempotent"}
TRANSACTIONS = {"rate": 30, "transactions": {"lasts": 400, "aborts_per_million": 300_000, "deaths_per_million": 0}}


class History:
    def __init__(self, scene):
        self.scene, self.folder, self.running = scene, scene.folder / "history", {}
        self.origin_us = time.monotonic_ns() // 1000
        self.folder.mkdir()
        # Markers and aborted records leave gaps.
        (self.folder / "topics.jsonl").write_text('{"sparse":{"t":0,"topic":"t"}}\n')

    def load(self, bench, name, *words):
        words = [brokers.cargo_program("walrus-load"), *words, "-b", bench.bootstrap, "--origin-us", self.origin_us,
                 "--history", self.folder / f"{name}.jsonl"]
        process = subprocess.Popen(map(str, words), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                   stderr=self.scene.enter_context(open(self.folder / f"{name}.log", "wb")))
        self.running[name] = process
        self.scene.callback(process.kill)

    def work(self, bench, name, kind, settings):
        does = {kind: {"topic": "t", "clients": 1, "client_config": {"reconnect.backoff.max.ms": "500"}, **settings}}
        self.load(bench, name, "work", "--workload", json.dumps({"name": name, "phases": [], "does": does}))

    def produce(self, bench, name, **settings):
        self.work(bench, name, "produce", {**PRODUCER, **settings})

    def consume(self, bench, name):
        self.work(bench, name, "consume", {"group": "g"})

    def goes_on(self):
        """Waits until each workload has got further in each partition."""
        def count(name, partition):
            lines = (line for file in self.folder.glob(f"{name}.jsonl") for line in file.read_text().splitlines())
            return sum(line.startswith(('{"acked"', '{"read"')) and f'"p":{partition},' in line for line in lines)

        before = {(name, partition): count(name, partition) for name in self.running for partition in range(3)}
        for key, was in before.items():
            self.scene.new.until(lambda key=key, was=was: count(*key) > was + 10, f"progress of {key}")

    def end(self, *names):
        for name in names:
            process = self.running.pop(name)
            process.communicate(timeout=PATIENCE_S)
            same(process.returncode, 0, f"{name}: {(self.folder / f'{name}.log').read_text()[-500:]}")

    def kills(self, node):
        self.goes_on()
        self.scene.new.kill_broker(node)
        self.scene.walrus.wait_seen()
        self.goes_on()
        self.scene.restart_kafka()
        self.goes_on()


def run(scene):
    (old, new), history = scene.start(3), History(scene)
    old.make("t")
    history.produce(old, "direct")
    history.produce(old, "transactions-before", **TRANSACTIONS)
    history.consume(old, "group-before")
    history.goes_on()
    scene.link("--forward")
    scene.until_state("copying")
    history.produce(new, "forwarded")
    history.end("group-before")
    history.consume(new, "group-here")
    history.kills(1)
    history.end("direct", "transactions-before")
    scene.ctl("link promote t --yes --idle 2s")
    history.produce(new, "transactions-here", **TRANSACTIONS)
    scene.ctl("link reverse t --yes")
    history.kills(2)
    history.end("forwarded", "transactions-here", "group-here")
    scene.ctl("link demote t --yes")
    new.until(lambda: committed(old, "g") == committed(new, "g"), "the offsets go back")
    history.produce(old, "direct-again")
    history.consume(old, "group-again")
    history.goes_on()
    history.end("direct-again", "group-again")
    scene.until_state("copying")
    scene.ctl("link verify old")
    # Each cluster alone must have every record.
    for bench in (old, new):
        history.load(bench, "read-back", "read-back", "-t", "t")
        history.end("read-back")
        print(scene.ctl(f"history check {history.folder}"))
        (history.folder / "read-back.jsonl").unlink()
