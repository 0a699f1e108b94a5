"""The observer's figures against those of Kafka's own tools, and against those of a Walrus node."""

import json
import re
from typing import Any

import incidents
import shop
from kafkas import tool
from older_kafka import OlderKafka
from stage import Stage, Tools, by_name, statuses, together, warnings

CONSUMER_GROUPS = "consumer.group.ConsumerGroupCommand"
SHARE_GROUPS = "consumer.group.ShareGroupCommand"
STREAMS_GROUPS = "streams.StreamsGroupCommand"
#: The columns of Kafka's tools, and the fields that must be equal to them.
COLUMNS = {"CURRENT-OFFSET": "committed", "START-OFFSET": "committed", "LOG-END-OFFSET": "end", "LAG": "lag_records",
           "OFFSET-LAG": "lag_records", "CONSUMER-ID": "member"}


def table(printed: str) -> list[dict[str, str]]:
    """The rows of one or more tables whose first column is GROUP."""
    rows = []
    heads: list[str] = []
    for cells in map(str.split, printed.splitlines()):
        if cells[:1] == ["GROUP"]:
            heads = cells
        elif heads and len(cells) == len(heads):
            rows.append(dict(zip(heads, cells, strict=True)))
    assert rows, f"there is no table: {printed}"
    return rows


def check_groups(stage: Stage, tools: Tools, printed: str) -> None:
    stage.note(printed)
    rows = table(printed)
    listed = by_name(tools.get("group list"), "group")
    for group in sorted({row["GROUP"] for row in rows}):
        status = tools.get(f"group get {group}")
        places = {(place["topic"], str(place["partition"])): place for place in status["items"]}
        expected = {(row["TOPIC"], row["PARTITION"]): row for row in rows if row["GROUP"] == group}
        stage.same(sorted(places), sorted(expected), f"the partitions of {group}")
        for name in places.keys() & expected.keys():
            theirs = {field: expected[name][column] for column, field in COLUMNS.items() if column in expected[name]}
            ours = {field: str(places[name].get(field, "-")) for field in theirs}
            # Kafka's tools count the marker at the end of a transaction as a record.
            if name[0].endswith("-repartition") and theirs["lag_records"] == "1":
                theirs["lag_records"] = "0"
            stage.same(ours, theirs, f"{group} in {name}")
        total = sum(place.get("lag_records", 0) for place in places.values())
        stage.same(listed[group]["lag_records"], total, f"the lag of {group} in the list")


def check_replicas(stage: Stage, tools: Tools, bootstrap: str) -> None:
    printed = tool("TopicCommand", "--bootstrap-server", bootstrap, "--describe")
    stage.note(printed)
    pattern = r"Topic: (\S+)\s+Partition: (\d+)\s+Leader: (\d+)\s+Replicas: (\S+)\s+Isr: (\S+)"
    theirs = {(topic, int(index)): (int(leader), json.loads(f"[{replicas}]"), sorted(json.loads(f"[{in_sync}]")))
              for topic, index, leader, replicas, in_sync in re.findall(pattern, printed)}
    snapshot = tools.screen("-o json").document
    ours = {(topic["topic"], place["partition"]): (place["leader"], place["members"], sorted(place["in_sync"]))
            for topic in snapshot["topics"] for place in topic["partitions"]}
    stage.same(ours, theirs, "leaders, replicas and in-sync replicas")


def check_sizes(stage: Stage, tools: Tools, bootstrap: str) -> None:
    printed = tool("LogDirsCommand", "--bootstrap-server", bootstrap, "--describe")
    sizes = {(broker["broker"], replica["partition"]): replica["size"]
             for broker in json.loads(printed.splitlines()[-1])["brokers"]
             for directory in broker["logDirs"] for replica in directory["partitions"]}
    listed = statuses(tools.get("topic list"))
    for topic in ("orders", "trimmed", "unused"):
        largest = {name: max(size for (_, other), size in sizes.items() if other == name)
                   for _, name in sizes if name.startswith(f"{topic}-")}
        stage.same(listed[topic]["bytes"], sum(largest.values()), f"the size of {topic}")
        stage.check(tools.ctl(f"topic describe {topic}").status == 0, f"{topic} can be described")
    records = {topic: listed[topic]["records"] for topic in ("orders", "trimmed", "unused")}
    stage.same(records, {"orders": 3 * shop.RECORDS, "trimmed": shop.RECORDS - 4, "unused": 0}, "numbers of records")
    stage.same(listed["orders"]["keeps"].get("ms"), shop.RETENTION_MS, "the retention")
    counts = {broker["node"]: broker["replicas"] for broker in tools.get("node list")["items"]}
    expected = {node: sum(1 for other, _ in sizes if other == node) for node, _ in sizes}
    stage.same(counts, expected, "the replicas of each broker")


