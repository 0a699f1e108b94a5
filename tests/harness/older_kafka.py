"""Earlier versions of Kafka, each a single broker with a ZooKeeper of its own."""

import socket
from typing import Self

import brokers

#: These brokers serve a few records, so they get little memory and start quickly.
JVM_FLAGS = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
             "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]

ZOOKEEPER_PROPERTIES = """\
dataDir={data}
clientPortAddress=127.0.0.1
clientPort={client}
admin.enableServer=false
"""

SERVER_PROPERTIES = """\
broker.id=1
listeners=PLAINTEXT://127.0.0.1:{client}
zookeeper.connect={zookeeper}
zookeeper.connection.timeout.ms=60000
log.dirs={data}
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
log.cleaner.dedupe.buffer.size=8388608
"""


def java(release: str, main: str, config: brokers.Word) -> list[str]:
    return ["java", *JVM_FLAGS, "-cp", f"{brokers.kafka_jars(release, 'older-pom.xml')}/*", main, str(config)]


class ZooKeeper(brokers.Broker):
    """The ZooKeeper that a release of Kafka comes with."""

    name = "zookeeper"

    def __init__(self, folder: brokers.Word, release: str) -> None:
        super().__init__(folder)
        self.release = release
        self.config = self.folder / "zookeeper.properties"

    def configure(self) -> None:
        self.config.write_text(ZOOKEEPER_PROPERTIES.format(data=self.folder / "data", client=self.client_port))

    def command(self) -> list[str]:
        return java(self.release, "org.apache.zookeeper.server.ZooKeeperServerMain", self.config)

    def listens(self) -> bool:
        if not self.running():
            raise RuntimeError(f"ZooKeeper has ended\n{self.log_tail()}")
        with socket.socket() as connection:
            return connection.connect_ex(("127.0.0.1", self.client_port)) == 0


class OlderKafka(brokers.Broker):
    """Its ZooKeeper starts and ends with it."""

    name = "older-kafka"

    def __init__(self, folder: brokers.Word, release: str, settings: str = "") -> None:
        super().__init__(folder, settings)
        self.release = release
        self.config = self.folder / "server.properties"
        self.zookeeper = ZooKeeper(self.folder / "zookeeper", release)

    def configure(self) -> None:
        self.config.write_text(SERVER_PROPERTIES.format(
            client=self.client_port, zookeeper=self.zookeeper.bootstrap, data=self.folder / "data") + self.settings)

    def command(self) -> list[str]:
        return java(self.release, "kafka.Kafka", self.config)

    def start(self) -> Self:
        self.zookeeper.start()
        try:
            brokers.until("ZooKeeper listens", self.zookeeper.listens)
            return super().start()
        except BaseException:
            self.zookeeper.kill()
            raise

    def stop(self, timeout_s: float = 60) -> None:
        super().stop(timeout_s)
        self.zookeeper.stop(timeout_s)

    def kill(self) -> None:
        super().kill()
        self.zookeeper.kill()
