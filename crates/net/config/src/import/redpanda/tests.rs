use tempfile::TempDir;
use walrus_host::fs;

use super::*;
use crate::{Config, Flags};

/// The files and variables of a container. Its data directory is `dir` too.
struct Container {
    dir: TempDir,
    env: BTreeMap<OsString, OsString>,
}

impl Container {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let env = BTreeMap::from([("WALRUS_DATA_DIR".into(), dir.path().into())]);
        Self { dir, env }
    }

    fn file(self, name: &str, text: &str) -> Self {
        fs::write(self.dir.path().join(name), text).unwrap();
        self
    }

    fn variable(mut self, name: &str, value: &str) -> Self {
        self.env.insert(name.into(), value.into());
        self
    }

    fn import(&self, arguments: &str) -> Result<Imported, Untranslatable> {
        let file = format!("--config={}/redpanda.yaml", self.dir.path().display());
        from_container(&[file, arguments.into()], &self.env)
    }

    /// Checks lines of `KEY=VALUE` against a node that has loaded the result. Returns the notes.
    #[track_caller]
    fn expect(&self, arguments: &str, settings: &str) -> String {
        let imported = self.import(arguments).unwrap();
        let file = self.dir.path().join("walrusd.yaml");
        fs::write(&file, &imported.yaml).unwrap();
        let flags = Flags { config: Some(file), ..Flags::default() };
        let config = Config::load(&flags, &BTreeMap::new()).unwrap();
        for setting in settings.split_whitespace() {
            let (key, value) = setting.split_once('=').unwrap();
            assert_eq!(config.text_of(key), value, "{key} of {arguments}");
        }
        imported.notes.join("\n")
    }

    #[track_caller]
    fn expect_refusal(&self, arguments: &str, label: &str) {
        let why = self.import(arguments).unwrap_err().to_string();
        assert!(why.contains(&format!("{label}: ")) && why.contains("next: "), "{why}");
        assert!(!why.contains("secret"), "{why}");
    }
}

#[test]
fn without_settings_a_node_has_redpanda_s_ports_and_developer_mode() {
    let notes = Container::new().expect(
        "",
        "node.id=0 client.host=0.0.0.0 client.port=9092 client.advertise=127.0.0.1:9092 \
         registry.port=8081 redpanda.admin-port=9644 redpanda.proxy-port=8082 admin.host=127.0.0.1 \
         raft.host=127.0.0.1 topics.auto-create=true groups.initial-delay-ms=0 \
         topics.delete-retention-ms=9223372036854775807",
    );
    assert_eq!(notes, "");
}

#[test]
fn listeners_are_matched_by_name_in_any_order() {
    Container::new().expect(
        "--kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:19092 \
         --advertise-kafka-addr=EXTERNAL://localhost:19092 --advertise-kafka-addr internal://redpanda \
         --schema-registry-addr internal://0.0.0.0:8081,external://0.0.0.0:18081",
        "client.port=19092 client.advertise=localhost:19092 registry.port=8081,18081 \
         listeners=internal=0.0.0.0:9092,advertise=redpanda:9092",
    );
}

#[test]
fn names_and_ports_of_listeners_may_be_missing() {
    let container = Container::new();
    container.expect("--advertise-kafka-addr PLAINTEXT://kafka", "client.advertise=kafka:9092");
    container.expect("--advertise-kafka-addr 0.0.0.0:9093", "client.advertise=127.0.0.1:9093");
    container.expect(
        "--kafka-addr :1,0.0.0.0:2 --advertise-kafka-addr a:1, b:2",
        "client.advertise=a:1 listeners=listener-2=0.0.0.0:2,advertise=b:2",
    );
}

#[test]
fn a_listener_is_not_left_without_the_address_that_was_meant_for_it() {
    let arguments = "--kafka-addr a://:1,b://:2 --advertise-kafka-addr a://h:1,c://h:2";
    Container::new().expect_refusal(arguments, "--advertise-kafka-addr");
}

#[test]
fn a_default_port_gives_way_to_a_chosen_one() {
    let settings = "registry.port=8082 redpanda.proxy-port=";
    Container::new().expect("--schema-registry-addr 0.0.0.0:8082", settings);
}

#[test]
fn flags_win_over_variables_and_these_over_files() {
    let container = Container::new()
        .file("redpanda.yaml", "redpanda: {kafka_api: [{address: 0.0.0.0, port: 1}]}")
        .file(".bootstrap.yaml", "default_topic_partitions: 4");
    container.expect("", "client.port=1 topics.partitions=4 topics.auto-create=false");
    let container = container.variable("REDPANDA_KAFKA_ADDRESS", "0.0.0.0:2");
    container.expect("--mode dev-container", "client.port=2 topics.auto-create=true");
    container.expect(
        "--kafka-addr 0.0.0.0:3 --set 'redpanda.default_topic_partitions=5'",
        "client.port=3 topics.partitions=5",
    );
}

#[test]
fn one_note_lists_what_has_no_effect() {
    let notes = Container::new().variable("REDPANDA_X", "secret").expect(
        "--smp 1 --overprovisioned \\ --check=false --set redpanda.enable_transactions=true",
        "",
    );
    let listed =
        "REDPANDA_X, --smp, --overprovisioned, --check, --set redpanda.enable_transactions";
    assert_eq!(notes, format!("these have no effect: {listed}"));
}

#[test]
fn commands_for_a_shell_are_named_and_their_flags_do_not_reach_the_node() {
    let notes =
        Container::new().expect("--node-id 1 && rpk topic create a --node-id 2", "node.id=1");
    assert!(notes.starts_with("&&: the commands after it do not run"), "{notes}");
}

