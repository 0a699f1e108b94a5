"""Java's share consumer on three nodes of each, in turn. They are warmed for each row."""

import statistics
import subprocess
import time

import cluster
from bench import Bench
from cases import HERE, java
from warming import COMPILING_MAX, compiling_s

ROUNDS, WARM_ROUNDS_MAX = 3, 200
#: The members and the partitions of each row of the table.
ROWS = [(members, partitions) for members in (10, 1, 100) for partitions in (6, 1)]


def cpu_s(nodes):
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in nodes.pids)


def client(scene):
    """Returns a function that sends a line to `Speed.java`, and one that reads the next."""
    process = subprocess.Popen(java(HERE / "Speed.java", flags=("-Xms2g", "-Xmx2g", "-XX:+UseParallelGC")),
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
    scene.callback(process.kill)
    results = (float(line[1:]) for line in process.stdout if line[0] == "=")
    return lambda *words: print(*words, file=process.stdin), lambda: next(results)


def run(scene, rows):
    both = [scene.enter_context(kind(scene.folder / kind.name)) for kind in (cluster.KafkaCluster, cluster.WalrusCluster)]
    send, read = client(scene)

    def measure(nodes):
        send("fill", nodes.bootstrap)
        records, before = read(), cpu_s(nodes)
        send("drain", nodes.bootstrap)
        seconds, cpu = read(), cpu_s(nodes) - before
        send("steady", nodes.bootstrap, 2, 0.99)
        return records / seconds, cpu / records * 1e6, read()

    def measure_with_compiler(nodes):
        """Adds the share of the brokers' CPU that the JVM's compiler took, which shows whether it was warm."""
        compiled, cpu = compiling_s(nodes.pids), cpu_s(nodes)
        figures = measure(nodes)
        return *figures, (compiling_s(nodes.pids) - compiled) / (cpu_s(nodes) - cpu)

    def is_warm(nodes):
        rate, _, _, share = measure_with_compiler(nodes)
        print(f"    warming {nodes.name}: {rate:,.0f}/s, {share:.0%} compiling", flush=True)
        return share < COMPILING_MAX

    print("  members, partitions: acknowledged records/s, µs of the brokers for each, p99 in ms, share of the compiler;"
          " Kafka, then Walrus")
    for members, partitions in rows:
        for nodes in both:
            send("join", nodes.bootstrap, members, partitions)
        # Kafka is warmed last, because its JVM compiles again after an idle time.
        for nodes in reversed(both):
            assert any(is_warm(nodes) for _ in range(WARM_ROUNDS_MAX)), f"{nodes.name} does not get warm"
        rounds = [measure_with_compiler(nodes) for nodes in both * ROUNDS]
        medians = (map(statistics.median, zip(*rounds[first::2], strict=True)) for first in (0, 1))
        cells = ("{:,.0f}, {:.2f}, {:.1f}, {:.0%}".format(*figures) for figures in medians)
        print(f"  {members}, {partitions}: " + "; ".join(cells), flush=True)


def failover(scene):
    """The longest time from producer to member while the leader is killed."""
    nodes = scene.enter_context(cluster.WalrusCluster(scene.folder / "walrus"))
    (send, read), admin = client(scene), Bench(nodes, scene.folder / "bench", kills=True).admin
    send("join", nodes.bootstrap, 10, 1)
    for _ in range(5):
        send("steady", nodes.bootstrap, 6, 1)
        read()
        (topic,) = (it for name, it in admin.list_topics().topics.items() if name.startswith("q"))
        victim = nodes.nodes[topic.partitions[0].leader]
        role = "leader and controller" if victim.number == nodes.controller() else "leader"
        send("steady", nodes.bootstrap, 4, 1)
        time.sleep(1)
        victim.kill()
        print(f"  {role}: {read():.0f} ms", flush=True)
        victim.start().ready()
        nodes.wait_in_sync(topic.topic, 1)
