"""Benchmarks beside version 0.4.0. The versions take turns, each time with two new sites of one node."""

import concurrent.futures
import os
import pathlib
import shutil
import statistics
import threading
import time
from collections.abc import Callable

from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import AdminClient, NewTopic

import brokers
import probe
from sites import Site, eventually, released, started

ROUNDS = 5
TOPICS = [f"topic-{number:04}" for number in range(1_000)]
VERSIONS_PER_TOPIC = 5
#: The topics that have a writer. A switch may take the topics in the order of their names.
WRITTEN = [TOPICS[0], TOPICS[len(TOPICS) // 2], TOPICS[-1]]
PARTITIONS, RECORDS, RECORD_BYTES, COPIES = 4, 400_000, 1_000, 3

Figures = dict[str, float]


def in_turns(folder: pathlib.Path, measure: Callable[[Site, Site, bool], Figures]) -> None:
    programs = {"0.4.0": released(), "this version": None}
    rounds: dict[str, list[Figures]] = {version: [] for version in programs}
    for _ in range(ROUNDS):
        for version, program in programs.items():
            a, b = (Site(folder / "round", name, 1, program, settings="") for name in "ab")
            with started(a, b):
                rounds[version].append({**measure(a, b, program is None), "load of the machine": os.getloadavg()[0]})
            shutil.rmtree(folder / "round")
    for name in rounds["0.4.0"][0]:
        for version, figures in rounds.items():
            values = [round(one[name], 2) for one in figures]
            print(f"  {name}, {version}: median {statistics.median(values)} of {values}")


def link_both(a: Site, b: Site, with_registry: bool) -> None:
    for site, source in (b, a), (a, b):
        registry = f"--registry {source.registry}" if with_registry else ""
        site.ctl(f"link create {site.link} {source.bootstrap} --topics '*' {registry} --yes")


class Writer(threading.Thread):
    """Writes at one site until a record is rejected, and then at the other until one is accepted."""

    def __init__(self, topic: str, old: Site, new: Site) -> None:
        super().__init__(daemon=True)
        self.topic = topic
        self.old, self.new = (Producer({"bootstrap.servers": site.bootstrap, "linger.ms": 0, "log_level": 0})
                              for site in (old, new))
        self.new.list_topics(topic, 30)
        self.pause_s: float | None = None
        assert self.write(self.old), f"{topic} rejects records before the switch"

    def write(self, producer: Producer) -> bool:
        errors: list[KafkaError | None] = []
        producer.produce(self.topic, b"record", on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        return errors[0] is None

    def run(self) -> None:
        accepted_at = time.monotonic()
        while self.write(self.old):
            accepted_at = time.monotonic()
            time.sleep(0.02)
        while not self.write(self.new):
            time.sleep(0.02)
        self.pause_s = time.monotonic() - accepted_at


def timed_switch(a: Site, b: Site, has_schemas: bool) -> Figures:
    """The pause is the longest time from a writer's last record at A to its first at B."""
    admin = AdminClient({"bootstrap.servers": a.bootstrap})
    for created in admin.create_topics([NewTopic(topic, 1) for topic in TOPICS]).values():
        created.result()
    if has_schemas:
        register_all(a)
    link_both(a, b, has_schemas)
    b.until_copied(TOPICS)
    if has_schemas:
        eventually("the schemas at b", lambda: len(b.ask_registry("/schemas")), len(TOPICS) * VERSIONS_PER_TOPIC)
    writers = [Writer(topic, a, b) for topic in WRITTEN]
    for writer in writers:
        writer.start()
    os.sync()
    began = time.monotonic()
    a.ctl("link demote '*' --yes")
    demoted = time.monotonic()
    # The usual wait of 10 s for idle producers would hide the work of the promotion.
    b.ctl("link promote '*' --yes --idle 0s")
    promoted = time.monotonic()
    brokers.until("the writers continue", lambda: all(writer.pause_s for writer in writers))
    return {"pause of the writers in s": max(writer.pause_s or 0 for writer in writers),
            "link demote in s": demoted - began, "link promote in s": promoted - demoted}


def register_all(site: Site) -> None:
    def register(topic: str) -> None:
        for version in range(VERSIONS_PER_TOPIC):
            response = site.register(f"{topic}-value", f"{topic.replace('-', '_')}_{version}")
            assert "id" in response, response

    with concurrent.futures.ThreadPoolExecutor(8) as threads:
        list(threads.map(register, TOPICS))


def timed_copies(a: Site, b: Site, has_registry: bool) -> Figures:
    """The link catches up after a pause. The time counts from the first copied record."""
    a.ctl(f"topic create bulk --partitions {PARTITIONS}")
    link_both(a, b, has_registry)
    b.until_copied(["bulk"])
    producer = Producer({"bootstrap.servers": a.bootstrap, "batch.size": 16_384, "queue.buffering.max.messages": RECORDS})
    value = os.urandom(RECORD_BYTES)
    rates: list[float] = []
    with probe.Connection(b.bootstrap, 60) as mirror:
        def copied() -> int:
            return sum(mirror.ends("bulk", PARTITIONS).values()) - len(rates) * RECORDS

        for _ in range(COPIES):
            b.ctl("link pause from-a --yes")
            eventually("the state of the mirror", b.states, {"bulk": "paused"})
            for number in range(RECORDS):
                producer.produce("bulk", value, partition=number % PARTITIONS)
            assert producer.flush(120) == 0, "records were not written"
            os.sync()
            b.ctl("link resume from-a --yes")
            first = brokers.until("the first records", copied)
            began = time.monotonic()
            brokers.until("all records", lambda: copied() == RECORDS, 300)
            rates.append((RECORDS - first) * RECORD_BYTES / 1e6 / (time.monotonic() - began))
    return {"rate of the link in MB/s": statistics.median(rates)}


def pause(folder: pathlib.Path) -> None:
    """A planned switch of 1,000 topics. Only this version has schemas, because 0.4.0 cannot move them."""
    in_turns(folder, timed_switch)


def rate(folder: pathlib.Path) -> None:
    in_turns(folder, timed_copies)
