"""What is done on both Kafka and Walrus has to give the same text, but for `differences.txt`."""

import concurrent.futures
import contextlib
import difflib
import pathlib
import re
import subprocess
import sys

import brokers
import made
import programs
from bench import same
from confluent_kafka import AcknowledgeType, ShareConsumer
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

HERE = pathlib.Path(__file__).resolve().parent
TOOLS = "org.apache.kafka.tools"


def java(main, *words, flags=("-XX:TieredStopAtLevel=1",)):
    return ["java", *flags, f"-Dlog4j2.configurationFile={brokers.HERE / 'log4j2.xml'}",
            "-cp", f"{brokers.kafka_jars()}/*", main, *map(str, words)]


def output(command):
    return subprocess.check_output(command, text=True, timeout=400).splitlines()


def tool(bench, name, line):
    """What it prints, without ids, ports, times and layout."""
    done = subprocess.run(java(f"{TOOLS}.{name}", "--bootstrap-server", bench.bootstrap, *line.split()),
                          text=True, capture_output=True, timeout=120)
    said = re.sub(r"[-\w]{22,}|127.0.0.1:\d+", "*", done.stdout)
    lines = (" ".join(it.split()) for it in said.splitlines() if it.strip() and it[0] not in "[\t")
    return [f"$ {line}: {done.returncode}", *sorted(lines)]


def configure(bench, group, configs):
    entries = [ConfigEntry(*it, incremental_operation=AlterConfigOpType.SET) for it in configs.items()]
    (done,) = bench.admin.incremental_alter_configs([ConfigResource("group", group, incremental_configs=entries)]).values()
    done.result()


def queue(bench, name, values):
    """A topic with one partition, and a group of the same name that starts at its beginning."""
    bench.make(name, 1)
    configure(bench, name, {"share.auto.offset.reset": "earliest"})
    bench.write(name, values)


def compare(scene, name, work):
    with concurrent.futures.ThreadPoolExecutor() as threads:
        kafka, walrus = threads.map(work, scene.start())
    print("\n".join(f"  {line}" for line in walrus))
    found = [it for it in difflib.unified_diff(kafka, walrus, n=0) if not it.startswith(("@@", "---", "+++"))]
    known = (HERE / "differences.txt").read_text().split(f"[{name}]\n")[1].split("\n\n")[0].splitlines()
    assert sorted(found) == sorted(it for it in known if it[0] != "#"), "\n" + "\n".join(found)


def example(scene):
    """The commands and the two workers of the manual."""
    page, (_, bench) = (brokers.ROOT / "docs/queues.md").read_text(), scene.start()
    sample, python, program = re.findall(r"```(?:console|python|java)\n(.*?)```",
                                         page.replace("127.0.0.1:9091", bench.bootstrap), re.S)[:3]
    commands = "\n".join(re.findall(r"^\$ ((?:.*\\\n)*.*)", sample, re.M))
    env = {"PATH": f"{brokers.walrusctl_program().parent}:/usr/bin:/bin", "WALRUS_ENDPOINTS": scene.walrus.nodes[1].admin}
    subprocess.run(["sh", "-ec", commands], env=env, check=True, capture_output=True)
    (bench.folder / "Worker.java").write_text(program)
    for letters, command in enumerate(([sys.executable, "-uc", python], java(bench.folder / "Worker.java")), 2):
        worker = bench.run(*command)
        bench.write("jobs", ["21", "x"])
        same(bench.values("dlq.jobs", letters), ["x"] * letters, "dead letters")
        bench.until(lambda log=worker.log: "42" in log.read_text().split(), "the result")
        worker.kill()


def confluent(bench):
    """As `share/main.go` of the Go clients."""
    settings = {**bench.settings, "group.id": "python", "share.acknowledgement.mode": "explicit"}
    with contextlib.closing(ShareConsumer(settings)) as consumer:
        consumer.subscribe(["python"])
        seen = []

        def poll():
            for record in consumer.poll(1):
                seen.append(f"python {record.value().decode()} {record.delivery_count()}")
                consumer.acknowledge(record, AcknowledgeType[record.value().decode()])
            assert not any(consumer.commit_sync().values())
            return len(seen) >= 7
        bench.until(poll, "seven deliveries")
        poll()
    return seen


