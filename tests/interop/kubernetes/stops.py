"""Checks of pods that are deleted, evicted or uninstalled, and of lost volumes."""

from lab import DENYING_DNS_PORT
from load import load
from machine import ADDRESS
from release import NODES, Release
from shell import run, throughout, until


def make_node_1_wait(release: Release) -> int:
    """Takes node 2 away, and deletes the pod of node 1. Returns the process that waits at the gate."""
    release.start()
    process = release.processes()[1]
    release.take_away(2)
    release.kubectl("delete", "pod", "walrus-1", "--wait=false")
    until("the finding", lambda: "stop_waits" in release.walrusctl("cluster", "health", "-o", "json", status=7))
    return process


def one_pod(release: Release) -> None:
    """A deleted pod and a killed process lose nothing."""
    release.start()
    with load(release, "a deleted pod and a killed process"):
        release.kubectl("delete", "pod", "walrus-1", "--timeout=2m")
        release.wait_until_healthy()
        release.crash(0)
        release.wait_until_healthy()


def all_pods(release: Release) -> None:
    """Pods that are deleted together stop one at a time."""
    release.start()
    old = set(release.processes().values())

    def are_replaced() -> bool:
        running = release.processes()
        assert len(running) >= 2, f"only the nodes {list(running)} run"
        return not old & set(running.values())

    with load(release, "all pods deleted"):
        release.kubectl("delete", "pods", "-l", NODES, "--wait=false")
        until("three new processes", are_replaced, seconds=420)
        release.wait_until_healthy()


def drain(release: Release) -> None:
    """Pods are evicted one at a time."""
    release.start()
    with load(release, "evictions"):
        until("the first eviction", lambda: release.evicts(0))
        assert not release.evicts(1)
        release.wait_until_healthy()
        until("the second eviction", lambda: release.evicts(1))
        release.wait_until_healthy()


def gate(release: Release) -> None:
    """A pod that is needed is not evicted. If it is deleted, it serves until the other one is back."""
    process = make_node_1_wait(release)
    assert not release.evicts(0)
    throughout("node 1 waits", lambda: release.processes().get(1) == process, seconds=40)
    release.expect_records()
    release.give_back()
    release.wait_until_healthy()
    release.expect_records()


def failing_dns(release: Release) -> None:
    """Neither a silent DNS server nor one that denies every name stops a node that waits."""
    process = make_node_1_wait(release)
    pods = ", ".join(pod["status"]["podIP"] for pod in release.pods().values())
    look_up = ["exec", "walrus-1", "--", "getent", "hosts", f"walrus-1.{release.namespace}.svc.cluster.local."]
    release.kubectl(*look_up)
    for kind, action in ("filter", "drop"), ("nat", f"dnat to {ADDRESS}:{DENYING_DNS_PORT}"):
        chain = f"type {kind} hook prerouting priority -110; ip saddr {{ {pods} }} udp dport 53 {action};"
        run("nft", f"table ip failing_dns {{ chain queries {{ {chain} }}; }}")
        try:
            release.kubectl(*look_up, status=2)
            throughout("both nodes run", lambda: release.processes().get(1) == process and 0 in release.processes(),
                       seconds=45)
            release.expect_records()
        finally:
            run("nft", "delete table ip failing_dns")
    release.give_back()
    release.wait_until_healthy()


def node_release(release: Release) -> None:
    """`node release` ends a pod that waits."""
    make_node_1_wait(release)
    release.walrusctl("node", "release", 1, "--confirm=1")
    until("the end of the pod", lambda: 1 not in release.pods() and 1 not in release.processes(), seconds=90)
    release.give_back()
    release.wait_until_healthy()
    release.expect_records()


def force(release: Release) -> None:
    """`kubectl delete --force` leaves no process behind."""
    make_node_1_wait(release)
    release.kubectl("delete", "pod", "walrus-1", "--force")
    until("the end of the process", lambda: 1 not in release.processes(), seconds=60)
    release.give_back()
    release.wait_until_healthy()
    release.expect_records()


def uninstall(release: Release) -> None:
    """An uninstall ends all pods, and keeps the volumes."""
    release.start()
    release.helm("uninstall", "walrus")
    release.wait_until_gone()
    assert len(release.claims()) == 3


def uninstall_ill(release: Release) -> None:
    """It also does while one pod is missing and another waits."""
    make_node_1_wait(release)
    release.helm("uninstall", "walrus")
    release.wait_until_gone()


def reinstall(release: Release) -> None:
    """A new release finds the records on the old volumes."""
    uninstall(release)
    release.install()
    release.wait_until_healthy()
    release.expect_records()


def lost_volume(release: Release) -> None:
    """A pod with a new volume returns by itself."""
    release.start()
    release.lose_volume(0)
    release.wait_until_healthy()
    release.expect_records()


def lost_last_copy(release: Release) -> None:
    """It waits and says why if the volume had the only copy of a segment."""
    release.start()
    release.walrusctl("topic", "create", "single", "--partitions=6", "--replication-factor=1")
    run("kcat", "-b", release.bootstrap, "-P", "-K:", "-t", "single", text="".join(f"{key}:a\n" for key in range(99)))
    # The gate accepts that topics with one replica stop.
    release.lose_volume(0)
    until("the reason in the log", lambda: "only replica" in release.logs(0))
    throughout("the pod is not ready", lambda: not release.has_ready(3), seconds=20)
    release.walrusctl("topic", "delete", "single", "--yes", node=1)
    release.wait_until_healthy()
    release.expect_records()


def lost_volume_by_hand(release: Release) -> None:
    """With `cluster.replace-lost-disk: false` it returns only after `node remove`."""
    release.start(3, "--set=settings.cluster.replace-lost-disk=false")
    release.lose_volume(0)
    until("the next step in the log", lambda: "remove n0" in release.logs(0))
    release.walrusctl("node", "remove", 0, "--confirm=0", "--wait", "--timeout=3m", node=1)
    release.wait_until_healthy()
    release.expect_records()


def recover(release: Release) -> None:
    """`walrusd recover` runs in a maintenance pod, and the cluster grows again from a node that did not found it."""
    release.install("--set=replicas=4")
    release.wait_until_healthy(4)
    release.walrusctl("topic", "create", "orders", "--partitions=6", "--replication-factor=4")
    release.write_records()
    release.refused("replicas=0", "--set=maintenance={3}")
    release.upgrade("--set=replicas=0,maintenance={3}")
    release.wait_until_gone()
    release.kubectl("delete", "pvc", *(f"data-walrus-{node}" for node in range(3)))
    release.kubectl("wait", "--for=condition=Ready", "pod/walrus-maintenance-3", "--timeout=2m")
    release.kubectl("exec", "walrus-maintenance-3", "--", "walrusd", "recover", "--config=/etc/walrus/walrusd.yaml",
                    "--confirm=3")
    release.upgrade("--set=replicas=4,peers={3}", "--set-json=maintenance=[]")
    release.wait_until_healthy(4)
    release.expect_records()
