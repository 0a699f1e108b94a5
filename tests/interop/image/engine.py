"""A Docker engine in namespaces of its own. No route leads out of its network, and all its containers end with it."""

import contextlib
import os
import shlex
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from fetched import Skip, need, once, setup

HERE = Path(__file__).resolve().parent
CACHE = HERE / "cache"
PACKAGES = HERE / "engine.txt"
# The scratch directory has the same path inside, so that both sides can name files in it.
START = """
    ip link set lo up
    mount --bind "$ROOT" "$ROOT"
    cd "$ROOT"
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount --rbind /sys/fs/cgroup sys/fs/cgroup
    mount --rbind /dev dev
    mount -t tmpfs run run
    mount -t tmpfs tmp tmp
    mkdir -p ".$SCRATCH"
    mount --bind "$SCRATCH" ".$SCRATCH"
    pivot_root . mnt
    umount -l /mnt
    dockerd --data-root "$SCRATCH/docker" --host unix:///run/docker.sock --host "unix://$SCRATCH/docker.sock" &
    # This shell is process 1 of the namespace. It ends when its input is closed, also if the test is killed.
    cat <&0 &
    wait -n
"""
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
Finished = subprocess.CompletedProcess[str]


def engine_system() -> Path:
    """Debian 13 with Docker."""
    def make(root: Path) -> None:
        setup(["debootstrap", "--variant=minbase", "trixie", str(root)])
        # Without this file, the packages would start their services on this machine.
        policy = root / "usr/sbin/policy-rc.d"
        policy.write_text("#!/bin/sh\nexit 101\n")
        policy.chmod(0o755)
        apt = ["chroot", str(root), "env", "DEBIAN_FRONTEND=noninteractive", "apt-get"]
        setup([*apt, "update"])
        setup([*apt, "install", "-y", "--no-install-recommends", *PACKAGES.read_text().split()])
    return once(CACHE / "engine", [PACKAGES], make)


def base_image(name: str, packages: Sequence[str]) -> Path:
    """An archive with Debian 12 and `packages`. It stands in for a base image, since the engine reaches no registry."""
    def make(directory: Path) -> None:
        root = directory / "root"
        included = [f"--include={','.join(packages)}"] if packages else []
        setup(["debootstrap", "--variant=minbase", *included, "bookworm", str(root)])
        left_out = [f"--exclude=./{path}/*" for path in ("usr/share/doc", "usr/share/man", "usr/share/locale",
                                                         "var/cache/apt", "var/lib/apt/lists")]
        setup(["tar", "--numeric-owner", *left_out, "-C", str(root), "-cf", str(directory / "base.tar"), "."])
        shutil.rmtree(root)
    return once(CACHE / name, [], make) / "base.tar"


def until(what: str, holds: Callable[[], bool], seconds: float = 60) -> None:
    end = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < end, f"waited {seconds} s for {what}"
        time.sleep(0.2)


@dataclass
class Engine:
    pid: int
    scratch: Path

    def run(self, command: Sequence[str | Path], *, check: bool = True, text: str = "", seconds: float = 240,
            env: Mapping[str, str] | None = None) -> Finished:
        """Runs a program of this machine on the host of the containers, with `text` as its input."""
        own = {"PATH": f"{self.scratch}/bin:{os.environ['PATH']}", "TMPDIR": str(self.scratch),
               "DOCKER_HOST": f"unix://{self.scratch}/docker.sock", "TESTCONTAINERS_RYUK_DISABLED": "true",
               "TESTCONTAINERS_HOST_OVERRIDE": "localhost"}
        done = subprocess.run(["nsenter", f"--target={self.pid}", "--net", *command], input=text, text=True,
                              capture_output=True, timeout=seconds, env={**os.environ, **own, **(env or {})})
        assert done.returncode == 0 or not check, \
            f"{shlex.join(map(str, command))} ended with {done.returncode}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
        return done

    def docker(self, *arguments: str | Path) -> str:
        return self.run(["docker", *arguments]).stdout

    def logs(self, container: str) -> str:
        done = self.run(["docker", "logs", container])
        return done.stdout + done.stderr

    def remove_containers(self) -> None:
        if containers := self.docker("ps", "--all", "--quiet").split():
            self.docker("rm", "--force", "--volumes", *containers)


@contextlib.contextmanager
def started(scratch: Path) -> Iterator[Engine]:
    if os.geteuid() != 0:
        raise Skip("a Docker engine needs root")
    need("debootstrap", "unshare", "nsenter", "ip")
    env = {"PATH": SYSTEM_PATH, "ROOT": str(engine_system().resolve()), "SCRATCH": str(scratch)}
    bases = {"debian:bookworm-slim": base_image("base", []),
             "buildpack-deps:bookworm-curl": base_image("base-curl", ["ca-certificates", "curl", "wget"])}
    log = scratch / "dockerd.log"
    namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--propagation=private"]
    with log.open("w") as output:
        holder = subprocess.Popen([*namespaces, "bash", "-ec", START], env=env, stdin=subprocess.PIPE,
                                  stdout=output, stderr=output)
    try:
        until("the engine", lambda: holder.poll() is not None or "API listen on" in log.read_text())
        if holder.poll() is not None:
            raise Skip(f"dockerd does not start here: {log.read_text()[-300:]}")
        client = scratch / "bin/docker"
        client.parent.mkdir()
        client.write_text(f"#!/bin/sh\nexec nsenter --target={holder.pid} --mount --pid=/proc/{holder.pid}/ns/pid_for_children "
                          f'env -i PATH={SYSTEM_PATH} HOME=/run docker "$@"\n')
        client.chmod(0o755)
        engine = Engine(holder.pid, scratch)
        for tag, archive in bases.items():
            engine.docker("import", shutil.copy(archive, scratch), tag)
        yield engine
    finally:
        holder.communicate()
