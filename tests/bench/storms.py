"""Careless clients, and a quiet one that measures what they do to it. `overload` runs them.

Each storm runs in a process of its own, so that it does not delay the measurement.
"""

import asyncio
import contextlib
import itertools
import multiprocessing
import pathlib
import socket
import ssl
import struct
import threading
import time
from collections.abc import Callable, Coroutine, Iterator

import cluster
import probe
from brokers import Walrus

PRODUCE, FETCH, OFFSET_COMMIT, API_VERSIONS = 0, 1, 8, 18
MIB = 1 << 20
#: The topic whose records the careless consumers read. It has three partitions.
BULK = "bulk"

#: What one connection of a careless client does at a port, for as long as it can.
Habit = Callable[[int], Coroutine[None, None, None]]


def frame(key: int, version: int, body: bytes) -> bytes:
    head = struct.pack(">hhi", key, version, 1) + probe.string("careless")
    return struct.pack(">i", len(head) + len(body)) + head + body


ALL_TOPICS = frame(probe.METADATA, 1, struct.pack(">i", -1))


def fetch_of_bulk() -> bytes:
    """Reads from the start, as much as a Java consumer allows for a whole response."""
    each = b"".join(struct.pack(">iqi", index, 0, 50 * MIB) for index in range(3))
    topic = probe.string(BULK) + struct.pack(">i", 3) + each
    return frame(FETCH, 4, struct.pack(">iiiibi", -1, 0, 0, 50 * MIB, 0, 1) + topic)


def commit(group: str) -> bytes:
    topic = probe.string(BULK) + struct.pack(">iiq", 1, 0, 1) + probe.string("")
    member = probe.string(group) + struct.pack(">i", -1) + probe.string("")
    return frame(OFFSET_COMMIT, 2, member + struct.pack(">qi", -1, 1) + topic)


