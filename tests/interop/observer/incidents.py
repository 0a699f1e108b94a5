"""The same incidents on Kafka and on Walrus, and healthy traffic on Kafka."""

import dataclasses
import time
from collections.abc import Sequence
from typing import Any

from stage import UNHEALTHY, Stage, Tools, by_name, together, warnings
from traffic import Habits, Traffic

BAD_OFFSET = 12
#: Six rebalances, or a lag that grows for six seconds, need more than the default on a busy machine.
WATCH = "--watch-for 45s"
RARE_COMMIT_S = 300


@dataclasses.dataclass(frozen=True)
class Incident:
    group: str
    #: The code of its cause on both systems, and words of the message.
    code: str
    words: str
    #: Codes that are true too, and for which only a Walrus node has the evidence.
    only_on_walrus: Sequence[str] = ()


FAILS = Incident("billing", "group_stuck", f"stuck at offset {BAD_OFFSET} of")
HELD = Incident("ledger", "group_held", "transaction")
INCIDENTS = [
    FAILS,
    HELD,
    Incident("mailer", "group_not_committing", f"offset {BAD_OFFSET} of", ["group_stuck", "records_wait"]),
    Incident("indexer", "group_slow", "too slowly"),
    Incident("flapper", "group_rebalancing", "rebalanced", ["clients_short_lived"]),
    Incident("scoring", "group_slow", "go to clicks/0"),
    Incident("archiver", "group_no_members", "retention has deleted"),
    Incident("nightly", "group_no_members", "unread records in"),
    Incident("shipping", "group_up_to_date", "up to date"),
]


def begin_failing_and_held(traffic: Traffic, topic: str = "orders") -> None:
    traffic.topic(topic, 3, records=BAD_OFFSET + 1)
    traffic.keep_writing(topic, [2, 2, 2])
    traffic.consume(FAILS.group, topic, Habits(fails_at=BAD_OFFSET))
    traffic.topic("payments", 1, records=5)
    traffic.open_transaction("payments", "checkout-7")
    traffic.keep_writing("payments", [2])
    traffic.consume(HELD.group, "payments")
    traffic.until_committed(FAILS.group, [BAD_OFFSET])
    traffic.until_committed(HELD.group, [5])


def begin(traffic: Traffic) -> None:
    begin_failing_and_held(traffic)
    for topic, retention_s, age_s, group in (("audit", 5, 0, "archiver"), ("visits", 1_800, 1_000, "nightly")):
        traffic.topic(topic, 1, configs={"retention.ms": str(retention_s * 1000), "segment.ms": "5000"})
        traffic.fill(topic, 1, 5, age_s)
        traffic.commit(group, topic, [1])
        traffic.keep_writing(topic, [1])
    traffic.topic("mails", 1, records=BAD_OFFSET + 1)
    traffic.keep_writing("mails", [1])
    traffic.topic("clicks", 2)
    traffic.keep_writing("clicks", [19, 1])
    for _ in range(2):
        traffic.consume("scoring", "clicks", Habits(seconds_per_record=0.2))
    traffic.consume("shipping", "orders")
    traffic.consume("mailer", "mails", Habits(hangs_at=BAD_OFFSET))
    traffic.consume("indexer", "orders", Habits(seconds_per_record=0.5))
    traffic.consume("flapper", "orders", Habits(lives_s=4))
    traffic.bench.until(lambda: all(traffic.committed(one.group) for one in INCIDENTS), "each group has committed")


def check_cause(stage: Stage, incident: Incident, cause: Any, system: str) -> None:
    print(f"  {system:6} {cause['severity']:7} {cause['code']}: {cause['message']}", flush=True)
    is_common = cause["code"] == incident.code and incident.words in cause["message"]
    stage.check(is_common or (system == "Walrus" and cause["code"] in incident.only_on_walrus),
                f"on {system}, {incident.group} is {incident.code} with {incident.words!r}", cause)


