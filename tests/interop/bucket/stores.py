"""Emulators of stores, and a proxy with TLS that makes one misbehave. All listen on loopback."""

import base64
import contextlib
import email.utils
import hmac
import http.client
import http.server
import itertools
import json
import pathlib
import shutil
import socket
import ssl
import subprocess
import sys
import threading
import time

import brokers
import fetched
from brokers import until

HERE = pathlib.Path(__file__).resolve().parent
BUCKET = "backups"


def request(port, method, path, body=None, headers=()):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(method, path, body, dict(headers))
        response = connection.getresponse()
        return response.status, response.getheaders(), response.read()


@contextlib.contextmanager
def serving(command, port, **more):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    process = subprocess.Popen(map(str, command), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL, **more)
    try:
        until(f"the port of {command[0]}", listens)
        yield
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def moto():
    """Yields the port of an S3 server that has the bucket."""
    def make(folder):
        fetched.setup([sys.executable, "-m", "venv", str(folder)])
        fetched.setup([str(folder / "bin/pip"), "install", "-q", "--disable-pip-version-check",
                       "-r", str(HERE / "requirements.txt")])

    tools, port = fetched.once(HERE / "cache/moto", [HERE / "requirements.txt"], make), brokers.free_port()
    with serving([tools / "bin/moto_server", "-H", "127.0.0.1", "-p", port], port):
        assert request(port, "PUT", f"/{BUCKET}")[0] == 200
        yield port


def s3_env(endpoint):
    return {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": "tester",
            "AWS_SECRET_ACCESS_KEY": "a-secret-of-the-test"}


@contextlib.contextmanager
def s3(_folder):
    with moto() as port:
        yield f"s3://{BUCKET}/walrus", s3_env(f"http://127.0.0.1:{port}")


@contextlib.contextmanager
def seaweed(folder):
    """A real S3 server, which checks signatures."""
    def make(tools):
        fetched.need("micromamba")
        fetched.setup(["micromamba", "create", "-yq", "-p", str(tools / "env"), "-c", "conda-forge",
                       "-f", str(HERE / "conda.txt")])

    weed = fetched.once(HERE / "cache/seaweed", [HERE / "conda.txt"], make) / "env/bin/weed"
    ports = {f"{part}.port{kind}": brokers.free_port()
             for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
    env, data = s3_env(f"http://127.0.0.1:{ports['s3.port']}"), folder / "seaweed"
    data.mkdir()
    command = [weed, "server", f"-dir={data}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3", "-volume.max=100",
               "-master.volumeSizeLimitMB=256", "-s3.port.iceberg=0", *(f"-{name}={port}" for name, port in ports.items())]
    create = ["curl", "-fs", "--noproxy", "*", "-XPUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u",
              "{AWS_ACCESS_KEY_ID}:{AWS_SECRET_ACCESS_KEY}".format(**env), f"{env['AWS_ENDPOINT_URL']}/{BUCKET}"]
    with serving(command, ports["s3.port"], env=env, cwd=data):
        until("the bucket", lambda: subprocess.run(create, capture_output=True).returncode == 0)
        yield f"s3://{BUCKET}/wälrus~1", env


@contextlib.contextmanager
def gcs(_folder):
    """The XML API of Google Cloud Storage follows S3, so moto stands in. It ignores the conditions
    of that API, and has no login."""
    login = {"Authorization": "AWS4-HMAC-SHA256 Credential=tester/1/us-east-1/s3/aws4_request"}
    with moto() as port, Proxy(port, login) as proxy:
        account = {"gcs_base_url": f"http://127.0.0.1:{proxy.server_port}", "disable_oauth": True,
                   "client_email": "", "private_key": "", "private_key_id": ""}
        yield f"gs://{BUCKET}/walrus", {"GOOGLE_SERVICE_ACCOUNT_KEY": json.dumps(account)}


@contextlib.contextmanager
def azure(folder):
    def make(tools):
        fetched.need("npm")
        shutil.copy(HERE / "package.json", tools)
        fetched.setup(["npm", "install", "--silent"], cwd=tools)

    tools, port = fetched.once(HERE / "cache/azurite", [HERE / "package.json"], make), brokers.free_port()
    key = base64.b64encode(b"a-secret-of-the-test").decode()
    command = [tools / "node_modules/.bin/azurite-blob", "--blobHost", "127.0.0.1", "--blobPort", port,
               "--location", folder, "--disableTelemetry", "--skipApiVersionCheck"]
    env = {"PATH": pathlib.Path(shutil.which("node")).parent, "AZURITE_ACCOUNTS": f"tester:{key}"}
    with serving(command, port, env=env):
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2021-08-06"}
        signed = "PUT" + "\n" * 12 + "".join(f"{name}:{value}\n" for name, value in headers.items())
        signed += f"/tester/tester/{BUCKET}\nrestype:container"
        signature = base64.b64encode(hmac.digest(base64.b64decode(key), signed.encode(), "sha256"))
        headers["Authorization"] = f"SharedKey tester:{signature.decode()}"
        assert request(port, "PUT", f"/tester/{BUCKET}?restype=container", headers=headers)[0] == 201
        yield f"az://{BUCKET}/walrus", {
            "AZURE_STORAGE_ACCOUNT_NAME": "tester", "AZURE_STORAGE_ACCOUNT_KEY": key,
            "AZURE_STORAGE_ENDPOINT": f"http://127.0.0.1:{port}/tester"}


class Proxy(http.server.ThreadingHTTPServer):
    """Passes requests to a store. `faults` is repeated; each request takes the next word of it. With
    several words no request fails twice in a row, so that its retries never end by chance."""

    def __init__(self, port, headers=(), certificate=None):
        super().__init__(("127.0.0.1", 0), Passing)
        self.port, self.headers, self.faults, self.count = port, dict(headers), ["none"], itertools.count()
        self.failed = set()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *more):
        self.shutdown()
        super().__exit__(*more)

    def handle_error(self, *_):
        """Nodes are killed while they send."""


