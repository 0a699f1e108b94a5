"""What the suite needs from Python: librdkafka as a client, and zstd.

  client.py follow TOPIC PROPERTIES            prints each value, and each error
  client.py produce TOPIC PROPERTIES TOKEN     for each number on its input, sends so many requests
  client.py texts FOLDER                       prints the texts in all files, also those in zstd frames

PROPERTIES are those of librdkafka, as JSON. TOKEN is a file, or empty for a password.
"""

import contextlib
import json
import pathlib
import re
import sys
import time

import confluent_kafka
import zstandard


def follow(topic, properties):
    consumer = confluent_kafka.Consumer(
        {**json.loads(properties), "error_cb": lambda error: print("ERROR", error, flush=True)})
    consumer.subscribe([topic])
    while True:
        if (record := consumer.poll(0.2)) is not None:
            print(f"ERROR {record.error()}" if record.error() else record.value().decode(), flush=True)


def produce(topic, properties, token):
    def delivered(error, _record):
        if error:
            sys.exit(str(error))

    settings = {**json.loads(properties), "batch.num.messages": 1, "linger.ms": 0, "max.in.flight": 5}
    if token:
        settings["oauth_cb"] = lambda _: (pathlib.Path(token).read_text(), time.time() + 3000)
    producer = confluent_kafka.Producer(settings)
    for number, line in enumerate(sys.stdin):
        for _ in range(int(line)):
            producer.produce(topic, b"x" * 100, on_delivery=delivered)
        producer.flush()
        print(f"round {number} is done", flush=True)


def texts(folder):
    for path in filter(pathlib.Path.is_file, pathlib.Path(folder).rglob("*")):
        # A running node deletes files, and four bytes may look like a frame by chance.
        with contextlib.suppress(FileNotFoundError):
            pieces = [data := path.read_bytes()]
            for frame in re.finditer(re.escape(zstandard.FRAME_HEADER), data):
                with contextlib.suppress(zstandard.ZstdError):
                    pieces.append(zstandard.ZstdDecompressor().decompressobj().decompress(data[frame.start():]))
            for piece in pieces:
                sys.stdout.buffer.write(b"\n".join(re.findall(rb"[ -~]{8,}", piece)) + b"\n")


{"follow": follow, "produce": produce, "texts": texts}[sys.argv[1]](*sys.argv[2:])
