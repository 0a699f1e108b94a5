mod clusters;
mod promises;

use super::*;
use crate::{Config, Flags, Source};

const TESTCONTAINERS: &str = "\
    CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller \
    KAFKA_LISTENERS=BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094,PLAINTEXT://0.0.0.0:9092 \
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32771,BROKER://c0ffee:9093 \
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL \
    KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0";

/// Variables from `NAME=VALUE` words. A later one replaces an earlier one.
fn environment(words: &str) -> BTreeMap<OsString, OsString> {
    let pairs = words.split_whitespace().map(|word| word.split_once('=').unwrap());
    pairs.map(|(name, value)| (name.into(), value.into())).collect()
}

fn of_variables(words: &str) -> Result<Imported, Untranslatable> {
    from_variables(&environment(words), "")
}

fn loaded(imported: &Imported) -> Config {
    let file = tempfile::NamedTempFile::new().unwrap();
    walrus_host::fs::write(file.path(), &imported.yaml).unwrap();
    let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
    Config::load(&flags, &BTreeMap::new()).unwrap()
}

/// Checks the `key=value` words against a node that has loaded the result.
#[track_caller]
fn check(imported: &Imported, expected: &str) {
    let config = loaded(imported);
    for word in expected.split_whitespace() {
        let (key, value) = word.split_once('=').unwrap();
        assert_eq!(config.text_of(key), value, "{key} of\n{}", imported.yaml);
    }
}

#[track_caller]
fn check_note(imported: &Imported, start: &str) {
    assert!(imported.notes.iter().any(|note| note.starts_with(start)), "{:#?}", imported.notes);
}

#[test]
fn every_setting_with_a_kafka_name_is_imported_by_that_name() {
    for listed in Config::default().listed() {
        let Some((name, _)) = listed.kafka else { continue };
        let Some(value) = listed.default_text().filter(|value| !value.is_empty()) else { continue };
        let config = loaded(&from_properties(&format!("{name}={value}")).unwrap());
        assert!(matches!(config.source(listed.key), Source::File { .. }), "{name}");
    }
}

#[test]
fn a_file_has_java_s_syntax_and_kafka_s_synonyms() {
    for (text, expected) in [
        ("", "client.host=0.0.0.0 client.port=9092 client.advertise= node.id=1"),
        ("! c\r\nnum.partitions 4\r\nbroker.id : 0\r\n", "topics.partitions=4 node.id=0"),
        ("broker.rack=\\u00e9\\\n   u-1", "node.rack=éu-1"),
        ("log.retention.hours=2", "topics.retention-ms=7200000"),
        ("log.retention.hours=-1", "topics.retention-ms=-1"),
        ("log.retention.hours=2\nlog.retention.minutes=3", "topics.retention-ms=180000"),
        ("log.retention.ms=5\nlog.retention.minutes=3", "topics.retention-ms=5"),
        ("log.dir=/x\nlog.dirs=/a, /b,/c", "node.data-dir=/a storage.more-data-dirs=/b,/c"),
        ("port=1\nadvertised.host.name=k", "client.port=1 client.advertise=k:1"),
        ("listeners=PLAINTEXT://[::1]:1", "client.host=::1 client.port=1"),
    ] {
        check(&from_properties(text).unwrap(), expected);
    }
}

#[test]
fn a_value_that_only_kafka_accepts_becomes_the_nearest_one_and_is_named() {
    for (text, expected, named) in [
        ("message.max.bytes=2147483647", "topics.message-bytes-max=33554432", "message.max"),
        ("log.retention.bytes=-2", "topics.retention-bytes=-1", "log.retention.bytes"),
        ("connections.max.idle.ms=-1", "client.idle-ms=600000", "connections.max.idle.ms is left"),
        ("min.insync.replicas=4", "topics.replication-factor=4", "min.insync.replicas"),
        ("socket.request.max.bytes=9000", "client.request-bytes-max=1049612", "socket.request"),
    ] {
        let imported = from_properties(text).unwrap();
        check(&imported, expected);
        check_note(&imported, named);
    }
}

#[test]
fn what_is_left_out_is_named_with_a_reason_and_without_its_value() {
    let text = "num.io.threads=8\nsome.plugin=hunter2\nssl.key.password=hunter2\nhunter2\n\
                sasl.jaas.config=Module required\n  password=\"hunter2\";\nbroker.rack=";
    let imported = from_properties(text).unwrap();
    for name in ["num.io.threads", "some.plugin", "ssl.key.password", "broker.rack", "a line"] {
        check_note(&imported, &format!("{name} is left out: "));
    }
    assert!(!format!("{imported:?}").contains("hunter2"), "{imported:?}");
}

