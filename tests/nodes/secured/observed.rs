//! `walrusctl --bootstrap --client-config`, with the logins and the view of a Kafka client.

use anyhow::{Context as _, Result, ensure};

use super::{
    Operator,
    by_hand::{Secured, token},
    secret,
};

/// The flags for the client port, with these further properties.
fn flags(secured: &Secured, login: &str) -> Result<String> {
    let file = secured.certs.join("client.properties");
    let ca = secured.certs.join("ca.pem");
    secret(
        &file,
        &format!("security.protocol=SASL_SSL\nssl.ca.location={}\n{login}", ca.display()),
    )?;
    Ok(format!("--bootstrap {} --client-config {}", secured.node.bootstrap(), file.display()))
}

fn stranger() -> Operator {
    Operator { endpoints: String::new(), login: Vec::new() }
}

#[test]
fn a_user_with_one_prefix_sees_only_that_and_is_told_what_is_missing() -> Result<()> {
    let secured = Secured::start("login: scram")?;
    secured.admin.ok("topic create shop-orders --partitions 1", "")?;
    secured.admin.ok("topic create salaries --partitions 1", "")?;
    secured.admin.ok("user create alice --password-file -", "ahorse77")?;
    secured.admin.ok("acl allow alice describe topic:shop-*", "")?;
    let login = "sasl.mechanism=SCRAM-SHA-256\nsasl.username=alice\nsasl.password=ahorse77\n";
    let flags = flags(&secured, login)?;

    let list = stranger().run(&format!("topic list {flags} --columns topic,size"), "")?;
    let cells: Vec<&str> = list.out.split_whitespace().collect();
    assert_eq!(cells, ["TOPIC", "SIZE", "shop-orders", "?"], "{list:?}");
    ensure!(list.err.contains("not seen: sizes") && list.err.contains("user alice"), "{list:?}");
    let topic = stranger().run(&format!("topic get shop-orders {flags}"), "")?;
    ensure!(topic.status == 0 && topic.err.contains("DescribeConfigs"), "{topic:?}");
    let health = stranger().run(&format!("cluster health {flags}"), "")?;
    ensure!(health.printed().contains("user alice"), "{health:?}");
    stranger().is_denied(&format!("acl list {flags}"), "", "ask an administrator")
}

#[test]
fn the_token_of_a_command_logs_in_and_no_hint_repeats_the_command() -> Result<()> {
    let secured = Secured::start("login: oauthbearer")?;
    secured.admin.ok("topic create orders --partitions 1", "")?;
    secured.admin.ok("acl allow alice describe topic:orders", "")?;
    let flags = flags(&secured, "sasl.mechanism=OAUTHBEARER\n")?;
    let script = secured.certs.join("print-token");
    let run = |line: &str| {
        let shell = format!("sh<{}", script.display());
        stranger().run(&format!("{line} {flags} --token-command {shell}"), "")
    };

    let (_, message) = token(1, "alice", 600);
    let bearer = message.split([' ', '\u{1}']).nth(2).context("a token")?;
    secret(&script, &format!("echo {bearer}"))?;
    ensure!(run("topic list")?.text()?.contains("orders"));
    let health = run("cluster health")?;
    ensure!(
        health.err.contains("link assess") && !health.err.contains("print-token"),
        "{health:?}"
    );

    secret(&script, "echo the session has expired >&2; exit 1")?;
    let failed = run("group list")?;
    ensure!(failed.status != 0 && failed.err.contains("the session has expired"), "{failed:?}");
    Ok(())
}