class Passing(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    REFUSALS = {"busy": (503, "SlowDown"), "full": (507, "InsufficientStorage"),
                "clock": (403, "RequestTimeTooSkewed"), "denied": (403, "InvalidAccessKeyId")}

    def passes(self):
        faults = self.server.faults
        fault = faults[next(self.server.count) % len(faults)]
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        same = (self.command, self.path, self.headers.get("range"), hash(body))
        if len(faults) > 1 and same in self.server.failed:
            self.server.failed.discard(same)
            fault = "none"
        elif len(faults) > 1 and fault != "none":
            self.server.failed.add(same)
        if fault == "basic" and ("If-None-Match" in self.headers or "?delete" in self.path):
            return self.refuses(501, "NotImplemented")
        if fault == "archived" and self.command == "GET" and "/seg/" in self.path:
            return self.refuses(403, "InvalidObjectState")
        if fault in self.REFUSALS:
            return self.refuses(*self.REFUSALS[fault])
        headers = {name: value for name, value in self.headers.items()
                   if not (fault == "unconditional" and name.lower() == "if-none-match")}
        headers = {name.title(): value for name, value in headers.items()} | self.server.headers
        status, headers, body = request(self.server.port, self.command, self.path, body, headers)
        if fault == "stored":
            return self.refuses(500, "InternalError")
        if fault == "slow" and self.command == "GET":
            time.sleep(0.7)
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() != "connection":
                self.send_header(name, value)
        self.end_headers()
        self.close_connection = fault == "cut"
        self.wfile.write(body[:len(body) // 2] if fault == "cut" else body)

    def refuses(self, status, code):
        body = f"<Error><Code>{code}</Code></Error>".encode()
        self.send_response_only(status)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_GET = do_PUT = do_POST = do_HEAD = do_DELETE = passes
