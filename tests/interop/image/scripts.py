"""The start script of the image, and the scripts that stand in for Kafka's tools.

The flags of each tool are tested without an engine, in walrusctl/tests/cli/compat.rs.
"""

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
    "/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list",
    "/kafka/bin/kafka-consumer-groups.sh --bootstrap-server localhost:9092 --list",
    "kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status",
    "cub kafka-ready -b localhost:9092 1 5",
    "ub kafka-ready 1 5 -b localhost:9092",
    "nc -z localhost 9092",
    "nc -vz -w 2 127.0.0.1 9092",
    "nc localhost 9092 -z",
]
TOPICS = "kafka-topics --bootstrap-server localhost:9092"
# Each command runs after those above it, and prints this.
SESSION = [
    (f"{TOPICS} --create -topic orders --partitions 2 --replication-factor -1", "Created topic orders.\n"),
    (f"{TOPICS} --list", "orders\n"),
    ("kafka-topics.sh --zookeeper zookeeper:2181 --list", "orders\n"),
    ("echo 42:paid | kafka-console-producer --bootstrap-server localhost:9092 --topic orders "
     "--property parse.key=true --property key.separator=:", ""),
    ("kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning --timeout-ms 2000 "
     "--property print.key=true 2>&1", "42\tpaid\nProcessed a total of 1 messages\n"),
    ("kafka-broker-api-versions --bootstrap-server localhost:9092 | grep -e UNKNOWN -e id: -e ApiVersions | cut -d' ' -f1-3",
     "localhost:9092 (id: 1\n\tApiVersions(18): 0 to\n"),
    ("kafka-storage random-uuid | wc -c", "23\n"),
]
# Each command fails, and its message has this.
REJECTED = [
    (f"{TOPICS} --create --topic orders", "already exists"),
    (f"{TOPICS} --list --command-config client.properties", "cannot read client.properties"),
    # This is the admin port, which accepts the connection but is no broker.
    ("kafka-broker-api-versions --bootstrap-server localhost:7071", "no broker responds"),
    ("kafka-reassign-partitions.sh --list", "no JVM"),
    ("kafka-server-start.sh /mnt/missing.properties", "does not exist"),
    ("cub zk-ready zookeeper:2181 1", "zk-ready is not supported"),
    ("nc localhost 9092", "-z is required"),
    ("nc -zu localhost 9092", "-u is not supported"),
]
SASL = """listeners=SASL_PLAINTEXT://:9092
advertised.listeners=SASL_PLAINTEXT://localhost:9092
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
"""
# It leaves the properties of two users in the working directory, and starts the broker as Bitnami's image does.
START_WITH_ADMIN = """
for user in admin ann; do
    printf '%s\\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512 \\
        "sasl.jaas.config=ScramLoginModule required username=\\"$user\\" password=\\"$user-secret\\";" >$user
done
kafka-storage format -t id -c file --add-scram 'SCRAM-SHA-512=[name=admin,password=admin-secret]'
exec /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh
"""


def start(engine: Engine, *arguments: str, command: tuple[str, ...] = ()) -> str:
    container = engine.docker("run", "--detach", *arguments, IMAGE, *command).strip()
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


def mount_properties(engine: Engine, text: str, directory: str = "/mnt/shared/config") -> str:
    """Returns the argument of `docker run`."""
    properties = engine.scratch / "server.properties"
    properties.write_text(text)
    properties.chmod(0o644)
    return f"--volume={properties}:{directory}/server.properties"


def variables_override_mounted_properties(engine: Engine) -> None:
    broker = start(engine, mount_properties(engine, "node.id=4\nnum.partitions=2\n"), "--env=KAFKA_NUM_PARTITIONS=5")
    done = shell(engine, broker, f"{TOPICS} --create --topic orders && {TOPICS} --describe")
    assert "\tPartitionCount: 5\t" in done.stdout and "\tLeader: 4\t" in done.stdout, done