#[test]
fn a_protected_listener_of_a_file_stays_protected() {
    let tls = "security.tls-dir=/etc/walrus/tls";
    for (text, expected) in [
        (
            "listeners=SSL://:1\nssl.client.auth=required".to_owned(),
            format!("{tls} security.client-auth=required security.rules=off"),
        ),
        (
            "listeners=PLAINTEXT://:1,SASL_SSL://:2\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512\n\
             authorizer.class.name=A\nsuper.users=User:a;User:b"
                .to_owned(),
            format!(
                "{tls} client.port=2 security.login=plain,scram security.rules=applied \
                 security.super-users=User:a;User:b \
                 listeners=PLAINTEXT=0.0.0.0:1,tls=off,client-auth=none,login=none"
            ),
        ),
        (
            "listeners=SSL://:1,SASL_PLAINTEXT://:2\nsasl.enabled.mechanisms=PLAIN".to_owned(),
            format!(
                "{tls} listeners=SASL_PLAINTEXT=0.0.0.0:2,tls=off,client-auth=none,login=scram"
            ),
        ),
        ("listeners=SASL_PLAINTEXT://:1".to_owned(), "security.login=scram".to_owned()),
    ] {
        check(&from_properties(&text).unwrap(), &expected);
    }
}

#[test]
fn variables_are_read_as_kafka_s_images_read_them() {
    for (variables, expected) in [
        ("", "client.host=0.0.0.0 client.port=9092 client.advertise=localhost:9092"),
        (
            TESTCONTAINERS,
            "client.port=9092 client.advertise=localhost:32771 cluster.id=4L6g3nShT-eMCtK--X86sw \
             listeners=BROKER=0.0.0.0:9093,advertise=c0ffee:9093 cluster.peers= \
             raft.host=127.0.0.1 raft.port=9094 groups.initial-delay-ms=0",
        ),
        (
            "KAFKA_BROKER_ID=0 KAFKA_ZOOKEEPER_CONNECT=z:2181 \
             KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,host://localhost:9092 \
             KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,host:plaintext",
            "node.id=0 client.port=29092 listeners=HOST=0.0.0.0:9092,advertise=localhost:9092",
        ),
        (
            "KAFKA_CFG_LISTENERS=PLAINTEXT://:1,CLIENT://:2 KAFKA_CFG_NUM_PARTITIONS=3 HOSTNAME=h \
             KAFKA_CFG_ADVERTISED_LISTENERS=CLIENT://:3 KAFKA_CFG_BROKER_RACK= \
             KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:PLAINTEXT",
            "client.advertise=h:3 listeners=PLAINTEXT=0.0.0.0:1 topics.partitions=3 node.rack=",
        ),
        ("KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_SERVICE_PORT_SSL=1", "client.port=9092"),
        ("CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk", "cluster.id=MkU3OEVBNTcwNTJENDM2Qg"),
        ("CLUSTER_ID=mine", "cluster.id="),
        ("WALRUS_DATA_DIR=/w", "node.data-dir=/w storage.wal-ring-bytes=67108864"),
        ("WALRUS_DATA_DIR=/w KAFKA_LOG_DIRS=/k", "node.data-dir=/k"),
        ("KAFKA_MESSAGE_MAX_BYTES=20971520", "storage.wal-ring-bytes=335544320"),
    ] {
        check(&of_variables(variables).unwrap(), expected);
    }
}

#[test]
fn variables_override_a_file() {
    let variables = environment("KAFKA_NUM_PARTITIONS=2");
    let imported = from_variables(&variables, "num.partitions=3\nnode.id=4").unwrap();
    check(&imported, "topics.partitions=2 node.id=4");
    assert!(from_variables(&variables, "listeners=SSL://:1").is_err());
}

