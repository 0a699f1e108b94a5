"""A release of the chart in a namespace of its own, and what checks do with it."""

import contextlib
import json
import os
import shutil
import signal
import time
from pathlib import Path
from typing import Any

from machine import ROOT
from shell import Word, attempt, run, succeeds, until

CHART = ROOT / "packages/helm"
NODES = "app.kubernetes.io/name=walrus"
RECORDS = [str(number) for number in range(1000)]
# The values of every installation, in the working directory.
LAB_VALUES = "values.json"


class Release:
    def __init__(self, check: str) -> None:
        self.namespace = check.replace("_", "-")
        self.bootstrap = f"walrus.{self.namespace}.svc:9091"
        self.directory = Path.cwd() / "checks" / check
        self.directory.mkdir(parents=True)
        self.log = Path.cwd() / f"logs/check-{check}.log"
        # What the check has measured, for its line of the report.
        self.figures: list[str] = []
        run("kubectl", "create", "namespace", self.namespace)
        run("kubectl", "label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")

    def note(self, text: str) -> None:
        with self.log.open("a") as log:
            print(time.strftime("%T", time.gmtime()), text, file=log)

    def run(self, *words: Word, text: str = "", status: int = 0) -> str:
        """All that the command prints. The check's log has it too."""
        self.note(f"$ {' '.join(map(str, words))}")
        done = attempt(*words, text=text)
        self.note(done.stdout + done.stderr)
        assert done.returncode == status, f"{words} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def kubectl(self, *words: Word, text: str = "", status: int = 0) -> str:
        return self.run("kubectl", "-n", self.namespace, *words, text=text, status=status)

    def helm(self, *words: Word, status: int = 0) -> str:
        return self.run("helm", "-n", self.namespace, *words, status=status)

    def walrusctl(self, *words: Word, node: int = 0, status: int = 0) -> str:
        return self.kubectl("exec", f"walrus-{node}", "--", "walrusctl", *words, status=status)

    def get(self, *words: Word) -> Any:
        return json.loads(run("kubectl", "-n", self.namespace, "get", *words, "-o", "json"))

    def install(self, *flags: Word, chart: Path = CHART, status: int = 0) -> str:
        return self.helm("install", "walrus", chart, "-f", LAB_VALUES, *flags, status=status)

    def upgrade(self, *flags: Word, status: int = 0) -> str:
        return self.helm("upgrade", "walrus", CHART, "--reuse-values", *flags, status=status)

    def refused(self, reason: str, *flags: Word) -> None:
        """The upgrade fails, Helm prints the reason, and the StatefulSet stays as it is."""
        before = self.get("statefulset/walrus")["spec"]
        said = self.upgrade(*flags, status=1)
        assert reason in said, f"{reason!r} is not in: {said}"
        assert self.get("statefulset/walrus")["spec"] == before

    def start(self, nodes: int = 3, *flags: Word, chart: Path = CHART) -> None:
        """Installs a cluster, and writes RECORDS to the topic orders."""
        self.install(f"--set=replicas={nodes}", *flags, chart=chart)
        self.wait_until_healthy(nodes)
        self.walrusctl("topic", "create", "orders", "--partitions=6")
        self.write_records()

    def write_records(self, *login: str) -> None:
        lines = "".join(f"{record}:{record}\n" for record in RECORDS)
        run("kcat", "-b", self.bootstrap, "-P", "-K:", "-t", "orders", "-Xenable.idempotence=true", *login, text=lines)

    def keys(self, topic: str, *login: str, outside: str = "") -> list[str]:
        """The keys of a topic in order, as read through the service, or from another host at that address."""
        host = ["ip", "netns", "exec", "outside"] if outside else []
        read = ["kcat", "-b", outside or self.bootstrap, "-C", "-e", "-q", "-m30", "-t", topic, "-f", "%k\n", *login]
        return sorted(run(*host, *read, seconds=120).split(), key=int)

    def expect_records(self, *login: str, outside: str = "") -> None:
        found = self.keys("orders", *login, outside=outside)
        assert found == RECORDS, f"{len(found)} of {len(RECORDS)} records"

    def pods(self) -> dict[int, Any]:
        return {int(pod["metadata"]["name"].split("-")[-1]): pod for pod in self.get("pods", "-l", NODES)["items"]}

    def pod_ids(self) -> dict[int, str]:
        return {node: pod["metadata"]["uid"] for node, pod in self.pods().items()}

    def claims(self) -> dict[str, str]:
        """The size of each claim."""
        items = self.get("pvc")["items"]
        return {claim["metadata"]["name"]: claim["spec"]["resources"]["requests"]["storage"] for claim in items}

    def logs(self, node: int, *flags: str) -> str:
        return attempt("kubectl", "-n", self.namespace, "logs", f"walrus-{node}", *flags).stdout

    def members(self, node: int = 0) -> int:
        return len(json.loads(self.walrusctl("node", "list", "-o", "json", node=node))["items"])

    def has_ready(self, nodes: int) -> bool:
        """Whether exactly that many pods exist, and all are ready and of the newest revision."""
        state = self.get("statefulset/walrus")
        if state["status"].get("observedGeneration") != state["metadata"]["generation"]:
            return False
        pods = self.pods().values()
        for pod in pods:
            is_new = pod["metadata"]["labels"]["controller-revision-hash"] == state["status"]["updateRevision"]
            is_ready = any(one["ready"] for one in pod["status"].get("containerStatuses", []))
            if not is_new or not is_ready or "deletionTimestamp" in pod["metadata"]:
                return False
        return len(pods) == nodes

    def wait_until_ready(self, nodes: int = 3) -> None:
        until(f"{nodes} pods that are ready", lambda: self.has_ready(nodes), seconds=420)

    def wait_until_healthy(self, nodes: int = 3) -> None:
        self.wait_until_ready(nodes)
        self.walrusctl("cluster", "health", "--wait", f"--nodes={nodes}", "--timeout=3m")

    def processes(self) -> dict[int, int]:
        """The process of each node, also if Kubernetes has forgotten its pod."""
        found = {}
        for entry in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                words = (entry / "cmdline").read_text().split("\0")
                if words[0] == "walrusd" and any(f".walrus-nodes.{self.namespace}.svc" in word for word in words):
                    nodes = [word.removeprefix("--node-id=") for word in words if word.startswith("--node-id=")]
                    found[int(nodes[0])] = int(entry.name)
        return found

    def crash(self, node: int) -> None:
        """Kills the process, and waits for the next one."""
        process = self.processes()[node]
        os.kill(process, signal.SIGKILL)
        until("a new process", lambda: self.processes().get(node, process) != process)

    def wait_until_gone(self) -> None:
        until("the end of all pods and processes", lambda: not self.pods() and not self.processes(), seconds=120)

    def take_away(self, node: int) -> None:
        """The pod ends, and no new pod is made until `give_back`."""
        self.kubectl("create", "quota", "no-pods", "--hard=pods=0")
        until("the quota", lambda: self.get("quota/no-pods")["status"])
        self.kubectl("delete", "pod", f"walrus-{node}", "--timeout=2m")

    def give_back(self) -> None:
        self.kubectl("delete", "quota", "no-pods")
        # The controller has been backing off, and a change makes it try at once.
        self.kubectl("annotate", "statefulset/walrus", "--overwrite", f"lab/woken={time.time()}")

    def lose_volume(self, node: int) -> None:
        self.kubectl("delete", "pvc", f"data-walrus-{node}", "--wait=false")
        self.kubectl("delete", "pod", f"walrus-{node}", "--timeout=2m")

    def evicts(self, node: int) -> bool:
        """Whether Kubernetes accepts the request that `kubectl drain` sends."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"walrus-{node}"}}
        path = f"/api/v1/namespaces/{self.namespace}/pods/walrus-{node}/eviction"
        done = attempt("kubectl", "create", "--raw", path, "-f", "-", text=json.dumps(eviction))
        assert done.returncode == 0 or "disruption budget" in done.stderr, done.stderr
        return done.returncode == 0

    def note_state(self) -> None:
        self.note(attempt("kubectl", "-n", self.namespace, "get", "pods,jobs,pvc,events", "-o", "wide").stdout)
        for pod in self.get("pods")["items"]:
            name = pod["metadata"]["name"]
            log = attempt("kubectl", "-n", self.namespace, "logs", name, "--tail=150")
            self.note(f"The log of {name}:\n{log.stdout}{log.stderr}")

    def end(self) -> None:
        """Frees processor and disk for the next checks, whatever state the release is in."""
        volumes = [claim["spec"].get("volumeName") for claim in self.get("pvc")["items"]]
        succeeds("kubectl", "-n", self.namespace, "delete", "statefulsets,deployments,jobs", "--all", "--wait=false")
        succeeds("kubectl", "delete", "namespace", self.namespace, "--wait=false")
        for process in self.processes().values():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        for volume in filter(None, volumes):
            shutil.rmtree(Path("volumes") / volume.removeprefix("volume-"), ignore_errors=True)
