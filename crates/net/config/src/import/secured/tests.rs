use std::{collections::BTreeMap, ffi::OsString};

use super::*;
use crate::{
    Config, Flags, PasswordMechanism, PeerTrust, Rules,
    import::{Imported, from_variables_with_secrets},
};

const PASSWORD: &str = "hunter2";
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
const THREE_VOTERS: &str = "CONTROLLER_QUORUM_VOTERS=1@a:3,2@b:3,3@c:3";

/// Translates a node with the listeners A, B (between brokers) and C (between controllers), whose
/// protocols are given. Each of `more` is a variable without `KAFKA_`, and replaces an earlier one.
fn translated([a, b, c]: [&str; 3], more: &[&str]) -> Result<Imported, String> {
    let jaas = tempfile::NamedTempFile::new().unwrap();
    let text = format!(
        "// Comment\nKafkaServer {{ {PLAIN} username=node password=\"{PASSWORD}\" /* ; */\n\
         user_node=\"{PASSWORD}\";\n {SCRAM} username=\"own\" password=\"{PASSWORD}\"; }};\n\
         a.KafkaServer {{ {PLAIN} user_alice=\"{PASSWORD} \\\"//;\"; }};"
    );
    walrus_host::fs::write(jaas.path(), text).unwrap();
    let common = [
        "NODE_ID=1".to_owned(),
        "PROCESS_ROLES=broker,controller".into(),
        "LISTENERS=A://:1,B://:2,C://:3".into(),
        "ADVERTISED_LISTENERS=A://a:1,B://a:2".into(),
        format!("LISTENER_SECURITY_PROTOCOL_MAP=A:{a},B:{b},C:{c}"),
        "INTER_BROKER_LISTENER_NAME=B".into(),
        "CONTROLLER_LISTENER_NAMES=C".into(),
        "CONTROLLER_QUORUM_VOTERS=1@a:3".into(),
        "SASL_ENABLED_MECHANISMS=PLAIN".into(),
        "SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN".into(),
        "SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN".into(),
        format!("OPTS=-Xmx1g -Djava.security.auth.login.config={}", jaas.path().display()),
        format!("SSL_KEYSTORE_KEY={PASSWORD}"),
        format!("SSL_KEY_PASSWORD={PASSWORD}"),
        "SSL_TRUSTSTORE_CERTIFICATES=trusted".into(),
    ];
    let mut env = BTreeMap::<OsString, OsString>::new();
    for variable in common.iter().map(String::as_str).chain(more.iter().copied()) {
        let (name, value) = variable.split_once('=').unwrap();
        let prefix = if name.starts_with("WALRUS_") { "" } else { "KAFKA_" };
        env.insert(format!("{prefix}{name}").into(), value.into());
    }
    let outcome = from_variables_with_secrets(&env, "", Some(Path::new("/s")));
    assert!(!format!("{outcome:?}").contains(PASSWORD), "{outcome:?}");
    outcome.map_err(|why| why.to_string())
}

fn loaded(imported: &Imported) -> Config {
    let file = tempfile::NamedTempFile::new().unwrap();
    walrus_host::fs::write(file.path(), &imported.yaml).unwrap();
    let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
    Config::load(&flags, &BTreeMap::new()).unwrap()
}

/// The users as `NAME MECHANISM LISTENER`.
fn users(imported: &Imported) -> Vec<String> {
    let users = imported.secrets.iter().flat_map(|secrets| &secrets.users);
    let shown = users.map(|user| {
        let listener = user.listener.as_deref().unwrap_or("*");
        format!("{} {} {listener}", user.name, user.mechanism.name())
    });
    shown.collect()
}

/// Checks the listener at a port against what Kafka demands there.
fn check_listener(imported: &Imported, port: u16, protocol: &str, client_auth: &str, user: &str) {
    let config = loaded(imported);
    let listeners = config.client_listeners();
    let listener = listeners.iter().find(|listener| listener.bind.port == port).unwrap();
    let (tls, logins) = config.security_of(listener);
    let has_tls = protocol.ends_with("SSL");
    let has_sasl = protocol.starts_with("SASL");
    assert_eq!(tls, if has_tls { Tls::Required } else { Tls::Off });
    assert_eq!((logins.are_required(), logins.has(Login::Plain)), (has_sasl, has_sasl));
    let asked = listener.client_auth.unwrap_or(config.security.client_auth).to_string();
    if has_tls {
        assert_eq!(asked, if has_sasl { "none" } else { client_auth });
    }
    let Some(secrets) = &imported.secrets else { return assert_eq!(protocol, "PLAINTEXT") };
    assert_eq!(secrets.listeners.iter().any(|(name, _)| *name == listener.name), has_tls);
    let own = secrets.users.iter().filter(|user| user.listener.as_ref() == Some(&listener.name));
    let own: Vec<&str> = own.map(|user| user.name.as_str()).collect();
    assert_eq!(own, if has_sasl { vec![user] } else { vec![] });
}

