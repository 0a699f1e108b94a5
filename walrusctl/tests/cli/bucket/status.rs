//! What `bucket status` promises.

use anyhow::{Result, ensure};
use walrus_tests::{Node, NodeSettings, folder};

use super::{NO_TAILS, World, fails};
use crate::tool;

const ALL_UPLOADED: &str = "All records of the bucket's topics were uploaded";

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_record_that_was_just_acknowledged_is_not_reported_as_uploaded() -> Result<()> {
    let directory = folder()?;
    // Without tails, the records of an open segment are never uploaded.
    let settings = NodeSettings::with("bucket: { tail-ms: 0 }");
    let node = Node::start(&directory.path().join("data"), settings)?;
    let bucket = directory.path().join("bucket");
    tool::done(&node, &format!("bucket add file://{}", bucket.display()))?;
    tool::done(&node, "topic create orders")?;
    tool::until_said(&node, "bucket status", ALL_UPLOADED)?;

    tool::say(&node, "produce orders", "paid\n")?.text()?;
    let status = tool::done(&node, "bucket status")?;
    ensure!(!status.contains(ALL_UPLOADED) && status.contains(" of orders"), "{status}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_json_form_has_the_verdict_and_knows_a_record_that_was_just_acknowledged() -> Result<()> {
    let world = World::new(1, NO_TAILS)?;
    world.ctl("topic create orders")?.text()?;
    world.feed("produce orders", "paid")?.text()?;
    let status = world.ctl("bucket status -o json")?.json()?;
    ensure!(status["exposed"][0]["topic"] == "orders", "{status}");
    ensure!(status["verdict"] == "incomplete" && status["kind"] == "BucketStatus", "{status}");
    Ok(())
}

#[test]
fn adding_the_same_bucket_again_has_nothing_to_do() -> Result<()> {
    let world = World::new(1, NO_TAILS)?;
    for end in ["", "/"] {
        let said = world.ctl(&format!("bucket add {}{end}", world.url()))?.text()?;
        ensure!(said.starts_with("nothing to do"), "{said}");
    }
    fails(&world.ctl(&format!("bucket add {}-new", world.url()))?, "bucket replace")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_backlog_that_fills_several_tails_reaches_the_bucket_without_a_seal() -> Result<()> {
    let directory = folder()?;
    // Only the first tail is due within the test, so the others must follow it early.
    let settings = NodeSettings::with("bucket: { tail-ms: 3600000 }");
    let node = Node::start(&directory.path().join("data"), settings)?;
    let record = "x".repeat(500_000) + "\n";
    tool::say(&node, "produce orders", &record.repeat(140))?.text()?;

    let url = format!("file://{}", directory.path().join("bucket").display());
    tool::done(&node, &format!("bucket add {url}"))?;
    tool::until_said(&node, "bucket status", ALL_UPLOADED)?;
    let plan = tool::say(&node, &format!("cluster restore {url} --plan -o json"), "")?.json()?;
    ensure!(super::ends(&plan, "orders").iter().sum::<i64>() == 140, "{plan}");
    Ok(())
}
