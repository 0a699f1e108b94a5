"""The Kafka and Redpanda modules of Testcontainers. An example prints a line for each record that came back."""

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


def java_command(example: str) -> list[str | Path]:
    need("java", "mvn")
    pom = HERE / "java/pom.xml"

    def make(directory: Path) -> None:
        setup(["mvn", "-q", "-B", "-f", str(pom), "validate", "dependency:copy-dependencies",
               f"-DoutputDirectory={directory}"])
    jars = once(CACHE / "java", [pom], make)
    return ["java", "-cp", f"{jars}/*", HERE / "java" / example]


def go_programs() -> Path:
    """A directory with a program for each package, named after the directory of that package."""
    need("go")

    def make(directory: Path) -> None:
        setup(["go", "build", "-o", str(directory), "./..."], cwd=HERE / "go")
    return once(CACHE / "go", sorted((HERE / "go").rglob("*.*")), make)


def node_command(project: str) -> list[str | Path]:
    need("node", "npm")
    files = [HERE / project / "package.json", HERE / project / "package-lock.json"]

    def make(directory: Path) -> None:
        for file in files:
            shutil.copy(file, directory)
        setup(["npm", "ci", "--ignore-scripts"], cwd=directory)
    modules = once(CACHE / project.replace("/", "-"), files, make)
    return ["node", shutil.copy(HERE / project / "example.js", modules)]


def python(engine: Engine) -> None:
    expect_records(engine, [python_program(), HERE / "python/example.py"], containers=2)


def java(engine: Engine) -> None:
    expect_records(engine, java_command("Example.java"), containers=4)


def go(engine: Engine) -> None:
    expect_records(engine, [go_programs() / "image"], containers=1)


def node(engine: Engine) -> None:
    expect_records(engine, node_command("js"), containers=2)


def redpanda_python(engine: Engine) -> None:
    expect_records(engine, [python_program(), HERE / "python/redpanda_example.py"], containers=1)


def redpanda_java(engine: Engine) -> None:
    expect_records(engine, java_command("RedpandaExample.java"), containers=2)


def redpanda_go(engine: Engine) -> None:
    expect_records(engine, [go_programs() / "redpanda"], containers=1)


def redpanda_node(engine: Engine) -> None:
    expect_records(engine, node_command("js/redpanda"), containers=1)
