"""Lookups, decoding, validation and memory on one node."""

import json
import pathlib
import re
import statistics
import subprocess
import time

from scene import alone

RECORDS, ROUNDS = 1_000_000, 5


def schema(number):
    fields = [{"name": name, "type": kind} for name, kind in (("id", "long"), ("item", "string"), ("note", ["null", "string"]))]
    return json.dumps({"type": "record", "name": f"shop.Order{number}", "fields": fields})


def cpu_s(node):
    return time.clock_gettime((~node.pid << 3) | 2)


def timed(node, work):
    """Seconds, and those of the node's CPU."""
    began, before = time.monotonic(), cpu_s(node)
    work()
    return time.monotonic() - began, cpu_s(node) - before


def run(folder):
    with alone(folder / "records") as node:
        validation(node, folder)
        seconds = [timed(node, lambda: node.ctl("consume", "off", "-n", str(RECORDS)))[0] for _ in range(3)]
        assert node.ctl("consume", "off", "-n", "1").startswith('{"id":1,')
        print(f"  consume: {RECORDS / statistics.median(seconds):,.0f} records/s")
        before = cpu_s(node)
        said = subprocess.check_output(["wrk", "-t1", "-c32", "-d5s", f"{node.url}/schemas/ids/1"], text=True)
        assert "Non-2xx" not in said, said
        print(f"  lookups: {int(re.findall('([0-9]+) requests in', said)[0]) / (cpu_s(node) - before):,.0f} per s and core")
    with alone(folder / "memory") as node:
        memory(node)


def validation(node, folder):
    """Records of 100 bytes, to three topics in turn."""
    (folder / "lines").write_bytes((b"\0\0\0\0\x01\x02\xb6\x01" + b"x" * 91 + b"\0\n") * RECORDS)
    times = {"off": [], "id": [], "payload": []}
    for level in times:
        node.ctl("topic", "create", level, "--partitions", "1", "--set", f"walrus.value.schema.validation={level}")
        node.registry("POST", f"/subjects/{level}-value/versions", {"schema": schema(0)})
    for level in [*times] * ROUNDS:
        command = ["kcat", "-P", "-b", node.bootstrap, "-t", level, "-l", folder / "lines"]
        times[level].append(timed(node, lambda command=command: subprocess.run(command, check=True)))
    for level, rounds in times.items():
        seconds, cpu = map(statistics.median, zip(*rounds, strict=True))
        print(f"  validation {level}: {RECORDS / seconds:,.0f} records/s, {cpu / RECORDS * 1e6:.2f} µs of the node each")


def memory(node):
    def resident_mib():
        return int(re.findall(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{node.pid}/status").read_text())[0]) >> 10
    before = resident_mib()
    for first in range(0, 100_000, 500):
        node.ask("/v1/edits", {"edits": [
            {"verb": "schema", "subject": f"topic-{it // 10}-value",
             "version": {"version": it % 10 + 1, "id": it + 1, "type": "AVRO", "schema": schema(it)}}
            for it in range(first, first + 500)]})
    time.sleep(10)
    print(f"  100,000 versions of {len(schema(0))} bytes: {resident_mib() - before} MiB more resident memory")
    node.stop()
    node.start().ready()
    time.sleep(10)
    print(f"  after a restart: {resident_mib() - before} MiB")
