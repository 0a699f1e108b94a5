"""Commands and waits."""

import subprocess
import time
from collections.abc import Callable
from pathlib import Path

Word = str | int | Path


def attempt(*words: Word, text: str = "", seconds: int = 600) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(word) for word in words], input=text, capture_output=True, text=True, timeout=seconds)


def run(*words: Word, text: str = "", seconds: int = 600) -> str:
    """The output of a command that must succeed."""
    done = attempt(*words, text=text, seconds=seconds)
    assert done.returncode == 0, f"{words} ended with {done.returncode}:\n{done.stdout[-3000:]}{done.stderr}"
    return done.stdout


def succeeds(*words: Word) -> bool:
    return attempt(*words).returncode == 0


def until(what: str, holds: Callable[[], object], seconds: int = 180) -> None:
    deadline = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < deadline, f"waited {seconds} s for {what}"
        time.sleep(2)


def throughout(what: str, holds: Callable[[], object], seconds: int) -> None:
    began = time.monotonic()
    while time.monotonic() < began + seconds:
        assert holds(), f"{what}: that ended after {time.monotonic() - began:.0f} s"
        time.sleep(2)
