"""packages/release makes files that can be checked, unpacked, installed and loaded."""

import re
import sys
import tarfile
import tomllib
from pathlib import Path

import dev_packages
from engine import HERE, Engine, until
from fetched import need, setup
from scripts import await_ready

ROOT = HERE.parents[2]
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]


def programs_of(engine: Engine) -> Path:
    return engine.scratch / "programs"


def wheel_runs_the_example_of_the_manual(engine: Engine, wheel: Path) -> None:
    """The environment is not activated, so the fixture must find its program without the PATH."""
    environment = engine.scratch / "venv"
    engine.run([sys.executable, "-m", "venv", environment])
    engine.run([environment / "bin/pip", "install", "--no-index", wheel])
    for program in "walrusd", "walrusctl", "walrus-tui":
        assert engine.run([environment / "bin" / program, "--version"]).stdout == f"{program} {VERSION}\n"
    examples = re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs/tests.md").read_text(), re.MULTILINE | re.DOTALL)
    test = engine.scratch / "test_orders.py"
    test.write_text(examples[0])
    done = engine.run([environment / "bin/python", "-m", "pytest", "--strict-markers", test],
                      env={"PYTHONPATH": str(dev_packages.directory()), "WALRUSD": ""})
    assert "1 passed" in done.stdout, done.stdout


def files_are_usable(engine: Engine) -> None:
    need("dh", "objdump")
    # The engine's network reaches no registry, so the tools are installed before.
    setup(["bash", "-e", "packages/tools.sh"], cwd=ROOT)
    out = engine.scratch / "release"
    command: list[str | Path] = [ROOT / "packages/release", "--programs", programs_of(engine), "--out", out]
    engine.run(command, seconds=1200)
    again = engine.run(command, check=False)
    assert again.returncode == 1 and "is not empty" in again.stderr, again

    architecture = engine.run(["dpkg", "--print-architecture"]).stdout.strip()
    unpacked = f"walrus-{VERSION}-linux-{architecture}"
    package = f"walrus_{VERSION}_{architecture}.deb"
    chart = f"walrus-{VERSION}.tgz"
    names = ["walrus", "walrus-kafka", "walrus-redpanda"]
    images = [f"{name}-image-{VERSION}-{architecture}.tar.gz" for name in names]
    (wheel,) = out.glob(f"walrus_broker-{VERSION}-py3-none-manylinux_2_*.whl")
    files = sorted([f"{unpacked}.tar.gz", f"{unpacked}.cdx.json", wheel.name, package, chart, *images])
    assert sorted(file.name for file in out.iterdir()) == ["SHA256SUMS", *files]

    def on_debian(script: str) -> list[str]:
        return engine.docker("run", "--rm", f"--volume={out}:/release:ro", "--workdir=/release",
                             "debian:bookworm-slim", "sh", "-ec", script).splitlines()
    assert sorted(on_debian("sha256sum --check SHA256SUMS")) == sorted(f"{file}: OK" for file in files)
    assert on_debian(f"tar -xf {unpacked}.tar.gz -C /opt; /opt/{unpacked}/walrusd --version") == [f"walrusd {VERSION}"]
    # The engine cannot download what the package depends on. A walrus-load from a plain cargo build needs libssl3.
    install = f"dpkg --install --ignore-depends=ca-certificates,libssl3 {package}"
    installed = on_debian(f"{install}; id -un walrus; walrusctl --version")
    assert installed[-2:] == ["walrus", f"walrusctl {VERSION}"], installed
    # The slim image does not install /usr/share/doc, so the list of the package has to do.
    packed = engine.run(["dpkg-deb", "--contents", out / package]).stdout.split()
    for page in (ROOT / "docs").rglob("*.md"):
        assert f"./usr/share/doc/walrus/{page.relative_to(ROOT)}" in packed, page
    with tarfile.open(out / chart) as archive:
        assert {"walrus/Chart.yaml", "walrus/templates/statefulset.yaml"} <= set(archive.getnames())
    wheel_runs_the_example_of_the_manual(engine, wheel)

    engine.docker("image", "rm", *(f"{name}:{VERSION}" for name in names))
    for image in images:
        engine.docker("load", "--input", out / image)
    await_ready(engine, engine.docker("run", "--detach", f"walrus-kafka:{VERSION}").strip())
    redpanda = engine.docker("run", "--detach", f"walrus-redpanda:{VERSION}").strip()
    until("the image for Redpanda's files", lambda: "Successfully started Redpanda!" in engine.logs(redpanda))
    plain = engine.docker("run", "--detach", f"walrus:{VERSION}").strip()
    until("the plain image's health check",
          lambda: engine.docker("inspect", "--format={{.State.Health.Status}}", plain) == "healthy\n")
