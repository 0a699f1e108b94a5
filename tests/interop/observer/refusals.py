"""Each API is refused in turn, in three manners. A figure is then either right, or missing with a reason."""

import collections
import re
import time
from typing import Any

import shop
from proxy import Manner, Proxy
from stage import UNHEALTHY, Said, Stage, Tools, together

LINES = ["cluster health", "group list", "topic list", "node list"]
#: Each screen, and a word that it has if it is not empty.
SCREENS = {"--screen groups": "classic", "--screen topics": "orders", "--group classic": "orders"}
REASON = re.compile(r"permission|needs |not allowed|denied|authoriz|support|closed|respond|refus|has an error", re.I)
#: A console watches for this long, and may ask for what it is denied only once.
DENIED_WATCH_S = 10

Facts = dict[str, Any]


def facts(groups: Said, topics: Said) -> tuple[Facts, set[str]]:
    """The figures that are given as known, and the kinds of objects whose list claims to be complete."""
    known: Facts = {}
    complete = set()
    for kind, said in (("group", groups), ("topic", topics)):
        if said.status != 0:
            continue
        if not said.document.get("missing") and not REASON.search(said.errors):
            complete.add(kind)
        for item in said.document["items"]:
            # The proxy's error does not say that a topic is internal, so such a topic is then listed.
            if item[kind].startswith("__"):
                continue
            figures = item.get("status", item)
            fields = known_of_group(figures) if kind == "group" else known_of_topic(figures)
            known |= {f"{kind} {item[kind]} {field}": figures[field] for field in [kind, *fields]}
    return known, complete


def known_of_group(group: Any) -> list[str]:
    gaps = {gap["fact"] for gap in group.get("gaps", ())}
    fields = [] if "members" in gaps else ["members"]
    return fields if "commits" in gaps or group["unknown"] else [*fields, "lag_records"]


def known_of_topic(topic: Any) -> list[str]:
    if "known" not in topic:
        return []
    unmeasured = topic.get("unmeasured", {})
    fields = [] if "configs" in unmeasured else ["keeps"]
    if topic["known"] == topic["partitions"]:
        fields += ["records"] if "size" in unmeasured else ["records", "bytes"]
    return fields


def check_refusal(stage: Stage, tools: Tools, truth: Facts, what: str) -> None:
    stage.note(f"==== {what}")
    health, groups, topics, nodes = together(tools.ctl, [f"{line} -o json" for line in LINES])
    for said in (health, groups, topics, nodes):
        stage.check(said.status == 0 or REASON.search(said.text), f"{what}: a failure has a reason", said)
    known, complete = facts(groups, topics)
    wrong = {name: (value, truth.get(name)) for name, value in known.items() if value != truth.get(name)}
    stage.check(not wrong, f"{what}: no figure is invented", wrong)
    for kind in complete:
        lacking = [name for name in truth.keys() - known.keys() if name.startswith(kind) and name.endswith(kind)]
        stage.check(not lacking, f"{what}: a list that lacks a {kind} says so", lacking)
    if known != truth and health.status == 0:
        # One note is always there, because a single round does not show whether groups are stuck.
        gaps = [finding for finding in health.document["findings"]
                if finding["code"] == "not_visible" and finding["subject"] != "groups"]
        stage.check(gaps, f"{what}: the health check says what it has not seen", health)
    stage.check(health.status != UNHEALTHY, f"{what}: a refusal is no fault of the cluster", health)
    for word, said in zip(SCREENS.values(), together(tools.screen, SCREENS), strict=True):
        stage.check(word in said.output or REASON.search(said.text), f"{what}: an empty screen has a reason", said)


def check_denial_is_remembered(stage: Stage, tools: Tools, proxy: Proxy, api: str) -> None:
    """Each denial is a line in the audit log of the broker."""
    proxy.refusal = (api, Manner.DENIED)
    console = tools.console()
    console.shows("/groups", "classic", f"the groups are listed without {api}")
    time.sleep(DENIED_WATCH_S / 2)
    proxy.requests.clear()
    time.sleep(DENIED_WATCH_S)
    console.end()
    stage.same(proxy.requests.count(api), 0, f"further requests of {api} after a denial")


def run(stage: Stage) -> None:
    kafka = stage.kafkas()
    proxy = stage.enter_context(Proxy(kafka.members[0]))
    traffic = stage.start(kafka)
    shop.open_shop(traffic)
    shop.add_share_group(traffic)
    shop.add_streams_group(traffic).kill()
    traffic.topic("payments", 1, records=1)
    traffic.commit("ledger", "payments", [1])
    traffic.open_transaction("payments", "checkout-7")
    tools = stage.observing(proxy.bootstrap)

    def look() -> Facts:
        return facts(*together(tools.ctl, ["group list -o json", "topic list -o json"]))[0]

    stage.eventually(look, lambda known: known.get("group word-count members") == 0, "the killed member has left")
    truth = look()
    tools.ctl("why ledger")
    used = collections.Counter(proxy.requests)
    del used["ApiVersions"]
    print(f"  the APIs in use: {', '.join(used)}", flush=True)
    for api in used:
        for manner in Manner:
            proxy.refusal = (api, manner)
            check_refusal(stage, tools, truth, f"the broker {manner.value} {api}")
    proxy.refusal = None
    stage.same(look(), truth, "the figures have not moved meanwhile")
    for api in ("DescribeLogDirs", "DescribeConfigs", "Fetch", "OffsetFetch"):
        check_denial_is_remembered(stage, tools, proxy, api)
