"""A producer and a consumer with librdkafka's defaults, which go on while a check changes the cluster."""

import contextlib
import subprocess
import threading
import time
from collections.abc import Iterator

from release import Release
from shell import until

RECORDS_PER_SECOND = 20
# kcat reads its input in blocks of this size, so a shorter line would wait for the next ones.
LINE_BYTES = 1024


class Load:
    def __init__(self, release: Release, topic: str) -> None:
        self.release = release
        self.topic = topic
        self.sent = 0
        # For each key, the milliseconds from the producer's timestamp until the consumer had the record.
        self.delays: dict[str, int] = {}
        self.stopping = threading.Event()
        kcat = ["kcat", "-b", release.bootstrap, "-t", topic, "-E", "-dbroker"]
        with release.log.with_suffix(".clients.log").open("a") as log:
            self.producer = subprocess.Popen([*kcat, "-P", "-K:", "-Xenable.idempotence=true"], text=True, bufsize=1,
                                             stdin=subprocess.PIPE, stderr=log)
            self.consumer = subprocess.Popen([*kcat, "-C", "-u", "-o", "beginning", "-f", "%k %T\n"], text=True,
                                             stdout=subprocess.PIPE, stderr=log)
        for work in self.produce, self.consume:
            threading.Thread(target=work, daemon=True).start()

    def produce(self) -> None:
        assert self.producer.stdin
        with contextlib.suppress(BrokenPipeError), self.producer.stdin as lines:
            while not self.stopping.wait(1 / RECORDS_PER_SECOND):
                print(f"{self.sent}:".ljust(LINE_BYTES - 1, "."), file=lines)
                self.sent += 1

    def consume(self) -> None:
        assert self.consumer.stdout
        for line in self.consumer.stdout:
            key, timestamp = line.split()
            self.delays.setdefault(key, int(time.time() * 1000) - int(timestamp))

    def finish(self, what: str, first: int) -> None:
        self.stopping.set()
        assert self.producer.wait(120) == 0, "the producer could not deliver every record"
        until("the consumer to have every record", lambda: len(self.delays) == self.sent)
        delays = [self.delays[str(key)] for key in range(first, self.sent)]
        slowest = max(delays)
        self.release.note(f"the slowest was record {first + delays.index(slowest)}")
        late = sum(delay > 2000 for delay in delays)
        self.release.figures.append(f"{what}: the slowest of {len(delays)} records took {slowest} ms, {late} over 2 s")
        assert self.release.keys(self.topic) == [str(key) for key in range(self.sent)], "a record is lost or doubled"


@contextlib.contextmanager
def load(release: Release, what: str) -> Iterator[None]:
    """Each record that is sent during the block must be stored once. How long they took is only reported."""
    topic = f"load-{len(release.figures)}"
    release.walrusctl("topic", "create", topic, "--partitions=6")
    running = Load(release, topic)
    try:
        until("the first records", lambda: len(running.delays) > 2 * RECORDS_PER_SECOND)
        first = running.sent
        release.note(f"record {first} is next, and {RECORDS_PER_SECOND} follow each second")
        yield
        running.finish(what, first)
    finally:
        running.stopping.set()
        for client in running.producer, running.consumer:
            client.kill()
            client.wait()
