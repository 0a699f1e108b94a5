//! What protects something is kept, or stops the translation.

use walrus_host::fs;

use super::*;
use crate::NodeConfig;

#[track_caller]
fn check_refusal(result: Result<Imported, Untranslatable>, expected: &str) {
    let message = result.map(|imported| imported.yaml).expect_err(expected).to_string();
    assert!(message.contains(expected) && message.contains("next: "), "{message}");
}

/// Leaves the identity of node 1 in `dir`.
fn leave_data(dir: &Path, format: u32) {
    fs::create_dir_all(dir.join("node_1")).unwrap();
    let identity = format!(r#"{{"facts":{{"format":{format},"cluster_id":"c"}}}}"#);
    fs::write(dir.join("node_1/identity.json"), identity).unwrap();
}

#[test]
fn a_promise_that_is_not_kept_or_would_be_rounded_down_is_refused() {
    for line in [
        "log.cleaner.enable=false",
        "log.cleaner.threads=0",
        "group.share.delivery.count.limit=6",
        "create.topic.policy.class.name=a.Policy",
        "cordoned.log.dirs=*",
        "listener.name.plaintext.max.connections=0",
        "log.cleanup.policy=compcat",
        "log.message.timestamp.type=now",
        "default.replication.factor=10",
        "offsets.topic.replication.factor=10",
        "share.coordinator.state.topic.min.isr=2",
        "log.retention.check.interval.ms=9000000000000",
        "log.retention.hours=7d",
        "max.connections=0",
        "max.connections.per.ip=0",
        "max.connections.per.ip.overrides=proxy:0",
        "connections.max.reauth.ms=10000",
    ] {
        check_refusal(from_properties(line), line.split_once('=').unwrap().0);
    }
}

#[test]
fn a_promise_is_kept_or_rounded_towards_more_protection() {
    let offsets = "topics.offsets-replication-factor";
    for (text, expected) in [
        ("log.cleaner.enable=true\nlog.cleaner.threads=2", String::new()),
        ("delete.topic.enable=false", "topics.deletion=false".into()),
        ("log.retention.ms=0", "topics.retention-ms=1".into()),
        ("max.connections=2147483647", "client.connections-max=1000000".into()),
        (
            "max.connections.per.ip=0\nmax.connections.per.ip.overrides=10.0.0.1:5",
            "client.connections-per-ip-max=0".into(),
        ),
        (
            "default.replication.factor=1",
            format!("{offsets}=3 topics.transactions-replication-factor=3"),
        ),
        (
            "default.replication.factor=1\noffsets.topic.replication.factor=2",
            format!("{offsets}=2"),
        ),
        (
            "offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=2",
            format!("{offsets}=2"),
        ),
        ("transaction.state.log.min.isr=2", "topics.transactions-min-insync-replicas=2".into()),
        (
            "log.message.timestamp.difference.max.ms=5",
            "topics.timestamp-before-ms-max=5 topics.timestamp-after-ms-max=5".into(),
        ),
    ] {
        check(&from_properties(text).unwrap(), &expected);
    }
}

#[test]
fn a_comment_after_a_value_is_named_as_the_cause() {
    check_refusal(from_properties("log.retention.hours=168 # one week"), "the comment after");
    check_note(&from_properties("broker.rack=a # first").unwrap(), "broker.rack: as in Kafka");
}

#[test]
fn two_variables_for_one_setting_must_agree() {
    let words = "KAFKA_CFG_LOG_RETENTION_HOURS=1 KAFKA_LOG_RETENTION_HOURS";
    check_refusal(of_variables(&format!("{words}=9")), "another value");
    check(&of_variables(&format!("{words}=1")).unwrap(), "topics.retention-ms=3600000");
    of_variables("KAFKA_CFG_NUM_IO_THREADS=1 KAFKA_NUM_IO_THREADS=2").unwrap();
}

#[test]
fn a_placeholder_is_filled_in_or_refused() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("site"), "Rack=b\n").unwrap();
    fs::write(dir.path().join("rack"), "c\n").unwrap();
    let dir = dir.path().display();
    let declared = "KAFKA_CONFIG_PROVIDERS=mine KAFKA_CONFIG_PROVIDERS_MINE_CLASS=\
                    org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    let of_rack =
        |rack: &str| of_variables(&format!("{declared} ZONE=a EMPTY= KAFKA_BROKER_RACK={rack}"));
    for (rack, expected) in [
        ("eu-${env:ZONE}-${mine:ZONE}".to_owned(), "eu-a-a"),
        (format!("${{file:{dir}/site:Rack}}"), "b"),
        (format!("${{dir:{dir}:rack}}"), "c"),
    ] {
        check(&of_rack(&rack).unwrap(), &format!("node.rack={expected}"));
    }
    for rack in ["${env:NONE}", "${env:EMPTY}", "${vault:a:b}", "${ZONE}", "$(ZONE)", "_{RACK}"] {
        check_refusal(of_rack(rack), "KAFKA_BROKER_RACK: its placeholder");
    }
    check_refusal(from_properties("broker.rack=${env:ZONE}"), "broker.rack: its placeholder");
    check_refusal(of_variables("RACK_COMMAND=hostname"), "RACK_COMMAND");
    of_variables("KAFKA_HEAP_OPTS=${HEAP}").unwrap();
}