#[test]
fn every_port_is_as_protected_as_in_kafka() {
    let authorizer = format!("AUTHORIZER_CLASS_NAME={}", AUTHORIZERS[0]);
    for index in walrus_testing::seeds::some_of(0..PROTOCOLS.len().pow(3)) {
        let protocols = [index % 4, index / 4 % 4, index / 16].map(|digit| PROTOCOLS[digit]);
        for (client_auth, has_authorizer) in
            [("none", true), ("requested", false), ("required", true)]
        {
            let asked = format!("SSL_CLIENT_AUTH={client_auth}");
            let rules = if has_authorizer { &authorizer } else { "AUTHORIZER_CLASS_NAME=" };
            let imported = translated(protocols, &[&asked, rules, THREE_VOTERS]).unwrap();
            println!("{protocols:?} {client_auth}\n{}", imported.yaml);
            check_listener(&imported, 1, protocols[0], client_auth, "alice");
            check_listener(&imported, 2, protocols[1], client_auth, "node");
            let config = loaded(&imported);
            assert_eq!(config.rules(), if has_authorizer { Rules::Applied } else { Rules::Off });
            if protocols == ["PLAINTEXT"; 3] && !has_authorizer {
                assert!(imported.secrets.is_none());
                continue;
            }
            assert_eq!(config.security.tls(), Tls::Required, "the admin port needs a login");
            let between_nodes = protocols[1..].iter().rfind(|protocol| **protocol != "PLAINTEXT");
            match (
                between_nodes.copied(),
                config.security.peer_trust,
                imported.secrets.unwrap().peers,
            ) {
                (None, PeerTrust::Open, _)
                | (Some("SSL"), PeerTrust::Certificate, Peers::Certificate { .. })
                | (Some("SASL_PLAINTEXT" | "SASL_SSL"), PeerTrust::Named, Peers::Password(_)) => {}
                other => panic!("{other:?}"),
            }
        }
    }
}

#[test]
fn what_cannot_be_kept_is_rejected_with_its_cause() {
    let both_factors = format!("LISTENER_NAME_C_SSL_CLIENT_AUTH=required|{THREE_VOTERS}");
    let no_password = format!("SASL_MECHANISM_CONTROLLER_PROTOCOL=|{THREE_VOTERS}");
    for (variables, cause) in [
        ("SASL_ENABLED_MECHANISMS=", "Kerberos"),
        ("SASL_ENABLED_MECHANISMS=PLAIN,OAUTHBEARER", "OAUTHBEARER"),
        ("LISTENER_NAME_A_PLAIN_SASL_SERVER_CALLBACK_HANDLER_CLASS=x", "decides who logs in"),
        ("LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG=x required hunter2", "not JAAS"),
        ("LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG=Ldap required user_a=hunter2;", "no user_NAME"),
        ("AUTHORIZER_CLASS_NAME=com.example.Own", "not one of Kafka's own"),
        ("PRINCIPAL_BUILDER_CLASS=x", "no Java classes"),
        ("LISTENER_NAME_B_SSL_ENGINE_FACTORY_CLASS=x", "no Java classes"),
        ("DELEGATION_TOKEN_SECRET_KEY=hunter2", "no delegation tokens"),
        ("SSL_ENABLED_PROTOCOLS=TLSv1.3", "TLS 1.2 and 1.3"),
        ("SSL_CIPHER_SUITES=x", "AES-GCM"),
        ("SSL_PRINCIPAL_MAPPING_RULES=RULE:(?=a)/b/", "look-around"),
        ("SSL_CLIENT_AUTH=yes", "invalid"),
        ("SSL_CLIENT_AUTH=required|SSL_TRUSTSTORE_CERTIFICATES=", "no truststore"),
        ("SSL_KEYSTORE_KEY=", "no keystore"),
        ("SSL_KEYSTORE_KEY=|SSL_KEYSTORE_FILENAME=no.jks", "/etc/kafka/secrets/no.jks cannot"),
        ("OPTS=-Djava.security.auth.login.config=/no/jaas", "/no/jaas cannot be read"),
        ("CFG_SSL_CLIENT_AUTH=none|SSL_CLIENT_AUTH=required", "another variable"),
        ("CLIENT_USERS=a,b|CLIENT_PASSWORDS=hunter2", "one password for each"),
        ("WALRUS_LOGIN=none", "would override"),
        (&both_factors, "both a certificate and a password"),
        (&no_password, "no password for the listener C"),
    ] {
        let more: Vec<&str> = variables.split('|').collect();
        let why = translated(["SASL_SSL", "SSL", "SASL_SSL"], &more).expect_err(variables);
        assert!(why.contains(cause) && why.contains("next: "), "{variables}: {why}");
    }
}

