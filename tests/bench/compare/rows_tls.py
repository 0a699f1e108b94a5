"""The rows of the table of TLS."""

from table import CPU, KAFKA, KAFKA_TLS, LATENCY, RATE, RESULTS, WALRUS, WALRUS_TLS, Page, at, ms

ROWS = [
    ("Throughput, 1 KiB, 6 partitions, acks=all", "throughput-1k", at("records_per_s"), "records/s",
     RATE, []),
    ("… broker CPU", "throughput-1k", at("broker_cpu_s_per_million"), "s per million", CPU, []),
    ("Throughput, 100 B, 6 partitions, acks=all", "throughput-100", at("records_per_s"), "records/s",
     RATE, []),
    ("… broker CPU", "throughput-100", at("broker_cpu_s_per_million"), "s per million", CPU, []),
    ("Steady 5,000 records/s, p50", "steady-5000", ms("latency", "p50_us"), "ms", LATENCY, []),
    ("… p99", "steady-5000", ms("latency", "p99_us"), "ms", LATENCY, []),
    ("… p99 while 10,000 clients connect, times its quiet value", "storm", at("p99_times_quiet"),
     "×", CPU, []),
    ("Full handshakes with X25519, each with one request", "connections",
     at("handshakes_per_cpu_s"), "per s and core", RATE, []),
    ("… of clients that choose P-384", "connections", at("p384_per_cpu_s"), "per s and core", RATE,
     []),
    ("Memory of an idle connection", "connections", at("connection_kib"), "KiB", RATE, []),
]

PAGE = Page("tls", "TLS", RESULTS / "tls", ROWS, [
    "Medians over the rounds, least and greatest in brackets.",
], brokers=(WALRUS, WALRUS_TLS, KAFKA, KAFKA_TLS))