def mounted_properties_are_never_ignored(engine: Engine) -> None:
    for directory in ("/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config", "/kafka/config",
                      "/etc/kafka/docker"):
        broker = start(engine, mount_properties(engine, "node.id=4\n", directory))
        assert "[KafkaServer id=4] started" in engine.logs(broker), directory
    other = engine.scratch / "other.properties"
    other.write_text("node.id=5\n")
    other.chmod(0o644)
    both = [mount_properties(engine, "node.id=4\n"), f"--volume={other}:/bitnami/kafka/config/server.properties"]
    done = engine.run(["docker", "run", "--rm", *both, IMAGE], check=False, seconds=60)
    assert done.returncode == 1 and "they differ" in done.stderr, done


def a_data_directory_outside_all_volumes_is_named(engine: Engine) -> None:
    done = engine.run(["docker", "run", "--rm", "--env=KAFKA_LOG_DIRS=/data/logs", IMAGE], check=False, seconds=60)
    assert done.returncode == 1 and "cannot write to the data directory /data/logs" in done.stderr, done
    assert "chown" not in done.stderr, done


def tools_log_in_and_manage_access(engine: Engine) -> None:
    # Bitnami's image ignores this variable beside a mounted file, so it must not open the listener.
    arguments = ["--env=KAFKA_CFG_LISTENERS=PLAINTEXT://:9092", "--env=KAFKA_CREATE_TOPICS=orders:1:1"]
    mounted = mount_properties(engine, SASL, "/bitnami/kafka/config")
    broker = start(engine, mounted, *arguments, command=("sh", "-ec", START_WITH_ADMIN))
    server = "--bootstrap-server localhost:9092"
    admin = f"{server} --command-config admin"
    produce = f"echo paid | kafka-console-producer {server} --producer.config ann --topic orders"
    writer = "--allow-principal User:ann --producer --topic orders"
    for script, status, printed in [
        (f"kafka-broker-api-versions {server}", 1, "no broker responds"),
        (f"kafka-topics {admin} --list", 0, "orders"),
        ("kafka-cluster cluster-id --bootstrap-controller localhost:9093", 0, "Cluster ID"),
        ("cub kafka-ready -b localhost:9092 -c admin 1 5", 0, ""),
        (produce, 1, "SASL_AUTHENTICATION_FAILED"),
        (f"kafka-configs {admin} --alter --user ann --add-config "
         "'SCRAM-SHA-256=[iterations=8192,password=ann-secret],SCRAM-SHA-512=[password=ann-secret]'", 0, "Completed"),
        (f"kafka-configs {admin} --describe --user ann", 0, "SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512"),
        (produce, 1, "AUTHORIZATION_FAILED"),
        (f"kafka-acls {admin} --add {writer}", 0, "operation=WRITE"),
        (produce, 0, ""),
        (f"kafka-console-consumer {server} --consumer.config admin --topic orders --from-beginning --max-messages 1",
         0, "paid"),
        (f"kafka-acls {admin} --list", 0, "(principal=User:ann, host=*, operation=DESCRIBE, permissionType=ALLOW)"),
        (f"kafka-acls {admin} --remove --force {writer}", 0, "Removed"),
        (produce, 1, "AUTHORIZATION_FAILED"),
    ]:
        done = shell(engine, broker, script)
        assert done.returncode == status and printed in done.stdout + done.stderr, done


def first_topics_are_created_or_reported(engine: Engine) -> None:
    topics = "--env=KAFKA_CREATE_TOPICS=orders:3:1;wide:1:2;state:1:1:compact"
    broker = start(engine, topics, "--env=KAFKA_CREATE_TOPICS_SEPARATOR=;", command=("start-kafka.sh",))
    described = shell(engine, broker, f"{TOPICS} --describe").stdout
    assert "PartitionCount: 3" in described and "cleanup.policy=compact" in described, described
    assert "wide" not in described and "KAFKA_CREATE_TOPICS: not created: wide" in engine.logs(broker)
    done = engine.run(["docker", "run", "--rm", "--env=KAFKA_CREATE_TOPICS=orders:many", IMAGE], check=False, seconds=60)
    assert done.returncode == 1 and "orders:many" in done.stderr, done


