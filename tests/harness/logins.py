"""Settings with which a broker has a second port for clients: they log in there with SCRAM, and
rules decide what they may do. Whoever comes by the first port may do everything.
"""

import brokers

#: Added to Kafka's settings; of two lines with the same key the last one counts.
KAFKA = """\
listeners=PLAINTEXT://127.0.0.1:{open},{others}
advertised.listeners=PLAINTEXT://127.0.0.1:{open},{others}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
listener.name.users.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
listener.name.users.scram-sha-256.sasl.jaas.config={module} required;
listener.name.users.scram-sha-512.sasl.jaas.config={module} required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:admin
"""
MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"


class Kafka(brokers.Kafka):
    """Clients log in at `login_port`."""

    def prepare(self) -> None:
        self.login_port = brokers.free_port()
        others = f"USERS://127.0.0.1:{self.login_port},CONTROLLER://{self.peer}"
        self.settings += KAFKA.format(open=self.client_port, others=others, module=MODULE)
