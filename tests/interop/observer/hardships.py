"""Three brokers behind a slow link, with a wrong advertised address, and with one that is frozen."""

import signal

import brokers
import shop
from proxy import Proxy
from stage import UNREACHABLE, Said, Stage, Tools, by_name, statuses, together

SLOW_LINK_S = 0.4
LINES = ["cluster health", "group list -o json", "topic list -o json", "impact 1 -o json", "node list"]


def look(tools: Tools, what: str) -> list[Said]:
    shown: list[Said] = together(tools.ctl, LINES)
    print(f"  {what}: the slowest command takes {max(said.seconds for said in shown):.1f} s", flush=True)
    return shown


def check_partial_view(stage: Stage, groups: Said, topics: Said, what: str) -> None:
    """Figures are right, or marked as incomplete."""
    listed = by_name(groups.document, "group")
    stage.check(len(listed) == 3 or groups.document.get("missing"), f"{what}: missing groups have a reason", groups)
    if group := listed.get("classic"):
        is_marked = group["unknown"] or group.get("gaps")
        stage.check(is_marked or group["lag_records"] == shop.RECORDS - shop.STOP, f"{what}: the lag", group)
    orders = statuses(topics.document)["orders"]
    stage.same(orders["records"], orders["known"] * shop.RECORDS, f"{what}: the records of the known partitions")


def run(stage: Stage) -> None:
    kafka = stage.kafkas(3)
    proxies = [stage.enter_context(Proxy(node)) for node in kafka.members]
    shop.open_shop(stage.start(kafka))
    tools = stage.observing(proxies[0].bootstrap)

    for proxy in proxies:
        proxy.delay_s = SLOW_LINK_S
    health, groups, topics, *_ = look(tools, "a slow link")
    stage.check(health.status == 0, "a slow link is no fault of the cluster", health)
    stage.same(statuses(topics.document)["orders"]["known"], 3, "the partitions behind a slow link")
    check_partial_view(stage, groups, topics, "a slow link")
    for proxy in proxies:
        proxy.delay_s = 0

    console = tools.console()
    console.shows("/", r"\bOK\b", "the cluster is healthy")
    kafka.nodes[3].signal(signal.SIGSTOP)
    health, groups, topics, impact, _ = look(tools, "a frozen broker")
    stage.check("n3" in health.output and health.status != 0, "the frozen broker is named", health)
    stage.check(not impact.document["safe"], "no other broker is safe to stop meanwhile", impact)
    check_partial_view(stage, groups, topics, "a frozen broker")
    console.shows("/", "DEGRADED", "the console sees the frozen broker")
    first = stage.observing(f"{proxies[2].bootstrap},{proxies[0].bootstrap}").ctl("node list")
    stage.check(first.status == 0, "the second bootstrap address is used", first)
    kafka.nodes[3].signal(signal.SIGCONT)
    console.shows("/", r"\bOK\b", "the console sees the broker return")
    console.end()

    # Nothing listens at the advertised address once its proxy is closed.
    direct = stage.observing(f"127.0.0.1:{kafka.members[0].tools_port}")
    for count, proxy in enumerate(reversed(proxies), 1):
        proxy.server_close()
        health, groups, topics, *_ = look(direct, f"{count} wrong advertised addresses")
        for said in (health, direct.screen()):
            stage.check("advertise" in said.text, "the broker is said to advertise the address", said)
        stage.check(proxy.bootstrap in health.text, "the wrong address is named", health)
        if count == 1:
            check_partial_view(stage, groups, topics, "a wrong address")
    nothing = stage.observing(f"127.0.0.1:{brokers.free_port()}").ctl("cluster health")
    stage.check(nothing.status == UNREACHABLE, "a closed port is unreachable", nothing)
