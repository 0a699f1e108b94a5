"""The tests that Confluent's clients for JavaScript and Python have for a real registry.

A test that differs is listed here with the reason. One that is listed and passes is a failure too.
"""

import hashlib
import json
import pathlib
import shutil
import subprocess
import sys
from xml.etree import ElementTree

import brokers
import made
from fetched import Skip
from scene import alone

FIELDS = "it expects the fields of Confluent's registry 7; version 8 also sends schemaType, guid and deleted"
JS_DIFFERENCES = {
    "Should register, retrieve, and delete a schema": FIELDS,
    "Should get schema metadata": FIELDS,
}
JS_TESTS = 23

WORDING = "it expects Confluent's wording of the error"
PYTHON_DIFFERENCES = {
    "test_api_register_schema_incompatible": WORDING,
    "test_api_get_subject_version_invalid": WORDING,
    "test_api_config_invalid": WORDING,
}
PYTHON_TESTS = 100
#: Of the Python files in `tests/` of release 2.15.0.
PYTHON_SHA256 = "8e35bd3bfd5ce0822d3cb8cdc0b74a7b0430696807c41ab60ed44e2444f2f435"

#: The name of each test that has run, and why it has failed.
Results = list[tuple[str, str | None]]


def compare(results: Results, count: int, differences: dict[str, str]) -> None:
    unexpected = [f"{name}: {failure or 'it is listed, but passes'}"
                  for name, failure in results if bool(failure) != (name in differences)]
    assert not unexpected, "\n".join(unexpected)
    assert len(results) == count, f"{len(results)} tests have run, not {count}"
    print(f"  {sum(not failure for _, failure in results)} of {count} pass, and the others differ as listed")


def run_javascript(folder: pathlib.Path, file: str, *more: str) -> Results:
    script = shutil.copy(made.HERE / "js/theirs.js", made.node_modules())
    with alone(folder) as node:
        done = subprocess.run(["node", script, f"schemaregistry-{file}.spec.js", node.bootstrap, node.url, *more],
                              capture_output=True, text=True, timeout=600, env=brokers.environment())
    assert done.returncode == 0, done.stderr
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith('{"name"')]
    return [(line["name"], line["failure"]) for line in lines]


def javascript(folder: pathlib.Path) -> None:
    results = [result for file in ("client", "avro", "json") for result in run_javascript(folder / file, file)]
    compare(results, JS_TESTS, JS_DIFFERENCES)
    # This shows that the listed tests differ in nothing but those fields.
    compare(run_javascript(folder / "7", "client", "7"), 8, {})


def python_checkout() -> pathlib.Path:
    checkout = made.CACHE / "confluent-kafka-python"
    files = sorted((checkout / "tests").rglob("*.py"))
    if not files:
        raise Skip(f"{checkout} is absent; the head of the file run says how to get it")
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()
    assert digest == PYTHON_SHA256, f"{checkout} is not release 2.15.0: its tests have the hash {digest}"
    return checkout


def python(folder: pathlib.Path) -> None:
    checkout = python_checkout()
    report = folder / "report.xml"
    # Two tests are about the registry of Confluent Platform 7.0.1, which they install themselves.
    command = [sys.executable, "-B", "-m", "pytest", "-q", "-p", "their_fixtures", "-p", "no:cacheprovider",
               "--asyncio-mode=auto", "--timeout=120", f"--junitxml={report}", "-k", "not cp_7_0_1",
               "tests/integration/schema_registry"]
    with alone(folder / "node") as node:
        variables = {"BROKERS": node.bootstrap, "SR_URL": node.url, "PYTHONPATH": str(made.HERE)}
        done = subprocess.run(command, cwd=checkout, capture_output=True, text=True, timeout=1200,
                              env={**brokers.environment(), **variables})
    assert report.exists(), done.stdout + done.stderr
    results: Results = []
    for case in ElementTree.parse(report).iter("testcase"):
        reasons = [child.get("message", child.tag) for child in case if child.tag in ("failure", "error", "skipped")]
        results.append((case.attrib["name"], "; ".join(reasons) or None))
    compare(results, PYTHON_TESTS, PYTHON_DIFFERENCES)
