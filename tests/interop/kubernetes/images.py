"""Images that are made of local files, since the lab reaches no registry."""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

from fetched import once
from machine import CACHE, ROOT
from shell import run

REPOSITORY = "registry.example.org/walrus"
PAUSE = "registry.example.org/pause:1"
PROGRAMS = {"WALRUSD": "walrusd", "WALRUSCTL": "walrusctl", "WALRUS_TUI": "walrus-tui"}
# The commit of 0.3.0.
RELEASED = "a1e9986d"


def version() -> str:
    return (ROOT / "packages/helm/Chart.yaml").read_text().partition("appVersion:")[2].split()[0]


def build(checkout: Path, target: Path, names: list[str]) -> Path:
    packages = [f"--package={name}" for name in names]
    subprocess.run(["cargo", "build", "--release", "--locked", "--target-dir", target, *packages], cwd=checkout,
                   check=True)
    return target / "release"


def unpack_released(directory: Path, *paths: str) -> None:
    archive = directory / "released.tar"
    run("git", "-C", ROOT, "archive", "--output", archive, RELEASED, *paths)
    run("tar", "-xf", archive, "-C", directory)
    archive.unlink()


def collect_programs(directory: Path) -> None:
    """Puts today's programs there."""
    if "WALRUSD" in os.environ:
        built = Path(os.environ["WALRUSD"]).parent
    else:
        built = build(ROOT, ROOT / os.environ.get("CARGO_TARGET_DIR", "target"), list(PROGRAMS.values()))
    directory.mkdir()
    for variable, name in PROGRAMS.items():
        run("strip", "-o", directory / name, os.environ.get(variable, built / name))


def collect_released(directory: Path) -> None:
    """Puts the chart and the programs of 0.3.0 there."""
    def make(checkout: Path) -> None:
        unpack_released(checkout)
        build(checkout, checkout / "target", ["walrusd", "walrusctl"])

    if "WALRUS_RELEASED" in os.environ:
        built = Path(os.environ["WALRUS_RELEASED"])
    else:
        built = once(CACHE / RELEASED, [], make) / "target/release"
    directory.mkdir()
    unpack_released(directory, "packages/helm")
    for name in "walrusd", "walrusctl":
        run("strip", "-o", directory / name, built / name)


def layer_with(programs: list[Path]) -> bytes:
    """The programs and their libraries, Debian's sh and getent, and busybox for the other commands."""
    busybox = next((CACHE / "debian").glob("**/bin/busybox"))
    files = {f"usr/local/bin/{program.name}": program for program in programs}
    files["bin/sh"] = Path(str(shutil.which("dash")))
    files["bin/getent"] = Path(str(shutil.which("getent")))
    for program in list(files.values()):
        for name, library in re.findall(r"(?:(\S+) => )?(/\S+) \(0x", run("ldd", program)):
            # The image has no ld.so.cache, so a library must be in a directory that the loader always searches.
            # The loader itself has no name, and keeps its path.
            files[f"lib/{name}" if name else library.lstrip("/")] = Path(library)
    files["bin/busybox"] = busybox
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w", dereference=True) as archive:
        for name, source in files.items():
            archive.add(source, name)
        for command in "cat", "cut", "head", "ls", "mv", "sed", "sha256sum", "sleep", "tar":
            link = tarfile.TarInfo(f"bin/{command}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            archive.addfile(link)
    return layer.getvalue()


def load(names: list[str], programs: list[Path], entry_point: list[str]) -> None:
    """Gives containerd an image with the user and the variables of the Dockerfile."""
    layer = layer_with(programs)
    variables = ["PATH=/usr/local/bin:/bin", "WALRUS_DATA_DIR=/var/lib/walrus", "WALRUS_CLIENT_HOST=0.0.0.0"]
    config = {
        "os": "linux",
        "architecture": run("dpkg", "--print-architecture").strip(),
        "config": {"Entrypoint": entry_point, "User": "10001:10001", "Env": variables},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}]
    parts = {"layer.tar": layer, "config.json": json.dumps(config).encode(),
             "manifest.json": json.dumps(manifest).encode()}
    image = io.BytesIO()
    with tarfile.open(fileobj=image, mode="w") as archive:
        for name, contents in parts.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(contents)
            archive.addfile(entry, io.BytesIO(contents))
    subprocess.run(["ctr", "--namespace=k8s.io", "images", "import", "-"], input=image.getvalue(), check=True,
                   stdout=subprocess.DEVNULL)


def load_all(scratch: Path) -> None:
    load([PAUSE], [], ["sleep", "infinity"])
    load([f"{REPOSITORY}:{version()}", f"{REPOSITORY}:next"], list((scratch / "programs").iterdir()), ["walrusd"])
    if released := list(scratch.glob("released/walrus*")):
        load([f"{REPOSITORY}:0.3.0"], released, ["walrusd"])