def on_both_systems(stage: Stage) -> None:
    kafka, walrus = stage.kafkas(3), stage.walruses(3)
    together(begin, [stage.start(kafka), stage.start(walrus)])
    on_kafka, on_walrus = stage.observing(kafka.for_tools), stage.asking(walrus)
    console = on_kafka.console()
    seen = together(lambda incident: on_kafka.get(f"why group {incident.group} {WATCH}"), INCIDENTS)
    for incident, why in zip(INCIDENTS, seen, strict=True):
        check_cause(stage, incident, on_walrus.get(f"why group {incident.group}")["cause"], "Walrus")
        check_cause(stage, incident, why["cause"], "Kafka")
        console.shows(f"/why/group/{incident.group}", incident.words, "the console has the same cause")
    stuck = f"stuck at offset {BAD_OFFSET}"
    console.shows("/", stuck, "the overview has the stuck group")
    lines = [f"why {FAILS.group}", "why", f"why {HELD.group}", "cluster health", "group list", "impact 2"]
    by_default, *_ = together(on_kafka.ctl, lines)
    stage.check(stuck in by_default.output, "the default time is enough to find a stuck group", by_default)
    for tools in (on_kafka, on_walrus):
        stage.check(tools.get("impact 2")["safe"], "one of three brokers is safe to stop")
    kafka.nodes[3].kill()
    walrus.nodes[3].kill()
    together(lambda tools: check_killed_broker(stage, tools), [on_kafka, on_walrus])
    console.shows("/", "DEGRADED", "the console sees the killed broker")
    console.shows("/timeline", r"\bn3\b", "the timeline has the killed broker")
    together(on_kafka.ctl, ["cluster health", "impact 2", "node list", "why node 3 --watch-for 3s"])


def check_killed_broker(stage: Stage, tools: Tools) -> None:
    def blames_it(said: Any) -> bool:
        if said.status != UNHEALTHY or said.document["verdict"] != "degraded":
            return False
        return any(finding["code"] == "node_fenced" and finding["subject"] == "n3"
                   for finding in said.document["findings"])

    stage.eventually(lambda: tools.ctl("cluster health -o json"), blames_it, "a killed broker degrades the cluster")
    impact = tools.get("impact 2")
    stage.check(impact["stops"] and not impact["safe"], "a second broker is not safe to stop", impact)


def healthy(stage: Stage, minutes: float) -> None:
    """A console watches all the time, and `why` begins again and again without any history."""
    kafka = stage.kafkas()
    traffic = stage.start(kafka)
    traffic.topic("orders", 3)
    traffic.topic("quiet", 2, records=3)
    traffic.keep_writing("orders", [8, 2, 1])
    # This group comes first, so that Kafka has a coordinator. If it has none yet, a consumer of librdkafka 2.17
    # that takes its partitions itself may never begin to read.
    traffic.consume("idle", "quiet")
    traffic.until_committed("idle", [3, 3])
    consumers = {
        "steady": Habits(commits_every_s=5),
        "new-protocol": Habits(commits_every_s=5, protocol="consumer"),
        "each-minute": Habits(commits_every_s=60),
        "rare": Habits(commits_every_s=min(RARE_COMMIT_S, minutes * 20)),
        "flink": Habits(commits_every_s=30, assigns=[0, 1, 2]),
    }
    for group, habits in consumers.items():
        traffic.consume(group, "orders", habits)
    # The members of this group commit at different times.
    for seconds in (5, 40):
        traffic.consume("mixed", "orders", Habits(commits_every_s=seconds))
    # A group without members exists only after its first commit.
    traffic.bench.until(lambda: traffic.committed("flink"), "flink has committed")
    tools = stage.observing(kafka.for_tools)
    console = tools.console()
    console.shows("/groups", "rare", "the console has the groups")
    ends_at = time.monotonic() + minutes * 60
    while time.monotonic() < ends_at:
        why, health, groups = together(tools.get, ["why", "cluster health", "group list"])
        stage.check(why["cause"]["severity"] == "note", "why blames nobody", why)
        stage.check(health["verdict"] == "ok" and not warnings(health), "cluster health blames nobody", health)
        stage.same(set(by_name(groups, "group")), {*consumers, "mixed", "idle"}, "all groups are listed")
        for path in ("/", "/groups"):
            page = console.page(path)
            blames = [words for words in ("stuck", "too slowly", "rebalanced", "DEGRADED", "FAILED") if words in page]
            stage.check(not blames, f"the console does not say {blames}", page)
    print(f"  the console has used at most {console.peak_mib():.0f} MiB in {minutes:g} minutes")
