//! Wall clocks that jump. An hour forth and back under load has no effect: leases, elections and the
//! age of segments are counted by clocks that no one sets. A year ahead deletes nothing.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{http::Response, wait::until};
use walrus_tests::{
    Cluster, Node,
    clocks::Clocks,
    fault::{Victim, seeded},
    folder,
    reach::{Reach, load_on, verify},
    text::TextClient,
};

/// How many seconds a node's wall clock is ahead, by when it says that its process was started.
fn ahead(cluster: &Cluster, id: i32) -> Result<f64> {
    let page = cluster.node(id).admin().get("/metrics")?.body;
    let started = page.lines().find_map(|line| line.strip_prefix("process_start_time_seconds "));
    let started: f64 = started.context("no start time")?.parse()?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64();
    let age = now - started;
    Ok(if age.abs() < 600.0 { 0.0 } else { -age })
}

const YEAR_S: i64 = 400 * 86_400;

/// What a node says of its files that go.
fn gc(node: &Node) -> Result<serde_json::Value> {
    let status = node.admin().document("/v1/gc")?;
    Ok(status["items"][0]["gc"].clone())
}

fn is_paused(node: &Node) -> bool {
    gc(node).is_ok_and(|gc| gc["pause"].is_object())
}

/// The first entry that is left of a topic that nobody has read yet.
fn first(node: &Node, topic: &str) -> Result<String> {
    let answer =
        TextClient::connect(node.client_address())?.ask(format!("GET {topic}").as_bytes())?;
    Ok(String::from_utf8(answer)?)
}

#[test]
fn a_clock_that_jumps_a_year_ahead_deletes_nothing_until_it_is_confirmed() -> Result<()> {
    let folder = folder()?;
    let clocks = Clocks::build(folder.path())?;
    clocks.set(1, 0)?;
    let settings = clocks.settings(1).env("WALRUS_MONITOR_CHECK_MS", 50);
    let mut node = Node::start(&folder.path().join("data"), settings)?;
    let mut client = TextClient::connect(node.client_address())?;
    for command in ["REGISTER a", "REGISTER b", "PUT a 1", "PUT b 1"] {
        ensure!(client.ask(command.as_bytes())? == b"OK", "{command}");
    }
    clocks.set(1, YEAR_S)?;
    until("the pause", || is_paused(&node))?;
    let health = node.admin().get("/v1/cluster/health")?.body;
    ensure!(
        health.contains("retention_paused") && health.contains("walrusctl gc resume"),
        "{health}"
    );
    node.admin().until_contains("/v1/events", "its clock jumped ahead by 400 days")?;
    clocks.set(1, 0)?;
    until("its end", || !is_paused(&node))?;
    ensure!(first(&node, "a")? == "OK 1", "it is there");

    // The same at a start, and this time the clock is said to be right.
    ensure!(node.terminate()?.success(), "it stops");
    clocks.set(1, YEAR_S)?;
    node.restart()?;
    until("the pause after a start", || is_paused(&node))?;
    ensure!(TextClient::connect(node.client_address())?.ask(b"PUT b 2")? == b"OK", "it serves");
    let gone = |gc: &serde_json::Value| {
        [&gc["kept"]["segments"], &gc["freed_segments"]].iter().any(|n| n.as_u64() > Some(0))
    };
    until("a look at both topics", || gc(&node).is_ok_and(|gc| gc["look"]["partitions"] == 2))?;
    ensure!(!gone(&gc(&node)?), "{:#}", gc(&node)?);
    let Response { status, body: told, .. } = node.admin().post("/v1/gc/resume", "{}")?;
    ensure!(status == 200 && told.contains("RetentionResumed"), "{status} {told}");
    until("the deletion", || gc(&node).is_ok_and(|gc| gone(&gc)))?;
    ensure!(!is_paused(&node), "it goes on");
    Ok(())
}

/// An election on a busy machine would count as an effect of the clock.
mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_wall_clock_that_jumps_an_hour_has_no_effect() -> Result<()> {
        seeded();
        let folder = folder()?;
        let clocks = Clocks::build(folder.path())?;
        for id in 1..=3 {
            clocks.set(id, 0)?;
        }
        let cluster = Cluster::start_each(folder.path(), 3, |id| clocks.settings(id))?;
        // Records carry the shifted clock's time, and segments would be too old after an hour.
        let configs = [("message.timestamp.type", "LogAppendTime"), ("segment.ms", "1800000")];
        let load = load_on(&cluster, "jumps", &configs)?;
        load.goes_on("at first")?;
        let since = Reach::of(&cluster, "jumps")?;
        for victim in [Victim::Leader, Victim::Controller, Victim::Follower] {
            let id = victim.choose(&cluster, "jumps")?;
            for hours in [1, -1, 0] {
                clocks.set(id, i64::from(hours) * 3_600)?;
                let shifted = |ahead: f64| (ahead / 3_600.0 - f64::from(hours)).abs() < 0.1;
                until("the other time", || ahead(&cluster, id).is_ok_and(shifted))?;
                let first = load.goes_on(&format!("{hours} h ahead at {victim:?} {id}"))?;
                println!("{victim:?} {id} is {hours} h ahead: nothing waits after {first:?}");
            }
        }
        let reached = verify(load, &cluster, since)?;
        ensure!(reached == Reach::default(), "a wall clock had an effect: {reached}");
        Ok(())
    }
}
