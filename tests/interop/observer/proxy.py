"""A proxy before one broker, which refuses an API or delays all responses."""

import contextlib
import enum
import socket
import socketserver
import struct
import threading
import time
from typing import Any

import brokers
from disguise import for_writer, frame, framed
from kafkas import Kafka
from messages import Messages, Writer

TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, TRANSACTION_DENIED = 29, 30, 31, 53
#: The error with which an authorizer refuses each API that an observer may need.
DENIALS = {
    "Metadata": TOPIC_DENIED, "DescribeConfigs": TOPIC_DENIED, "ListOffsets": TOPIC_DENIED, "Fetch": TOPIC_DENIED,
    "DescribeProducers": TOPIC_DENIED, "DescribeLogDirs": CLUSTER_DENIED, "DescribeQuorum": CLUSTER_DENIED,
    "DescribeAcls": CLUSTER_DENIED, "DescribeClientQuotas": CLUSTER_DENIED, "ListGroups": CLUSTER_DENIED,
    "FindCoordinator": GROUP_DENIED, "OffsetFetch": GROUP_DENIED, "DescribeGroups": GROUP_DENIED,
    "ConsumerGroupDescribe": GROUP_DENIED, "ShareGroupDescribe": GROUP_DENIED, "StreamsGroupDescribe": GROUP_DENIED,
    "DescribeShareGroupOffsets": GROUP_DENIED, "ListTransactions": TRANSACTION_DENIED,
    "DescribeTransactions": TRANSACTION_DENIED,
}
#: The fields that a refusal keeps, because they say what was asked for.
SUBJECTS = {"Name", "GroupId", "Key", "PartitionIndex", "ResourceName", "ResourceType", "TransactionalId"}


class Manner(enum.Enum):
    DENIED = "responds with an authorization error"
    UNSUPPORTED = "does not list"
    CLOSED = "closes the connection at"


class Proxy(socketserver.ThreadingTCPServer):
    """The broker advertises it, so it must exist before the broker starts."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def __init__(self, kafka: Kafka) -> None:
        self.port = brokers.free_port()
        super().__init__(("127.0.0.1", self.port), Connection)
        self.kafka = kafka
        kafka.advertise(self.port)
        self.messages = Messages(brokers.kafka_jars())
        self.refusal: tuple[str, Manner] | None = None
        self.delay_s = 0.0
        #: The API of each request.
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.port}"

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    def rewrite(self, api: str, version: int, response: bytes) -> bytes:
        if not self.refusal:
            return response
        refused, manner = self.refusal
        if api == "ApiVersions" and manner is Manner.UNSUPPORTED:
            body = self.messages.answer(api, version, response)
            body["ApiKeys"] = [entry for entry in body["ApiKeys"] if entry["ApiKey"] != self.messages.key(refused)]
        elif api == refused:
            body = self.messages.answer(api, version, response)
            if api == "Fetch":
                # Its outer error is only about the fetch session.
                body.pop("ErrorCode", None)
            body = denied(body, DENIALS[api])
        else:
            return response
        is_flexible = self.messages.is_flexible(api, version)
        writer = Writer(version, is_flexible)
        writer.fields(self.messages.describe(f"{api}Response")["fields"], for_writer(body))
        tags = b"\0" if is_flexible and api != "ApiVersions" else b""
        return response[:4] + tags + bytes(writer.data)


def denied(value: Any, code: int) -> Any:
    """Puts the error into the outermost parts that can have one, and empties these."""
    if isinstance(value, list):
        return [denied(part, code) for part in value]
    if not isinstance(value, dict):
        return value
    if "ErrorCode" in value:
        return {"ErrorCode": code, **{name: value[name] for name in SUBJECTS & value.keys()}}
    return {name: denied(part, code) for name, part in value.items()}


class Connection(socketserver.StreamRequestHandler):
    server: Proxy
    disable_nagle_algorithm = True

    def handle(self) -> None:
        proxy = self.server
        with (contextlib.suppress(OSError, EOFError),
              socket.create_connection(("127.0.0.1", proxy.kafka.tools_port)) as kafka,
              kafka.makefile("rb") as from_kafka):
            while True:
                request = frame(self.rfile)
                key, version = struct.unpack_from(">hh", request)
                api = proxy.messages.api(key)
                proxy.requests.append(api)
                if proxy.refusal in ((api, Manner.CLOSED), (api, Manner.UNSUPPORTED)):
                    return
                kafka.sendall(framed(request))
                response = proxy.rewrite(api, version, frame(from_kafka))
                time.sleep(proxy.delay_s)
                self.wfile.write(framed(response))
