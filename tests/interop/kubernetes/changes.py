"""Checks of what `helm upgrade` and `helm rollback` do, and of what they refuse."""

import json
from pathlib import Path

from lab import ZONE
from load import load
from release import CHART, LAB_VALUES, NODES, Release
from shell import run, throughout, until


def upgrade(release: Release) -> None:
    """A new image under load loses nothing."""
    release.start()
    with load(release, "rolling upgrade"):
        release.upgrade("--set=image.tag=next")
        release.wait_until_healthy()


def from_released(release: Release) -> None:
    """Chart and image of 0.3.0 are upgraded under load on their volumes, and rolled back."""
    release.start(3, "--set=image.tag=0.3.0,settings.topics.partitions=2", chart=Path("released/packages/helm"))
    claims = release.get("pvc")["items"]
    settings = release.get("configmap/walrus")["data"]
    with load(release, "from 0.3.0"):
        release.upgrade("--set=image.tag=next,settings.topics.partitions=4")
        assert release.get("configmap/walrus")["data"] == settings, "old pods must keep their settings"
        release.wait_until_healthy()
    assert "4" in release.walrusctl("config", "get", "topics.partitions").split()
    release.upgrade()
    assert "NotFound" in release.kubectl("get", "configmap/walrus", status=1)
    with load(release, "back to 0.3.0"):
        release.helm("rollback", "walrus", 1)
        release.wait_until_healthy()
    assert [claim["spec"] for claim in release.get("pvc")["items"]] == [claim["spec"] for claim in claims]
    release.expect_records()


def released_image(release: Release) -> None:
    """Values that name the image of 0.3.0 work with this chart."""
    release.start(3, "--set=image.tag=0.3.0")
    release.refused("retension-ms", "--set=settings.topics.retension-ms=1d")
    release.upgrade("--set=settings.topics.partitions=4")
    release.wait_until_healthy()
    release.expect_records()


def setting(release: Release) -> None:
    """A changed setting reaches the nodes."""
    release.start()
    release.upgrade("--set=settings.topics.partitions=4")
    release.wait_until_healthy()
    assert "4" in release.walrusctl("config", "get", "topics.partitions").split()
    release.expect_records()


def wrong_setting(release: Release) -> None:
    """A misspelt value or setting is refused. Without the hook, old pods still keep their settings."""
    release.start()
    release.refused("replica", "--set=replica=4")
    release.refused("retension-ms", "--set=settings.topics.retension-ms=1d")
    release.upgrade("--set=settings.topics.retension-ms=1d", "--no-hooks")
    until("a pod that rejects the setting", lambda: "retension-ms" in release.logs(2))
    # The kubelet takes up to 90 s to bring a changed file into a pod.
    throughout("the old pod has its old settings",
               lambda: "retension" not in release.kubectl("exec", "walrus-0", "--", "cat", "/etc/walrus/walrusd.yaml"),
               seconds=90)
    release.crash(0)
    release.helm("rollback", "walrus", 1)
    release.wait_until_healthy()
    release.expect_records()


def repair(release: Release) -> None:
    """No hook stops the upgrade that repairs a cluster that is down."""
    release.start()
    release.upgrade("--set=replicas=0")
    release.wait_until_gone()
    release.upgrade("--set=replicas=3,settings.topics.partitions=none", "--no-hooks")
    until("pods that reject the setting", lambda: all("topics.partitions" in release.logs(node) for node in range(3)))
    assert "cannot be asked" in release.upgrade("--set=settings.topics.partitions=4")
    release.kubectl("delete", "pods", "-l", NODES, "--wait=false")
    release.wait_until_healthy()
    release.expect_records()


def scale(release: Release) -> None:
    """Three nodes become five and three again under load. A removed node's name cannot stay for the next time."""
    release.start()
    first_pods = release.pod_ids()
    with load(release, "3 to 5 to 3 nodes"):
        release.upgrade("--set=replicas=5")
        release.wait_until_healthy(5)
        release.walrusctl("rollover", "--all", "--yes", "--wait")
        release.upgrade("--set=replicas=3,removeNodes={3,4}")
        release.wait_until_healthy()
    assert release.members() == 3
    assert release.pod_ids() == first_pods, "a change of size must restart no node"
    release.refused("kubectl delete pvc data-walrus-3", "--set=replicas=4")
    release.kubectl("delete", "pvc", "data-walrus-3", "--timeout=2m")
    release.upgrade("--set=replicas=4", "--set-json=removeNodes=[]")
    release.wait_until_healthy(4)
    release.expect_records()


def fewer(release: Release) -> None:
    """Fewer replicas are refused without the names of the nodes, and if the plan is refused."""
    release.start(5)
    release.refused("removeNodes={3,4}", "--set=replicas=3")
    release.refused("removeNodes={3,4}", "--set=replicas=3,removeNodes={4}")
    release.walrusctl("topic", "create", "wide", "--replication-factor=4")
    release.refused("wide", "--set=replicas=3,removeNodes={3,4}")
    release.wait_until_healthy(5)
    assert release.members() == 5