#[test]
fn only_a_node_with_earlier_data_starts_in_spite_of_a_new_refusal() {
    let dir = tempfile::tempdir().unwrap();
    let words = format!(
        "KAFKA_LOG_DIRS={} KAFKA_LOG_CLEANER_ENABLE=false KAFKA_MAX_CONNECTIONS=0",
        dir.path().display()
    );
    let starts = "node.unkept-promises=KAFKA_MAX_CONNECTIONS,KAFKA_LOG_CLEANER_ENABLE \
                  client.connections-max=1";
    check_refusal(of_variables(&words), "KAFKA_LOG_CLEANER_ENABLE");
    leave_data(dir.path(), 4);
    check(&of_variables(&words).unwrap(), starts);
    check_refusal(of_variables(&format!("{words} KAFKA_NODE_ID=2")), "KAFKA_MAX_CONNECTIONS");
    check_refusal(of_variables(&format!("{words} KAFKA_NUM_PARTITIONS=a")), "PARTITIONS");
    leave_data(dir.path(), 5);
    check_refusal(of_variables(&words), "KAFKA_LOG_CLEANER_ENABLE");
    fs::write(dir.path().join("node_1").join(NodeConfig::UNKEPT_PROMISES_FILE), "").unwrap();
    check(&of_variables(&words).unwrap(), starts);
}

#[test]
fn a_node_keeps_a_directory_that_is_named_by_a_placeholder() {
    let dir = tempfile::tempdir().unwrap();
    let written = dir.path().join("${env:POD}");
    let words = format!("POD=a KAFKA_LOG_DIRS={}", written.display());
    let filled = format!("node.data-dir={}", dir.path().join("a").display());
    check(&of_variables(&words).unwrap(), &filled);
    leave_data(&written, 4);
    let kept = format!("node.data-dir={} node.unkept-promises=KAFKA_LOG_DIRS", written.display());
    check(&of_variables(&words).unwrap(), &kept);
}

#[test]
fn a_login_without_a_value_opens_only_a_node_that_was_open_before() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.yaml");
    let load = |login: &str, variables: &str| {
        let text = format!("node: {{data-dir: {:?}}}\nsecurity:\n  login: {login}", dir.path());
        fs::write(&file, text).unwrap();
        let flags = Flags { config: Some(file.clone()), ..Flags::default() };
        Config::load(&flags, &environment(variables))
    };
    assert!(load("", "").unwrap_err().to_string().contains("is empty"));
    for (login, variables) in [("[]", ""), ("none", ""), ("", "WALRUS_LOGIN=scram")] {
        assert_eq!(load(login, variables).unwrap().node.unkept_promises, [""; 0]);
    }
    leave_data(dir.path(), 4);
    assert_eq!(load("", "").unwrap().node.unkept_promises, ["the empty security.login"]);
}
