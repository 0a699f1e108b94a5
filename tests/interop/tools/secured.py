"""Clusters of three whose clients have to log in, and whose rules are applied.

Walrus is secured as its users are told to: certificates of `walrusctl tls init`, SCRAM, and the
administrator's certificate for the first user. Kafka has no TLS here, only the login and its
StandardAuthorizer. Each node has one more port, without login, at which the suite sees that it is
up.
"""

import subprocess

import brokers
import cluster
import logins

ADMIN, PASSWORD = "admin", "for tests only"

SETTINGS = """\
security:
  super-users: User:admin
"""


class WalrusNode(brokers.Walrus):
    settings = SETTINGS

    def prepare(self):
        self.login_port, self.open_port = self.client_port, brokers.free_port()
        self.flags = ["--tls-dir", self.folder.parent / "certs", "--login", "scram",
                      "--listener", f"open={self.bootstrap},tls=off,login=none"]

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.open_port}"


class Walrus(cluster.WalrusCluster):
    node_class = WalrusNode

    def prepare(self):
        self.certificates = self.folder / "certs"
        brokers.walrusctl("tls", "init", self.certificates)

    def make_admin(self):
        brokers.walrusctl("--tls-dir", self.certificates, "--endpoint", self.nodes[1].admin,
                          "user", "create", ADMIN, "--password-file", "-", given=PASSWORD)

    def transport(self):
        return ("security.protocol=SASL_SSL\nssl.truststore.type=PEM\n"
                f"ssl.truststore.location={self.certificates / 'ca.pem'}\n")


class Kafka(cluster.KafkaCluster):
    node_class = logins.Kafka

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
