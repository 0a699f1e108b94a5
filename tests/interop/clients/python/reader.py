"""A client of any language that reads one partition: a member of a group as groups.py has them."""

import os
import re
import subprocess
import threading
import time
import urllib.request

PATIENCE_S = 60


def counted(pattern):
    """The sum of the counters whose lines match, on the node whose admin API is at WALRUS_ADMIN."""
    address = f"http://{os.environ['WALRUS_ADMIN']}/metrics"
    page = urllib.request.urlopen(address, timeout=10).read().decode()
    return sum(int(line.rsplit(" ", 1)[1]) for line in page.splitlines() if re.match(pattern, line))


class Reader:
    """A process that reads, with the offset of each of its records and when it came."""

    def __init__(self, command, bootstrap, topic, group, assignor="range"):
        self.came, self.offsets, self.errors = [], [], []
        self.process = subprocess.Popen(
            [*command, bootstrap, topic, group, assignor, "-"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        threading.Thread(target=self._hear, daemon=True).start()
        threading.Thread(target=self._complaints, daemon=True).start()

    def _hear(self):
        for line in self.process.stdout:
            if line.startswith("got "):
                self.offsets.append(int(line.split()[2]))
                self.came.append(time.monotonic())

    def _complaints(self):
        for line in self.process.stderr:
            self.errors.append(line.rstrip())

    def until(self, count):
        began = time.monotonic()
        while len(self.came) < count:
            assert self.process.poll() is None, f"it ended: {self.errors[-3:]}"
            assert time.monotonic() < began + PATIENCE_S, f"{len(self.came)} records: {self.errors[-3:]}"
            time.sleep(0.01)

    def end(self):
        if self.process.poll() is None:
            self.process.stdin.write("leave\n")
            self.process.stdin.flush()
            try:
                self.process.wait(PATIENCE_S)
            except subprocess.TimeoutExpired:
                self.process.kill()
