"""What is measured of transactions, compaction and large groups. The load is `tests/interop/clients/go/measure`."""

import functools
import json
import subprocess

import brokers
from lines_groups import make_offsets_topic

BOTH = ("kafka", "walrus")


class KafkaAlone(brokers.Kafka):
    """Its cleaner looks for work every 100 ms, not every 15 s."""

    settings = "log.cleaner.backoff.ms=100\n"


class WalrusAlone(brokers.Walrus):
    """It looks for work every 100 ms, not every 10 s."""

    def prepare(self):
        self.env["WALRUS_MONITOR_CHECK_MS"] = "100"


ALONE = {"kafka": KafkaAlone, "walrus": WalrusAlone}


@functools.cache
def program():
    made = brokers.CACHE / "measure"
    subprocess.run(["go", "build", "-mod=readonly", "-o", str(made), "./measure"], check=True,
                   cwd=brokers.HERE.parent / "interop" / "clients" / "go")
    return made


def measure(bench, line, **flags):
    flags = {"bootstrap": bench.broker.bootstrap, "topic": bench.topic, "warmup": f"{bench.warmup}s",
             "for": f"{bench.seconds}s", **flags}
    words = [f"-{name.replace('_', '-')}={value}" for name, value in flags.items()]
    done = subprocess.run([program(), *words, line], capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip())
    return json.loads(done.stdout)


def transactions(producers, each):
    def line(bench):
        bench.create(bench.topic, 50)
        bench.broker.wait_in_sync(bench.topic, 50)
        return bench.when_warm(lambda: measure(bench, "transactions", partitions=50, clients=producers, each=each))

    line.__doc__ = f"{producers} producers commit a record of 100 bytes to each of {each} partitions."
    return line


def members(protocol):
    def line(bench):
        count = bench.quicker(1000, 20)
        bench.create(bench.topic, count)
        bench.broker.wait_in_sync(bench.topic, count)
        make_offsets_topic(bench)
        return measure(bench, "members", partitions=count, clients=count, protocol=protocol)

    line.__doc__ = f"1,000 members with the {protocol} protocol join, and ten of them restart."
    return line


def compaction(keys, versions, value_bytes):
    def line(bench):
        for topic in (bench.topic, "quiet"):
            bench.create(topic, 1)
        report = measure(bench, "compaction", keys=bench.quicker(keys, 10_000), versions=versions,
                         value_bytes=value_bytes, **{"for": "4m"})
        with open(f"/proc/{bench.broker.pid}/status") as status:
            peak = next(line for line in status if line.startswith("VmHWM"))
        return {**report, "rss_peak_kib": int(peak.split()[1])}

    line.__doc__ = f"{keys:,} keys with {versions} values of {value_bytes} bytes each are compacted."
    return line


#: name: (function, clusters that it is run on)
LINES = {
    **{f"transactions-{producers}x{each}": (transactions(producers, each), BOTH)
       for producers in (100, 1) for each in (50, 1)},
    **{f"members-{protocol}": (members(protocol), BOTH) for protocol in ("classic", "consumer")},
}
SITTINGS = [[name for name in LINES if name.startswith("transactions")],
            ["members-classic"], ["members-consumer"]]

#: On one node.
COMPACTION = {
    "keys-1m": (compaction(1_000_000, 10, 100), BOTH),
    "keys-100m": (compaction(100_000_000, 2, 4), BOTH),
}
