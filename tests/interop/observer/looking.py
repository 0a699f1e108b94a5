"""Looking changes nothing: Kafka's request log of a whole session, first on an empty cluster."""

import collections
from typing import Any

import incidents
import shop
from stage import Stage, Tools, together

READING = {"API_VERSIONS", "METADATA", "FIND_COORDINATOR", "FETCH", "OFFSET_FETCH", "CONSUMER_GROUP_DESCRIBE",
           "SHARE_GROUP_DESCRIBE", "STREAMS_GROUP_DESCRIBE"}
LINES = ["cluster health", "why", "why billing", "why ledger", "why topic orders", "why node 1", "why absent",
         "why group absent", "why topic absent", "impact 1", "node list", "group list", "group get billing",
         "group get share", "group get absent", "topic list", "topic describe orders", "topic describe absent"]
PAGES = ["/", "/topics", "/groups", "/nodes", "/acls", "/schemas", "/timeline", "/nodes/1/impact", "/topics/orders",
         "/topics/orders/configs", "/topics/orders/0/records", "/groups/billing", "/why/group/billing",
         "/why/group/ledger", "/groups/absent", "/topics/absent", "/topics/absent/0/records", "/why/topic/absent"]


def session(tools: Tools) -> None:
    console = tools.console()
    together(tools.ctl, LINES)
    together(tools.screen, ["", "--screen topics", "--screen groups", "--group absent"])
    for path in PAGES * 2:
        console.page(path)
    console.end()


def check_requests(stage: Stage, requests: list[Any]) -> collections.Counter[str]:
    counts = collections.Counter(request["requestHeader"]["requestApiKeyName"] for request in requests)
    print(f"  {counts.total()} requests: {dict(counts.most_common())}", flush=True)
    stage.check(counts["METADATA"], "the log has the session")
    changing = [api for api in counts if api not in READING and not api.startswith(("DESCRIBE_", "LIST_"))]
    stage.same(changing, [], "requests that can change something")
    bodies = [request["request"] for request in requests]
    stage.same([body for body in bodies if body.get("allowAutoTopicCreation")], [], "requests that may create topics")
    return counts


def run(stage: Stage) -> None:
    kafka = stage.kafkas()
    (node,) = kafka.members
    node.logs_requests = True
    traffic = stage.start(kafka)
    admin = traffic.bench.admin
    tools = stage.observing(kafka.for_tools)

    def objects() -> tuple[list[str], list[str]]:
        groups = admin.list_consumer_groups().result().valid
        return sorted(admin.list_topics().topics), sorted(group.group_id for group in groups)

    session(tools)
    counts = check_requests(stage, node.logged_requests())
    stage.same(counts["FIND_COORDINATOR"], 0, "searches for a coordinator in an empty cluster")
    stage.same(objects(), ([], []), "topics and groups of the empty cluster")
    incidents.begin_failing_and_held(traffic)
    shop.add_share_group(traffic)
    before = objects()
    session(tools)
    check_requests(stage, node.logged_requests())
    stage.same(objects(), before, "topics and groups after the session")
