"""The lines that read a topic, with `walrus-load fetch`. Each is given a `lines.Bench`."""

import contextlib
import os
import pathlib
import time
from typing import Any

RECORD_BYTES = 1024
JAVA_BATCH_BYTES = 16_384

Report = dict[str, Any]


def evict(folder: pathlib.Path) -> None:
    """Drops all files below a folder from the page cache."""
    os.sync()
    for path in folder.rglob("*"):
        if path.is_file():
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def disk_bytes(pids: list[int]) -> int:
    """What the processes have read from devices, through the page cache or past it."""
    total = 0
    for pid in pids:
        counters = dict(line.split(": ") for line in pathlib.Path(f"/proc/{pid}/io").read_text().splitlines())
        total += int(counters["read_bytes"])
    return total


def fetch(bench: Any, partitions: int, *more: object) -> Report:
    """One pass over the topic. `disk_percent` is above 100 if the brokers read more than they send."""
    before = disk_bytes(bench.broker.pids)
    report: Report = bench.load("fetch", "-t", bench.topic, "-p", partitions, *bench.meters(), *more)
    from_disk = disk_bytes(bench.broker.pids) - before
    return {**report, "disk_percent": 100 * from_disk / report["bytes"]}


def fill_cold(bench: Any, partitions: int, records: int) -> None:
    """A topic in the Java client's batches that is on the disk and not in the page cache."""
    bench.create(bench.topic, partitions)
    bench.fill(bench.topic, partitions, RECORD_BYTES, records, "--batch-bytes", JAVA_BATCH_BYTES)
    time.sleep(0.5)  # Walrus writes the last batches to their segments after the acks.
    evict(bench.broker.folder)


def warm(bench: Any) -> Report:
    """A topic of 2 GB is read from its start: warm, and again first thing after a restart."""
    bench.create(bench.topic, 6)
    bench.fill(bench.topic, 6, RECORD_BYTES, bench.quicker(2_000_000, 100_000))
    fetch(bench, 6)  # Once unmeasured, so that the broker has cached what it will.
    second = fetch(bench, 6)
    bench.broker.stop()
    bench.broker.start().ready(bench.topic, 6)
    return {"warm": second, "after_restart": fetch(bench, 6)}


def cold(bench: Any) -> Report:
    """A sealed segment of 1 GiB in the Java client's batches is read from the disk."""
    records = bench.quicker(1_000_000, 100_000)
    fill_cold(bench, 1, records + records // 10)
    return fetch(bench, 1, "--records-each", records)


def one_of_six(bench: Any) -> Report:
    """One of six partitions that were written together is read from the disk: 200 MB in the Java client's batches."""
    fill_cold(bench, 6, bench.quicker(1_200_000, 120_000))
    return fetch(bench, 6, "--partition", 0)


def twice(bench: Any) -> Report:
    """Six partitions with 600 MB are read from the disk, and at once read again."""
    fill_cold(bench, 6, bench.quicker(600_000, 120_000))
    first = fetch(bench, 6)
    return {"first_pass": first, "second_pass": fetch(bench, 6)}
