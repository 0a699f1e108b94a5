"""What TLS costs: one node of each broker with and without it."""

import concurrent.futures
import selectors
import socket
import ssl
import struct
import time

import brokers
import cluster
import lines

#: Clients that reconnect, and how many of them are in their handshake at any time.
STORM, AT_ONCE = 10_000, 500
#: ApiVersions, version 0.
REQUEST = struct.pack(">ihhih", 10, 18, 0, 1, -1)


class Encrypted:
    """The load goes to a second port, which has TLS. The first one says when the broker is ready."""

    def prepare(self):
        # The nodes of a cluster have numbered folders, and share their certificates.
        self.certs = (self.folder.parent if self.folder.name.isdigit() else self.folder) / "certs"
        self.tls_port = brokers.free_port()
        if not self.certs.exists():
            brokers.walrusctl("tls", "init", self.certs)
        self.java_words = {"bootstrap.servers": f"127.0.0.1:{self.tls_port}", "security.protocol": "SSL",
                           "ssl.truststore.type": "PEM", "ssl.truststore.location": self.certs / "ca.pem"}
        self.load_flags = ["-b", f"127.0.0.1:{self.tls_port}", "-X", "security.protocol=ssl",
                           "-X", f"ssl.ca.location={self.certs / 'ca.pem'}"]


class WalrusTls(Encrypted, brokers.Walrus):
    name = "walrus-tls"

    def prepare(self):
        super().prepare()
        self.settings = f"client: {{connections-max: {2 * STORM}, connections-per-ip-max: {2 * STORM}}}\n"
        self.flags = ["--tls-dir", self.certs, "--tls", "optional",
                      "--listener", f"secure=127.0.0.1:{self.tls_port},tls=required"]


class KafkaTls(Encrypted, brokers.Kafka):
    name = "kafka-tls"

    def prepare(self):
        super().prepare()
        both = self.certs / "both.pem"
        both.write_text("".join((self.certs / f"server.{end}").read_text() for end in ("key", "pem")))
        ports = {"PLAINTEXT": self.client_port, "SSL": self.tls_port,
                 "CONTROLLER": self.raft_port}
        listeners = ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items())
        self.settings = (
            f"listeners={listeners}\nadvertised.listeners={listeners}\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n"
            f"ssl.keystore.type=PEM\nssl.keystore.location={both}\n"
            f"ssl.truststore.type=PEM\nssl.truststore.location={self.certs / 'ca.pem'}\n"
            "inter.broker.listener.name=SSL\n")


class EncryptedCluster:
    """Clients and replication use TLS."""

    @property
    def java_words(self):
        return self.nodes[1].java_words


class WalrusTlsCluster(EncryptedCluster, cluster.WalrusCluster):
    name, node_class = WalrusTls.name, WalrusTls


class KafkaTlsCluster(EncryptedCluster, cluster.KafkaCluster):
    name, node_class = KafkaTls.name, KafkaTls


def connect_all(broker, count, group="X25519"):
    """Connections after a full handshake and one request. This process takes half a core at most."""
    context = ssl.create_default_context(cafile=broker.certs / "ca.pem")
    context.set_ecdh_curve(group)  # The client chooses it, and machines differ in their default.
    waiting, done = selectors.DefaultSelector(), []
    began, cpu = time.monotonic(), time.process_time()

    def advance(client, has_asked):
        time.sleep(max(0, 2 * (time.process_time() - cpu) - (time.monotonic() - began)))
        try:
            if not has_asked:
                client.do_handshake()
                has_asked = client.send(REQUEST) > 0
            if not client.recv(4096):
                raise RuntimeError("the broker closed a connection")
            done.append(client)
        except ssl.SSLWantReadError:
            waiting.register(client, selectors.EVENT_READ, has_asked)

    while len(done) < count:
        while len(waiting.get_map()) < min(AT_ONCE, count - len(done)):
            plain = socket.create_connection(("127.0.0.1", broker.tls_port))
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.setblocking(False)
            advance(context.wrap_socket(plain, server_hostname="localhost",
                                        do_handshake_on_connect=False), False)
        if time.monotonic() > began + 300:
            raise RuntimeError(f"only {len(done)} clients have connected")
        for key, _ in waiting.select(1):
            waiting.unregister(key.fileobj)
            advance(key.fileobj, key.data)
    return done


def connections(bench):
    """10,000 clients connect to an idle broker and stay: its CPU time and memory for each."""
    count, before = bench.quicker(STORM, 500), lines.process(bench.broker.pid)
    clients = connect_all(bench.broker, count)
    after = lines.process(bench.broker.pid)
    clients += connect_all(bench.broker, count // 10, "secp384r1")
    p384_cpu_s = lines.process(bench.broker.pid)["cpu_s"] - after["cpu_s"]
    for client in clients:
        client.close()
    return {"handshakes_per_cpu_s": count / (after["cpu_s"] - before["cpu_s"]),
            "p384_per_cpu_s": count // 10 / p384_cpu_s,
            "connection_kib": (after["rss_kib"] - before["rss_kib"]) / count}


def storm(bench):
    """5,000 records/s: alone, and while 10,000 clients connect, again and again."""
    quiet = lines.steady_5000(bench)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        load = threads.submit(
            bench.produce, bench.topic, 6, lines.KIB, "--rate", 5000, "--linger-ms", 0)
        while not load.done():
            for client in connect_all(bench.broker, bench.quicker(STORM, 500)):
                client.close()
    during = load.result()
    return {**during, "p99_times_quiet": during["latency"]["p99_us"] / quiet["latency"]["p99_us"]}


BROKERS = {kind.name: kind for kind in (brokers.Walrus, WalrusTls, brokers.Kafka, KafkaTls)}
LINES = {
    "throughput-1k": (lines.throughput_1k, BROKERS),
    "throughput-100": (lines.throughput_100, BROKERS),
    "steady-5000": (lines.steady_5000, BROKERS),
    "connections": (connections, [WalrusTls.name]),
    "storm": (storm, [WalrusTls.name]),
}
