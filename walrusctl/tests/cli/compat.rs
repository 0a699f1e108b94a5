//! `walrusctl compat`: Kafka's scripts and Redpanda's rpk, as health checks and init containers
//! call them. `tests/interop/image` tests their places in the images.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
};

use anyhow::{Result, ensure};
use walrus_testing::process::{self, Outcome};

use crate::tool::{World, walrusctl};

/// What a command has to do.
enum Then {
    /// It succeeds, and prints exactly this.
    Prints(&'static str),
    /// It succeeds, and this is a part of what it prints.
    Has(&'static str),
    /// It ends with status 1, and this is a part of what it prints.
    Fails(&'static str),
}
use Then::{Fails, Has, Prints};

/// Runs a line like `INPUT | TOOL WORD...` against the Kafka port. No word has a space.
fn run(world: &World, line: &str) -> Result<Outcome> {
    let (input, line) = line.split_once(" | ").unwrap_or(("", line));
    let address = world.node.client_address().to_string();
    let mut command = walrusctl();
    command.arg("compat").args(line.replace('@', &address).split(' '));
    process::feed(command.env("RPK_BROKERS", address), input.as_bytes())
}

fn session(world: &World, steps: &[(&str, Then)]) -> Result<()> {
    for (line, then) in steps {
        let ran = run(world, line)?;
        let is_right = match then {
            Prints(text) => ran.status == 0 && ran.out == *text,
            Has(part) => ran.status == 0 && ran.printed().contains(part),
            Fails(part) => ran.status == 1 && ran.printed().contains(part),
        };
        ensure!(is_right, "{line}: {ran:?}");
    }
    Ok(())
}

#[rustfmt::skip]
const TOPICS: &[(&str, Then)] = &[
    ("kafka-topics -b @ --list", Prints("")),
    ("kafka-topics -b @ --create -topic a --partitions 2 --config cleanup.policy=compact,delete", Prints("Created topic a.\n")),
    ("kafka-topics -b @ --create --topic=a-old --replication -1", Prints("Created topic a-old.\n")),
    ("kafka-topics -b @ --create --topic a --if-not-exists", Prints("")),
    ("kafka-topics -b @ --create --topic a", Fails("Topic 'a' already exists.")),
    ("kafka-topics -b @ --create --topic b --config no.such=1", Fails("no.such")),
    ("kafka-topics -b @ --create --topic b --replica-assignment 1", Fails("--replica-assignment is not supported")),
    ("kafka-topics -b @ --create --topic b --topic c", Fails("multiple times")),
    ("kafka-topics -b @ --list --partitions 3", Fails("cannot be used with")),
    ("kafka-topics -b @ --list --topic (", Fails("not a regular expression")),
    ("kafka-topics --zookeeper zookeeper:2181 --list", Fails("--bootstrap-server")),
    ("kafka-topics --bootstrap-server=PLAINTEXT://@ --list", Prints("a\na-old\n")),
    ("kafka-topics -b @ --describe --topic a", Has("\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,delete\n\tTopic: a\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\n")),
    ("kafka-topics -b @ --describe --under-replicated-partitions", Prints("")),
    ("kafka-topics -b @ --describe --topic b", Fails("does not exist")),
    ("kafka-topics -b @ --alter --topic a --partitions 3", Prints("")),
    ("kafka-get-offsets -b @ --topic a", Prints("a:0:0\na:1:0\na:2:0\n")),
    ("kafka-configs -b @ --alter --topic a --add-config retention.ms=5000 --delete-config cleanup.policy", Prints("Completed updating config for topic a.\n")),
    ("kafka-configs -b @ --describe --entity-type topics --entity-name a", Prints("Dynamic configs for topic a are:\n  retention.ms=5000\n")),
    ("kafka-topics -b @ --delete --topic a-.*", Prints("")),
    ("kafka-topics -b @ --list", Prints("a\n")),
];

#[rustfmt::skip]
const CHECKS: &[(&str, Then)] = &[
    ("kafka-cluster cluster-id --bootstrap-server @", Has("Cluster ID: ")),
    ("kafka-broker-api-versions --bootstrap-server @", Has("(id: 1 rack: null) -> (\n\tProduce(0): 0 to ")),
    ("kafka-metadata-quorum --bootstrap-server @ describe --status", Has("\nLeaderId:              1\n")),
    ("kafka-metadata-quorum --bootstrap-server @ describe --replication", Has("  Leader\n")),
    ("kafka-cluster list-endpoints --bootstrap-server @", Has("  unfenced  broker\n")),
    ("cub kafka-ready -b @ 1 5", Prints("")),
    ("cub kafka-ready -b @ 2 0", Fails("1 of 2 brokers")),
    ("kafka-topics --version", Has("Walrus ")),
    ("kafka-run-class a.B", Fails("no JVM")),
];

#[rustfmt::skip]
const RECORDS: &[(&str, Then)] = &[
    ("1:a\n2:b\n3:- | kafka-console-producer -b @ --topic r --property parse.key=true --property key.separator=: --property null.marker=-", Prints("")),
    ("4:c\nd\n5:e | kafka-console-producer --broker-list @ --topic r --property parse.key=true --property key.separator=:", Fails("line 2")),
    ("kafka-console-consumer -b @ --topic r --from-beginning --group g --max-messages 1", Prints("a\n")),
    ("kafka-console-consumer -b @ --topic r --from-beginning --group g --max-messages 2 --property print.key=true", Prints("2\tb\n3\tnull\n")),
    ("kafka-console-consumer -b @ --topic r --timeout-ms 50", Has("Processed a total of 0 messages")),
    ("kafka-console-consumer -b @ --topic r --formatter a.B", Fails("no JVM")),
    ("kafka-consumer-groups -b @ --list", Prints("g\n")),
    ("kafka-consumer-groups -b @ --reset-offsets --group g --all-topics --to-earliest", Has("--execute")),
    ("kafka-consumer-groups -b @ --describe --group g", Has("\ng      r      0          3               4               1\n")),
    ("kafka-consumer-groups -b @ --reset-offsets --group g --topic r --shift-by -2 --execute", Has("NEW-OFFSET")),
    ("kafka-console-consumer -b @ --topic r --consumer-property group.id=g --max-messages 1", Prints("b\n")),
    ("kafka-consumer-groups -b @ --delete --group g", Has("successful")),
    ("kafka-consumer-groups -b @ --describe --group g", Fails("does not exist")),
];

#[test]
fn kafkas_scripts_do_what_is_asked_or_say_why_not() -> Result<()> {
    let world = World::new()?;
    for steps in [TOPICS, CHECKS, RECORDS] {
        session(&world, steps)?;
    }
    Ok(())
}

#[rustfmt::skip]
const RPK: &[(&str, Then)] = &[
    ("rpk cluster health --exit-when-healthy", Has("\nHealthy:                          true\n")),
    ("rpk -X user=ann cluster info -X pass=x", Has("the login is not used")),
    ("rpk -X tls.enabled=true cluster info -X brokers=@", Fails("tls.enabled is not supported")),
    ("rpk cluster config set default_topic_partitions 2", Has("Successfully")),
    ("rpk cluster config set enable_sasl true", Fails("enable_sasl")),
    ("rpk topic create a", Prints("TOPIC  STATUS\na      OK\n")),
    ("rpk topic create a b -p 1 -r 1 -c retention.ms=3600000 --brokers @", Fails("TOPIC_ALREADY_EXISTS: the topic already exists\nb      OK\n")),
    ("rpk topic create a --if-not-exists", Has("OK (topic already exists)")),
    ("rpk topic create c --dry", Fails("--dry is not supported")),
    ("rpk topic list", Prints("NAME  PARTITIONS  REPLICAS\na     2           1\nb     1           1\n")),
    ("rpk topic alter-config b --set cleanup.policy=compact --delete retention.ms", Has("OK")),
    ("rpk topic describe b", Has(" compact ")),
    ("1:x\n2:y\n | rpk topic produce b -f %k:%v\\n -H h:1", Has("Produced to partition 0 at offset 1 with timestamp ")),
    ("x | rpk topic produce b -f %v{json}", Fails("not supported")),
    ("x | rpk topic produce c", Fails("UNKNOWN_TOPIC_OR_PARTITION")),
    ("rpk topic consume b -n 1", Has("{\n  \"topic\": \"b\",\n  \"key\": \"1\",\n  \"value\": \"x\",\n  \"headers\": [")),
    ("rpk topic consume a b -o -1:end -f %t/%p/%o=%v\\n", Prints("b/0/1=y\n")),
    ("rpk topic delete a c", Has("a      OK\nc      ")),
    ("rpk group list", Fails("walrusctl group")),
    ("rpk topic add-partitions b --num 1", Fails("walrusctl topic add-partitions")),
];

#[test]
fn rpk_does_what_is_asked_or_says_why_not() -> Result<()> {
    session(&World::new()?, RPK)
}

#[test]
fn rpk_is_not_healthy_before_the_status_port_says_so() -> Result<()> {
    let world = World::new()?;
    let status_port = TcpListener::bind("127.0.0.1:0")?;
    let admin = format!("admin.hosts={}", status_port.local_addr()?);
    let kafka_port = world.node.client_address().port();
    for (status, exit, healthy) in [("booting", 1, " false\n"), ("ready", 0, " true\n")] {
        let check =
            process::begin(walrusctl().args(["compat", "rpk", "cluster", "health", "-X", &admin]))?;
        let (mut connection, _) = status_port.accept()?;
        for line in BufReader::new(&connection).lines() {
            if line?.is_empty() {
                break;
            }
        }
        let body = format!(r#"{{"status":"{status}","kafka":"0.0.0.0:{kafka_port}"}}"#);
        write!(connection, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len())?;
        let ran = process::finish(check)?;
        ensure!(ran.status == exit && ran.out.contains(healthy), "{ran:?}");
    }
    Ok(())
}

#[test]
fn the_first_topics_are_created_once() -> Result<()> {
    let world = World::new()?;
    let admin = format!("http://{}", world.node.admin_address());
    for (list, printed) in
        [("a:2:1,b:1:1:compact", "Created topic b."), ("a:3:1", "stays as it is")]
    {
        let mut command = walrusctl();
        command
            .args(["compat", "create-topics", "--admin", &admin])
            .env("KAFKA_CREATE_TOPICS", list);
        let text = process::run(&mut command)?.text()?;
        ensure!(text.contains(printed), "{text}");
    }
    let described = "kafka-topics -b @ --describe";
    session(&world, &[(described, Has("PartitionCount: 2")), (described, Has("policy=compact"))])
}
