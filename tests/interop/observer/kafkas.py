"""Kafka brokers with small heaps, and what Kafka itself says about the requests that they get."""

import collections
import json
import pathlib
import re
import subprocess
from collections.abc import Sequence
from typing import Any

import brokers
import cluster

HERE = pathlib.Path(__file__).resolve().parent
QUICK_START = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]

SETTINGS = """\
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
log.cleaner.dedupe.buffer.size=8388608
log.index.size.max.bytes=65536
log.retention.check.interval.ms=1000
log.initial.task.delay.ms=1000
"""

#: Only the programs under test use the listener TOOLS. So their requests can be told from all others.
LISTENERS = """\
listeners={others},TOOLS://127.0.0.1:{tools}
advertised.listeners={others},TOOLS://127.0.0.1:{advertised}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TOOLS:PLAINTEXT,CONTROLLER:PLAINTEXT
"""


class Kafka(brokers.Kafka):
    """Attributes may be changed before a start."""

    settings = SETTINGS
    heap = "256m"
    logs_requests = False
    metrics_port = 0

    def prepare(self) -> None:
        self.tools_port = brokers.free_port()
        self.advertise(self.tools_port)

    def advertise(self, port: int) -> None:
        """Makes it send the programs under test to this port."""
        others = f"PLAINTEXT://{self.bootstrap},CONTROLLER://{self.peer}"
        self.settings += LISTENERS.format(others=others, tools=self.tools_port, advertised=port)

    def java(self, main: str, *arguments: str, flags: Sequence[str] = ()) -> list[str]:
        logging = HERE / "requests-log4j2.xml" if flags and self.logs_requests else brokers.HERE / "log4j2.xml"
        return ["java", *QUICK_START, *flags, f"-Dlog4j2.configurationFile={logging}",
                "-cp", f"{brokers.kafka_jars()}/*", main, *arguments]

    def command(self) -> list[str]:
        flags = [f"-Xmx{self.heap}"]
        if self.metrics_port:
            remote = {"host": "127.0.0.1", "port": self.metrics_port, "rmi.port": self.metrics_port,
                      "authenticate": "false", "ssl": "false"}
            flags += [f"-Dcom.sun.management.jmxremote.{name}={value}" for name, value in remote.items()]
            flags.append("-Djava.rmi.server.hostname=127.0.0.1")
        return self.java("kafka.Kafka", str(self.config), flags=flags)

    def logged_requests(self) -> list[dict[str, Any]]:
        """Those that came through the listener TOOLS."""
        lines = (self.folder / "requests.log").read_text().splitlines(keepends=True)
        whole = [line for line in lines if line.endswith("\n") and '"listener":"TOOLS"' in line]
        return [json.loads(line.removeprefix("Completed request:")) for line in whole]

    def counted_requests(self) -> collections.Counter[str]:
        """The metric RequestsPerSec of each API, as a count since the start."""
        printed = tool("JmxTool", "--jmx-url", f"service:jmx:rmi:///jndi/rmi://127.0.0.1:{self.metrics_port}/jmxrmi",
                       "--object-name", "kafka.network:type=RequestMetrics,name=RequestsPerSec,*",
                       "--attributes", "Count", "--one-time", "true", "--report-format", "properties")
        counts = collections.Counter[str]()
        for api, count in re.findall(r"request=(\w+),.*:Count=(\d+)", printed):
            counts[api] += int(count)
        assert counts, f"JmxTool has printed no metric: {printed}"
        return counts


class Kafkas(cluster.KafkaCluster):
    node_class = Kafka

    @property
    def members(self) -> list[Kafka]:
        return [node for node in self.nodes.values() if isinstance(node, Kafka)]

    @property
    def for_tools(self) -> str:
        return ",".join(f"127.0.0.1:{node.tools_port}" for node in self.members)


def tool(name: str, *words: str) -> str:
    """The output of one of Kafka's own tools."""
    command = ["java", *QUICK_START, "-Xmx256m", f"-Dlog4j2.configurationFile={brokers.HERE / 'log4j2.xml'}",
               "-cp", f"{brokers.kafka_jars()}/*", f"org.apache.kafka.tools.{name}", *words]
    done = subprocess.run(command, text=True, capture_output=True, stdin=subprocess.DEVNULL, timeout=300)
    assert done.returncode == 0, f"{name} {words}: {done.stdout}{done.stderr}"
    return done.stdout