#[test]
fn all_nodes_of_a_quorum_get_the_same_peers_and_their_own_address() {
    let voters = "KAFKA_CONTROLLER_QUORUM_VOTERS=3@c:9094,1@a:9094,2@b:9094";
    let peers = "cluster.peers=a:9094,b:9094,c:9094 raft.host=0.0.0.0";
    let broker = "KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093";
    let dynamic = "KAFKA_CONTROLLER_QUORUM_VOTERS= KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS";
    for (variables, expected) in [
        (
            format!("{voters} KAFKA_NODE_ID=2"),
            format!("{peers} raft.advertise-host=b raft.port=9094"),
        ),
        (
            format!("{voters} KAFKA_NODE_ID=4 {broker}"),
            format!("{peers} raft.advertise-host=c0ffee"),
        ),
        (format!("{dynamic}=b:9094,a:9094,c:9094"), format!("{peers} raft.advertise-host=c0ffee")),
        (format!("{dynamic}=localhost:9094"), "cluster.peers= raft.host=127.0.0.1".into()),
        (
            "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9094".into(),
            "cluster.peers= raft.host=0.0.0.0 raft.advertise-host=a".into(),
        ),
        (
            format!(
                "{broker} WALRUS_PEERS=a:6001 KAFKA_ZOOKEEPER_CONNECT=z KAFKA_DEFAULT_REPLICATION_FACTOR=3"
            ),
            "cluster.peers= raft.host=0.0.0.0 raft.advertise-host=c0ffee raft.port=6001".into(),
        ),
    ] {
        check(&of_variables(&format!("{TESTCONTAINERS} {variables}")).unwrap(), &expected);
    }
}

#[test]
fn variables_that_a_node_would_not_live_up_to_are_rejected_by_name() {
    for variables in [
        "KAFKA_LISTENERS=PLAINTEXT://:1,BROKER://:2,SSL://:3",
        "KAFKA_AUTHORIZER_CLASS_NAME=A",
        "KAFKA_PROCESS_ROLES=worker",
        "KAFKA_NUM_PARTITIONS=hunter2",
        "KAFKA_NODE_ID=-5",
        "KAFKA_LISTENERS=localhost:9092",
        "KAFKA_LISTENERS=PLAINTEXT://:1,BROKER://:2,UNMAPPED://:3",
        "KAFKA_LISTENERS=PLAINTEXT://:1,BROKER://:1",
        "KAFKA_ADVERTISED_LISTENERS=UNBOUND://a:1",
        "KAFKA_CONTROLLER_QUORUM_VOTERS=7@a:9094",
    ] {
        let message =
            of_variables(&format!("{TESTCONTAINERS} {variables}")).unwrap_err().to_string();
        let (name, _) = variables.split_once('=').unwrap();
        assert!(message.contains(name) && message.contains("next: "), "{variables}: {message}");
        assert!(!message.contains("hunter2"), "{message}");
    }
}

#[test]
fn each_ignored_variable_is_named() {
    let ignored = "KAFKA_HEAP_OPTS=x KAFKA_JMX_PORT=1 KAFKA_ZOOKEEPER_CONNECT=z KAFKA_A__B___C=1";
    let imported = of_variables(&format!("{TESTCONTAINERS} {ignored}")).unwrap();
    assert_eq!(imported.notes.len(), 4, "{:#?}", imported.notes);
    for name in environment(ignored).keys() {
        check_note(&imported, &format!("{} is ignored: ", name.display()));
    }
}

#[test]
fn a_node_warns_of_the_variables_of_a_broker_and_does_not_obey_them() {
    let others = "KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_SERVICE_HOST=h KAFKA_BOOTSTRAP_SERVERS=k:1 \
                  KAFKA_GROUP_ID=g KAFKA_SASL_MECHANISM=PLAIN KAFKA_SSL_CA_LOCATION=c KAFKA_HOME=/k \
                  KAFKA_SECURITY_PROTOCOL=SSL KAFKA_LOG_LEVEL=info CLUSTER_ID=c KAFKA_OPTS=x";
    let load = |words: &str| Config::load(&Flags::default(), &environment(words)).unwrap();
    assert_eq!(load(others).warnings, [""; 0]);
    let config = load(&format!("{others} KAFKA_NUM_PARTITIONS=4 KAFKA_LISTENERS=a KAFKA_CFG_X=1"));
    let named = ": KAFKA_LISTENERS, KAFKA_NUM_PARTITIONS, KAFKA_CFG_X; next: ";
    assert!(config.warnings[0].contains(named), "{:?}", config.warnings);
    assert_eq!(config.topics.partitions, 1);
}

#[test]
fn an_empty_cleanup_policy_stays_empty() {
    check(&from_properties("log.cleanup.policy=").unwrap(), "topics.cleanup-policy=");
}

#[test]
fn a_security_setting_that_protects_nothing_does_not_stop_the_start() {
    for words in ["KAFKA_SECURITY_PROTOCOL=PLAINTEXT", "KAFKA_SSL_CLIENT_AUTH=none"] {
        check_note(&of_variables(words).unwrap(), words.split_once('=').unwrap().0);
    }
}
