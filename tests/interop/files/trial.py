"""Starts a cluster with one fault, uses it, and judges what the clients get."""

import base64
import dataclasses
import enum
import pathlib
import re
import threading
import time
from collections.abc import Iterator

import caretaker
import faults
import scenes
from confluent_kafka import OFFSET_BEGINNING, KafkaError, KafkaException, TopicPartition
from scenes import ORDERS, TIMEOUT_S, History

#: How long the leader is late in a scene with a laggard. That is enough for a failover without it.
LEADER_LATE_S = 15
#: How long the health check may take to come to rest after the clients are done.
REST_S = 45
#: These findings report a loss or a quarantine, and are meant to last.
LASTING = {"loss", "records_lost", "records_quarantined", "producer_state_lost"}


class Verdict(enum.StrEnum):
    """From the best to the worst. Those in capitals break the rule."""

    SERVED = "served"
    QUARANTINED = "quarantined"
    REPORTED = "reported"
    UNNOTICED = "unnoticed"
    UNHEALTHY = "UNHEALTHY"
    SILENT = "SILENT LOSS"
    DEAD_END = "DEAD END"
    DESTROYED = "DESTROYED"
    WRONG = "WRONG RECORDS"


@dataclasses.dataclass
class Outcome:
    verdict: Verdict = Verdict.SERVED
    #: The commands that the operator has run.
    steps: list[str] = dataclasses.field(default_factory=list)
    remarks: list[str] = dataclasses.field(default_factory=list)

    def add(self, verdict: Verdict, remark: str) -> None:
        self.verdict = max(self.verdict, verdict, key=list(Verdict).index)
        self.remarks.append(remark)


def batches(data: bytes) -> Iterator[bytes]:
    """The record batches of an undamaged segment file."""
    position = 0
    while length := int.from_bytes(data[position + 8:position + 12]):
        yield data[position:position + 12 + length]
        position += 12 + length


def intact_values(history: History, damaged: pathlib.Path) -> set[bytes]:
    """The values whose batch is unchanged in a segment file of any node."""
    remaining = b"".join(path.read_bytes() for path in damaged.glob("*/data/**/*.log"))
    values: set[bytes] = set()
    for path in history.directory.glob("newest/*/data/**/*.log"):
        for batch in batches(path.read_bytes()):
            if batch in remaining:
                values.update(re.findall(rb"<record \d+>", batch))
    return values


