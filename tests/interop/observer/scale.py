"""5,000 partitions and 2,000 groups on three brokers. Times are printed, and never checked."""

import collections
import statistics
import time

from confluent_kafka.admin import NewTopic

import brokers
from bench import PATIENCE_S
from kafkas import Kafkas
from stage import Stage, together
from traffic import Traffic

TOPICS, PARTITIONS, GROUPS = 500, 10, 2_000
TOPICS_AT_ONCE = 50
RECORDS = 3
WATCH_S = 60
REQUESTS_PER_S_MAX = 20
CONSOLE_MIB_MAX = 150
PAGES = ["/", "/groups", "/topics", "/groups/group-1999", "/why/group/group-7", "/nodes"]


def fill(traffic: Traffic) -> None:
    topics = [f"topic-{number}" for number in range(TOPICS)]
    for first in range(0, TOPICS, TOPICS_AT_ONCE):
        some = topics[first:first + TOPICS_AT_ONCE]
        new = [NewTopic(topic, PARTITIONS, 1) for topic in some]
        for created in traffic.bench.admin.create_topics(new, request_timeout=PATIENCE_S).values():
            created.result()
        together(lambda topic: traffic.fill(topic, PARTITIONS, RECORDS), some)
    together(lambda number: traffic.commit(f"group-{number}", topics[number % TOPICS], [1] * PARTITIONS),
             range(GROUPS))


def counted(kafka: Kafkas) -> collections.Counter[str]:
    """The requests of all clients and brokers, without those by which the brokers keep their cluster."""
    counts = sum(together(lambda node: node.counted_requests(), kafka.members), collections.Counter[str]())
    # Each request of a consumer counts under Fetch too, and there it is mixed with those of the controllers.
    for api in ("Fetch", "FetchFollower", "BrokerHeartbeat", "BeginQuorumEpoch"):
        del counts[api]
    return counts


def run(stage: Stage) -> None:
    kafka = stage.kafkas(3)
    for node in kafka.members:
        node.heap, node.metrics_port = "512m", brokers.free_port()
    fill(stage.start(kafka))
    tools = stage.observing(kafka.for_tools)
    listed = tools.ctl("group list -o json")
    lags = collections.Counter(group["lag_records"] for group in listed.document["items"])
    stage.same(lags, {PARTITIONS * (RECORDS - 1): GROUPS}, "the number of groups with each lag")
    print(f"  group list: {listed.seconds:.1f} s; cluster health: {tools.ctl('cluster health').seconds:.1f} s")
    for screen in ("overview", "topics", "groups"):
        seconds = statistics.median(tools.screen(f"--screen {screen}").seconds for _ in range(3))
        print(f"  walrus-tui --once --screen {screen}: {seconds:.1f} s")

    before = counted(kafka)
    began = time.monotonic()
    console = tools.console()
    while "topic-0" not in console.page("/topics") and time.monotonic() < began + PATIENCE_S:
        time.sleep(0.05)
    print(f"  the first page with topics: {time.monotonic() - began:.1f} s")
    slowest_s = 0.0
    while time.monotonic() < began + WATCH_S:
        for path in PAGES:
            asked_at = time.monotonic()
            console.source(path)
            slowest_s = max(slowest_s, time.monotonic() - asked_at)
            time.sleep(1)
    console.shows("/groups/group-1999", "topic-499", "the console has the last group")
    memory_mib = console.peak_mib()
    console.end()
    seconds = time.monotonic() - began
    requests = counted(kafka) - before
    per_second = requests.total() / seconds
    print(f"  the slowest page: {slowest_s:.1f} s; the console's memory: at most {memory_mib:.0f} MiB")
    print(f"  {per_second:.1f} requests a second for {seconds:.0f} s: {dict(requests.most_common())}")
    stage.check(requests["Metadata"] and per_second <= REQUESTS_PER_S_MAX, "the budget of requests is kept")
    stage.check(memory_mib <= CONSOLE_MIB_MAX, "the console's memory is within its limit")
