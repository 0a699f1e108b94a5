"""The image that takes the place of Redpanda's: compose files in which only its name is replaced, and its refusals."""

import os
import re
from contextlib import AbstractContextManager

import manual
import projects
from engine import HERE, Engine, until
from projects import Project, expect, with_walrus, write

IMAGE = projects.REDPANDA_IMAGE
FILES = HERE / "compose-redpanda"
PAGE = HERE.parents[2] / "docs/redpanda-image.md"
EXAMPLES = {"java": "java/RedpandaExample.java", "python": "python/redpanda_example.py", "go": "go/redpanda/main.go",
            "js": "js/redpanda/example.js"}
READY = "Successfully started Redpanda!"


def running(engine: Engine, name: str) -> AbstractContextManager[Project]:
    return projects.running(engine, name, FILES)


def http(engine: Engine, url: str, *options: str) -> str:
    """The body of the response, a space and its status."""
    return engine.run(["curl", "--silent", "--noproxy", "*", "--write-out", " %{http_code}", *options, url]).stdout


def broker_ids(project: Project, service: str) -> list[str]:
    return re.findall(r"^(\d+)\*? ", project.shell(service, "rpk cluster info"), re.MULTILINE)


def two_listeners(engine: Engine) -> None:
    with running(engine, "two-listeners") as project:
        write(engine, "localhost:19092", "greetings", "hello")
        expect(engine, "localhost:19092", "greetings", "hello")
        read = project.compose("run", "--rm", "-T", "redpanda", "topic", "consume", "greetings", "--num", "1",
                               "--brokers", "redpanda:9092")
        assert '"value": "hello"' in read, read
        assert http(engine, "localhost:18081/subjects") == "[] 200"
        assert project.shell("redpanda", "curl -fsS localhost:8081/subjects") == "[]"
        proxied = http(engine, "localhost:18082/topics/greetings", "--data", "{}")
        assert "has no HTTP proxy" in proxied and proxied.endswith(" 501"), proxied
        assert http(engine, "localhost:19644/v1/status/ready").endswith(" 200")
        for path in "/", "/v1/topics", "/metrics":
            assert http(engine, f"localhost:19644{path}").endswith(" 404"), f"the published port serves {path}"


def old(engine: Engine) -> None:
    with running(engine, "old") as project:
        write(engine, "localhost:9092", "events", "a", "b", "c")
        expect(engine, "localhost:9092", "events", "a", "b", "c")
        topics = project.shell("redpanda", "rpk topic list")
        assert re.search(r"^events +3 ", topics, re.MULTILINE), topics
        log = project.compose("logs")
        assert "no effect: KAFKA_NUM_PARTITIONS, --overprovisioned, --smp, --memory" in log, log


def init_container(engine: Engine) -> None:
    with running(engine, "init-container") as project:
        project.compose("run", "--rm", "-T", "init")
        expect(engine, "localhost:9092", "orders", "seed", "seed")
        topics = project.shell("redpanda", "rpk topic list")
        assert topics.split()[3:] == "customers 1 1 orders 6 1 payments 6 1".split(), topics
        project.shell("redpanda", "! rpk topic create orders")


def curl(engine: Engine) -> None:
    with running(engine, "curl") as project:
        write(engine, "localhost:9092", "events", "hello")
        expect(engine, "localhost:9092", "events", "hello")
        assert project.shell("redpanda", "curl -fsS localhost:8081/subjects") == '["events-value"]'


def three_nodes(engine: Engine) -> None:
    servers = "localhost:19092,localhost:29092,localhost:39092"
    values = [f"payment-{number}" for number in range(20)]
    with running(engine, "three-nodes") as project:
        assert broker_ids(project, "redpanda-1") == ["0", "1", "2"]
        project.shell("redpanda-2", "rpk topic create payments -p 3 -r 3")
        write(engine, servers, "payments", *values[:10])
        project.compose("kill", "redpanda-0")
        write(engine, servers, "payments", *values[10:])
        expect(engine, servers, "payments", *values)
        # The node has no seeds, and must not take that as a reason to create a second cluster.
        project.up()
        assert broker_ids(project, "redpanda-0") == ["0", "1", "2"]


def volume(engine: Engine) -> None:
    with running(engine, "volume") as project:
        write(engine, "127.0.0.1:9092", "kept", "before")
        project.compose("stop")
        assert project.states()[0].endswith(" 0"), f"SIGTERM does not stop the node: {project.states()}"
        project.compose("down")
        project.up()
        write(engine, "127.0.0.1:9092", "kept", "after")
        expect(engine, "127.0.0.1:9092", "kept", "before", "after")


def old_volume_is_left_alone(engine: Engine) -> None:
    data = engine.scratch / "redpanda-data"
    segment = data / "kafka/orders/0_12/0-1-v1.log"
    segment.parent.mkdir(parents=True)
    segment.write_text("records")
    mount = f"--volume={data}:/var/lib/redpanda/data"
    refused = engine.run(["docker", "run", "--rm", mount, IMAGE], check=False)
    assert refused.returncode == 1, refused
    assert "user 101 cannot write to /var/lib/redpanda/data, which belongs to user 0" in refused.stderr, refused

    os.chown(data, 101, 101)
    container = engine.docker("run", "--detach", mount, IMAGE).strip()
    until("the node", lambda: READY in engine.logs(container))
    assert "it has data of Redpanda" in engine.logs(container)
    assert segment.read_text() == "records"
    assert sorted(entry.name for entry in data.iterdir()) == ["kafka", "node_0"]


def node_without_cluster_is_not_ready(engine: Engine) -> None:
    container = engine.docker("run", "--detach", "--publish=9644:9644", IMAGE, "redpanda", "start", "--seeds",
                              "127.0.0.1:1").strip()
    until("the first attempt to join", lambda: "waiting for the cluster" in engine.logs(container))
    status = http(engine, "localhost:9644/v1/status/ready")
    assert '"status":"booting"' in status and status.endswith(" 503"), status
    assert READY not in engine.logs(container)


def examples_of_the_manual_are_tested(engine: Engine) -> None:
    tested = {language: (HERE / path).read_text() for language, path in EXAMPLES.items()}
    tested["yaml"] = "".join(with_walrus(file) for file in sorted(FILES.iterdir()))
    manual.check(engine, PAGE.read_text(), tested)
