"""A site: a cluster with a registry, and the context by which walrusctl reaches it."""

import contextlib
import json
import os
import pathlib
import shlex
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import brokers
import cluster

#: Up to four clusters share one disk, and a group of one member need not wait for more.
SETTINGS = ("storage: {wal-ring-bytes: 128MiB}\n"
            "groups: {offsets-partitions: 3, initial-delay-ms: 0}\ntransactions: {partitions: 3}\n")
PATIENCE_S = 90


def released() -> pathlib.Path:
    """The walrusd of version 0.4.0."""
    if "WALRUSD_0_4" not in os.environ:
        raise RuntimeError("this case needs walrusd 0.4.0 in WALRUSD_0_4: run it through .ci/with-0.4")
    return pathlib.Path(os.environ["WALRUSD_0_4"]).absolute()


def eventually(what: str, look: Callable[[], object], expected: object) -> None:
    """Waits until `look` returns `expected`, and shows the last result if it does not."""
    deadline = time.monotonic() + PATIENCE_S
    while (found := look()) != expected:
        if time.monotonic() > deadline:
            raise AssertionError(f"{what}: after {PATIENCE_S} s it is {found}, not {expected}")
        time.sleep(0.5)


class Node(brokers.Walrus):
    def prepare(self) -> None:
        self.registry_port = brokers.free_port()
        self.flags = ["--registry-port", str(self.registry_port)]


class Site(cluster.Cluster[Node]):
    """Its link to the other site is called `from-OTHER`."""

    node_class = Node
    scheme = "http"

    def __init__(self, folder: pathlib.Path, name: str, count: int = 3, program: pathlib.Path | None = None,
                 settings: str = SETTINGS) -> None:
        self.name = name
        self.link = "from-b" if name == "a" else "from-a"
        self.contexts = folder / "contexts.toml"
        super().__init__(folder / name, settings, count=count)
        for node in self.founders:
            node.program = program
        self.add_context(name, self.credentials())

    def credentials(self) -> str:
        """The lines of its administrator's context."""
        return ""

    def add_context(self, name: str, credentials: str) -> None:
        with self.contexts.open("a") as file:
            file.write(f"[contexts.{name}]\nendpoints = {[node.admin for node in self.founders]}\n{credentials}\n")

    def ready(self, timeout_s: float = 120) -> float:
        self.ctl(f"cluster health --wait --nodes {len(self.nodes)} --timeout {timeout_s:.0f}s")
        return time.monotonic() - self.started_at

    @property
    def registry(self) -> str:
        return f"{self.scheme}://127.0.0.1:{self.founders[0].registry_port}"

    def attempt(self, line: str, given: str = "", context: str = "") -> subprocess.CompletedProcess[str]:
        """Runs walrusctl, and adds what it has said to the file `commands.log`."""
        began = time.monotonic()
        words = ["--context", context or self.name, *shlex.split(line)]
        done = brokers.walrusctl("--config", self.contexts, *words, given=given, check=False)
        with self.contexts.with_name("commands.log").open("a") as log:
            log.write(f"$ walrusctl {shlex.join(words)}\n{done.stdout[:4000]}{done.stderr[:4000]}"
                      f"[status {done.returncode} after {time.monotonic() - began:.1f} s, at {time.strftime('%X')}]\n")
        return done

    def ctl(self, line: str, given: str = "") -> str:
        done = self.attempt(line, given)
        assert done.returncode == 0, f"at {self.name}: {line}: status {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def status(self) -> Any:
        """The status of its link, which is empty while the site does not respond."""
        said = self.attempt("link status -o json").stdout
        return json.loads(said)["items"][0] if said else {"topics": [], "groups": []}

    def role(self) -> object:
        return self.status().get("role")

    def states(self) -> dict[str, str]:
        return {topic["topic"]: topic["state"] for topic in self.status()["topics"]}

    def until_copied(self, topics: list[str]) -> None:
        """Waits until these topics are mirrors without lag."""
        def others() -> list[str]:
            copied = {topic["topic"] for topic in self.status()["topics"]
                      if (topic["state"], topic.get("lag")) == ("copying", 0)}
            return sorted(set(topics) - copied)[:10]

        eventually(f"the topics that {self.name} has not copied", others, [])

    def findings(self) -> list[Any]:
        """Those of health. A site that does not respond has one too, so that it never counts as healthy."""
        said = self.attempt("cluster health -o json").stdout
        return list(json.loads(said)["findings"]) if said else [{"code": "no_response", "severity": "critical"}]

    def warnings(self) -> list[str]:
        """The codes of the findings that are more than notes."""
        return sorted({finding["code"] for finding in self.findings() if finding["severity"] != "note"})

    def ask_registry(self, path: str, body: object = None) -> Any:
        """The JSON of the response, also of an error. It is only for sites without logins."""
        request = urllib.request.Request(self.registry + path, headers={"Content-Type": "application/json"})
        if body is not None:
            request.data = json.dumps(body).encode()
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            return json.load(error)

    def register(self, subject: str, field: str) -> Any:
        """Registers a record with one field. All such schemas are compatible, because it has a default."""
        schema = {"type": "record", "name": "Note", "fields": [{"name": field, "type": "string", "default": ""}]}
        return self.ask_registry(f"/subjects/{subject}/versions", {"schema": json.dumps(schema)})


@contextlib.contextmanager
def started(a: Site, b: Site) -> Iterator[None]:
    """After a failure it shows what both sites report, before the end of one can alarm the other."""
    with a, b:
        try:
            yield
        except Exception:
            for site in a, b:
                for line in "link status", "cluster health", f"link compare {site.link}":
                    done = site.attempt(line)
                    print(f"--- {site.name}: {line}\n{done.stdout[-4000:]}{done.stderr}")
            raise
