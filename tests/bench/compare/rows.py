"""The tables of docs/performance.md: which figure of which line each row shows."""

from table import FLOOR, KAFKA, KAFKA_TLS, WALRUS, WALRUS_TLS, WALRUS_TWICE, Row, Table

RATE, CPU = "records_per_s", "broker_cpu_s_per_million"
P50, P99 = ("latency.p50_us", 2, 1000), ("latency.p99_us", 1, 1000)


def produce(nodes: int) -> list[Row]:
    return [
        Row("1 KiB records/s", f"{nodes}/throughput-1k", RATE),
        Row("… CPU, s per million", f"{nodes}/throughput-1k", CPU, 2),
        Row("… peak RSS, MiB", f"{nodes}/throughput-1k", "broker.rss_peak_kib", 0, 1024),
        Row("100 B records/s", f"{nodes}/throughput-100", RATE),
    ]


def java(name: str) -> list[Row]:
    return [
        Row("Java's defaults, records/s", f"{name}/java-defaults", RATE),
        Row("… CPU, µs per record", f"{name}/java-defaults", CPU, 1),
    ]


def saturating(name: str) -> list[Row]:
    return [
        *java(name),
        Row("100 producers, keys, lz4, 100 partitions: CPU, µs per record", f"{name}/keyed-100", CPU),
        Row("5,000 requests/s offered: requests/s", f"{name}/requests-5000", RATE),
        Row("… CPU, µs per request", f"{name}/requests-5000", CPU),
    ]


def sustained(name: str) -> list[Row]:
    return [
        Row("One record in flight, p50, ms", f"{name}/one-in-flight", *P50),
        Row("… p99, ms", f"{name}/one-in-flight", *P99),
        Row("Producer to consumer at 1,000 records/s, p50, ms", f"{name}/groups-1", *P50),
        Row("… p99, ms", f"{name}/groups-1", *P99),
        Row("… with 10 groups, p50, ms", f"{name}/groups-10", *P50),
        Row("… p99, ms", f"{name}/groups-10", *P99),
        Row("Producer beside a reader of old data, p99, ms", f"{name}/old-reader", *P99),
    ]


