//! A partition whose quorum is gone for good: two of the three nodes that store it.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{process::Outcome, wait::eventually};
use walrus_tests::{Cluster, NodeSettings, text::TextClient};

use crate::tool;

/// Runs `walrusctl` through node `through`.
fn ctl(cluster: &Cluster, through: i32, args: &[&str]) -> Result<Outcome> {
    tool::run(cluster.node(through).admin_address(), &[&["-o", "json"], args].concat(), b"")
}

/// The document that it shows when it does what it should.
fn shown(cluster: &Cluster, through: i32, args: &[&str]) -> Result<Value> {
    ctl(cluster, through, args)?.json().with_context(|| format!("{args:?}"))
}

/// Its exit status and the code of its error when it does not.
fn refused(cluster: &Cluster, through: i32, args: &[&str]) -> Result<(i32, Value)> {
    let Outcome { status, err: error, .. } = ctl(cluster, through, args)?;
    let error = error.get(error.find('{').context("no error")?..).context("no error")?;
    let mut document: Value = serde_json::from_str(error).with_context(|| error.to_owned())?;
    ensure!(document["error"]["hint"].is_string(), "no next step: {document}");
    Ok((status, document["error"]["code"].take()))
}

fn newest(cluster: &Cluster, through: i32) -> Result<Value> {
    let chain = shown(cluster, through, &["segment", "chain", "t/0"])?;
    chain["items"].as_array().and_then(|items| items.last().cloned()).context("a segment")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_partition_whose_quorum_is_gone_is_sealed_when_an_operator_gives_up_what_is_missing()
-> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), 5, &NodeSettings::default())?;
    shown(&cluster, 1, &["cluster", "health", "--wait", "--timeout", "1m"])?;
    // Without two of five the others still agree on metadata.
    eventually("five voters", || {
        let raft = shown(&cluster, 1, &["raft", "status"])?;
        ensure!(raft["voters"] == 5, "{raft}");
        Ok(())
    })?;
    let mut client = TextClient::connect(cluster.node(1).client_address())?;
    ensure!(client.ask(b"REGISTER t")? == b"OK", "no topic");
    // It may have begun narrow, with those that were known to be there.
    eventually("three replicas", || {
        let segment = newest(&cluster, 1)?;
        ensure!(
            segment["members"].as_array().is_some_and(|members| members.len() >= 3),
            "{segment}"
        );
        Ok(())
    })?;
    for number in 0..20 {
        ensure!(client.ask(format!("PUT t {number}").as_bytes())? == b"OK", "{number}");
    }
    let unsafe_seal = ["segment", "unsafe-seal", "t/0"];
    let healthy = refused(&cluster, 1, &unsafe_seal)?;
    assert_eq!(healthy, (6, "not_blocked".into()), "its leader lives");

    let open = newest(&cluster, 1)?;
    let leader = i32::try_from(open["leader"].as_i64().context("a leader")?)?;
    let members = open["members"].as_array().context("members")?.iter();
    let members: Vec<i64> = members.filter_map(Value::as_i64).collect();
    let other = members.iter().find(|member| **member != i64::from(leader)).context("another")?;
    // In this order: with its leader gone first it might be sealed in time.
    cluster.node_mut(i32::try_from(*other)?).kill()?;
    cluster.node_mut(leader).kill()?;
    let lives = |node: &i32| *node != leader && i64::from(*node) != *other;
    let through = (1..=5).find(lives).context("somebody lives")?;

    let dry = ["segment", "unsafe-seal", "t/0", "--dry-run"];
    let plan = eventually("a seal that waits for votes", || shown(&cluster, through, &dry))?;
    assert_eq!(
        plan["effects"][1], "it is sealed with 1 of 2 replicas that a normal seal needs",
        "{plan}"
    );
    let warnings = plan["warnings"].as_array().context("a list")?;
    assert_eq!(warnings.len(), 3, "what is lost, and who is missing: {plan}");
    let told = plan["effects"][0].as_str().and_then(|told| told.rsplit(' ').next());
    let end: i64 = told.context("an end")?.parse()?;

    // Nobody is there to ask, and a slip of the hand is no agreement.
    for more in [&[][..], &["--confirm=t/1"], &["--confirm=t"]] {
        let args = [&unsafe_seal[..], more].concat();
        let status = ctl(&cluster, through, &args)?.status;
        assert_eq!(status, 2, "{args:?}");
    }
    let still = newest(&cluster, through)?;
    assert_eq!((&still["epoch"], &still["open"]), (&open["epoch"], &true.into()), "{still}");

    let args = [&unsafe_seal[..], &["--confirm=t/0", "--wait", "--timeout", "30s"]].concat();
    let done = shown(&cluster, through, &args)?;
    assert_eq!((&done["state"], &done["verb"]), (&"done".into(), &"unsafe_seal".into()), "{done}");
    let chain = shown(&cluster, through, &["segment", "chain", "t/0"])?;
    let items = chain["items"].as_array().context("a list")?;
    let next = items.iter().find(|segment| segment["base"] == end).context("it goes on")?;
    assert_eq!(next["reason"], "unsafe seal", "{chain}");
    let loss = &chain["losses"][0];
    assert_eq!((&loss["epoch"], &loss["from"]), (&open["epoch"], &end.into()), "{chain}");

    let mut client = TextClient::connect(cluster.node(through).client_address())?;
    // Nodes hear of the new leader one after the other.
    eventually("an accepted entry", || {
        let answer = client.ask(b"PUT t on it goes")?;
        ensure!(answer == b"OK", "{}", String::from_utf8_lossy(&answer));
        Ok(())
    })?;
    let again = refused(&cluster, through, &args)?;
    assert_eq!(again, (6, "not_blocked".into()), "it is led");
    Ok(())
}
