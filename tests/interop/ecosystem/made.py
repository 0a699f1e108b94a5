"""The programs of the cases, fetched and built once into `cache`."""

import pathlib
import sys

from fetched import need, once, setup

HERE = pathlib.Path(__file__).resolve().parent
CACHE = HERE / "cache"
CLIENTS = HERE.parent / "clients"


def jars(name):
    """The folder with the jars of `name/pom.xml`, and the classes of the sources beside it."""
    need("java", "javac", "mvn")
    pom, sources = HERE / name / "pom.xml", sorted((HERE / name).glob("*.java"))

    def make(folder):
        setup(["mvn", "-q", "-B", "-f", str(pom), "validate", "dependency:copy-dependencies",
               "-DincludeScope=runtime", f"-DoutputDirectory={folder}"])
        if sources:
            setup(["javac", "-proc:none", "-cp", f"{folder}/*", "-d", str(folder), *map(str, sources)])

    return once(CACHE / name, [pom, *sources], make)


def go(name):
    need("go")
    module = CLIENTS / "go"

    def make(folder):
        setup(["go", "build", "-mod=readonly", "-o", str(folder / name), f"./{name}"], cwd=module)

    return once(CACHE / f"go-{name}", [module / name / "main.go", module / "go.sum"], make) / name


def python():
    """A Python that has confluent-kafka."""
    requirements = CLIENTS / "python" / "requirements.txt"

    def make(folder):
        setup([sys.executable, "-m", "venv", str(folder / "venv")])
        setup([str(folder / "venv/bin/pip"), "install", "-q", "--disable-pip-version-check",
               "-r", str(requirements)])

    return once(CLIENTS / "cache" / "python", [requirements], make) / "venv/bin/python"