def starts_of_other_images_work(engine: Engine) -> None:
    debezium = ["--env=NODE_ID=3", "--env=NODE_ROLE=combined", "--env=CLUSTER_ID=oh-sxaDRTcyAr6pFRbXyzA",
                "--env=KAFKA_CONTROLLER_QUORUM_VOTERS=3@localhost:9093", "--env=ADVERTISED_HOST_NAME=localhost"]
    wurstmeister = ["--env=HOSTNAME_COMMAND=echo localhost", "--env=BROKER_ID_COMMAND=echo 1",
                    "--env=KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:9092"]
    overrides = ("--override", "node.id=2", "--override", "advertised.listeners=PLAINTEXT://localhost:9092")
    for arguments, command, node in [
        (debezium, ("/docker-entrypoint.sh", "start"), 3),
        (wurstmeister, ("start-kafka.sh",), 1),
        ([], ("bin/kafka-server-start.sh", "config/server.properties", *overrides), 2),
    ]:
        broker = start(engine, *arguments, command=command)
        done = shell(engine, broker, "kafka-broker-api-versions --bootstrap-server localhost:9092")
        assert done.stdout.startswith(f"localhost:9092 (id: {node} "), done


def health_checks_of_a_controller_pass(engine: Engine) -> None:
    variables = ["PROCESS_ROLES=controller", "NODE_ID=7", "LISTENERS=CONTROLLER://:9093",
                 "CONTROLLER_LISTENER_NAMES=CONTROLLER", "CONTROLLER_QUORUM_VOTERS=7@localhost:9093"]
    controller = start(engine, *(f"--env=KAFKA_{variable}" for variable in variables))
    for script, status, printed in [
        ("kafka-cluster.sh list-endpoints --bootstrap-controller localhost:9093", 0, "controller"),
        ("kafka-metadata-quorum.sh --bootstrap-controller localhost:9093 describe --status", 0, '[{"id": 7}]'),
        ("kafka-cluster.sh cluster-id --bootstrap-controller other:9093", 1, "not a controller"),
        ("nc -z localhost 9093", 0, ""),
    ]:
        done = shell(engine, controller, script)
        assert done.returncode == status and printed in done.stdout + done.stderr, done


def earlier_data_stays_where_it_is(engine: Engine) -> None:
    arguments = ["--publish=9092:9092", "--volume=earlier:/var/lib/kafka/data"]
    broker = start(engine, *arguments)
    write(engine, "localhost:9092", "kept", "old")
    # Walrus 0.4.0 leaves no such mark.
    engine.docker("exec", broker, "rm", "/var/lib/kafka/data/.walrus-image")
    engine.remove_containers()
    moved = mount_properties(engine, "log.dirs=/bitnami/kafka/data\n", "/opt/bitnami/kafka/config")
    broker = start(engine, *arguments, "--volume=/bitnami", moved)
    expect(engine, "localhost:9092", "kept", "old")
    health = shell(engine, broker, "walrusctl cluster health").stdout
    assert "the volume at /bitnami" in health and "server.properties" in health, health
    engine.remove_containers()
    engine.docker("volume", "rm", "earlier")


def volumes_of_all_images_keep_the_records(engine: Engine) -> None:
    directories = {path: path for path in ("/var/lib/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs")}
    directories |= {"/bitnami": "/bitnami/kafka/data", "/bitnami/kafka": "/bitnami/kafka/data", "/kafka": "/kafka/data"}
    for number, (volume, path) in enumerate(directories.items()):
        arguments = ["--publish=9092:9092", f"--volume=records-{number}:{volume}"]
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
    start(engine, "--tmpfs=/etc/kafka")
    start(engine, "--user=1001", "--volume=/bitnami")
