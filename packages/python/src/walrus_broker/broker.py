"""Starts and stops `walrusd --dev`."""

import contextlib
import importlib.metadata
import os
import re
import selectors
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import IO

START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 30
READY_LINE = re.compile(r"kafka=(?P<kafka>\S+) registry=(?P<registry>\S+) admin=(?P<admin>\S+)")

type Process = subprocess.Popen[str]


class BrokerError(RuntimeError):
    """The broker has not started, or has failed while it was in use."""


@dataclass(frozen=True)
class Broker:
    """The addresses of a running broker."""

    bootstrap_servers: str
    """The value for `bootstrap.servers` of a Kafka client."""
    registry_url: str
    """The URL of the schema registry."""
    admin_url: str
    """The value for `--endpoint` of `walrusctl` and `walrus-tui`."""
    pid: int
    """The id of the process, for a test that suspends the broker."""


@contextlib.contextmanager
def start_broker(*, topics: Mapping[str, int] | None = None, flags: Sequence[str] = ()) -> Iterator[Broker]:
    """Runs a broker on free ports until the `with` block ends, and then deletes its data.

    `topics` names the topics to create, each with its number of partitions. `flags` are passed to `walrusd`.
    """
    command = _command(topics or {}, flags)
    # The settings of a real node in the user's shell, such as its data directory, must not reach this broker.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("WALRUS_")}
    # A pipe that nobody reads would fill up and block the broker, so the log goes to a file.
    with (
        tempfile.TemporaryFile("a+", encoding="utf-8", errors="replace") as log,
        subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                         text=True) as process,
    ):
        try:
            with _stopped_if_python_is_killed(process):
                yield _wait_until_ready(process, log)
        finally:
            _stop(process)
        if process.returncode != 0:
            raise BrokerError(f"walrusd has ended with status {process.returncode}. Its log:\n{_text_of(log)}")
        # pytest shows this only if the test has failed.
        sys.stderr.write(_text_of(log))


def _command(topics: Mapping[str, int], flags: Sequence[str]) -> list[str]:
    if not isinstance(topics, Mapping):
        raise TypeError(f'topics must name the partitions of each topic, as in {{"orders": 3}}, but is {topics!r}')
    if isinstance(flags, str):
        raise TypeError(f'flags must be a list, as in ["--config", "walrus.yaml"], but is {flags!r}')
    command = [_program(), "--dev", "--port", "0"]
    for name, partitions in topics.items():
        command.append(f"--topic={name}:{partitions}")
    return [*command, *flags]


def _program() -> str:
    """The PATH is not searched, because an IDE runs pytest without activating the virtual environment."""
    if chosen := os.environ.get("WALRUSD"):
        return chosen
    for file in importlib.metadata.files("walrus-broker") or []:
        if file.name == "walrusd":
            return str(file.locate())
    raise BrokerError("cannot find walrusd among the files of walrus-broker; next: set WALRUSD to its path")


@contextlib.contextmanager
def _stopped_if_python_is_killed(process: Process) -> Iterator[None]:
    """A killed Python runs no cleanup, but the kernel closes its pipes, and that wakes this shell."""
    script = 'read -r line; kill "$1"'
    with subprocess.Popen(["/bin/sh", "-c", script, "walrus-watcher", str(process.pid)], stdin=subprocess.PIPE) as shell:
        try:
            yield
        finally:
            shell.kill()
            shell.wait()


def _wait_until_ready(process: Process, log: IO[str]) -> Broker:
    assert process.stdout is not None
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        if not selector.select(START_TIMEOUT_S):
            raise BrokerError(f"walrusd is not ready after {START_TIMEOUT_S} s. Its log:\n{_text_of(log)}")
    line = process.stdout.readline()
    ready = READY_LINE.search(line)
    if ready is None:
        _stop(process)
        raise BrokerError(f"walrusd has not started. It said:\n{line}{_text_of(log)}")
    return Broker(bootstrap_servers=ready["kafka"], registry_url=ready["registry"], admin_url=ready["admin"],
                  pid=process.pid)


def _stop(process: Process) -> None:
    process.terminate()
    # A test may have left the broker suspended.
    process.send_signal(signal.SIGCONT)
    try:
        process.wait(STOP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def _text_of(log: IO[str]) -> str:
    log.seek(0)
    return log.read()