class Trial:
    def __init__(self, history: History, directory: pathlib.Path) -> None:
        self.history = history
        self.intact = intact_values(history, directory)
        self.nodes = scenes.nodes_in(directory, history.scene)
        self.clients = scenes.Clients(self.nodes)
        self.caretaker = caretaker.Caretaker(self.nodes)
        self.outcome = Outcome()
        #: What consumers have got, by topic.
        self.served: dict[str, list[bytes]] = {}
        self.group_offset = 0

    def start(self) -> None:
        late = self.history.leader if self.history.scene.has_laggard else None
        for number, node in self.nodes.nodes.items():
            if number != late:
                node.start()
        self.caretaker.start()
        if late:
            time.sleep(LEADER_LATE_S)
            self.nodes.nodes[late].start()

    def read(self, topic: str, last: bytes, isolation: str = "read_committed") -> list[bytes]:
        """The values from the start of a topic up to `last`."""
        values: list[bytes] = []
        error = "no error"
        deadline = time.monotonic() + TIMEOUT_S
        with self.clients.consumer(isolation) as consumer:
            consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
            while last not in values:
                if time.monotonic() > deadline:
                    raise RuntimeError(f"a consumer of {topic} is stuck after {len(values)} records: {error}")
                record = consumer.poll(0.2)
                if record is not None and not record.error():
                    values.append(record.value())
                elif record is not None and record.error().code() != KafkaError._PARTITION_EOF:
                    error = record.error().str()
        return values

    def use(self) -> None:
        """Writes to each topic, commits a transaction and an offset, and reads everything."""
        existing = self.clients.admin.list_topics(timeout=TIMEOUT_S).topics
        producer = self.clients.producer()
        first_new = {}
        for topic in self.history.committed:
            if topic not in existing:
                self.clients.create(topic)
            first_new[topic] = scenes.write(producer, topic, [b"new"])[0]
        transactor = self.clients.transactor()
        transactor.begin_transaction()
        scenes.write(transactor, ORDERS, [b"new in a transaction"])
        transactor.commit_transaction(TIMEOUT_S)
        for topic in self.history.committed:
            self.served[topic] = self.read(topic, b"new in a transaction" if topic == ORDERS else b"new")
            if b"new" not in self.served[topic]:
                self.outcome.add(Verdict.WRONG, f"{topic} lacks a new record")
        with self.clients.consumer() as consumer:
            self.group_offset = consumer.committed([TopicPartition(ORDERS, 0)], TIMEOUT_S)[0].offset
        if self.group_offset > first_new[ORDERS]:
            self.outcome.add(Verdict.WRONG, f"the group is at {self.group_offset}, and skips {first_new[ORDERS]}")
        self.clients.commit(first_new[ORDERS])

    def is_usable(self) -> bool:
        """The clients run in a thread, so that nobody waits for them when a node does not start."""
        results: list[str] = []

        def use() -> None:
            try:
                self.use()
                results.append("")
            except (KafkaException, RuntimeError) as error:
                results.append(str(error))

        clients = threading.Thread(target=use, daemon=True)
        clients.start()
        deadline = time.monotonic() + 3 * TIMEOUT_S
        while clients.is_alive() and not self.caretaker.dead_end and time.monotonic() < deadline:
            clients.join(0.1)
        failure = self.caretaker.dead_end or (results[0] if results else "the clients get no response")
        if failure:
            self.outcome.add(Verdict.DEAD_END, failure)
        return not failure

    def wait_for_rest(self) -> None:
        deadline = time.monotonic() + REST_S
        while not self.caretaker.dead_end:
            found = caretaker.findings(self.nodes)
            left = [finding["message"] for finding in found or [] if finding["code"] not in LASTING]
            if found is not None and not left:
                self.caretaker.seen.update((finding["message"], finding["code"]) for finding in found)
                return
            if time.monotonic() > deadline:
                self.outcome.add(Verdict.UNHEALTHY, f"the health check keeps reporting {left}")
                return
            time.sleep(0.5)
        self.outcome.add(Verdict.DEAD_END, self.caretaker.dead_end)

    def quarantined(self) -> bytes:
        """The intact batches in all quarantines, if a finding points to them."""
        if "records_quarantined" not in self.caretaker.seen.values():
            return b""
        asked = self.nodes.running[0]
        data = b""
        for node in asked.ask("/v1/quarantine")["items"]:
            for entry in node["entries"]:
                if entry.get("records") and not entry["expires"]:
                    page = asked.ask(f"/v1/quarantine/batches?node={node['node']}&entry={entry['id']}")
                    data += base64.b64decode(page["batches"])
        return data

    def is_reported(self, *topics: str) -> bool:
        """Whether a finding, an event or a last resort has said that one of these topics may lack records."""
        if "recover" in self.caretaker.steps:
            return True
        asked = self.nodes.running[0]
        codes = set(self.caretaker.seen.values())
        texts = [event["message"] for event in asked.ask("/v1/events")["items"]]
        texts = [text for text in texts if re.search(r"\blost\b", text)]
        # These findings name only some of several losses, and send the operator to a list of all.
        if "records_lost" in codes:
            texts.append(str(asked.ask("/v1/operations")))
        if "loss" in codes:
            texts += [topic for topic in topics
                      if "unsafe seal" in str(asked.ask(f"/v1/topics/{topic}/partitions/0/segments"))]
        return any(topic in text for topic in topics for text in texts + self.caretaker.steps)

    def judge_loss(self, what: str, *topics: str) -> None:
        if self.history.scene.nodes > 1:
            self.outcome.add(Verdict.DESTROYED, f"{what}, although another node had a copy")
        elif self.is_reported(*topics):
            self.outcome.add(Verdict.REPORTED, what)
        else:
            self.outcome.add(Verdict.SILENT, what)

    def judge_topic(self, topic: str, quarantined: bytes) -> None:
        served = self.served[topic]
        committed = self.history.committed[topic]
        if published := set(served) & set(self.history.aborted):
            self.outcome.add(Verdict.WRONG, f"{topic} serves {len(published)} aborted records")
        if [value for value in served if value in committed] != [value for value in committed if value in served]:
            self.outcome.add(Verdict.WRONG, f"{topic} repeats or reorders records")
        missing = {value for value in committed if value not in served}
        if saved := {value for value in missing if value in quarantined}:
            self.outcome.add(Verdict.QUARANTINED, f"{len(saved)} records of {topic} are in a quarantine")
        lost = missing - saved
        if not lost:
            return
        # A record whose commit marker is lost may be aborted now. It is not destroyed.
        if destroyed := (lost & self.intact) - set(self.read(topic, b"new", "read_uncommitted")):
            self.outcome.add(Verdict.DESTROYED, f"{len(destroyed)} intact records of {topic} are gone")
        self.judge_loss(f"{topic} lacks {len(lost)} of {len(committed)} records", topic)

    def judge(self) -> None:
        quarantined = self.quarantined()
        for topic in self.history.committed:
            self.judge_topic(topic, quarantined)
        if self.group_offset == self.history.group_offset:
            return
        what = f"the group is at {self.group_offset} instead of {self.history.group_offset}"
        # The key of a commit ends with the topic and the partition. The value has a version, and then the offset.
        commit = re.escape(ORDERS.encode()) + rb"\0{4}.{3,4}" + re.escape(self.history.group_offset.to_bytes(8))
        if re.search(commit, quarantined, re.DOTALL):
            self.outcome.add(Verdict.QUARANTINED, f"{what}, and its last commit is in a quarantine")
        else:
            self.judge_loss(what, ORDERS, scenes.OFFSETS)

    def play(self) -> Outcome:
        try:
            self.start()
            if self.is_usable():
                self.wait_for_rest()
                self.judge()
        finally:
            self.caretaker.is_done.set()
            self.caretaker.join()
            self.nodes.kill()
        self.outcome.steps = self.caretaker.steps
        if self.caretaker.rejection:
            self.outcome.remarks.append(f"rejected: {self.caretaker.rejection}")
        if codes := sorted(set(self.caretaker.seen.values())):
            self.outcome.remarks.append(f"findings: {', '.join(codes)}")
        return self.outcome


def play(history: History, fault: faults.Fault | None, directory: pathlib.Path) -> Outcome:
    scenes.copy(history.directory / "newest", directory)
    for log in directory.glob("*/broker.log"):
        log.unlink()
    if fault:
        faults.inflict(fault, history, directory)
    return Trial(history, directory).play()