async def exchange(port: int, requests: Iterator[bytes]) -> None:
    """Sends each request as soon as the last one is answered."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=MIB)
    with contextlib.closing(writer):
        for request in requests:
            writer.write(request)
            (left,) = struct.unpack(">i", await reader.readexactly(4))
            while left:
                left -= len(await reader.readexactly(min(left, MIB)))


async def never_read(port: int, requests: bytes) -> None:
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(requests)
        await asyncio.Event().wait()


async def flood(port: int) -> None:
    await exchange(port, itertools.repeat(ALL_TOPICS))


async def reconnect(port: int) -> None:
    await exchange(port, iter([frame(API_VERSIONS, 0, b"")]))


async def catch_up(port: int) -> None:
    await exchange(port, itertools.repeat(fetch_of_bulk()))


GROUP_NUMBERS = itertools.count()


async def invent_groups(port: int) -> None:
    await exchange(port, (commit(f"invented-{number}") for number in GROUP_NUMBERS))


async def freeze(port: int) -> None:
    await never_read(port, fetch_of_bulk())


async def leave_metadata_unread(port: int) -> None:
    await never_read(port, 64 * ALL_TOPICS)


def stay_idle_with_tls(authority: pathlib.Path) -> Habit:
    context = ssl.create_default_context(cafile=authority)
    context.check_hostname = False
    handshakes = asyncio.Semaphore(32)

    async def stay_idle(port: int) -> None:
        async with handshakes:
            reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
        with contextlib.closing(writer):
            writer.write(frame(API_VERSIONS, 0, b""))
            await reader.read()

    return stay_idle


@contextlib.contextmanager
def storm(habit: Habit, ports: list[int], connections: int) -> Iterator[None]:
    """Runs connections with this habit, spread over the ports. One that ends is opened again."""

    async def persist(port: int) -> None:
        while True:
            try:
                await habit(port)
            except (OSError, EOFError):
                await asyncio.sleep(1)

    async def run_all() -> None:
        await asyncio.gather(*map(persist, itertools.islice(itertools.cycle(ports), connections)))

    process = multiprocessing.get_context("fork").Process(target=lambda: asyncio.run(run_all()))
    process.start()
    try:
        yield
    finally:
        process.kill()
        process.join()


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def small_batch() -> bytes:
    record = bytes([14, 0, 0, 0, 1, 2]) + b"x\0"
    now_ms = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now_ms, now_ms, -1, -1, -1, 1) + record
    rest = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return struct.pack(">qi", 0, len(rest)) + rest


class Quiet:
    """Writes a record to a partition and reads it back, again and again. After an error it looks for
    the leader as a new client would."""

    PAUSE_S = 0.02
    RETRY_S = 0.005

    def __init__(self, nodes: cluster.WalrusCluster, topic: str, partition: int) -> None:
        self.nodes = nodes
        self.topic = probe.string(topic) + struct.pack(">ii", 1, partition)
        self.name = topic
        self.partition = partition
        self.batch = small_batch()
        self.connection: probe.Connection | None = None
        self.attempts = itertools.count()

    def leader(self) -> Walrus:
        running = self.nodes.running
        with probe.Connection(running[next(self.attempts) % len(running)].bootstrap) as connection:
            leaders = connection.metadata([self.name])[1].get(self.name, {})
        node = self.nodes.nodes.get(leaders.get(self.partition, -1))
        if node is None:
            raise probe.NotReady("the partition has no leader")
        return node

    def result(self, response: probe.Reader) -> int:
        """The offset behind the error code of the only partition."""
        response.take("i"), response.string(), response.take("i"), response.take("i")
        if error := response.take("h"):
            raise probe.NotReady(f"error {error}")
        return response.take("q")

    def write_and_read(self, timeout_s: float) -> None:
        if self.connection is None:
            self.connection = probe.Connection(self.leader().bootstrap, timeout_s)
        records = struct.pack(">i", len(self.batch)) + self.batch
        produce = struct.pack(">hhii", -1, -1, 30_000, 1) + self.topic + records
        offset = self.result(self.connection.ask(PRODUCE, 3, produce))
        limits = struct.pack(">iiiibi", -1, 30_000, 1, MIB, 0, 1)
        response = self.connection.ask(FETCH, 4, limits + self.topic + struct.pack(">qi", offset, MIB))
        response.take("i")  # The throttle time.
        self.result(response)

    def round_s(self, limit_s: float) -> float:
        """The seconds until a record is written and read; `limit_s` if that does not happen."""
        began = time.monotonic()
        while (left_s := began + limit_s - time.monotonic()) > 0:
            try:
                self.write_and_read(left_s)
                return time.monotonic() - began
            except (OSError, probe.NotReady):
                if self.connection:
                    self.connection.socket.close()
                self.connection = None
                time.sleep(self.RETRY_S)
        return limit_s

    def p99_ms(self, seconds: float) -> float:
        """A round that begins late counts from the time at which it was due."""
        began = time.monotonic()
        waits: list[float] = []
        due = began
        while due < began + seconds:
            time.sleep(max(0, due - time.monotonic()))
            self.round_s(seconds)
            ended = time.monotonic()
            # Like a real producer, one round takes all records that have waited for it.
            sent_at = max(due, ended - self.PAUSE_S)
            while due <= sent_at:
                waits.append(ended - due)
                due += self.PAUSE_S
        return 1000 * sorted(waits)[len(waits) * 99 // 100]


class SlowLinks:
    """A proxy at another loopback address before each peer port, which delays all bytes."""

    HOST = "127.0.0.2"

    round_trip_s = 0.0

    def start(self, ports: list[int]) -> None:
        listeners = [socket.create_server((self.HOST, port)) for port in ports]
        threading.Thread(target=lambda: asyncio.run(self.serve(listeners)), daemon=True).start()

    async def serve(self, listeners: list[socket.socket]) -> None:
        servers = [await asyncio.start_server(self.connect, sock=listener) for listener in listeners]
        await asyncio.gather(*(server.serve_forever() for server in servers))

    async def connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            port = writer.get_extra_info("sockname")[1]
            node_reader, node_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(self.carry(reader, node_writer), self.carry(node_reader, writer))

    async def carry(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        waiting: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def receive() -> None:
            with contextlib.suppress(OSError):
                while data := await source.read(MIB):
                    waiting.put_nowait((time.monotonic() + self.round_trip_s / 2, data))
            waiting.put_nowait((time.monotonic() + self.round_trip_s / 2, b""))

        async def deliver() -> None:
            while True:
                due, data = await waiting.get()
                await asyncio.sleep(due - time.monotonic())
                if not data:
                    return target.close()
                target.write(data)

        await asyncio.gather(receive(), deliver())
