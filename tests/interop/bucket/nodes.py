"""Nodes on loopback with small segments, and walrusctl for them."""

import json
import os
import shutil
import subprocess
import time

import brokers

PATIENCE_S = 90
STORES = ("AWS_", "S3_", "GOOGLE_", "AZURE_", "AZURITE_", "SSL_CERT_FILE")


def until(what, is_there):
    """Waits for a true result, and returns it."""
    began = time.monotonic()
    while not (found := is_there()):
        assert time.monotonic() - began < PATIENCE_S, f"{what} did not come"
        time.sleep(0.05)
    return found


def environment(env):
    """That of this process, with no variables of a store but those in `env`."""
    return {**{k: v for k, v in os.environ.items() if not k.startswith(STORES)}, **env}


class Nodes:
    """A cluster. Its nodes have no variables of a store but those in `env`."""

    def __init__(self, folder, count, env, settings=""):
        self.folder, self.processes = folder, []
        self.ports = [[brokers.free_port() for _ in range(3)] for _ in range(count)]
        self.env = environment(env)
        self.settings = settings
        self.walrusd, self.walrusctl = (brokers.cargo_program(it) for it in ("walrusd", "walrusctl"))
        self.bootstrap = f"127.0.0.1:{self.ports[0][0]}"

    def __enter__(self):
        try:
            return self.start()
        except BaseException as failure:
            self.__exit__(failure)
            raise

    def __exit__(self, failure, *_):
        self.kill()
        for log in sorted(self.folder.glob("*.log")) if failure else ():
            print(log.name, *log.read_text().splitlines()[-12:], sep="\n    ")

    def start(self, *flags):
        """Starts all on empty folders."""
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        (self.folder / "walrus.yaml").write_text(self.settings)
        peers = ",".join(f"127.0.0.1:{peer}" for _, peer, _ in self.ports)
        for number, (client, peer, admin) in enumerate(self.ports, 1):
            command = [self.walrusd, "--node-id", number, "--data-dir", self.folder / str(number),
                       "--client-port", client, "--raft-port", peer, "--admin-port", admin,
                       "--peers", peers, "--config", self.folder / "walrus.yaml", *flags]
            with open(self.folder / f"{number}.log", "ab") as log:
                self.processes.append(subprocess.Popen(
                    map(str, command), stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.env))
        health = f"cluster health --nodes {len(self.ports)}"
        until("a healthy cluster", lambda: self.run(health).returncode == 0)
        return self

    def kill(self):
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.wait()

    def run(self, line, given=""):
        command = [self.walrusctl, "--endpoint", f"127.0.0.1:{self.ports[0][2]}", *line.split()]
        return subprocess.run(command, input=given, capture_output=True, text=True, timeout=300)

    def ctl(self, line, given=""):
        done = self.run(line, given)
        assert done.returncode == 0, f"walrusctl {line}: {done.stderr}"
        return done.stdout

    def status(self):
        return json.loads(self.ctl("bucket status -o json"))
