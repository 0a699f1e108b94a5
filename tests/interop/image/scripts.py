"""The start script of the image, and the scripts that stand in for Kafka's tools."""

from concurrent.futures import ThreadPoolExecutor

from engine import Engine, Finished, until
from projects import IMAGE, expect, write

READY = "Kafka Server started"
HEALTH_CHECKS = [
    "kafka-topics --bootstrap-server localhost:9092 --list",
    "kafka-topics.sh --list --bootstrap-server=PLAINTEXT://127.0.0.1:9092",
    "/opt/kafka/bin/kafka-topics --bootstrap-server :9092 --list",
    "/usr/bin/kafka-topics --bootstrap-server localhost:1,localhost:9092 --describe",
    "kafka-broker-api-versions --bootstrap-server localhost:9092",
    "/opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092",
    "kafka-cluster cluster-id -b localhost:9092",
    "./opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092",
    "cub kafka-ready -b localhost:9092 1 5",
    "ub kafka-ready 1 5 -b localhost:9092",
    "nc -z localhost 9092",
    "nc -vz -w 2 127.0.0.1 9092",
    "nc localhost 9092 -z",
]
TOPICS = "kafka-topics --bootstrap-server localhost:9092"
# Each command runs after those above it, and prints this.
SESSION = [
    (f"{TOPICS} --list", ""),
    (f"{TOPICS} --create --topic orders --partitions 2 --config cleanup.policy=compact,delete", "Created topic orders.\n"),
    (f"{TOPICS} --create --topic orders --if-not-exists", ""),
    (f"{TOPICS} --create --topic=orders-old --replication 1", "Created topic orders-old.\n"),
    (f"{TOPICS} --list", "orders\norders-old\n"),
    (f"{TOPICS} --list --topic orders", "orders\n"),
    (f"{TOPICS} --describe --topic orders",
     "Topic: orders\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,delete\n"
     "\tTopic: orders\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\n"
     "\tTopic: orders\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\n"),
    (f"{TOPICS} --describe --unavailable-partitions", ""),
    (f"{TOPICS} --alter --topic orders --partitions 4 && {TOPICS} --describe --topic orders | grep -c Leader", "4\n"),
    ("echo 42:paid | kafka-console-producer --bootstrap-server localhost:9092 --topic orders "
     "--property parse.key=true --property key.separator=:", ""),
    ("kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning --max-messages 1 "
     "--property print.key=true", "42\tpaid\n"),
    (f"{TOPICS} --delete --topic 'orders-.*' && {TOPICS} --list", "orders\n"),
    (f"{TOPICS} --delete --topic orders-old --if-exists", ""),
    ("kafka-broker-api-versions --bootstrap-server localhost:9092 | grep -e UNKNOWN -e id: -e ApiVersions | cut -d' ' -f1-3",
     "localhost:9092 (id: 1\n\tApiVersions(18): 0 to\n"),
    ("kafka-storage random-uuid | wc -c", "23\n"),
]
# Each command fails, and its message has this.
REJECTED = [
    (f"{TOPICS} --create --topic orders", "already exists"),
    (f"{TOPICS} --create --topic new --config no.such=1", "no.such"),
    (f"{TOPICS} --create --topic new --replica-assignment 1", "--replica-assignment is not supported"),
    (f"{TOPICS} --create --topic new --partitions many", "must be a number"),
    (f"{TOPICS} --create --topic new --topic other", "given twice"),
    (f"{TOPICS} --create --topic", "--topic needs a value"),
    (f"{TOPICS} --list --command-config client.properties", "--command-config is not supported"),
    (f"{TOPICS} --list --partitions 3", "--partitions cannot be used with --list"),
    (f"{TOPICS} --list --delete", "--delete cannot be used with --list"),
    (f"{TOPICS} --list orders", "unexpected argument orders"),
    (f"{TOPICS} --list --topic '('", "not a regular expression"),
    (f"{TOPICS} --describe --topic missing", "does not exist"),
    (f"{TOPICS} --delete --topic missing", "does not exist"),
    (f"{TOPICS} --delete", "--topic is required"),
    (TOPICS, "one of --list"),
    ("kafka-topics --zookeeper zookeeper:2181 --list", "--zookeeper is not supported"),
    ("kafka-topics --bootstrap-server localhost --list", "not an address"),
    ("kafka-broker-api-versions --bootstrap-server localhost:9092 --command-config a", "not supported"),
    # This is the admin port, which accepts the connection but is no broker.
    ("kafka-broker-api-versions --bootstrap-server localhost:7071", "no broker responds"),
    ("kafka-cluster unregister --bootstrap-server localhost:9092", "only the command cluster-id"),
    ("kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --property print.headers=true",
     "print.headers is not supported"),
    ("kafka-storage format -t id -c file --add-scram 'SCRAM-SHA-256=[name=a,password=b]'", "--add-scram is not supported"),
    ("kafka-consumer-groups.sh --list", "walrusctl group"),
    ("cub kafka-ready -b localhost:9092 2 1", "1 of 2 brokers"),
    ("cub zk-ready zookeeper:2181 1", "only the command kafka-ready"),
    ("nc localhost 9092", "-z is required"),
    ("nc -zu localhost 9092", "-u is not supported"),
]
# Each of these arguments of `docker run` stops the start, and the message has the second text.
INSECURE = [
    ("--env=KAFKA_ADVERTISED_LISTENERS=SASL_SSL://localhost:9092", "SASL_SSL"),
    ("--env=KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "KAFKA_AUTHORIZER_CLASS_NAME"),
    ("--env=KAFKA_SSL_KEYSTORE_PASSWORD=hunter2", "KAFKA_SSL_KEYSTORE_PASSWORD"),
    ("--env=KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG=hunter2", "JAAS_CONFIG"),
    ("--env=KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf", "KAFKA_OPTS"),
]


def start(engine: Engine, *arguments: str) -> str:
    container = engine.docker("run", "--detach", *arguments, IMAGE).strip()
    await_ready(engine, container)
    return container


def await_ready(engine: Engine, container: str) -> None:
    def is_ready() -> bool:
        log = engine.logs(container)
        assert engine.docker("inspect", "--format={{.State.Running}}", container) == "true\n", log
        return READY in log
    until("the line that says that the broker is ready", is_ready)


def shell(engine: Engine, container: str, script: str) -> Finished:
    return engine.run(["docker", "exec", container, "sh", "-c", script], check=False)


def health_checks_pass_only_while_the_broker_runs(engine: Engine) -> None:
    broker = start(engine)
    for check in HEALTH_CHECKS:
        done = shell(engine, broker, check)
        assert done.returncode == 0, done
    idle = engine.docker("run", "--detach", IMAGE, "sleep", "infinity").strip()
    # Some of them wait for a minute, as Kafka's tools do.
    with ThreadPoolExecutor(len(HEALTH_CHECKS)) as threads:
        for done in threads.map(lambda check: shell(engine, idle, check), HEALTH_CHECKS):
            assert done.returncode == 1 and not done.stdout, done


def tools_do_what_is_asked_or_say_why_not(engine: Engine) -> None:
    broker = start(engine)
    for script, printed in SESSION:
        done = shell(engine, broker, script)
        assert (done.returncode, done.stdout, done.stderr) == (0, printed, ""), done
    for script, message in REJECTED:
        done = shell(engine, broker, script)
        assert done.returncode == 1 and message in done.stderr, done
    assert shell(engine, broker, f"{TOPICS} --list").stdout == "orders\n"


def mount_properties(engine: Engine, text: str) -> str:
    """Returns the argument of `docker run`."""
    properties = engine.scratch / "server.properties"
    properties.write_text(text)
    properties.chmod(0o644)
    return f"--volume={properties}:/mnt/shared/config/server.properties"


def variables_override_mounted_properties(engine: Engine) -> None:
    broker = start(engine, mount_properties(engine, "node.id=4\nnum.partitions=2\n"), "--env=KAFKA_NUM_PARTITIONS=5")
    done = shell(engine, broker, f"{TOPICS} --create --topic orders && {TOPICS} --describe")
    assert "\tPartitionCount: 5\t" in done.stdout and "\tLeader: 4\t" in done.stdout, done


def security_settings_stop_the_start(engine: Engine) -> None:
    mounted = (mount_properties(engine, "ssl.keystore.password=hunter2\n"), "ssl.keystore.password")
    for command in "/etc/kafka/docker/run", "/etc/confluent/docker/run":
        for argument, named in [*INSECURE, mounted]:
            done = engine.run(["docker", "run", "--rm", argument, IMAGE, command], check=False, seconds=60)
            assert done.returncode != 0 and named in done.stderr and "next:" in done.stderr, done
            assert READY not in done.stdout and "hunter2" not in done.stdout + done.stderr, done


def volumes_of_both_images_keep_the_records(engine: Engine) -> None:
    for number, path in enumerate(["/var/lib/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"]):
        arguments = ["--publish=9092:9092", f"--volume=records-{number}:{path}"]
        broker = start(engine, *arguments)
        assert shell(engine, broker, "id -u").stdout == "1000\n"
        write(engine, "localhost:9092", "kept", path)
        engine.docker("exec", broker, "touch", f"{path}/meta.properties")
        engine.remove_containers()
        broker = start(engine, *arguments)
        expect(engine, "localhost:9092", "kept", path)
        assert f"{path} has data of Kafka" in engine.logs(broker)
        engine.remove_containers()
        engine.docker("volume", "rm", f"records-{number}")
    start(engine, "--user=54321:0", "--cap-drop=ALL")
