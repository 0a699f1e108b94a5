//! Brokers that were meant as one cluster, and the variables of Bitnami's image.

use super::*;

#[test]
fn separate_controllers_vote_and_their_brokers_join_them() {
    let common = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093 HOSTNAME=h \
                  KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER";
    let broker = "KAFKA_PROCESS_ROLES=broker KAFKA_NODE_ID=4 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT";
    for (words, expected) in [
        (
            "KAFKA_PROCESS_ROLES=controller KAFKA_NODE_ID=2 KAFKA_LISTENERS=CONTROLLER://:9093 \
             KAFKA_METADATA_LOG_DIR=/m"
                .to_owned(),
            "node.controller-only=true raft.port=9093 raft.advertise-host=b node.data-dir=/m",
        ),
        (format!("{broker}://k:9092"), "node.controller-only=false raft.advertise-host=k"),
        (format!("{broker}://localhost:9092"), "raft.advertise-host=h raft.host=0.0.0.0"),
        (format!("{broker}://host.docker.internal:9092"), "raft.advertise-host=h"),
    ] {
        let imported = of_variables(&format!("{common} {words}")).unwrap();
        check(&imported, &format!("{expected} cluster.peers=a:9093,b:9093"));
    }
    assert!(of_variables("KAFKA_PROCESS_ROLES=broker").is_err());
}

#[test]
fn a_sole_voter_does_not_wait_for_itself() {
    let voter = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@k:9093";
    for listeners in ["PLAINTEXT://:9092,CONTROLLER://:9093", "PLAINTEXT://:9092"] {
        let imported = of_variables(&format!("{voter} KAFKA_LISTENERS={listeners}")).unwrap();
        check(&imported, "cluster.peers= listeners= client.port=9092");
    }
}

#[test]
fn brokers_meet_at_their_zookeeper_and_need_it_if_there_are_several() {
    let common = "KAFKA_ZOOKEEPER_CONNECT=z:2181/k KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:9092";
    let open = "raft.host=0.0.0.0 raft.advertise-host=k";
    for (words, is_required, peer_port) in [
        ("", false, open),
        ("KAFKA_BROKER_ID=0 KAFKA_DEFAULT_REPLICATION_FACTOR=1", false, open),
        ("KAFKA_BROKER_ID=1001", false, open),
        ("KAFKA_BROKER_ID=2", true, open),
        ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3", true, open),
        ("WALRUS_LOGIN=scram", false, "raft.host=127.0.0.1 raft.advertise-host="),
    ] {
        let expected = format!(
            "cluster.zookeeper=z:2181/k cluster.zookeeper-required={is_required} {peer_port}"
        );
        check(&of_variables(&format!("{common} {words}")).unwrap(), &expected);
    }
}

#[test]
fn peers_get_the_name_of_the_container_rather_than_an_advertised_address() {
    // An address stands for the container's name here, because it resolves without a name server.
    for (host_name, advertised, for_peers) in [
        ("192.0.2.7", "192.0.2.1", "192.0.2.7"),
        ("192.0.2.7", "kafka", "kafka"),
        ("127.0.1.1", "192.0.2.1", "192.0.2.1"),
    ] {
        let words = format!(
            "KAFKA_ZOOKEEPER_CONNECT=z:2181 HOSTNAME={host_name} \
             KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{advertised}:9092"
        );
        check(&of_variables(&words).unwrap(), &format!("raft.advertise-host={for_peers}"));
    }
}

#[test]
fn a_broker_with_zookeeper_and_without_an_id_says_that_none_is_generated() {
    let common = "KAFKA_ZOOKEEPER_CONNECT=z:2181 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:9092";
    check_note(&of_variables(common).unwrap(), "KAFKA_BROKER_ID: it is not set");
    let with_id = of_variables(&format!("{common} KAFKA_BROKER_ID=1")).unwrap();
    assert!(!with_id.notes.concat().contains("KAFKA_BROKER_ID"), "{:#?}", with_id.notes);
}

#[test]
fn without_a_zookeeper_to_ask_one_of_several_brokers_creates_no_cluster() {
    let local = "KAFKA_ZOOKEEPER_CONNECT=localhost:2181";
    check(&of_variables(local).unwrap(), "cluster.zookeeper=");
    let with_tls = "KAFKA_ZOOKEEPER_CONNECT=z:2182 KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE=true";
    check(&of_variables(with_tls).unwrap(), "cluster.zookeeper=");
    for words in ["KAFKA_BROKER_ID=2", "KAFKA_DEFAULT_REPLICATION_FACTOR=2"] {
        let why = of_variables(&format!("{local} {words}")).unwrap_err().to_string();
        assert!(why.contains("WALRUS_PEERS"), "{why}");
    }
    let file = from_properties("zookeeper.connect=z\nbroker.id=2").unwrap();
    check(&file, "cluster.await-bootstrap=true cluster.zookeeper=");
}

#[test]
fn bitnami_s_variables_have_bitnami_s_defaults() {
    let kraft =
        "KAFKA_CFG_NODE_ID=0 KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@k:9093 KAFKA_CFG_PROCESS_ROLES";
    for (words, expected) in [
        ("ALLOW_PLAINTEXT_LISTENER=yes".to_owned(), "client.port=9092 client.advertise=h:9092"),
        (
            "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092".into(),
            "client.port=9092 client.advertise=localhost:29092",
        ),
        (format!("{kraft}=controller,broker"), "client.advertise=h:9092 raft.port=9093 listeners="),
        (format!("{kraft}=controller"), "node.controller-only=true raft.port=9093"),
        (
            "KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuQ KAFKA_MAX_MESSAGE_BYTES=5000".into(),
            "cluster.id=abcdefghijklmnopqrstuQ topics.message-bytes-max=5000",
        ),
    ] {
        check(&of_variables(&format!("HOSTNAME=h {words}")).unwrap(), expected);
    }
    assert!(of_variables("ALLOW_PLAINTEXT_LISTENER=no").is_err());
}

#[test]
fn the_topics_that_the_image_creates_get_no_note() {
    let words = "KAFKA_CREATE_TOPICS=a:1:1 KAFKA_CREATE_TOPICS_SEPARATOR=;";
    assert_eq!(of_variables(words).unwrap().notes, [""; 0]);
}
