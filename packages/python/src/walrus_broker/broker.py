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
from pathlib import Path
from typing import IO

START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 30
# The broker ends so if the test has sent SIGTERM too, which is no failure.
STATUS_AFTER_TWO_SIGNALS = 130
READY_LINE = re.compile(r"kafka=(?P<kafka>\S+) registry=(?P<registry>\S+) admin=(?P<admin>\S+)")

type Process = subprocess.Popen[str]

_pipes_to_watchers: set[IO[bytes]] = set()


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
    # A pipe that nobody reads would fill up and block the broker, so the log goes to a file.
    with (
        tempfile.TemporaryFile("a+", encoding="utf-8", errors="replace") as log,
        _start(command, log) as process,
        _stopped_if_python_is_killed(process),
    ):
        try:
            broker = _wait_until_ready(process, command[0], log)
            with _explained_by_a_crash(process, log):
                yield broker
        finally:
            has_stopped = _stop(process)
        if not has_stopped:
            raise BrokerError(f"walrusd has not stopped within {STOP_TIMEOUT_S} s, so it was killed. The next broker "
                              f"removes its temporary directory. Its log:\n{_text_of(log)}")
        if process.returncode not in (0, STATUS_AFTER_TWO_SIGNALS):
            raise BrokerError(_describe_end(process, log))
        # pytest shows this only if the test has failed.
        sys.stderr.write(_text_of(log))


def _command(topics: Mapping[str, int], flags: Sequence[str]) -> list[str]:
    if not isinstance(topics, Mapping):
        raise TypeError(f'topics must name the partitions of each topic, as in {{"orders": 3}}, but is {topics!r}')
    if isinstance(flags, str):
        raise TypeError(f'flags must be a list, as in ["--config", "walrus.yaml"], but is {flags!r}')
    command = [_program(), "--dev"]
    names = {str(flag).partition("=")[0] for flag in flags}
    if names.isdisjoint({"--port", "--client-port"}):
        command += ["--port", "0"]
    for name, partitions in topics.items():
        command.append(f"--topic={name}:{partitions}")
    return [*command, *flags]


def _program() -> str:
    """The PATH is not searched, because an IDE runs pytest without activating the virtual environment."""
    if chosen := os.environ.get("WALRUSD"):
        return chosen
    recorded = [file for file in importlib.metadata.files("walrus-broker") or [] if file.name == "walrusd"]
    if recorded:
        return str(recorded[0].locate())
    # `pip install --target` moves the programs after it has recorded their paths.
    moved = Path(__file__).parent.parent / "bin" / "walrusd"
    if moved.is_file():
        return str(moved)
    raise BrokerError("cannot find walrusd among the files of walrus-broker; next: set WALRUSD to its path")


def _start(command: Sequence[str], log: IO[str]) -> Process:
    # The settings of a real node in the user's shell, such as its data directory, must not reach this broker.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("WALRUS_")}
    try:
        # In a session of its own, the broker does not get the Ctrl+C that is meant for a debugger.
        return subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                                encoding="utf-8", errors="replace", start_new_session=True)
    except OSError as why:
        remedy = "correct the variable WALRUSD" if os.environ.get("WALRUSD") else "install the wheel again"
        raise BrokerError(f"cannot run {command[0]}: {why.strerror}; next: {remedy}") from why


@contextlib.contextmanager
def _stopped_if_python_is_killed(process: Process) -> Iterator[None]:
    """A killed Python runs no cleanup, but the kernel closes its pipes, and that wakes this shell."""
    script = 'read -r line; kill "$1"; kill -s CONT "$1"'
    command = ["/bin/sh", "-c", script, "walrus-watcher", str(process.pid)]
    # The shell has a session of its own, because it must survive a signal to Python's whole process group.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          start_new_session=True) as shell:
        assert shell.stdin is not None
        _pipes_to_watchers.add(shell.stdin)
        try:
            yield
        finally:
            _pipes_to_watchers.discard(shell.stdin)
            shell.kill()
            shell.wait()


def _close_pipes_to_watchers() -> None:
    """A forked child would keep these pipes open, and so hide the end of its parent."""
    for pipe in _pipes_to_watchers:
        pipe.close()


os.register_at_fork(after_in_child=_close_pipes_to_watchers)


def _wait_until_ready(process: Process, program: str, log: IO[str]) -> Broker:
    assert process.stdout is not None
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        if not selector.select(START_TIMEOUT_S):
            raise BrokerError(f"walrusd is not ready after {START_TIMEOUT_S} s. Its log:\n{_text_of(log)}")
    line = process.stdout.readline()
    ready = READY_LINE.search(line)
    if ready is None:
        _stop(process)
        raise BrokerError(f"{program} has not started, and has ended with status {process.returncode}. "
                          f"It said:\n{line}{_text_of(log)}")
    return Broker(bootstrap_servers=ready["kafka"], registry_url=ready["registry"], admin_url=ready["admin"],
                  pid=process.pid)


@contextlib.contextmanager
def _explained_by_a_crash(process: Process, log: IO[str]) -> Iterator[None]:
    """A client's error says only that the broker is gone, so the broker's log is added to it."""
    try:
        yield
    except Exception as error:
        if process.poll() is not None:
            error.add_note(_describe_end(process, log))
        raise


def _stop(process: Process) -> bool:
    """Returns whether the broker has ended in time. Otherwise it is killed."""
    process.terminate()
    # A test may have left the broker suspended.
    process.send_signal(signal.SIGCONT)
    try:
        process.wait(STOP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
        return False
    return True


def _describe_end(process: Process, log: IO[str]) -> str:
    return f"walrusd has ended with status {process.returncode}. Its log:\n{_text_of(log)}"


def _text_of(log: IO[str]) -> str:
    log.seek(0)
    return log.read()
