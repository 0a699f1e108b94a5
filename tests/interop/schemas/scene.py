"""Nodes with a registry port, and requests to any registry."""

import contextlib
import functools

import brokers
import cluster
import httpx


def ask(client, method, path, body=None):
    """The JSON of the response, also of an error."""
    response = client.request(method, path, json=body)
    found = response.json() if response.content else {}
    return found if response.is_success else {**found, "error_code": found.get("error_code") or response.status_code}


def asker(url, **more):
    return functools.partial(ask, httpx.Client(base_url=url, trust_env=False, timeout=30, **more))


class Node(brokers.Walrus):
    def prepare(self):
        port = brokers.free_port()
        self.flags, self.url = ["--registry-port", port], f"http://127.0.0.1:{port}"
        self.registry = asker(self.url)

    def ctl(self, *words, **more):
        return brokers.walrusctl("--endpoint", self.admin, *words, **more).stdout


class Nodes(cluster.WalrusCluster):
    node_class = Node


@contextlib.contextmanager
def alone(folder, *flags, settings=""):
    node = Node(folder, settings)
    node.flags += flags
    try:
        node.start()
        brokers.until("the node is ready", lambda: "ready after" in node.log() or not node.running())
        assert node.running(), node.log_tail()
        yield node
    finally:
        node.kill()
