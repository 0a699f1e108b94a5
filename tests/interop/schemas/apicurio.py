"""The same requests to Walrus and to Apicurio's registry; then its schemas are imported."""

import base64
import json
import subprocess

import brokers
import made
from scene import alone, asker
from serializers import SCHEMAS

AVRO, JSON, PROTOBUF = ({"schemaType": kind, "schema": it[1]} for kind, it in SCHEMAS.items())
WIDER, OTHER = ({"schema": AVRO["schema"].replace('"int"', it)} for it in ('"long"', '"string"'))
REQUESTS = [
    ("GET /config", None), ("PUT /config", {"compatibility": "BACKWARD"}), ("GET /schemas/types", None),
    ("POST /subjects/a-value/versions", AVRO), ("POST /subjects/a-value/versions", AVRO),
    ("POST /subjects/a-value/versions", WIDER), ("POST /subjects/j-value/versions", JSON),
    ("POST /subjects/p-value/versions", PROTOBUF), ("POST /subjects/b/versions", AVRO),
    ("POST /subjects/a-value/versions", OTHER), ("POST /subjects/c/versions", {"schema": "{"}),
    ("POST /subjects/a-value", AVRO), ("POST /subjects/a-value", OTHER), ("POST /subjects/none", AVRO),
    ("POST /compatibility/subjects/b/versions/latest", WIDER), ("POST /compatibility/subjects/b/versions/1", OTHER),
    *((line, None) for line in (
        "GET /subjects", "GET /subjects/a-value/versions", "GET /subjects/a-value/versions/latest",
        "GET /subjects/a-value/versions/9", "GET /subjects/a-value/versions/x", "GET /subjects/none/versions",
        "GET /subjects/p-value/versions/1", "GET /schemas/ids/3", "GET /schemas/ids/99", "GET /schemas/ids/1/versions",
        "GET /config/b", "GET /mode", "GET /contexts", "DELETE /subjects/b", "DELETE /subjects/b")),
]
#: `{"cents":5}` in each format.
PAYLOADS = {"a": b"\x0a", "j": b'{"cents":5}', "p": b"\x00\x08\x05"}


def essence(response, keys):
    """Without messages, layout, order, and the fields that only one of them has."""
    if isinstance(response, list):
        return sorted(json.dumps(it, sort_keys=True) for it in response)
    if "error_code" in response or not response.keys() & {*map(str, keys)}:
        return f"error {response['error_code']}" if "error_code" in response else response
    return {key: it for key, it in sorted(response.items()) if key in keys and key != "schema"}


def run(folder):
    port = brokers.free_port()
    url, log = f"http://127.0.0.1:{port}/apis/ccompat/v6", folder / "apicurio.log"
    command = ["java", "-XX:TieredStopAtLevel=1", f"-Dquarkus.http.port={port}", "-Dquarkus.http.host=127.0.0.1",
               "-jar", next(made.java().rglob("*-runner.jar"))]
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, cwd=folder) as process:
        try:
            brokers.until("Apicurio listens", lambda: "Listening on" in log.read_text(), 180)
            with alone(folder / "new") as node:
                differences = "".join(compare(node, asker(url)))
            with alone(folder / "moved") as node:
                move(node, url, folder)
        finally:
            process.kill()
    assert differences == (made.HERE / "differences.txt").read_text(), differences


def compare(node, theirs):
    for number, (line, body) in enumerate(REQUESTS):
        one, other = (registry(*line.split(), body) for registry in (node.registry, theirs))
        if essence(one, other) != essence(other, one):
            yield f"{number} {line}: Walrus {essence(one, other)}, Apicurio {essence(other, one)}\n"


def move(node, url, folder):
    (folder / "config").write_text(f'current = "a"\n[contexts.a]\nendpoints = "{node.admin}"\nregistry = "{url}"')
    for topic, payload in PAYLOADS.items():
        value = asker(url)("GET", f"/subjects/{topic}-value/versions/latest")["id"].to_bytes(5) + payload
        node.ctl("produce", topic, "--format=json", given=json.dumps({"value_base64": base64.b64encode(value).decode()}))
        assert brokers.walrusctl("--config", folder / "config", "consume", topic).stdout == '{"cents":5}\n'
    node.ctl("schema", "import", url, "--yes")
    assert [node.ctl("consume", topic) for topic in PAYLOADS] == ['{"cents":5}\n'] * 3