def describe(command: str, bootstrap: str, *words: str) -> str:
    return tool(command, "--bootstrap-server", bootstrap, "--describe", *words)


def of_all_kinds_of_groups(stage: Stage) -> None:
    kafka = stage.kafkas(3)
    traffic = stage.start(kafka)
    shop.open_shop(traffic)
    shop.add_share_group(traffic)
    streams = shop.add_streams_group(traffic)
    tools = stage.observing(kafka.for_tools)
    members = {name: (group["state"], group["members"])
               for name, group in by_name(tools.get("group list"), "group").items()}
    running = {name: ("Stable", 1) for name in ("classic", "consumer", "share", "word-count")}
    stage.same(members, {**running, "empty": ("Empty", 0)}, "states and members")
    check_groups(stage, tools, describe(CONSUMER_GROUPS, kafka.bootstrap, "--all-groups"))
    check_groups(stage, tools, describe(SHARE_GROUPS, kafka.bootstrap, "--group", "share", "--offsets"))
    streams.kill()
    traffic.bench.write("lines", ["more", "words"])
    check_groups(stage, tools, describe(STREAMS_GROUPS, kafka.bootstrap, "--group", "word-count", "--offsets",
                                        "--verbose"))
    check_sizes(stage, tools, kafka.bootstrap)
    check_replicas(stage, tools, kafka.bootstrap)
    kafka.nodes[2].stop()
    check_replicas(stage, tools, kafka.nodes[1].bootstrap)


def of_older_kafka(stage: Stage, release: str) -> None:
    kafka = OlderKafka(stage.directory / "kafka", release,
                       "offsets.topic.num.partitions=3\ntransaction.state.log.num.partitions=1\n")
    stage.callback(kafka.start().kill)
    kafka.ready()
    traffic = stage.traffic(kafka)
    shop.open_shop(traffic, has_new_protocol=False)
    tools = stage.observing(kafka.bootstrap)
    check_groups(stage, tools, describe(CONSUMER_GROUPS, kafka.bootstrap, "--all-groups"))
    check_sizes(stage, tools, kafka.bootstrap)
    check_replicas(stage, tools, kafka.bootstrap)
    health = tools.ctl("cluster health -o json")
    stage.check(health.status == 0 and not warnings(health.document), "the cluster is healthy", health)
    stage.check(not tools.get("impact 1")["safe"], "the only broker is not safe to stop")
    stage.check("classic" in tools.screen("--screen groups").output, "the console has the groups")
    incidents.begin_failing_and_held(traffic, "sales")
    both = [incidents.FAILS, incidents.HELD]
    for incident, why in zip(both, together(tools.get, [f"why {one.group}" for one in both]), strict=True):
        incidents.check_cause(stage, incident, why["cause"], release)


def picked(document: Any, *fields: str) -> dict[str, Any]:
    return {field: document[field] for field in fields}


def of_walrus(stage: Stage) -> None:
    walrus = stage.walruses(3)
    traffic = stage.start(walrus)
    shop.open_shop(traffic)
    shop.add_share_group(traffic)
    observed, own = stage.observing(walrus.bootstrap), stage.asking(walrus)
    # Only the observer names its viewer. Without this check, a node could be compared with itself.
    stage.check("observed" in observed.screen("-o json").document, "the client port is observed")

    def compare(line: str, pick: Any) -> None:
        ours, theirs = (pick(tools.get(line)) for tools in (observed, own))
        stage.same(ours, theirs, line)

    compare("group list", lambda groups: [
        picked(group, "group", "state", "protocol_type", "members", "coordinator", "partitions",
               "lag_records", "lost_records") for group in groups["items"]])
    for name in ("classic", "consumer", "empty", "share"):
        compare(f"group get {name}", lambda group: [
            picked(place, "topic", "partition", "leader", "state", "committed", "log_start", "end", "lag_records")
            for place in group["items"]])
        compare(f"group get {name}", lambda group: [
            picked(member, "member", "client_id", "partitions") for member in group["member_list"]])
    compare("topic list", lambda topics: [
        picked(topic, "topic", "partitions", "known", "records", "bytes", "keeps")
        for topic in statuses(topics).values()])
    compare("cluster health", lambda health: picked(health, "verdict", "cluster"))
    compare("impact 1", lambda impact: impact["safe"])
    compare("impact 1 2", lambda impact: impact["safe"])
    ages = [tools.get("group get empty")["lag_ms"] for tools in (own, observed, own)]
    stage.check(ages == sorted(ages), "the lag in time lies between two measurements of the node", ages)
