"""What one proof runs: clusters, clients and the programs under test. All of them end with it."""

import concurrent.futures
import contextlib
import dataclasses
import html
import http.cookiejar
import json
import os
import pathlib
import pty
import re
import select
import shlex
import subprocess
import termios
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import brokers
import cluster
from bench import PATIENCE_S, Bench
from kafkas import Kafkas
from traffic import Traffic

WALRUS = ("storage: {wal-ring-bytes: 64MiB, hot-tail-bytes: 16MiB}\nsegments: {check-ms: 500}\n"
          "groups: {offsets-partitions: 3, initial-delay-ms: 0}\ntransactions: {partitions: 3}\n")
#: Exit statuses of walrusctl.
NOT_FOUND, FORBIDDEN, UNREACHABLE, UNHEALTHY = 3, 4, 5, 7
CTRL_C = b"\x03"


@dataclasses.dataclass
class Said:
    """What a program has printed."""

    command: str
    status: int
    output: str
    errors: str
    seconds: float

    @property
    def text(self) -> str:
        return self.output + self.errors

    @property
    def document(self) -> Any:
        assert self.output.strip(), f"there is no document: {self}"
        return json.loads(self.output)

    def __str__(self) -> str:
        return f"$ {self.command}\n{self.text}(status {self.status}, {self.seconds:.1f} s)"


class Stage(contextlib.ExitStack):
    """A failed check is printed and counted, and the proof continues: its brokers took long to start."""

    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__()
        self.directory = directory
        self.checked = self.failed = 0
        self.lock = threading.Lock()
        # The programs must not find a context or an endpoint of the user.
        self.environment = {**brokers.environment("WALRUS"), "XDG_CONFIG_HOME": str(directory)}

    def check(self, holds: object, rule: str, seen: object = "") -> None:
        with self.lock:
            self.checked += 1
            if not holds:
                self.failed += 1
                print(f"  FAILED: {rule}\n{str(seen)[:3000]}", flush=True)

    def same(self, found: object, expected: object, what: str) -> None:
        self.check(found == expected, what, f"found    {found}\nexpected {expected}")

    def eventually(self, look: Callable[[], Any], holds: Callable[[Any], object], rule: str) -> None:
        deadline = time.monotonic() + PATIENCE_S / 2
        while not holds(seen := look()) and time.monotonic() < deadline:
            time.sleep(1)
        self.check(holds(seen), rule, seen)

    def note(self, text: object) -> None:
        with self.lock, open(self.directory / "transcript.txt", "a") as transcript:
            transcript.write(f"{text}\n\n")

    def kafkas(self, count: int = 1) -> Kafkas:
        """It is not started yet."""
        return Kafkas(self.directory / "kafka", count=count)

    def walruses(self, count: int = 1) -> cluster.WalrusCluster:
        return cluster.WalrusCluster(self.directory / "walrus", WALRUS, count=count)

    def start(self, nodes: Kafkas | cluster.WalrusCluster) -> Traffic:
        self.enter_context(nodes)
        return self.traffic(nodes)

    def traffic(self, nodes: Any) -> Traffic:
        bench = self.enter_context(Bench(nodes, self.directory / f"clients-{nodes.name}", kills=False))
        return self.enter_context(Traffic(bench))

    def observing(self, bootstrap: str, *flags: brokers.Word) -> "Tools":
        return Tools(self, ["--bootstrap", bootstrap, *map(str, flags)])

    def asking(self, walrus: cluster.WalrusCluster) -> "Tools":
        return Tools(self, [f"--endpoint={node.admin}" for node in walrus.nodes.values()])


