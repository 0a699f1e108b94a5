"""What the bucket costs producers, and how quick reads and restores are. One node."""

import json
import statistics
import subprocess
import time

import brokers
from brokers import until
from nodes import Nodes

ROUNDS = 3
SETTINGS = "bucket: { cache-bytes: 256MiB, snapshot-ms: 2000 }\nsegments: { check-ms: 1000 }\n"
STEADY = "produce -t steady -p 6 -s 1024 --acks all --rate 5000 --linger-ms 0 --warmup 1 --seconds 4"


def load(nodes, line):
    command = [brokers.cargo_program("walrus-load"), "-b", nodes.bootstrap, *line.split()]
    return json.loads(subprocess.run(command, check=True, capture_output=True).stdout)


def show(what, values, unit):
    print(f"{what}: {statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f}) {unit}")


def fill(nodes, topic, mib):
    """One sealed segment that stays out of the bucket until `upload`."""
    nodes.ctl(f"topic create {topic} --partitions 1 --set remote.log.copy.disable=true")
    load(nodes, f"produce -t {topic} -p 1 -s 1024 --acks all --records {mib * 1000}")
    nodes.ctl(f"rollover {topic} --yes --wait")
    subprocess.run(["sync"], check=True)


def upload(nodes, topic, meanwhile=lambda: None):
    nodes.ctl(f"topic alter {topic} --unset remote.log.copy.disable --yes")
    result = meanwhile()
    until("the upload", lambda: not nodes.status()["waiting"]["segments"])
    return result


def requests(nodes):
    return nodes.status()["nodes"][0]["view"]["requests"]


def restore(nodes, url):
    """Loses the node. Returns the time from the restore to the first record."""
    until("a current snapshot", lambda: not nodes.status()["nodes"][0]["view"].get("snapshot_lag_ms", 1))
    nodes.kill()
    nodes.start("--await-restore").ready()
    began = time.monotonic()
    nodes.ctl(f"cluster restore {url} --take-over --yes")
    assert nodes.run("consume wide --count 1 --format json").stdout
    return time.monotonic() - began


def measure(folder, url, env):
    with Nodes(folder / "nodes", SETTINGS, env, count=1) as nodes:
        nodes.ctl(f"bucket add {url}")
        nodes.ctl("topic create steady --partitions 6 --set remote.log.copy.disable=true")
        quiet, busy = [], []
        for number in range(ROUNDS):
            # At 32 MiB/s this takes as long as the measurement.
            fill(nodes, f"filler{number}", 170)
            quiet.append(load(nodes, STEADY)["latency"]["p99_us"] / 1000)
            during = upload(nodes, f"filler{number}", lambda: load(nodes, STEADY))
            busy.append(during["latency"]["p99_us"] / 1000)
        show("p99 of 5,000 records/s", quiet, "ms")
        show("... during uploads", busy, "ms")

    with Nodes(folder / "nodes", SETTINGS, env, count=1) as nodes:
        url += "-restored"
        nodes.ctl(f"bucket add {url}")
        nodes.ctl("topic create wide --partitions 1000")
        load(nodes, "produce -t wide -p 1000 -s 100 --acks all --records 1000000")
        nodes.ctl("rollover wide --rate 2000/s --yes --wait")
        until("all uploads", lambda: not nodes.status()["exposed"] and not nodes.status()["waiting"]["segments"])
        show("restore of 1,000 partitions to the first record", [restore(nodes, url) for _ in range(ROUNDS)], "s")

        fill(nodes, "old", 1000)
        before = requests(nodes)
        upload(nodes, "old")
        print(f"requests to write 1 GiB: {requests(nodes) - before}")
        times, rates = [], []
        for _ in range(ROUNDS):
            times.append(restore(nodes, url))
            before, began = requests(nodes), time.monotonic()
            load(nodes, "consume -t old -p 1")
            rates.append(1024 / (time.monotonic() - began))
            print(f"requests to read 1 GiB: {requests(nodes) - before}")
        show("... with ten times the bytes", times, "s")
        show("cold read of one partition", rates, "MB/s")