def kubectl_scale(release: Release) -> None:
    """A pod that `kubectl scale` adds does not join, and one that it takes away stays a member."""
    release.start()
    release.kubectl("scale", "statefulset/walrus", "--replicas=4")
    until("the pod to say why it waits", lambda: "helm upgrade" in release.logs(3, "--container=service"))
    assert release.members() == 3
    release.upgrade("--set=replicas=4")
    release.wait_until_healthy(4)
    release.kubectl("scale", "statefulset/walrus", "--replicas=3")
    release.refused("removeNodes={3}", "--set=replicas=3")
    release.upgrade("--force-conflicts")
    release.wait_until_healthy(4)


def zero_and_rollback(release: Release) -> None:
    """A rollback and `replicas: 0` remove no member and no volume."""
    release.start()
    release.upgrade("--set=replicas=4")
    release.wait_until_healthy(4)
    pods = release.pod_ids()
    assert "more members" in release.helm("rollback", "walrus", 1, status=1)
    release.helm("rollback", "walrus", 2)
    assert release.pod_ids() == pods and release.has_ready(4)
    release.upgrade("--set=replicas=0")
    release.wait_until_gone()
    assert len(release.claims()) == 4
    release.refused("removeNodes={3}", "--set=replicas=3")
    release.refused("Only a running cluster", "--set=replicas=3,removeNodes={3}")
    release.helm("rollback", "walrus", 2)
    release.wait_until_healthy(4)
    assert release.members() == 4
    release.expect_records()


def bigger(release: Release) -> None:
    """The commands that Helm prints for a larger `storage.size` grow all claims, and restart no node."""
    release.start()
    pods = release.pod_ids()
    said = release.upgrade("--set=storage.size=40Gi", status=1)
    release.run("sh", "-ec", "\n".join(line for line in said.splitlines() if line.startswith("  kubectl")))
    release.upgrade("--set=storage.size=40Gi,replicas=4")
    release.wait_until_healthy(4)
    assert release.claims() == {f"data-walrus-{node}": "40Gi" for node in range(4)}
    assert pods.items() <= release.pod_ids().items()
    release.expect_records()


def definition(release: Release) -> None:
    """Topics, ACLs and quotas come from the values. A mistake changes nothing, and a deletion needs its text."""
    wanted = {
        "topics": {"orders": {"partitions": 6, "config": {"retention.bytes": 10_000_000_000}}, "a": {}, "b": {}},
        "acls": [{"permission": "allow", "principal": "alice", "operation": "read", "resource": "topic", "name": "a"}],
        "quotas": [{"user": "alice", "limits": {"consumer_byte_rate": "10MiB"}}],
    }
    release.install(f"--set-json=definition={json.dumps(wanted)}")
    release.kubectl("exec", "-i", "walrus-0", "--", "walrusctl", "diff", "-f", "-", text=json.dumps(wanted))
    release.refused("partitons", "--set=definition.topics.a.partitons=2,image.tag=next")
    release.refused("orders", "--set=definition.topics.orders.partitions=2,image.tag=next")
    release.refused("password-alice", "--set=passwords.alice.secret=absent,image.tag=next")

    def pruned(topics: list[str], *flags: str, status: int) -> str:
        kept = json.dumps({"topics": {name: {} for name in topics}})
        return release.helm("upgrade", "walrus", CHART, "-f", LAB_VALUES, "--set=apply.prune=true",
                            f"--set-json=definition={kept}", *flags, status=status)

    digest = pruned(["orders", "a"], status=1).split("delete-2@")[1][:8]
    confirmation = f"--set=apply.confirm=delete-1@{digest}"
    pruned(["orders", "a"], confirmation, status=0)
    release.walrusctl("topic", "get", "b", status=3)
    # The confirmation stays in the values, and must not count for a topic that somebody creates later.
    release.walrusctl("topic", "create", "invoices")
    pruned(["orders", "a"], confirmation, status=1)
    release.walrusctl("topic", "delete", "invoices", "--yes")
    pruned(["orders"], confirmation, status=1)
    release.walrusctl("topic", "get", "a")


def racks(release: Release) -> None:
    """A missing zone is a warning, or stops the installation with `zones: hard`. A zone becomes the rack."""
    # This is what a pod sees of its zone before Kubernetes 1.35.
    run("kubectl", "label", "node/machine", "--overwrite", f"{ZONE}=")
    try:
        assert "rack" in release.install("--set=zones=hard", status=1)
        assert not release.pods()
        release.helm("uninstall", "walrus")
        assert "has no zone" in release.install("--set=replicas=1,stopGateSeconds=0")
        release.helm("uninstall", "walrus")
        release.wait_until_gone()
    finally:
        run("kubectl", "label", "node/machine", "--overwrite", f"{ZONE}=a")
    assert "WARNING" not in release.install("--set=replicas=1,zones=hard")
    release.wait_until_healthy(1)
    assert json.loads(release.walrusctl("node", "list", "-o", "json"))["items"][0]["rack"] == "a"
