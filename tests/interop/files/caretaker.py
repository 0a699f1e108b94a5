"""An operator who knows only what Walrus says: the error of a start, and the findings of the health check."""

import re
import shutil
import subprocess
import threading
import time
from typing import Any

import brokers
import cluster
import scenes

#: The commands that findings name, with the subject that confirms them.
COMMAND = re.compile(r"walrusctl segment (give-up|unsafe-seal) ([\w.-]+/\d+)")
#: How often a node is started after it has ended by itself.
STARTS_MAX = 3


def findings(nodes: cluster.WalrusCluster) -> list[Any] | None:
    """The findings that are more than notes, or None if no node responds."""
    for node in nodes.running:
        try:
            health = node.ask("/v1/cluster/health")
        except (OSError, ValueError):
            continue
        return [finding for finding in health["findings"] if finding["severity"] != "note"]
    return None


class Caretaker(threading.Thread):
    """Watches the nodes while the clients work."""

    def __init__(self, nodes: cluster.WalrusCluster) -> None:
        super().__init__(daemon=True)
        self.nodes = nodes
        #: How long a finding must last before its last resort is taken. Other replicas get time to help.
        self.patience_s = 3 if len(nodes.nodes) == 1 else 40
        self.is_done = threading.Event()
        self.steps: list[str] = []
        #: The last error of a step.
        self.rejection = ""
        #: The error of a start that names no way to continue.
        self.dead_end = ""
        #: The message of each finding that was seen, with its code.
        self.seen: dict[str, str] = {}
        self.named_since: dict[tuple[str, str], float] = {}
        self.starts = 0

    def run(self) -> None:
        while not self.dead_end and not self.is_done.wait(0.5):
            for node in self.nodes.nodes.values():
                if node.process and not node.running():
                    self.follow_error(node)
            self.follow_findings()

    def follow_error(self, node: brokers.Walrus) -> None:
        error = node.log().rpartition("walrusd: ")[2].strip()[-1000:]
        self.starts += 1
        if self.starts > STARTS_MAX:
            self.dead_end = f"n{node.number} keeps ending: {error}"
        elif re.search("Replace a lost disk|replace-lost-disk", error) and len(self.nodes.nodes) > 1:
            self.steps.append("replace the disk")
            shutil.rmtree(node.folder / "data")
            node.settings = scenes.SETTINGS + "cluster: { replace-lost-disk: true }\n"
            node.start()
        elif "walrusd recover" in error and len(self.nodes.nodes) == 1:
            self.recover(node)
        else:
            self.dead_end = f"n{node.number} does not start: {error}"

    def recover(self, node: brokers.Walrus) -> None:
        done = subprocess.run([brokers.cargo_program("walrusd"), "recover", "--data-dir", node.folder / "data",
                               "--config", node.folder / "walrus.yaml", f"--confirm={node.number}"],
                              capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=300, env=node.env)
        (node.folder / "recover.log").write_text(done.stdout + done.stderr)
        if done.returncode:
            self.dead_end = f"walrusd recover fails: {done.stderr.strip()}"
            return
        self.steps.append("recover")
        node.start()

    def follow_findings(self) -> None:
        named: set[tuple[str, str]] = set()
        for finding in findings(self.nodes) or []:
            self.seen[finding["message"]] = finding["code"]
            for advice in [finding.get("next", ""), *(resort["step"] for resort in finding.get("last_resorts", []))]:
                named.update(COMMAND.findall(advice))
        now = time.monotonic()
        self.named_since = {command: self.named_since.get(command, now) for command in named}
        for (verb, partition), since in self.named_since.items():
            if now - since < self.patience_s or not self.nodes.running:
                continue
            self.named_since[verb, partition] = now
            done = brokers.walrusctl("--endpoint", self.nodes.running[0].admin, "segment", verb, partition,
                                     f"--confirm={partition}", "--wait", "--timeout", "60s", check=False)
            if done.returncode:
                self.rejection = f"{verb} {partition}: {done.stderr.strip()}"
            else:
                self.steps.append(f"{verb} {partition}")
