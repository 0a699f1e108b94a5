"""Clusters of three whose clients have to log in, and whose rules are applied.

Walrus is secured as its users are told to: certificates of `walrusctl tls init`, SCRAM, and the
administrator's certificate for the first user. Kafka has no TLS here, only the login and its
StandardAuthorizer. Each node has one more port, without login, at which the suite sees that it is
up.
"""

import pathlib
import subprocess

import brokers
import cluster
import logins

ADMIN, PASSWORD = "admin", "for tests only"

SETTINGS = """\
security:
  super-users: User:admin
"""


class WalrusNode(cluster.WalrusNode):
    def prepare(self):
        super().prepare()
        self.login_port, self.client_port = self.client_port, self.cluster.ports.take()

    def command(self):
        words = super().command()
        words[words.index("--client-port") + 1] = str(self.login_port)
        return [*words, "--tls-dir", str(self.cluster.certificates), "--login", "scram",
                "--config", str(self.cluster.settings),
                "--listener", f"open={self.bootstrap},tls=off,login=none"]


class Walrus(cluster.WalrusCluster):
    node_class = WalrusNode

    def prepare(self):
        self.certificates = pathlib.Path(self.folder, "certs")
        self.settings = pathlib.Path(self.folder, "settings.yaml")
        self.settings.write_text(SETTINGS)
        self.ctl("tls", "init", str(self.certificates))

    @staticmethod
    def ctl(*words, **more):
        subprocess.run([str(brokers.cargo_program("walrusctl")), *words], check=True,
                       capture_output=True, text=True, **more)

    def make_admin(self):
        self.ctl("--tls-dir", str(self.certificates),
                 "--endpoint", f"127.0.0.1:{self.nodes[1].admin_port}",
                 "user", "create", ADMIN, "--password-file", "-", input=PASSWORD)

    def transport(self):
        return ("security.protocol=SASL_SSL\nssl.truststore.type=PEM\n"
                f"ssl.truststore.location={self.certificates / 'ca.pem'}\n")


class KafkaNode(cluster.KafkaNode):
    def prepare(self):
        super().prepare()
        self.login_port = self.cluster.ports.take()

    def format_in(self, cluster_id):
        super().format_in(cluster_id)
        logins.add_to(self)


class Kafka(cluster.KafkaCluster):
    node_class = KafkaNode

    def make_admin(self):
        node = self.nodes[1]
        subprocess.run(
            node.java("kafka.admin.ConfigCommand", "--bootstrap-server", self.bootstrap, "--alter",
                      "--entity-type", "users", "--entity-name", ADMIN,
                      "--add-config", f"SCRAM-SHA-256=[password={PASSWORD}]"),
            check=True, capture_output=True)

    @staticmethod
    def transport():
        return "security.protocol=SASL_PLAINTEXT\n"


def addresses(nodes):
    """Where clients log in."""
    return ",".join(f"127.0.0.1:{node.login_port}" for node in nodes.nodes.values())


def client_settings(nodes, user, password=PASSWORD, mechanism="SCRAM-SHA-256"):
    """What Kafka's tools take as --command-config."""
    return (f"{nodes.transport()}sasl.mechanism={mechanism}\n"
            f'sasl.jaas.config={logins.MODULE} required username="{user}" password="{password}";\n')
