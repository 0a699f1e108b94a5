"""A walrusd with TLS and logins, and its administrator."""

import ssl
import subprocess
import time
import urllib.error
import urllib.request

import brokers
from provider import Provider

#: The name that its certificate has, and an address of the same machine that it lacks.
NAME, OTHER_NAME = "localhost", "127.0.0.1"
START_TIMEOUT_S = 60
#: Groups of one member need not wait for more.
SETTINGS = "groups: {initial-delay-ms: 0}\n"


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL,
                          timeout=30)
    if done.returncode:
        shown = " ".join(map(str, command))
        raise RuntimeError(f"{shown}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


class Secured(brokers.Walrus):
    """The node, its certificates in `certs`, and those of a stranger's authority in `strange`."""

    def __init__(self, folder, first_port=None, more_settings=""):
        self.first_port = first_port
        super().__init__(folder, SETTINGS + more_settings)

    def prepare(self):
        if self.first_port:
            self.client_port, self.raft_port, self.admin_port = (
                self.first_port + further for further in range(3))
        self.certs, self.strange = self.folder / "certs", self.folder / "strange"
        for folder in (self.certs, self.strange):
            brokers.walrusctl("tls", "init", folder)
        self.forget_other_name()
        self.provider = Provider(self.certs)
        self.settings += self.provider.settings()
        self.flags = ["--client-advertise", self.bootstrap, "--tls-dir", self.certs,
                      "--login", "scram,plain,oauthbearer"]

    def forget_other_name(self):
        """`tls init` names every address of loopback; takes a certificate for one name instead,
        as another tool would make it."""
        certs = self.certs
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-days", "90", "-subj", f"/CN={NAME}",
            "-addext", f"subjectAltName=DNS:{NAME}",
            "-addext", "basicConstraints=critical,CA:FALSE", "-CA", certs / "ca.pem",
            "-CAkey", certs / "ca.key", "-keyout", certs / "server.key",
            "-out", certs / "server.pem")

    @property
    def bootstrap(self):
        return f"{NAME}:{self.client_port}"

    def get(self, path):
        """What its admin port answers its administrator."""
        context = ssl.create_default_context(cafile=self.certs / "ca.pem")
        context.load_cert_chain(self.certs / "admin.pem", self.certs / "admin.key")
        direct = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        with direct.open(f"https://{NAME}:{self.admin_port}{path}", timeout=10) as answer:
            return answer.read().decode()

    def ready(self):
        end = time.monotonic() + START_TIMEOUT_S
        while True:
            try:
                return self.get("/readyz")
            except (OSError, urllib.error.URLError) as error:
                if not self.running() or time.monotonic() > end:
                    raise RuntimeError(f"not ready: {error}\n{self.log_tail()}") from None
                time.sleep(0.05)

    def ctl(self, *words):
        return brokers.walrusctl("--endpoint", f"{NAME}:{self.admin_port}",
                                 "--tls-dir", self.certs, *words).stdout

    def user(self, name, password):
        file = self.folder / f"{name}.password"
        file.write_text(password)
        self.ctl("user", "create", name, "--password-file", file)

    def certificate(self, name, certs, *flags):
        """Certificate and key of a client."""
        brokers.walrusctl("--tls-dir", certs, "tls", "issue", "client", name, *flags)
        return certs / f"{name}.pem", certs / f"{name}.key"
