"""The programs of Kubernetes, and the namespaces and cgroups in which they run. All of it ends with one process."""

import contextlib
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from fetched import Skip, need, once, setup

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
CACHE = HERE / "cache"
CGROUPS = Path("/sys/fs/cgroup")
ADDRESS = "192.0.2.1"


def fetch_programs() -> None:
    """Unpacks the packages into the cache. Nothing is installed on the machine."""
    def from_conda(directory: Path) -> None:
        need("micromamba")
        packages = (HERE / "conda.txt").read_text().split()
        setup(["micromamba", "create", "-qy", "-p", str(directory / "root"), "-c", "conda-forge", *packages])

    def from_debian(directory: Path) -> None:
        need("apt-get", "dpkg")
        setup(["apt-get", "update"])
        setup(["apt-get", "download", *(HERE / "debian.txt").read_text().split()], cwd=directory)
        for package in directory.glob("*.deb"):
            setup(["dpkg", "--extract", str(package), str(directory)])

    once(CACHE / "conda", [HERE / "conda.txt"], from_conda)
    once(CACHE / "debian", [HERE / "debian.txt"], from_debian)


def check_requirements() -> None:
    if os.geteuid() != 0:
        raise Skip("a kubelet needs root")
    if not (CGROUPS / "memory").is_dir():
        raise Skip("the lab knows only cgroups of version 1")
    need("curl", "dash", "getent", "git", "ip", "kcat", "nft", "openssl", "strip", "unshare")


@contextlib.contextmanager
def own_cgroups() -> Iterator[list[Path]]:
    """A cgroup in each hierarchy, below that of this process, whose limits thus hold for the lab too."""
    groups = []
    try:
        for line in Path("/proc/self/cgroup").read_text().splitlines():
            _, controller, path = line.split(":", 2)
            parent = CGROUPS / (controller.removeprefix("name=") or "unified") / path.lstrip("/")
            if not parent.is_dir():
                continue
            group = parent / f"walrus-lab-{os.getpid()}"
            group.mkdir()
            groups.append(group)
            if controller == "cpuset":
                for name in "cpuset.cpus", "cpuset.mems":
                    (group / name).write_text((parent / name).read_text())
            if controller == "cpu":
                # The default is the weight of a single process.
                (group / "cpu.shares").write_text("4096")
        yield groups
    finally:
        for group in groups:
            remove_cgroup(group)


def remove_cgroup(group: Path) -> None:
    # The kernel needs a moment to end the processes of a namespace.
    for _ in range(100):
        with contextlib.suppress(OSError):
            for directory, _, _ in os.walk(group, topdown=False):
                os.rmdir(directory)
            return
        time.sleep(0.2)
    print(f"the cgroup {group} could not be removed")


def run_inside(scratch: Path, command: list[str]) -> int:
    """Runs the command on the lab's machine, and returns its exit status."""
    directories = [scratch / "programs", CACHE / "conda/root/bin", CACHE / "debian/usr/bin", CACHE / "debian/usr/sbin"]
    environment = {
        "PATH": ":".join([*map(str, directories), "/usr/sbin:/usr/bin:/sbin:/bin"]),
        "HOME": str(scratch),
        "KUBECONFIG": str(scratch / "kubeconfig"),
    }
    namespaces = ["--cgroup", "--ipc", "--mount", "--net", "--pid", "--uts", "--mount-proc", "--kill-child"]
    with own_cgroups() as groups:
        def enter() -> None:
            for group in groups:
                (group / "cgroup.procs").write_text("0")

        lab = subprocess.Popen(["unshare", *namespaces, HERE / "machine.sh", scratch, *command], env=environment,
                               preexec_fn=enter)
        try:
            return lab.wait()
        finally:
            lab.kill()
            lab.wait()