#[test]
fn a_protected_broker_does_not_open_its_peer_port_for_separate_controllers() {
    let broker = ["PROCESS_ROLES=broker", "LISTENERS=A://:1,B://:2", "NODE_ID=4"];
    let separate = [&broker[..], &["CONTROLLER_QUORUM_VOTERS=1@controller-1:3"]].concat();
    let why = translated(["SSL", "SSL", "PLAINTEXT"], &separate).unwrap_err();
    assert!(why.contains("separate controllers"), "{why}");
    assert!(translated(["SSL"; 3], &separate).is_ok());
    let beside_a_broker = translated(["SSL", "SSL", "PLAINTEXT"], &broker).unwrap();
    assert_eq!(loaded(&beside_a_broker).security.peer_trust, PeerTrust::Certificate);
}

#[test]
fn users_exist_only_where_kafka_has_them() {
    let scram = "SASL_ENABLED_MECHANISMS=SCRAM-SHA-512";
    let inline =
        format!("LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG={PLAIN} username=x password=y user_bob=b;");
    let formatted = tempfile::NamedTempFile::new().unwrap();
    let lines = "SCRAM-SHA-512=[name=\"a\",password=hunter2]\nSCRAM-SHA-256=[name=b,password=c]\n";
    walrus_host::fs::write(formatted.path(), lines).unwrap();
    let add_scram = format!("ADD_SCRAM_FILE={}", formatted.path().display());
    let of_bitnami = ["OPTS=", "CLIENT_USERS=a;b", "CLIENT_PASSWORDS=1,2", "INTER_BROKER_USER=i"];
    for (more, expected) in [
        (&[][..], "alice PLAIN client, node PLAIN B"),
        (&[&*inline], "bob PLAIN client, node PLAIN B"),
        (&[scram], ""),
        (&[scram, "SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512"], "own SCRAM-SHA-512 *"),
        (&[scram, &add_scram], "a SCRAM-SHA-512 *"),
        (&of_bitnami, "a PLAIN client, b PLAIN client, a PLAIN B, b PLAIN B, i PLAIN B"),
    ] {
        let imported = translated(["SASL_PLAINTEXT", "SASL_PLAINTEXT", "PLAINTEXT"], more).unwrap();
        assert_eq!(users(&imported).join(", "), expected, "{more:?}");
    }
}

#[test]
fn a_password_of_jaas_keeps_every_character() {
    let imported = translated(["SASL_SSL", "PLAINTEXT", "PLAINTEXT"], &[]).unwrap();
    assert!(!loaded(&imported).security.plain_without_tls);
    let user = &imported.secrets.unwrap().users[0];
    assert_eq!((&*user.password, user.mechanism), ("hunter2 \"//;", PasswordMechanism::Plain));
}

#[test]
fn a_spelling_that_kafka_overlooks_takes_no_protection_away() {
    let more = [
        "LISTENERS=MY_A://:1,B://:2,C://:3",
        "ADVERTISED_LISTENERS=MY_A://a:1,B://a:2",
        "LISTENER_SECURITY_PROTOCOL_MAP=MY_A:SSL,B:PLAINTEXT,C:PLAINTEXT",
        "SSL_CLIENT_AUTH=required",
    ];
    for (own, expected) in [("MY_A", ClientAuth::Required), ("MY__A", ClientAuth::None)] {
        let own = format!("LISTENER_NAME_{own}_SSL_CLIENT_AUTH=none");
        let imported = translated([""; 3], &[&more[..], &[&own]].concat()).unwrap();
        assert_eq!(loaded(&imported).security.client_auth, expected, "{own}");
    }
}