#[test]
fn properties_keep_their_meaning() {
    let container = Container::new();
    for (property, setting) in [
        ("auto_create_topics_enabled=false", "topics.auto-create=false"),
        ("delete_retention_ms=5000", "topics.retention-ms=5000"),
        ("log_retention_ms -1", "topics.retention-ms=-1"),
        ("default_topic_replications=1", "topics.offsets-replication-factor=3"),
        ("internal_topic_replication_factor=5", "topics.transactions-replication-factor=5"),
        ("retention_bytes=null", "topics.retention-bytes=-1"),
        ("log_segment_ms=null", "segments.age-ms-max=9223372036854775807"),
        ("kafka_batch_max_bytes=104857600", "topics.message-bytes-max=33554432"),
        ("group_offset_retention_sec=61", "groups.retention-minutes=2"),
    ] {
        container.expect(&format!("--set redpanda.{property}"), setting);
    }
}

#[test]
fn security_stops_the_start_unless_it_is_off() {
    let off = Container::new()
        .file(".bootstrap.yaml", "superusers:\n  []\nkafka_enable_authorization: false")
        .file("redpanda.yaml", "redpanda: {kafka_api: [{port: 1, authentication_method: none}]}");
    assert_eq!(off.expect("", "client.port=1"), "");
    for (file, text, name) in [
        (".bootstrap.yaml", "enable_sasl: true", "enable_sasl"),
        (".bootstrap.yaml", "superusers: [admin]", "superusers"),
        (".bootstrap.yaml", "cloud_storage_enabled: true", "cloud_storage_enabled"),
        ("redpanda.yaml", "redpanda: {kafka_api: [{authentication_method: sasl}]}", "kafka_api"),
        ("redpanda.yaml", "redpanda: {kafka_api_tls: {enabled: true}}", "kafka_api_tls"),
        (
            "redpanda.yaml",
            "schema_registry: {schema_registry_api: [{authentication_method: http_basic}]}",
            "schema_registry_api",
        ),
    ] {
        Container::new().file(file, text).expect_refusal("", &format!("{name} in {file}"));
    }
    Container::new()
        .variable("RP_BOOTSTRAP_USER", "a:secret")
        .expect_refusal("", "RP_BOOTSTRAP_USER");
}

#[test]
fn a_flag_for_addresses_does_not_hide_the_login_of_a_listener_in_the_file() {
    let file = "redpanda: {kafka_api: [{authentication_method: sasl}]}";
    let container = Container::new().file("redpanda.yaml", file);
    container.expect_refusal("--kafka-addr 0.0.0.0:9092", "kafka_api in redpanda.yaml");
}

#[test]
fn invalid_input_is_refused_by_name() {
    for (arguments, label) in [
        ("--fast", "--fast"),
        ("--mode", "--mode"),
        ("--mode production", "--mode"),
        ("--node-id one", "--node-id"),
        ("--kafka-addr h:70000", "--kafka-addr"),
        ("--set redpanda.rack", "--set"),
        ("--set redpanda.kafka_api[0].port=1", "--set redpanda.kafka_api[0].port"),
        ("--set redpanda.default_topic_partitions=0", "--set redpanda.default_topic_partitions"),
        ("--set redpanda.empty_seed_starts_cluster=false", "starts_cluster"),
        ("--seeds a --advertise-rpc-addr b:1", "--advertise-rpc-addr"),
    ] {
        Container::new().expect_refusal(arguments, label);
    }
    assert!(from_container(&["now".into()], &Container::new().env).is_err());
    Container::new().file("redpanda.yaml", "a: [").expect_refusal("", "redpanda.yaml");
}

#[test]
fn nodes_without_ids_get_different_ones() {
    let container = Container::new();
    for (own, seeds, settings) in [
        ("panda-0", "", "node.id=0 cluster.peers= raft.advertise-host=panda-0 raft.port=33145"),
        ("panda-0", "panda-0", "node.id=0 cluster.peers="),
        ("panda-2", "panda-0:33145", "node.id=2 cluster.peers=panda-0:33145"),
        ("a", "b,a", "node.id=1 cluster.peers=a:33145,b:33145"),
    ] {
        container.expect(&format!("--advertise-rpc-addr {own} --seeds {seeds}"), settings);
    }
    // The seed has id 0, whatever its name is.
    let mut ids = vec!["id: 0".to_owned()];
    for own in ["panda-0", "panda-2", "other-2", "left", "right"] {
        let imported = container.import(&format!("--advertise-rpc-addr {own} -s panda-1")).unwrap();
        let line = imported.yaml.lines().nth(1).unwrap();
        let id = line.split('#').next().unwrap().trim().to_owned();
        assert!(id.starts_with("id: ") && !ids.contains(&id), "{own} has {id}");
        ids.push(id);
    }
}

#[test]
fn a_node_keeps_the_id_of_its_data_and_names_the_data_of_redpanda() {
    let container = Container::new();
    for name in ["node_7", "kafka"] {
        fs::create_dir_all(container.dir.path().join(name)).unwrap();
    }
    let notes = container.expect("--advertise-rpc-addr new --seeds other", "node.id=7");
    assert!(notes.contains("it has data of Redpanda"), "{notes}");
    container.expect("--node-id 3", "node.id=3");
}

#[test]
fn a_cluster_property_becomes_a_broker_config_or_is_harmless_or_refused() {
    let translated = cluster_property("default_topic_partitions", "3");
    assert_eq!(translated, Ok(Some(("num.partitions", "3".into()))));
    assert_eq!(cluster_property("enable_transactions", "true"), Ok(None));
    assert_eq!(cluster_property("enable_sasl", "false"), Ok(None));
    assert!(cluster_property("enable_sasl", "true").is_err());
    assert!(cluster_property("default_topic_partitions", "many").is_err());
}