TABLES = {
    "ordinary": Table((WALRUS, KAFKA, FLOOR), [*saturating("ordinary"), *sustained("ordinary")]),
    "ordinary-3": Table((WALRUS, KAFKA, FLOOR), saturating("ordinary-3")),
    "ordinary-3-sustained": Table((WALRUS, KAFKA, FLOOR), sustained("ordinary-3")),
    "ordinary-tls": Table((WALRUS_TLS, KAFKA_TLS), java("ordinary-tls")),
    "ordinary-3-tls": Table((WALRUS_TLS, KAFKA_TLS), java("ordinary-3-tls")),
    "disks": Table((WALRUS,), [
        Row("Four disks of 50 MB/s, times one", "disks/four-disks", "times_one", 2),
        Row("p99 beside the scrubber, times its quiet value", "disks/scrubber", "p99_times_quiet", 2),
        Row("… beside uploads", "disks/uploads", "p99_times_quiet", 2),
        Row("… beside the repair, three nodes", "disks-3/repair", "p99_times_quiet", 2),
    ]),
    "three": Table((WALRUS, KAFKA), produce(3)),
    "failover": Table((WALRUS, KAFKA), [
        Row("No fault, ms", "3/failover-control", "pause_others_ms"),
        Row("`kill -9` of a leader, ms", "3/failover-kill", "pause_led_ms"),
        Row("… that is also the controller, ms", "3/failover-controller", "pause_led_ms"),
        Row("SIGTERM of a leader, ms", "3/failover-term", "pause_led_ms"),
        Row("SIGSTOP of a leader until 2 s after others lead, ms", "3/failover-stop", "pause_led_ms"),
    ]),
    "one": Table((WALRUS, KAFKA), [
        *produce(1),
        Row("Batches of 128 KiB over 5,000 partitions, records/s", "1/sticky-5000", RATE),
        Row("Fetch 2 GB, warm, MB/s", "1/consume-2gb", "warm.mb_per_s"),
        Row("Fetch 1 GiB in batches of 16 KiB, cold, MB/s", "1/consume-cold", "mb_per_s"),
        Row("… one partition of six, cold, MB/s", "1/consume-one-of-six", "mb_per_s"),
        Row("Second pass of a fetch of 600 MB, read from the disk, %", "1/consume-twice", "second_pass.disk_percent"),
        Row("Ready after `kill -9` with 5,000 partitions, s", "1/ready-5000", "ready_s", 1),
    ]),
    "storage": Table((WALRUS, WALRUS_TWICE, KAFKA), [
        Row("Batches of 1 MB", "storage/records-1k", "device_bytes_per_byte", 2),
        Row("Batches of 64 KiB", "storage/batches-64k", "device_bytes_per_byte", 2),
        Row("Batches of 16 KiB", "storage/batches-16k", "device_bytes_per_byte", 2),
        Row("Disk space for each live byte, after a fifth has expired", "space/mixed-retention", "space_per_byte", 2),
    ]),
    "groups": Table((WALRUS, KAFKA), [
        Row("Offset commits/s, one consumer", "groups/commits-1", "commits_per_s"),
        Row("… 64 consumers in 64 groups", "groups/commits-64", "commits_per_s"),
        Row("`kill -9` of a coordinator, until commits resume, ms", "groups/coordinator-kill", "commit_ms"),
        Row("1,000 members join, classic protocol, s", "ecosystem/members-classic", "stable_s", 1),
        Row("… consumer protocol, s", "ecosystem/members-consumer", "stable_s", 1),
        Row("Transactions/s, one producer, one partition", "ecosystem/transactions-1x1", "commits_per_s"),
        Row("… 100 producers, 50 partitions each", "ecosystem/transactions-100x50", "commits_per_s"),
        Row("Metadata commands/s, 32 clients", "3/raft", "commands_per_s"),
    ]),
    "compaction": Table((WALRUS, KAFKA), [
        Row("Size before, divided by the time, MB/s", "compaction/keys-1m", "mb_per_s"),
        Row("Peak RSS, MiB", "compaction/keys-1m", "rss_peak_kib", 0, 1024),
        Row("p99 of another topic's producer, times its quiet value", "compaction/keys-1m", "p99_times_quiet", 2),
    ]),
    "tls": Table((WALRUS_TLS, KAFKA_TLS), [
        Row("1 KiB records/s", "tls/throughput-1k", RATE),
        Row("… CPU, s per million", "tls/throughput-1k", CPU, 2),
        Row("Full handshakes with X25519, per s and core", "tls/connections", "handshakes_per_cpu_s"),
    ]),
}

#: The README's table.
SUMMARY = Table((WALRUS, KAFKA), [
    Row("Java's producer with its defaults, 1 KiB records/s", "ordinary/java-defaults", RATE),
    Row("… broker CPU, µs per record", "ordinary/java-defaults", CPU, 1),
    Row("One record in flight, median, ms", "ordinary/one-in-flight", *P50),
    Row("Three nodes at 1,000 records/s: producer to consumer, p99, ms", "ordinary-3/groups-1", *P99),
])

#: The lines whose results are recorded, each with the brokers that the page shows.
SHOWN = {row.line: table.brokers for table in TABLES.values() for row in table.rows}

#: What `run ab` compares. Larger is better, except for the share that is read from the disk.
AB = [
    Row("produce, one node, records/s", "1/throughput-1k", RATE),
    Row("fetch, one node, MB/s", "1/consume-2gb", "warm.mb_per_s"),
    Row("cold fetch of one partition of six, MB/s", "1/consume-one-of-six", "mb_per_s"),
    Row("second pass of a fetch, read from the disk, %", "1/consume-twice", "second_pass.disk_percent"),
    Row("produce, three nodes, records/s", "3/throughput-1k", RATE),
    Row("offset commits/s", "groups/commits-64", "commits_per_s"),
    Row("metadata commands/s", "3/raft", "commands_per_s"),
]
