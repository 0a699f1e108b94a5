#!/usr/bin/env python3
"""Follows docs/security.md: runs its blocks `sh secured` one after the other in one shell, in a folder
of its own and with free ports, and prints a line for each: NAME, ok | fail | skip, why.

  tests/interop/clients/secured.py --python VENV/bin/python [--first-port 23100]

`--python` has confluent-kafka. The nodes are those that the page starts; they end with the shell.
"""

import argparse
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "harness"))
sys.dont_write_bytecode = True

import brokers  # noqa: E402
from fetched import Skip, need, setup  # noqa: E402

PAGE = brokers.ROOT / "docs" / "security.md"
PORTS = ["9091", "9092", "9093", "6001", "6002", "6003", "7071", "7072", "7073"]
PORT_FLAGS = ["--client-port", "--raft-port", "--admin-port"]
#: The page promises its first section in this time, without what has to be fetched.
TOUR_S = 120
#: No command of the page waits longer.
WHOLE_S = 280

#: A block fails with its first command that fails, and the nodes end with the shell.
BEGIN = """set -eu
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
"""


def blocks(text):
    """The section and the commands of each block, without the indent of a list."""
    found, section, inside = [], "", None
    for line in text.splitlines():
        if line.startswith("## "):
            section = line.removeprefix("## ")
        if line.strip() == "```sh secured":
            inside = []
        elif line.strip() == "```" and inside is not None:
            found.append((section, "\n".join(inside)))
            inside = None
        elif inside is not None:
            inside.append(line)
    return found


def programs(folder):
    """A folder with walrusd and walrusctl, as a reader has built them."""
    folder.mkdir()
    for program in (brokers.cargo_program("walrusd"), brokers.walrusctl_program()):
        (folder / program.name).symlink_to(program)
    return folder


def fetch(command):
    """What a block needs from elsewhere is fetched before, so that the time is that of the page."""
    if "mvn " in command:
        need("java", "mvn")
        setup(["mvn", "-q", "-B", "-f", "examples/java", "validate", "dependency:copy-dependencies"])
    if "go run" in command:
        need("go")
        setup(["go", "build", "-C", "examples/go", "-o", os.devnull, "./secured"])
    if "curl " in command:
        need("curl")
    if "kcat " in command:
        need("kcat")


def free_ports(first):
    if first:
        return [str(first + at) for at in range(len(PORTS))]
    return [str(brokers.free_port()) for _ in PORTS]


def say(name, verdict, why=""):
    print(f"{name}\t{verdict}\t{why}", flush=True)


def follow(folder, python, first_port):
    os.chdir(folder)
    shutil.copytree(brokers.ROOT / "examples", "examples",
                    ignore=shutil.ignore_patterns("target", "node_modules"))
    new = dict(zip(PORTS, free_ports(first_port)))
    script, names = BEGIN, []
    for section, commands in blocks(PAGE.read_text()):
        name = f"{len(names) + 1} {section}"
        starts = [line for line in commands.splitlines() if line.startswith("walrusd ")]
        if not all(flag in line for line in starts for flag in PORT_FLAGS):
            return say(name, "fail", f"a node without {', '.join(PORT_FLAGS)} would take the defaults")
        try:
            fetch(commands)
        except Skip as skip:
            say(name, "skip", str(skip))
            continue
        commands = re.sub(r"\d+", lambda port: new.get(port[0], port[0]), commands)
        names.append((name, section))
        script += f"{commands}\ndate +%s.%N >>done\n"
    if not names:
        return say("the page", "fail", "it has no block `sh secured`")
    path = f"{programs(folder / 'bin')}:{pathlib.Path(python).parent}:{os.environ['PATH']}"
    clean = brokers.environment("WALRUS")
    clean["WALRUS_ENDPOINTS"] = f"127.0.0.1:{new['7071']}"
    began = time.time()
    with open("said", "wb") as said:
        shell = subprocess.Popen(["bash", "-c", script], stdin=subprocess.DEVNULL, stdout=said,
                                 stderr=said, env=clean | {"PATH": path}, start_new_session=True)
        try:
            ended = shell.wait(WHOLE_S)
        except subprocess.TimeoutExpired:
            ended = f"no end after {WHOLE_S} s"
        finally:
            if shell.poll() is None:
                os.killpg(shell.pid, signal.SIGKILL)
                shell.wait()
    done = [float(at) for at in pathlib.Path("done").read_text().split()] \
        if pathlib.Path("done").exists() else []
    for (name, _), since, at in zip(names, [began, *done], done):
        say(name, "ok", f"{at - since:.1f} s")
    if len(done) < len(names):
        say(names[len(done)][0], "fail", f"the shell ended with {ended}")
        print(pathlib.Path("said").read_text(errors="replace")[-3000:], file=sys.stderr)
        return
    tour = sum(section == names[0][1] for _, section in names)
    took = done[tour - 1] - began
    is_busy = os.getloadavg()[0] > 2 * os.cpu_count()
    verdict = "ok" if took < TOUR_S else "skip" if is_busy else "fail"
    say("the tour in two minutes", verdict, f"{took:.0f} s{', beside other work' * is_busy}")


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--python", required=True, help="a Python with confluent-kafka")
    parser.add_argument("--first-port", type=int, help="use the ports from this one on")
    args = parser.parse_args()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="walrus-secured-"))
    try:
        follow(folder, os.path.abspath(args.python), args.first_port)
    finally:
        os.chdir("/")
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
