"""A proxy that makes a real Kafka look like an older Redpanda, for which no package exists.

It lists fewer APIs with lower versions, shows Redpanda's topic configs in place of Kafka's, and shows
only a part of the size of a tiered topic. Records, groups and ACLs are Kafka's own.
"""

import contextlib
import socket
import socketserver
import struct
import threading
from collections.abc import Mapping
from typing import Any, BinaryIO

import brokers
from messages import Messages, Reader, Writer

#: The last version of each API. There are no topic ids, no quotas and no users.
VERSIONS = {
    "Produce": 7, "Fetch": 11, "ListOffsets": 4, "Metadata": 8, "OffsetCommit": 8, "OffsetFetch": 7,
    "FindCoordinator": 3, "JoinGroup": 5, "Heartbeat": 4, "LeaveGroup": 4, "SyncGroup": 3, "DescribeGroups": 4,
    "ListGroups": 2, "ApiVersions": 3, "CreateTopics": 5, "DeleteTopics": 3, "InitProducerId": 3,
    "OffsetForLeaderEpoch": 4, "DescribeAcls": 1, "DescribeConfigs": 2, "DescribeLogDirs": 1,
}
#: The topic configs that Redpanda shares with Kafka.
SHARED = {"cleanup.policy", "compression.type", "max.message.bytes", "message.timestamp.type", "retention.bytes",
          "retention.ms", "segment.bytes", "segment.ms"}
DEFAULTS = {"delete.retention.ms": "-1", "redpanda.remote.read": "false", "redpanda.remote.write": "false",
            "redpanda.remote.delete": "true", "redpanda.iceberg.mode": "disabled", "write.caching": "false",
            "retention.local.target.ms": "86400000", "retention.local.target.bytes": "-1", "flush.bytes": "262144"}
#: The disks have this share of a tiered topic.
LOCAL_SHARE = 0.01
TOPIC, SET_BY_TOPIC, DEFAULT = 2, 1, 5

Body = dict[str, Any]


class Disguise(socketserver.ThreadingTCPServer):
    """Serves `port`, and passes requests on to `kafka_port`. `configs` are those that each topic sets."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, port: int, kafka_port: int, configs: Mapping[str, Mapping[str, str]]) -> None:
        super().__init__(("127.0.0.1", port), Connection)
        self.kafka_port, self.configs = kafka_port, configs
        self.messages = Messages(brokers.kafka_jars())
        #: The requests that Redpanda would not have understood, with their versions.
        self.too_new: set[tuple[str, int]] = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def rewrite(self, api: str, version: int, request: bytes, response: bytes) -> bytes:
        if api not in ("ApiVersions", "DescribeConfigs", "DescribeLogDirs"):
            return response
        body = self.messages.answer(api, version, response)
        if api == "ApiVersions":
            self.lower_versions(body)
        elif api == "DescribeConfigs":
            # In these versions, the body follows the client id.
            (id_bytes,) = struct.unpack_from(">h", request, 8)
            fields = self.messages.describe("DescribeConfigsRequest")["fields"]
            self.replace_configs(Reader(version, False, request, 10 + max(id_bytes, 0)).fields(fields), body)
        else:
            self.hide_tiered_bytes(body)
        writer = Writer(version, self.messages.is_flexible(api, version))
        writer.fields(self.messages.describe(f"{api}Response")["fields"], for_writer(body))
        return response[:4] + bytes(writer.data)

    def lower_versions(self, body: Body) -> None:
        last = {self.messages.key(api): version for api, version in VERSIONS.items()}
        body["ApiKeys"] = [{**api, "MaxVersion": last[api["ApiKey"]]}
                           for api in body["ApiKeys"] if api["ApiKey"] in last]

    def replace_configs(self, request: Body, body: Body) -> None:
        keys = {asked["ResourceName"]: asked["ConfigurationKeys"] for asked in request["Resources"]}
        for result in body["Results"]:
            if result["ResourceType"] != TOPIC or result["ErrorCode"]:
                continue
            own, wanted = self.configs.get(result["ResourceName"], {}), keys[result["ResourceName"]]
            configs = [config for config in result["Configs"] if config["Name"] in SHARED - own.keys()]
            for name, value in {**DEFAULTS, **own}.items():
                if not wanted or name in wanted:
                    source = SET_BY_TOPIC if name in own else DEFAULT
                    configs.append({"Name": name, "Value": value, "ConfigSource": source})
            result["Configs"] = configs

    def hide_tiered_bytes(self, body: Body) -> None:
        for topic in (topic for directory in body["Results"] for topic in directory["Topics"]):
            if self.configs.get(topic["Name"], {}).get("redpanda.remote.write") == "true":
                for partition in topic["Partitions"]:
                    partition["PartitionSize"] = int(partition["PartitionSize"] * LOCAL_SHARE)


class Connection(socketserver.StreamRequestHandler):
    """One client. Its requests are passed on one by one, so none of them may have `acks=0`."""

    server: Disguise

    def handle(self) -> None:
        disguise = self.server
        with (contextlib.suppress(OSError, EOFError),
              socket.create_connection(("127.0.0.1", disguise.kafka_port)) as kafka,
              kafka.makefile("rb") as from_kafka):
            while True:
                request = frame(self.rfile)
                key, version = struct.unpack_from(">hh", request)
                api = disguise.messages.api(key)
                # Clients find the versions of ApiVersions by trying.
                if version > VERSIONS.get(api, -1) and api != "ApiVersions":
                    disguise.too_new.add((api, version))
                    return
                kafka.sendall(framed(request))
                self.wfile.write(framed(disguise.rewrite(api, version, request, frame(from_kafka))))


def frame(stream: BinaryIO | Any) -> bytes:
    length = stream.read(4)
    if len(length) < 4:
        raise EOFError
    return bytes(stream.read(struct.unpack(">i", length)[0]))


def framed(message: bytes) -> bytes:
    return struct.pack(">i", len(message)) + message


def for_writer(value: Any) -> Any:
    """The reader gives the names of fields a capital letter, and the writer takes them without one."""
    if isinstance(value, list):
        return [for_writer(part) for part in value]
    if isinstance(value, dict):
        return {name[0].lower() + name[1:]: for_writer(part) for name, part in value.items()}
    return value
