"""What is measured: one function for each line of the comparison of one node with one.

A line is given a fresh broker (started, ready, empty), runs the load program against it and returns
raw figures. It knows nothing of rounds, medians or tables: `run` and `table.py` do.
"""

import json
import os
import subprocess
import tempfile
import threading
import time

import fetching
from warming import COMPILING_MAX, compiling_s

KIB = 1024
#: librdkafka's default, the Java client's default, and one between for many partitions.
BATCH_BYTES, SMALL_BATCH_BYTES, STICKY_BATCH_BYTES = 1_000_000, 16_384, 131_072
WRITERS = ("kafka", "kafka-flushed", "walrus")
PEERS = ("kafka", "walrus")
#: Each run can write several GB, so a JVM that still compiles after these is measured as it is.
WARM_RUNS_MAX = 6


class Bench:
    """What a line works with: a broker or a cluster, the load program, how long to measure."""

    def __init__(self, broker, load, seconds, warmup, quick, topic="load"):
        self.broker = broker
        self.topic = topic
        self.load_program = load
        self.seconds = seconds
        self.warmup = warmup
        self.quick = quick

    def load(self, *arguments, timeout_s=None):
        """Runs the load program and returns its report."""
        with tempfile.NamedTemporaryFile(suffix=".json") as report:
            at = getattr(self.broker, "load_flags", ["-b", self.broker.bootstrap])
            command = [str(self.load_program), *map(str, arguments), *at, "--json", report.name]
            done = subprocess.run(command, capture_output=True, text=True,
                                  timeout=timeout_s or 600, stdin=subprocess.DEVNULL)
            if done.returncode != 0:
                raise RuntimeError(f"{' '.join(command[1:])}\n{done.stderr.strip()}")
            text = report.read()
            return json.loads(text) if text else {}

    def create(self, topic, partitions):
        configs = [part for config in self.broker.topic_configs for part in ("--config", config)]
        self.load("create-topic", "-t", topic, "-p", partitions,
                  "--replication-factor", self.broker.copies, *configs)

    def meters(self):
        """Whose CPU and memory the load program is to look at."""
        return [part for pid in self.broker.pids for part in ("--broker-pid", pid)]

    def produce(self, topic, partitions, record_bytes, *more, batch_bytes=BATCH_BYTES):
        """Open-loop produce for the measured time; the broker's cost is in the report.

        Five requests are in flight, as in clients today. They are so because they are idempotent;
        here it is set by itself, for an idempotent librdkafka keeps to one request for each
        partition (it holds the *records* in flight against its limit of five), and one partition
        would be compared with six at a fifth of the requests.
        """
        return self.load(
            "produce", "-t", topic, "-p", partitions, "-s", record_bytes, "--acks", "all",
            "-X", "max.in.flight=5", "--batch-bytes", batch_bytes, "--warmup", self.warmup,
            "--seconds", self.seconds, *self.meters(), *more,
            timeout_s=self.warmup + self.seconds + 300)

    def fill(self, topic, partitions, record_bytes, records, *more):
        """Writes exactly `records` records."""
        return self.load("produce", "-t", topic, "-p", partitions, "-s", record_bytes,
                         "--acks", "all", "--records", records, *more, timeout_s=1800)

    def when_warm(self, measure):
        """Repeats a measurement while a JVM compiles, and returns the last report. Walrus needs one run."""
        pids = self.broker.pids
        for _ in range(self.quicker(WARM_RUNS_MAX, 1)):
            os.sync()  # This run should not pay for the writes of the one before.
            compiled_s, used_s = compiling_s(pids), cpu_s(pids)
            report = measure()
            compiling = (compiling_s(pids) - compiled_s) / (cpu_s(pids) - used_s)
            if compiling < COMPILING_MAX:
                break
        return {**report, "compiling": round(compiling, 3)}

    def quicker(self, full, quick):
        return quick if self.quick else full


def throughput_1k(bench):
    """6 partitions, acks=all, 1 KiB records, as fast as possible."""
    bench.create(bench.topic, 6)
    return bench.when_warm(lambda: bench.produce(bench.topic, 6, KIB))


def throughput_100(bench):
    """The same with records of 100 bytes."""
    bench.create(bench.topic, 6)
    return bench.when_warm(lambda: bench.produce(bench.topic, 6, 100))


def roundtrip(bench):
    """One 1 KiB record in flight, acks=all."""
    bench.create(bench.topic, 1)
    return bench.load(
        "roundtrip", "-t", bench.topic, "-s", KIB, "--warmup", bench.warmup,
        "--seconds", bench.seconds, *bench.meters())


def steady_5000(bench):
    """5,000 records of 1 KiB per second over 6 partitions, acks=all, no linger."""
    bench.create(bench.topic, 6)
    return bench.produce(bench.topic, 6, KIB, "--rate", 5000, "--linger-ms", 0)


#: A segment of this size holds 1,000 records of 1 KiB. Kafka takes no smaller ones.
SHORT_SEGMENT_BYTES = 1 << 20


def rolls(bench):
    """A consumer follows 2,000 records/s: with segments of 1,000 records, and without a roll."""
    reports = {}
    for name, configs in (("without", []),
                          ("with", ["--config", f"segment.bytes={SHORT_SEGMENT_BYTES}"])):
        bench.load("create-topic", "-t", name, "-p", 1,
                   "--replication-factor", bench.broker.copies, *configs)
        reports[name] = bench.load("follow", "-t", name, "-s", KIB, "--warmup", bench.warmup,
                                   "--seconds", bench.seconds)
    return reports


