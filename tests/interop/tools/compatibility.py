"""The cases that ask a cluster what it is: `kafka-features`, and Kafka's `ClientCompatibilityTest`."""

import re
from typing import Protocol

#: What a new cluster of Kafka 4.3 lists: the lowest, the highest and the finalised level.
FEATURES = {
    "eligible.leader.replicas.version": ("0", "1", "1"),
    "group.version": ("0", "1", "1"),
    # The level is 0 on a Kafka whose voters are in its configuration file, as in these tests.
    "kraft.version": ("0", "1", "[01]"),
    "metadata.version": ("3.3-IV3", "4.3-IV0", "4.3-IV0"),
    "share.version": ("0", "1", "1"),
    "streams.version": ("0", "1", "1"),
    "transaction.version": ("0", "2", "2"),
}

#: What `ClientCompatibilityTest` is told to expect, as for a current Kafka.
EXPECTATIONS = {
    "--num-cluster-nodes": "3",
    "--offsets-for-times-supported": "true",
    "--cluster-id-supported": "true",
    "--expect-record-too-large-exception": "false",
    "--create-topics-supported": "true",
    "--describe-acls-supported": "true",
    "--describe-configs-supported": "true",
    "--idempotent-producer-supported": "true",
}


class Bench(Protocol):
    """What these cases use of the bench in `run`."""

    def tool(self, name: str, *arguments: str, fails: bool = False) -> str: ...

    def expect(self, pattern: str) -> re.Match[str]: ...

    def make(self, topic: str, *more: str) -> None: ...


def features(bench: Bench) -> None:
    bench.tool("features", "describe")
    for name, (lowest, highest, finalized) in FEATURES.items():
        bench.expect(rf"^Feature: {name}\s+SupportedMinVersion: {lowest}\s+SupportedMaxVersion: {highest}\s+"
                     rf"FinalizedVersionLevel: {finalized}\s+Epoch: \d+$")
    bench.tool("features", "upgrade", "--feature", "transaction.version=2")
    bench.expect("transaction.version was upgraded to 2")
    # This is the last step of Kafka's own instructions for an upgrade.
    bench.tool("features", "upgrade", "--release-version", "4.3", "--dry-run")
    bench.expect("metadata.version can be upgraded to 30")
    bench.tool("features", "downgrade", "--feature", "metadata.version=7", fails=True)
    bench.expect("Could not downgrade metadata.version to 7")


def client_compatibility(bench: Bench) -> None:
    # The test expects its two records in the order in which it has sent them.
    bench.make("compatible", "--partitions", "1")
    flags = [word for flag in EXPECTATIONS.items() for word in flag]
    bench.tool("compatibility", "--topic", "compatible", *flags)
    bench.expect(r"^SUCCESS\.$")