class Tools:
    """walrusctl and walrus-tui with the flags for one cluster."""

    def __init__(self, stage: Stage, flags: list[str]) -> None:
        self.stage, self.flags = stage, flags

    def run(self, program: pathlib.Path, line: str) -> Said:
        words = [*self.flags, *shlex.split(line)]
        began = time.monotonic()
        done = subprocess.run([program, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL,
                              timeout=300, env=self.stage.environment)
        said = Said(shlex.join([program.name, *words]), done.returncode, done.stdout, done.stderr,
                    time.monotonic() - began)
        self.stage.note(said)
        assert done.returncode >= 0 and "panicked" not in done.stderr, str(said)
        return said

    def ctl(self, line: str) -> Said:
        return self.run(brokers.walrusctl_program(), line)

    def get(self, line: str) -> Any:
        return self.ctl(f"{line} -o json").document

    def screen(self, line: str = "") -> Said:
        return self.run(brokers.cargo_program("walrus-tui"), f"--once --size 160x50 {line}")

    @contextlib.contextmanager
    def recording(self, file: pathlib.Path) -> Iterator[None]:
        """The console runs in a terminal meanwhile."""
        ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (40, 120))
        command: list[brokers.Word] = [brokers.cargo_program("walrus-tui"), *self.flags, "--record", file]
        process = subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True,
                                   env={**self.stage.environment, "TERM": "xterm"})
        os.close(theirs)

        def drain() -> None:
            with contextlib.suppress(OSError):
                while os.read(ours, 1 << 16):
                    pass

        threading.Thread(target=drain, daemon=True).start()
        try:
            yield
            os.write(ours, CTRL_C)
            self.stage.same(process.wait(PATIENCE_S), 0, "the exit status of the console")
        finally:
            process.kill()
            process.wait()
            os.close(ours)

    def console(self) -> "Console":
        return Console(self.stage, self.flags)


class Console:
    """A web console that runs until the proof ends."""

    def __init__(self, stage: Stage, flags: list[str]) -> None:
        self.stage = stage
        with open(stage.directory / "consoles.log", "a") as errors:
            self.process = subprocess.Popen([brokers.cargo_program("walrus-tui"), *flags, "--web", "127.0.0.1:0"],
                                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors,
                                            text=True, env=stage.environment)
        stage.callback(self.end)
        assert self.process.stdout and select.select([self.process.stdout], [], [], PATIENCE_S)[0], "no URL"
        self.origin, _, login = self.process.stdout.readline().strip().rpartition("/")
        assert self.origin, f"walrus-tui {flags} has ended"
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
        self.browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), cookies)
        self.source(f"/{login}")

    def end(self) -> None:
        self.process.kill()
        self.process.wait()

    def source(self, path: str) -> str:
        try:
            with self.browser.open(self.origin + path, timeout=PATIENCE_S) as response:
                return str(response.read().decode())
        except urllib.error.HTTPError as response:
            return response.read().decode()

    def page(self, path: str) -> str:
        """Its words, with a line for each row of a table."""
        source = re.sub(r"(?s)<(script|style|svg|head)\b.*?</\1>", "", self.source(path))
        source = re.sub(r"<div[^>]* hidden[^>]*>[^<]*</div>", "", source)
        rows = re.split(r"</(?:tr|p|h\d|li|section|nav|header)>", source)
        lines = (" ".join(html.unescape(re.sub(r"<[^>]*>", " ", row)).split()) for row in rows)
        text = "\n".join(line for line in lines if line)
        self.stage.note(f"GET {path}\n{text}")
        return text

    def shows(self, path: str, pattern: str, rule: str) -> None:
        self.stage.eventually(lambda: self.page(path), lambda text: re.search(pattern, text), rule)

    def lacks(self, path: str, pattern: str, rule: str) -> None:
        self.stage.eventually(lambda: self.page(path), lambda text: not re.search(pattern, text), rule)

    def peak_mib(self) -> float:
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.findall(r"VmHWM:\s+(\d+) kB", status)[0]) / 1024


def together(work: Callable[[brokers.T], Any], inputs: Iterable[brokers.T]) -> list[Any]:
    with concurrent.futures.ThreadPoolExecutor(32) as threads:
        return list(threads.map(work, inputs))


def by_name(document: Any, key: str) -> dict[Any, Any]:
    return {item[key]: item for item in document["items"]}


def statuses(topics: Any) -> dict[str, Any]:
    """The figures in the output of `topic list`."""
    return {item["topic"]: item["status"] for item in topics["items"] if "status" in item}


def warnings(health: Any) -> list[Any]:
    return [finding for finding in health["findings"] + health["troubles"] if finding["severity"] != "note"]
