"""Whether a Kafka is warm enough to be measured."""

import contextlib
import pathlib

#: On few cores a rate also stands still while the JVM compiles. This share of its CPU is little.
COMPILING_MAX = 0.1


def compiling_s(pids: list[int]) -> float:
    """CPU seconds of the JVMs' compiler threads."""
    seconds = 0.0
    for thread in (thread for pid in pids for thread in pathlib.Path(f"/proc/{pid}/task").iterdir()):
        with contextlib.suppress(OSError):
            if "Compiler" in (thread / "comm").read_text():
                seconds += int((thread / "schedstat").read_text().split()[0]) / 1e9
    return seconds
