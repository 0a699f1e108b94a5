"""Faults that users have reported of other consoles, and clusters that change while they are watched."""

from bench import PATIENCE_S
from kafkas import Kafkas
from stage import Console, Stage, Tools, by_name, together
from traffic import Habits, Traffic

HOUR_S = 3_600
ODD_NAME = "a b/c?d#é%41"


def add_transactions(traffic: Traffic) -> None:
    traffic.topic("marked", 1)
    traffic.open_transaction("marked", "committed").commit_transaction(PATIENCE_S)
    traffic.commit("before-marker", "marked", [1])
    traffic.topic("aborted", 1)
    traffic.open_transaction("aborted", "aborted").abort_transaction(PATIENCE_S)
    traffic.commit("before-abort-marker", "aborted", [1])
    traffic.topic("open", 1, records=1)
    traffic.open_transaction("open", "checkout-7")
    traffic.consume("waiting", "open")
    traffic.until_committed("waiting", [1])


def reports(stage: Stage) -> None:
    kafka = stage.kafkas()
    traffic = stage.start(kafka)
    add_transactions(traffic)
    traffic.topic("old", 1)
    traffic.fill("old", 1, 3, age_s=0.75 * HOUR_S)
    for group, offset in (("late", 1), ("beyond", 500), (ODD_NAME, 2)):
        traffic.commit(group, "old", [offset])
    traffic.topic("events", 2)
    traffic.keep_writing("events", [3, 3])
    traffic.consume("flink", "events", Habits(commits_every_s=3, assigns=[0, 1]))
    traffic.bench.until(lambda: traffic.committed("flink"), "a commit without a member")
    tools = stage.observing(kafka.for_tools)
    groups = by_name(tools.get("group list"), "group")
    for group in ("before-marker", "before-abort-marker"):
        stage.same(groups[group]["lag_records"], 0, f"a marker is no lag of {group}")
    stage.check(0.75 <= groups["late"]["lag_ms"] / 1000 / HOUR_S < 1, "the lag in time is the age", groups["late"])
    names = ["flink", "waiting", "before-marker", "beyond", ODD_NAME]
    flink, waiting, marked, beyond, odd = together(tools.get, [f"why group '{name}'" for name in names])
    stage.check(flink["cause"]["code"] in ("group_up_to_date", "group_behind"), "a group that commits is alive", flink)
    stage.check("checkout-7" in waiting["cause"]["message"], "the open transaction is named", waiting)
    stage.check(marked["cause"]["severity"] == "note", "a marker is no trouble", marked)
    stage.check(beyond["cause"]["code"] in ("group_past_end", "group_no_members"), "an offset beyond the end", beyond)
    stage.same(odd["cause"]["subject"], ODD_NAME, "a name with special characters")


def changes(stage: Stage) -> None:
    """Three consoles watch all the time: one records in a terminal, and two serve browsers."""
    kafka = stage.kafkas()
    traffic = stage.start(kafka)
    traffic.topic("orders", 3, records=700, configs={"retention.ms": str(2 * HOUR_S * 1000)})
    traffic.commit("billing", "orders", [100, 700, 700])
    tools = stage.observing(kafka.for_tools)
    recording = stage.directory / "night.rec"
    with tools.recording(recording):
        change(stage, kafka, traffic, [tools.console(), tools.console()])
    replayed = Tools(stage, ["replay", str(recording)]).screen("--screen groups")
    stage.check("billing" in replayed.output, "the recording has the groups", replayed)


def change(stage: Stage, kafka: Kafkas, traffic: Traffic, consoles: list[Console]) -> None:
    admin = traffic.bench.admin

    def both_show(path: str, pattern: str, rule: str) -> None:
        for console in consoles:
            console.shows(path, pattern, rule)

    both_show("/groups", r"billing.* 600\b", "the first lag")
    admin.delete_consumer_groups(["billing"])["billing"].result()
    consoles[0].lacks("/groups", "billing", "a deleted group goes")
    admin.delete_topics(["orders"])["orders"].result()
    traffic.bench.until(lambda: "orders" not in admin.list_topics().topics, "the topic is deleted")
    traffic = stage.enter_context(Traffic(traffic.bench))
    traffic.topic("orders", 2, records=50, configs={"retention.ms": str(5 * HOUR_S * 1000)})
    traffic.commit("billing", "orders", [13, 50])
    both_show("/groups", r"billing.* 37\b", "the lag in a topic that was created again")
    both_show("/topics", r"orders.* 5 h", "the retention of a topic that was created again")
    consoles[0].lacks("/why/group/billing", "has deleted|beyond the end|orders/2", "nothing is left of the old topic")

    kafka.nodes[1].kill()
    consoles[0].shows("/", "(?i)respond|cannot reach|connect", "the console says that it has lost the cluster")
    kafka.nodes[1].start().ready("orders", 2)
    traffic.commit("billing", "orders", [21, 50])
    both_show("/groups", r"billing.* 29\b", "the console continues after a restart of the broker")
    consoles[0].page("/timeline")