def clients(scene):
    go = made.go("share")

    def work(bench):
        for name in "go", "python":
            queue(bench, name, ["ACCEPT", "RELEASE", "REJECT"])
        return [*sorted(confluent(bench) + output([go, bench.bootstrap])), *output(java(HERE / "Rules.java", bench.bootstrap))]
    compare(scene, "clients", work)


def tools(scene):
    def work(bench):
        queue(bench, "t", "abc")
        lines = ["--list --state", "--describe --group t --offsets", "--reset-offsets --group t --topic t --to-earliest --execute",
                 "--describe --group t --offsets", None, "--describe --group t --members", "--describe --group t --state",
                 "--delete-offsets --group t --topic t", "--describe --group t --offsets", "--delete --group t", "--list"]
        consume = (bench, "consumer.ConsoleShareConsumer", "--topic t --group t --max-messages 3")
        said = tool(*consume) + tool(bench, "GroupsCommand", "--list")
        for line in lines:
            said += tool(bench, "consumer.group.ShareGroupCommand", line) if line else tool(*consume)
        return said
    compare(scene, "tools", work)


def streams(scene):
    """A word count moves from the classic protocol and back, and has a standby and queries in between."""
    jars = made.jars("connect")

    def work(bench):
        for topic in "lines", "counts":
            bench.make(topic, 1)
        configure(bench, "word-count", {"streams.num.standby.replicas": "1"})
        said, command = [], lambda line: tool(bench, "streams.StreamsGroupCommand", line)
        for count, protocol in enumerate(("classic", "streams", "classic"), 1):
            ports = (1, 2) if protocol == "streams" else (1,)
            running = [bench.java(jars, "WordCount", bench.bootstrap, bench.folder / str(it), protocol, it) for it in ports]
            bench.write("lines", ["word"])
            said.append(f"counts {bench.values('counts', count)}")
            if protocol == "streams":
                bench.until(lambda both=running: all("a host and a standby" in it.log.read_text() for it in both), "queries")
                said += command("--list --state") + command("--describe --group word-count --state")
                said += command("--describe --group word-count --offsets")
            for program in running:
                program.process.terminate()
                program.process.wait()
                bench.programs.remove(program)
            bench.until(lambda: all(it.state.name == "EMPTY" for it in bench.admin.list_consumer_groups().result().valid)
                        and "Stable" not in str(command("--list --state")), "an empty group")
            if protocol == "streams":
                said += command("--reset-offsets --group word-count --input-topic lines --to-latest --execute")
        return said
    compare(scene, "streams", work)


def kills(scene):
    """The word count of the ecosystem's tests, under kills of brokers and of itself."""
    _, bench = scene.start(3)
    scene.kafka.kill()
    configure(bench, "word-count", {"streams.session.timeout.ms": "6000", "streams.heartbeat.interval.ms": "1000"})
    programs.streams(bench, "streams")
    assert "streams" in scene.ctl("group list")


def link(scene):
    old, _ = scene.start()
    queue(old, "t", "abcde")
    tool(old, "consumer.ConsoleShareConsumer", "--topic t --group t --max-messages 5")
    tool(old, "consumer.group.ShareGroupCommand", "--reset-offsets --group t --topic t --to-latest --execute")
    old.write("t", "fg")
    assert "only its start offsets" in scene.ctl(f"link assess {old.bootstrap}")
    scene.link("--groups *")
    old.until(lambda: "2 records" in scene.ctl("group get t", None), "the copy of the start")
    same(scene.ctl("consume t --queue t --follow -n 1"), "f\n", "from the mirror")
    scene.ctl("link promote t --yes --idle 1s --timeout 60s")
    same(scene.ctl("consume t --queue t"), "g\n", "after the promotion")
