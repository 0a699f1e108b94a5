"""The Kafka modules of Testcontainers. Each example prints a line for each container that returned its record."""

import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from engine import CACHE, HERE, Engine
from fetched import need, once, setup


def python_program() -> Path:
    """A Python with Testcontainers and a Kafka client."""
    requirements = HERE / "python/requirements.txt"

    def make(directory: Path) -> None:
        setup([sys.executable, "-m", "venv", str(directory)])
        setup([f"{directory}/bin/pip", "install", "-r", str(requirements)])
    return once(CACHE / "python", [requirements], make) / "bin/python"


def expect_records(engine: Engine, command: Sequence[str | Path], containers: int) -> None:
    done = engine.run(command)
    consumed = done.stdout.splitlines().count("consumed hello")
    assert consumed == containers, f"{consumed} of {containers} records:\n{done.stdout}{done.stderr[-3000:]}"


def python(engine: Engine) -> None:
    expect_records(engine, [python_program(), HERE / "python/example.py"], containers=2)


def java(engine: Engine) -> None:
    need("java", "mvn")
    pom = HERE / "java/pom.xml"

    def make(directory: Path) -> None:
        setup(["mvn", "-q", "-B", "-f", str(pom), "dependency:copy-dependencies", f"-DoutputDirectory={directory}"])
    jars = once(CACHE / "java", [pom], make)
    expect_records(engine, ["java", "-cp", f"{jars}/*", HERE / "java/Example.java"], containers=4)


def go(engine: Engine) -> None:
    need("go")

    def make(directory: Path) -> None:
        setup(["go", "build", "-o", str(directory / "example"), "."], cwd=HERE / "go")
    built = once(CACHE / "go", sorted((HERE / "go").iterdir()), make)
    expect_records(engine, [built / "example"], containers=1)


def node(engine: Engine) -> None:
    need("node", "npm")
    files = [HERE / "js/package.json", HERE / "js/package-lock.json"]

    def make(directory: Path) -> None:
        for file in files:
            shutil.copy(file, directory)
        setup(["npm", "ci", "--ignore-scripts"], cwd=directory)
    modules = once(CACHE / "js", files, make)
    expect_records(engine, ["node", shutil.copy(HERE / "js/example.js", modules)], containers=2)
