"""TLS and SASL in the spellings of the three images, with their files where these images expect them.

tests/interop/secured/imported has the forms of stores and the rules, without an engine.
"""

import shutil
import subprocess
from pathlib import Path

from engine import HERE, Engine
from projects import IMAGE
from scripts import READY, await_ready, start

PASSWORD = "hunter2"
COMMON = {
    "NODE_ID": "1",
    "PROCESS_ROLES": "broker,controller",
    "LISTENERS": "SSL://:9092,SASL_PLAINTEXT://:9094,CONTROLLER://:9093",
    "ADVERTISED_LISTENERS": "SSL://localhost:9092,SASL_PLAINTEXT://localhost:9094",
    "LISTENER_SECURITY_PROTOCOL_MAP": "SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "INTER_BROKER_LISTENER_NAME": "SSL",
    "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
}
PUBLISHED = ["--publish=9092:9092", "--publish=9094:9094"]


def make_secrets(engine: Engine) -> Path:
    directory = engine.scratch / "secrets"
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    subprocess.run([HERE.parent / "secured/stores.sh", PASSWORD], cwd=directory, check=True, capture_output=True)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    (directory / "jaas.conf").write_text(f'KafkaServer {{ {module} required user_alice="{PASSWORD}"; }};')
    shutil.copy(directory / "keytool.p12", directory / "kafka.keystore.jks")
    shutil.copy(directory / "trust.jks", directory / "kafka.truststore.jks")
    for file in directory.iterdir():
        file.chmod(0o644)
    return directory


def options(prefix: str, variables: dict[str, str]) -> list[str]:
    return [f"--env={prefix}{name}={value}" for name, value in variables.items()]


def is_served(engine: Engine, port: int, *settings: str) -> bool:
    client = ["kcat", "-b", f"127.0.0.1:{port}", "-X", "broker.address.family=v4", *(f"-X{each}" for each in settings)]
    if engine.run([*client, "-L", "-m", "3"], check=False).returncode != 0:
        return False
    engine.run([*client, "-P", "-t", "secured"], text=f"{port}\n")
    return str(port) in engine.run([*client, "-C", "-t", "secured", "-e", "-q"]).stdout


def check(engine: Engine, broker: str, secrets: Path, mechanism: str) -> None:
    tls = ["security.protocol=SSL", f"ssl.ca.location={secrets}/ca.pem", "ssl.endpoint.identification.algorithm=none"]
    own = [f"ssl.certificate.location={secrets}/alice.pem", f"ssl.key.location={secrets}/alice.key"]
    sasl = ["security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={mechanism}", "sasl.username=alice"]
    assert is_served(engine, 9092, *tls, *own) and is_served(engine, 9094, *sasl, f"sasl.password={PASSWORD}")
    assert not is_served(engine, 9092, *tls) and not is_served(engine, 9094, *sasl, "sasl.password=wrong")
    walrusctl = ["docker", "exec", broker, "walrusctl"]
    assert engine.run([*walrusctl, "node", "list"], check=False).returncode != 0
    engine.run([*walrusctl, "--tls-dir", "/tmp/walrus-secrets/node", "node", "list"])
    readable = engine.run(["docker", "exec", "--user=54321", broker, "grep", "-rls", PASSWORD, "/tmp"], check=False)
    assert readable.stdout == "" and PASSWORD not in engine.logs(broker), readable
    engine.remove_containers()


def security_settings_are_kept(engine: Engine) -> None:
    secrets = make_secrets(engine)
    of_apache = options("KAFKA_", COMMON | {
        "SSL_KEYSTORE_FILENAME": "broker.jks",
        "SSL_KEYSTORE_CREDENTIALS": "credentials",
        "SSL_KEY_CREDENTIALS": "key-credentials",
        "SSL_TRUSTSTORE_FILENAME": "trust.p12",
        "SSL_TRUSTSTORE_CREDENTIALS": "credentials",
        "SSL_CLIENT_AUTH": "required",
        "SASL_ENABLED_MECHANISMS": "PLAIN,SCRAM-SHA-256",
        "OPTS": "-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf",
    })
    of_apache += [*PUBLISHED, f"--volume={secrets}:/etc/kafka/secrets:ro"]
    check(engine, start(engine, *of_apache), secrets, "PLAIN")

    user = f"SCRAM-SHA-256=[name=alice,password={PASSWORD}]"
    script = f"kafka-storage format -t x -c x --add-scram '{user}' && exec /etc/confluent/docker/run"
    broker = engine.docker("run", "--detach", *of_apache, IMAGE, "sh", "-c", script).strip()
    await_ready(engine, broker)
    check(engine, broker, secrets, "SCRAM-SHA-256")

    passwords = {"CLIENT_USERS": "alice", "CLIENT_PASSWORDS": PASSWORD, "CERTIFICATE_PASSWORD": PASSWORD}
    of_bitnami = [*options("KAFKA_CFG_", COMMON), *options("KAFKA_", passwords), *PUBLISHED]
    broker = start(engine, *of_bitnami, f"--volume={secrets}:/opt/bitnami/kafka/config/certs:ro")
    check(engine, broker, secrets, "SCRAM-SHA-512")

    for variable, cause in ("SASL_ENABLED_MECHANISMS=GSSAPI", "Kerberos"), ("SSL_KEY_CREDENTIALS=credentials", "key"):
        done = engine.run(["docker", "run", "--rm", *of_apache, f"--env=KAFKA_{variable}", IMAGE], check=False)
        assert done.returncode != 0 and cause in done.stderr and "next:" in done.stderr, done
        assert READY not in done.stdout and PASSWORD not in done.stdout + done.stderr, done
