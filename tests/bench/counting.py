"""Counts what a running walrusd does, with perf and strace."""

import contextlib
import pathlib
import signal
import subprocess
import time
from collections.abc import Iterator

#: perf and strace must have attached to every thread before a round begins.
ATTACH_S = 1
#: What the crate mimalloc calls. A processor has four breakpoints, so two rare kinds of allocation are not counted:
#: zeroed ones over 1 KiB, and those with an unusual alignment.
ALLOCATING = ("mi_wmalloc_small", "mi_wzalloc_small", "mi_malloc", "mi_realloc")


@contextlib.contextmanager
def watching(*command: object) -> Iterator[None]:
    """Runs perf or strace until the block ends. They write their results when they are interrupted."""
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.DEVNULL) as tool:
        try:
            time.sleep(ATTACH_S)
            yield
            if tool.poll() is not None:
                raise RuntimeError(f"{command[0]} ended before the round did, with status {tool.returncode}")
        finally:
            tool.send_signal(signal.SIGINT)


def allocation_events(pid: int) -> str:
    """Returns hardware breakpoints for `perf stat` on the allocator's functions."""
    program = pathlib.Path(f"/proc/{pid}/exe").readlink()
    mappings = pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines()
    start = min(int(mapping.split("-")[0], 16) for mapping in mappings if mapping.endswith(str(program)))
    symbols = [line.split() for line in subprocess.check_output(["nm", program], text=True).splitlines()]
    addresses = {words[-1]: words[0] for words in symbols}
    if missing := [name for name in ALLOCATING if name not in addresses]:
        raise RuntimeError(f"{program} lacks the symbols {missing}; use a walrusd that is not stripped")
    return ",".join(f"mem:{start + int(addresses[name], 16):#x}:x" for name in ALLOCATING)


def check_allocations(of_request: float) -> None:
    """Fails if the breakpoints have missed the allocator. Each request allocates when it is decoded."""
    if of_request < 1:
        raise RuntimeError(f"perf counted {of_request:.2f} allocations for a request; "
                           f"see whether the crate mimalloc still calls {ALLOCATING}")
