"""What the cases fetch and build, once."""

import pathlib
import shutil
import sys

from fetched import once, setup

HERE = pathlib.Path(__file__).resolve().parent
CACHE = HERE / "cache"


def python():
    def make(folder):
        setup([sys.executable, "-m", "venv", folder])
        setup([f"{folder}/bin/pip", "install", "-r", HERE / "requirements.txt"])
    return once(CACHE / "python", [HERE / "requirements.txt"], make) / "bin/python"


def go():
    return [once(CACHE / "go", sorted((HERE / "go").iterdir()),
                 lambda folder: setup(["go", "build", "-o", folder / "serde", "."], cwd=HERE / "go")) / "serde"]


def node_modules():
    """The folder that has them."""
    files = [HERE / "js/package.json", HERE / "js/package-lock.json"]

    def make(folder):
        for file in files:
            shutil.copy(file, folder)
        setup(["npm", "ci", "--ignore-scripts"], cwd=folder)
    return once(CACHE / "js", files, make)


def javascript():
    return ["node", shutil.copy(HERE / "js/serde.js", node_modules())]


def java():
    """Avro's jars, and Apicurio's registry in a folder below them."""
    def make(folder):
        setup(["mvn", "-q", "-B", "-f", HERE / "pom.xml", "validate", "dependency:copy-dependencies",
               f"-DoutputDirectory={folder}"])
        shutil.unpack_archive(next(folder.glob("*.tar.gz")), folder / "apicurio")
    return once(CACHE / "java", [HERE / "pom.xml"], make)
