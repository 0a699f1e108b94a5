"""Prints how long the images take to start, and how long a test with many single records takes. It asserts no speed."""

import statistics
import time

from engine import HERE, Engine, until
from libraries import python_program
from projects import IMAGE, REDPANDA_IMAGE

ROUNDS = 5
RECORDS = 10_000
READY = {IMAGE: "Kafka Server started", REDPANDA_IMAGE: "Successfully started Redpanda!"}


def start(engine: Engine, image: str, *options: str) -> float:
    """The seconds from `docker run` until the log has the line that Testcontainers waits for."""
    began = time.monotonic()
    container = engine.docker("run", "--detach", "--publish=9092:9092", *options, image).strip()
    until(image, lambda: READY[image] in engine.logs(container))
    return time.monotonic() - began


def measure(engine: Engine) -> None:
    for image in READY:
        seconds = []
        for _ in range(ROUNDS):
            engine.remove_containers()
            seconds.append(start(engine, image))
        print(f"{image} is ready after {statistics.median(seconds):.2f} s, at most {max(seconds):.2f} s")
    client = [python_program(), HERE / "python/client.py"]
    for place, options in ("a disk", []), ("a tmpfs", ["--tmpfs=/var/lib/redpanda/data"]):
        engine.remove_containers()
        start(engine, REDPANDA_IMAGE, *options)
        done = engine.run([*client, "localhost:9092", "singles", "time", str(RECORDS)])
        print(f"With the data on {place}:\n{done.stdout}", end="")
