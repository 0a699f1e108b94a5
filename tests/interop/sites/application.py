"""Builds and runs the application in `java`, and keeps what it has said."""

import collections
import contextlib
import pathlib
import runpy
import subprocess
from collections.abc import Callable, Iterator

import brokers
import logins
from secured import SecuredSite, secret
from sites import PATIENCE_S, Site

HERE = pathlib.Path(__file__).resolve().parent
USER, PASSWORD = "shop", "password-of-the-shop"
TOPICS = ORDERS, JOBS, INVOICES = ["shop-orders", "shop-jobs", "shop-invoices"]

#: The topic, the order, and the schema with the value.
Record = collections.namedtuple("Record", "topic order content")


class Application:
    """It has one file of settings for both sites, so only its addresses differ between its runs."""

    def __init__(self, folder: pathlib.Path, sites: list[SecuredSite]) -> None:
        self.log = folder / "application.log"
        self.log.touch()
        self.process: subprocess.Popen[bytes] | None = None
        authorities = folder / "authorities.pem"
        authorities.write_text("".join(site.ca.read_text() for site in sites))
        self.settings = secret(
            folder / "application.properties",
            f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={authorities}\n"
            f"sasl.mechanism=SCRAM-SHA-512\nbasic.auth.user.info={USER}:{PASSWORD}\n"
            f'sasl.jaas.config={logins.MODULE} required username="{USER}" password="{PASSWORD}";\n')
        # The suite of the registry has a module of the same name as that of the ecosystem.
        avro = runpy.run_path(str(HERE.parent / "schemas" / "made.py"))["java"]()
        classes = folder / "classes"
        self.class_path = f"{classes}:{brokers.kafka_jars()}/*:{avro}/*"
        subprocess.run(["javac", "-proc:none", "-cp", self.class_path, "-d", classes, *(HERE / "java").glob("*.java")],
                       check=True)

    def command(self, main: str, site: Site, *arguments: str) -> list[str]:
        return ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                f"-Dlog4j2.configurationFile={brokers.HERE / 'log4j2.xml'}", "-cp", self.class_path,
                main, str(self.settings), site.bootstrap, site.registry, *arguments]

    @contextlib.contextmanager
    def running(self, site: Site, release: str) -> Iterator[None]:
        """Kills the application at the end, unless it was stopped before."""
        with self.log.open("ab") as log, subprocess.Popen(self.command("Shop", site, release), stdin=subprocess.PIPE,
                                                          stdout=log, stderr=log, bufsize=0) as self.process:
            try:
                yield
            finally:
                self.process.kill()

    def send(self, line: str) -> None:
        assert self.process and self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())

    def end_part(self, part: str) -> None:
        """Ends its `groups` or its `sales`, while the other part continues."""
        before = len(self.events("ended"))
        self.send(f"end {part}")
        self.until(f"the end of the {part}", lambda: len(self.events("ended")) > before)

    def stop(self) -> None:
        assert self.process and self.process.stdin
        self.process.stdin.close()
        assert self.process.wait(PATIENCE_S) == 0, self.complaints()

    def events(self, kind: str) -> list[str]:
        """The events of all runs so far. A line that is still being written does not count."""
        prefix = f"= {kind}"
        lines = self.log.read_text().split("\n")[:-1]
        return [line.removeprefix(prefix).strip() for line in lines if line.startswith(prefix)]

    def sold(self, release: str = "") -> set[str]:
        """The orders whose commit was acknowledged: all, or those of one release."""
        return {order for order in self.events("sold") if not release or order.startswith(f"{release}/")}

    def written(self) -> set[Record]:
        """All records that it has tried to write."""
        return {Record(*event.split(" ", 2)) for event in self.events("wrote")}

    def until(self, what: str, holds: Callable[[], object]) -> None:
        def holds_while_running() -> object:
            assert self.process and self.process.poll() is None, f"{what}: the application has ended"
            return holds()

        try:
            brokers.until(what, holds_while_running, PATIENCE_S)
        except AssertionError as failure:
            raise AssertionError(f"{failure}\n{self.complaints()}") from None

    def complaints(self) -> str:
        lines = [line[:400] for line in self.log.read_text().splitlines() if not line.startswith("= ")]
        return "\n".join(lines[-40:])

    def read(self, site: Site, topics: list[str]) -> list[Record]:
        """The committed records, as a new consumer decodes them with the registry of that site."""
        done = subprocess.run(self.command("Audit", site, *topics), capture_output=True, text=True, timeout=PATIENCE_S)
        assert done.returncode == 0, f"reading {topics} at {site.name}: {done.stderr}"
        return sorted(Record(*line.split(" ", 3)[1:]) for line in done.stdout.splitlines() if line.startswith("= "))