def ready_empty(bench):
    """From exec to serving, on an empty folder; then ten seconds of doing nothing."""
    ready_s = bench.ready_s
    time.sleep(bench.quicker(5, 1))
    return {"ready_s": ready_s, **idle(bench, bench.quicker(10, 2))}


def idle(bench, seconds):
    """CPU and memory of a broker that nobody asks anything."""
    before = process(bench.broker.pid)
    time.sleep(seconds)
    after = process(bench.broker.pid)
    return {
        "idle_rss_kib": after["rss_kib"],
        "idle_cpu_percent": 100 * (after["cpu_s"] - before["cpu_s"]) / seconds,
    }


def ready_after_kill(bench):
    """kill -9 in the middle of a load that has gone round the whole WAL ring (1 GB and more)."""
    bench.create("load", 6)
    bench.fill("load", 6, KIB, bench.quicker(1_000_000, 100_000))
    killed = threading.Event()

    def kill_soon():
        time.sleep(bench.quicker(3, 1))
        bench.broker.kill()
        killed.set()

    killer = threading.Thread(target=kill_soon)
    killer.start()
    try:
        # It fails, of course; what was acked before does not matter here.
        bench.load("produce", "-t", "load", "-p", 6, "-s", KIB, "--warmup", 0, "--seconds", 4,
                   "--message-timeout-ms", 1000)
    except RuntimeError:
        pass
    killer.join()
    assert killed.is_set()
    ready_s = bench.broker.start().ready("load", 6)
    return {"ready_s": ready_s, "idle_rss_kib": process(bench.broker.pid)["rss_kib"]}


def ready_5000(bench):
    """5,000 partitions that hold data: kill -9, then from exec until every one answers."""
    partitions = bench.quicker(5000, 200)
    bench.create("many", partitions)
    bench.fill("many", partitions, KIB, partitions * 20, "--spread", "every-record")
    time.sleep(bench.quicker(5, 1))  # Its files are written behind the acks.
    quiet = idle(bench, bench.quicker(10, 2))
    bench.broker.kill()
    bench.broker.start()
    ready_s = bench.broker.ready("many", partitions, timeout_s=300)
    return {"ready_s": ready_s, **quiet}


def touch(bench, partitions):
    """Makes a topic and writes to every partition once; returns the seconds that this took.

    The first record of a partition makes files, and that is a figure of its own: it must not run
    on into the window, where it would look like the cost of every record.
    """
    bench.create("load", partitions)
    return bench.fill("load", partitions, KIB, partitions, "--spread", "every-record",
                      "--message-timeout-ms", 300_000)["seconds"]


def sticky(partitions):
    def line(bench):
        first_records_s = touch(bench, partitions)
        report = bench.when_warm(lambda: bench.produce("load", partitions, KIB, batch_bytes=STICKY_BATCH_BYTES))
        return {**report, "first_records_s": first_records_s}

    line.__doc__ = f"The first line's load in batches of 128 KiB over {partitions:,} partitions."
    return line


def every_record(partitions):
    """Batches fill up to 16 KiB while five requests are in flight, as in the Java client."""

    def line(bench):
        first_records_s = touch(bench, partitions)
        report = bench.produce("load", partitions, KIB, "--spread", "every-record",
                               batch_bytes=SMALL_BATCH_BYTES)
        return {**report, "first_records_s": first_records_s}

    line.__doc__ = f"Every 1 KiB record to another of {partitions:,} partitions."
    return line


#: name: (function, brokers that it is run on)
LINES = {
    "throughput-1k": (throughput_1k, WRITERS),
    "throughput-100": (throughput_100, WRITERS),
    "roundtrip": (roundtrip, WRITERS),
    "steady-5000": (steady_5000, WRITERS),
    "consume-2gb": (fetching.warm, PEERS),
    "consume-cold": (fetching.cold, PEERS),
    "consume-one-of-six": (fetching.one_of_six, PEERS),
    "consume-twice": (fetching.twice, PEERS),
    "rolls": (rolls, PEERS),
    "ready-empty": (ready_empty, PEERS),
    "ready-after-kill": (ready_after_kill, PEERS),
    "ready-5000": (ready_5000, PEERS),
    "sticky-1": (sticky(1), PEERS),
    "sticky-100": (sticky(100), PEERS),
    "sticky-1000": (sticky(1000), PEERS),
    "sticky-5000": (sticky(5000), PEERS),
    "every-record-1000": (every_record(1000), PEERS),
    "every-record-5000": (every_record(5000), PEERS),
}


def cpu_s(pids):
    return sum(process(pid)["cpu_s"] for pid in pids)


def process(pid):
    """CPU seconds and resident memory of a process."""
    with open(f"/proc/{pid}/stat") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    with open(f"/proc/{pid}/statm") as file:
        pages = int(file.read().split()[1])
    ticks = os.sysconf("SC_CLK_TCK")
    return {
        "cpu_s": (int(fields[11]) + int(fields[12])) / ticks,
        "rss_kib": pages * os.sysconf("SC_PAGE_SIZE") // 1024,
    }
