"""The steps of docs/move-from-redpanda.md. The source is a Kafka in the disguise of Redpanda."""

import json
import os
import urllib.request
from typing import Any

from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType

import brokers
from bench import same
from disguise import Disguise
from older import consume, findings
from scene import KAFKA, WALRUS, Scene, log, transact

NEVER = str(2**63 - 1)
CONFIGS = {
    "t": {"write.caching": "true", "segment.ms": "-1", "redpanda.iceberg.mode": "key_value"},
    "tiered": {"redpanda.remote.write": "true", "retention.local.target.ms": "1000"},
    "kept": {"cleanup.policy": "none"},
}
TOPICS = "*,!_schemas"
TIERED_RECORDS, TIERED_RECORD_BYTES = 2_000, 1_000
SCHEMA = '"string"'

#: Added to Kafka's settings. The listener DISGUISED advertises the port of the proxy.
LISTENERS = """\
listeners={others},DISGUISED://127.0.0.1:{hidden}
advertised.listeners={others},DISGUISED://127.0.0.1:{shown}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,DISGUISED:PLAINTEXT,CONTROLLER:PLAINTEXT
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
"""


def run(scene: Scene) -> None:
    hidden, shown = brokers.free_port(), brokers.free_port()
    others = f"PLAINTEXT://{scene.kafka.bootstrap},CONTROLLER://{scene.kafka.peer}"
    scene.kafka.settings = KAFKA + LISTENERS.format(others=others, hidden=hidden, shown=shown)
    own_registry = brokers.free_port()
    scene.start(settings=f"{WALRUS}registry: {{port: {own_registry}}}\n"
                         "security: {rules: applied, super-users: 'User:ANONYMOUS'}\n")
    disguise = scene.enter_context(Disguise(shown, hidden, CONFIGS))
    scene.callback(disguise.shutdown)
    source = f"127.0.0.1:{shown}"
    registry = start_registry(scene)
    schema_id = ask(f"{registry}/subjects/t-value/versions", {"schema": SCHEMA})["id"]
    fill(scene)

    check_assessment(scene, source)
    plan = scene.ctl(f"link create old {source} --topics {TOPICS} --access acls --dry-run -o json")
    check_warning(json.loads(plan))
    scene.ctl(f"link create old {source} --topics {TOPICS} --registry {registry}")
    scene.until_state("copying", 4)
    scene.ctl("link verify old")
    same(log(scene.new, "keys"), log(scene.old, "keys"), "the records of transactions")
    check_configs(scene)
    check_access(scene)
    same(consume(scene.new, 2), [3, 4], "what the group reads after its move")
    scene.ctl("link promote * --yes --idle 1s")
    same(ask(f"http://127.0.0.1:{own_registry}/schemas/ids/{schema_id}")["schema"], SCHEMA, "the schema")
    # The topic `keys` is compacted as soon as it is promoted.
    for topic in ("t", "tiered"):
        same(log(scene.new, topic), log(scene.old, topic), f"the records of {topic}")
    same(disguise.too_new, set(), "requests that Redpanda lacks")
    check_creation(scene)


def start_registry(scene: Scene) -> str:
    """A Walrus without a link stands in for the registry of Redpanda."""
    port = brokers.free_port()
    registry = brokers.Walrus(scene.folder / "registry", f"{WALRUS}registry: {{port: {port}}}\n")
    scene.callback(registry.start().kill)
    registry.ready()
    return f"http://127.0.0.1:{port}"


def ask(url: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return json.load(response)


def fill(scene: Scene) -> None:
    old = scene.old
    for topic in ("t", "tiered", "kept", "_schemas"):
        old.make(topic, 1)
    old.make("keys", 1, {"cleanup.policy": "compact"})
    old.write("t", "abcdef")
    old.write("tiered", (os.urandom(TIERED_RECORD_BYTES) for _ in range(TIERED_RECORDS)))
    transact(old, ["keys"], ["ab", "c!", "a"])
    same(consume(old, 3), [0, 1, 2], "what the group reads at the source")
    acls = [AclBinding(ResourceType.TOPIC, "t", ResourcePatternType.LITERAL, principal, "*", AclOperation.READ, kind)
            for principal, kind in (("User:alice", AclPermissionType.ALLOW), ("Group:sales", AclPermissionType.ALLOW),
                                    ("RedpandaRole:guests", AclPermissionType.DENY))]
    for created in old.admin.create_acls(acls).values():
        created.result()


def check_assessment(scene: Scene, source: str) -> None:
    report = json.loads(scene.ctl(f"link assess {source} -o json"))
    for part, subjects in (("is tiered", ["tiered"]), ("iceberg", ["t"]), ("may be allowed more", ["wider access"]),
                           ("schema registry", ["_schemas"])):
        same([finding["subjects"] for finding in findings(report, part)], [subjects], f"findings with {part!r}")
    assert "link create --registry" in findings(report, "schema registry")[0]["remedy"], report
    (size,) = (topic["bytes"] for topic in report["topics"] if topic["topic"] == "tiered")
    assert 0.9 < size / (TIERED_RECORDS * TIERED_RECORD_BYTES) < 1.2, f"the size of the tiered topic is {size}"


def check_warning(plan: Any) -> None:
    """Only the denial can widen access, so the permission of the group gets no warning."""
    (warning,) = plan["warnings"]
    assert "RedpandaRole:guests" in warning, plan


def check_configs(scene: Scene) -> None:
    for topic, name, value in (("keys", "delete.retention.ms", NEVER), ("t", "segment.ms", NEVER),
                               ("kept", "cleanup.policy", "")):
        same(scene.new.config(topic, name), value, f"{name} of the mirror {topic}")


def check_access(scene: Scene) -> None:
    check_warning(json.loads(scene.ctl("link copy-access old --dry-run -o json")))
    scene.ctl("link copy-access old --yes")
    acls = json.loads(scene.ctl("acl list -o json"))["items"]
    same([acl["principal"] for acl in acls], ["Group:sales", "User:alice"], "the principals with ACLs")


def check_creation(scene: Scene) -> None:
    """A script that was written for Redpanda creates its topics in Walrus."""
    new = scene.new
    new.make("new", 1, {"delete.retention.ms": "-1", "segment.ms": "-1", "write.caching": "true",
                        "redpanda.remote.write": "true", "redpanda.iceberg.mode": "disabled"})
    same([new.config("new", name) for name in ("delete.retention.ms", "segment.ms", "write.caching")],
         [NEVER, NEVER, "true"], "the configs of a new topic")
    refused = brokers.walrusctl("--endpoint", scene.walrus.nodes[1].admin, "topic", "create", "table", "--set",
                                "redpanda.iceberg.mode=key_value", check=False)
    assert refused.returncode and "Iceberg" in refused.stderr, refused
