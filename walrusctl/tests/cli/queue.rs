//! Share groups and Streams groups on real nodes. `tests/interop/queues` has other people's clients.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use tokio::runtime::Runtime;
use walrus_kafka_client::{AcknowledgeType, Client, Delivered, Limits, Worker};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Cluster, Node, NodeSettings, folder, program, raw::RawClient, terminal::Terminal,
};
use walrus_wire::streams::{HeartbeatRequest, InternalTopic, Subtopology, Topology};

use crate::tool::{World, done, expect, say, until_said};

/// Topic `t` with a to d, and group `g` that starts at its beginning.
fn prepare(node: &Node, configs: &str) -> Result<()> {
    done(node, "topic create t --partitions 1")?;
    done(node, format!("config set --group g --yes share.auto.offset.reset=earliest share.record.lock.duration.ms=1h {configs}").trim())?;
    say(node, "produce t", "a\nb\nc\nd\n")?.text().map(drop)
}

struct Member {
    worker: Worker,
    runtime: Runtime,
}

impl Member {
    fn join(node: &Node) -> Result<Self> {
        let runtime = Runtime::new()?;
        let client = Client::new(vec![node.bootstrap().parse()?], Limits::default());
        let worker = runtime.block_on(Worker::join(&client, "g", "t"))?;
        Ok(Self { worker, runtime })
    }

    fn takes(&mut self, offset: i64, count: i16) -> Result<Delivered> {
        // An error of the worker ends the wait at once.
        let got = eventually("a record", || {
            let fetched = self.runtime.block_on(self.worker.fetch(1));
            fetched.map(|mut delivered| delivered.pop()).transpose().context("nothing has come")
        })??;
        ensure!((got.offsets.start, got.count) == (offset, count), "{got:?}");
        Ok(got)
    }

    fn says(&mut self, what: &Delivered, verdict: AcknowledgeType) -> Result<()> {
        Ok(self.runtime.block_on(self.worker.acknowledge(what, verdict))?)
    }
}

fn status(node: &Node) -> Result<Value> {
    say(node, "group get g -o json", "")?.json()
}

fn console_shows(node: &Node, part: &str) -> Result<()> {
    let arguments =
        ["--endpoint", &node.admin_address().to_string(), "--group", "g"].map(str::to_owned);
    Terminal::start(&program("walrus-tui")?, &arguments, (140, 40))?
        .until(part, |shows| shows.contains(part))
        .map(drop)
}

#[test]
fn a_reset_before_the_first_worker_makes_a_share_group() -> Result<()> {
    let world = World::new()?;
    prepare(&world.node, "")?;
    done(&world.node, "group reset g --topic t --to 2 --yes")?;
    Member::join(&world.node)?.takes(2, 1).map(drop)
}

#[test]
fn the_start_is_stored_at_the_first_fetch_and_a_reset_reaches_the_leader() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    prepare(node, "")?;
    assert_eq!(done(node, "consume t --queue late")?, "");
    say(node, "produce t", "e\nf\n")?.text()?;
    assert_eq!(
        [done(node, "consume t --queue late -n 1")?, done(node, "consume t --queue late")?],
        ["e\n", "f\n"]
    );
    done(node, "group reset late --to 3 --yes")?;
    done(node, "group copy late twin --yes")?;
    assert_eq!(
        [done(node, "consume t --queue late")?, done(node, "consume t --queue twin")?],
        ["d\ne\nf\n"; 2]
    );
    done(node, "group reset late --to 0 --yes")?;
    done(node, "group delete late --yes")?;
    assert_eq!(done(node, "consume t --queue late")?, "");
    Ok(())
}

#[test]
fn a_group_can_start_at_a_time_and_its_records_count_against_the_fetch_quota() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    prepare(node, "")?;
    done(node, "config set --group g --yes share.auto.offset.reset=by_duration:PT1H")?;
    done(node, "quota set consumer_byte_rate=1 --client-id <default> --yes")?;
    let mut member = Member::join(node)?;
    member.takes(0, 1)?;
    until_said(node, "client list", "consumer_byte_rate")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_record_waits_for_its_dead_letter_even_over_a_restart_and_can_be_sent_again() -> Result<()> {
    let mut world = World::new()?;
    prepare(
        &world.node,
        "share.delivery.count.limit=2 errors.deadletterqueue.topic.name=dlq.t errors.deadletterqueue.copy.record.enable=true",
    )?;
    expect(
        &world.node,
        "config set --group g --yes errors.deadletterqueue.topic.name=t",
        6,
        "dlq.",
    )?;
    let script =
        "read value; echo $value$RECORD_ATTEMPT; case $value in b) exit 65;; c) exit 1;; esac";
    assert_eq!(
        world.ctl(&["consume", "t", "--queue", "g", "--exec", script])?.text()?,
        "a1\nb1\nc1\nc2\nd1\n"
    );
    world.node.kill()?;
    world.node.restart()?;
    let node = &world.node;
    until_said(node, "group get g", "archiving 2")?;
    until_said(node, "cluster health", "cannot write dead letters: topic dlq.t does not exist")?;
    done(node, "topic create dlq.t --partitions 1")?;
    until_said(node, "why group g", "does not allow them")?;
    done(node, "topic alter dlq.t --yes --set errors.deadletterqueue.group.enable=true")?;
    until_said(
        node,
        "group get g",
        "accepted 2, released 2, rejected 1, exhausted 1, dead letters 2",
    )?;
    assert_eq!(done(node, "consume dlq.t --header __dlq.errors.delivery.count=2")?, "c\n");
    expect(node, "group resend g --since 1h --yes", 0, "sent 2 records again")?;
    assert_eq!(done(node, "consume t --queue g")?, "b\nc\n");
    until_said(node, "event list", "sent again")
}

#[test]
fn an_operator_sees_who_holds_a_record_and_can_release_it() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    prepare(node, "")?;
    let mut member = Member::join(node)?;
    let held = member.takes(0, 1)?;
    assert_eq!(done(node, "consume t --queue g")?, "b\nc\nd\n");
    assert_eq!(status(node)?["lag_records"], 1);
    expect(node, "group get g", 0, "by client walrus at 127.")?;
    console_shows(node, "offset 0: attempt 1, held for")?;
    let series =
        r#"walrus_queue_records_total{group="g",topic="t",partition="0",outcome="accepted"} 3"#;
    node.admin().until_contains("/metrics", series)?;
    expect(node, "group release g t/0 1", 6, "neither held nor delayed")?;
    done(node, "group release g t/0 0")?;
    ensure!(member.says(&held, AcknowledgeType::Accept).is_err());
    member.takes(0, 1)?;
    // Its connection closes.
    drop(member);
    Member::join(node)?.takes(0, 2).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_restored_queue_delivers_the_records_that_get_the_offsets_of_lost_ones() -> Result<()> {
    let bucket = folder()?;
    let mut old = World::with("bucket: {tail-ms: 0}")?;
    let new = World::new()?;
    let url = format!("file://{}", bucket.path().display());
    prepare(&old.node, "")?;
    done(&old.node, "rollover t/0 --yes --wait")?;
    say(&old.node, "produce t", "lost\n")?.text()?;
    done(&old.node, "consume t --queue g")?;
    done(&old.node, "rollover __consumer_offsets --yes --wait")?;
    done(&old.node, &format!("bucket add {url}"))?;
    until_said(&old.node, "bucket status -o json", "\"segments\": 2")?;
    old.node.kill()?;
    done(&new.node, &format!("cluster restore {url} --take-over --yes"))?;
    say(&new.node, "produce t", "new\n")?.text()?;
    assert_eq!(done(&new.node, "consume t --queue g")?, "new\n");
    Ok(())
}

#[test]
fn a_streams_group_says_why_it_is_not_ready_and_gets_its_internal_topics() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    prepare(node, "")?;
    // It creates the topic of the coordinators.
    done(node, "consume t --queue other")?;
    let log = |name: &str, replication_factor| InternalTopic {
        name: name.into(),
        replication_factor,
        ..InternalTopic::default()
    };
    let part = Subtopology {
        sources: vec!["in".into()],
        changelogs: vec![log("log", 0), log("wide", -5)],
        ..Subtopology::default()
    };
    let request = HeartbeatRequest {
        group: "g".into(),
        member: "m".into(),
        topology: Some(Topology { epoch: 0, subtopologies: vec![part] }),
        active: Some(vec![]),
        standby: Some(vec![]),
        warmup: Some(vec![]),
        ..HeartbeatRequest::default()
    };
    let mut client = RawClient::connect(node.client_address())?;
    let mut gets = |part: &str| {
        eventually(part, || {
            let answer = format!("{:?}", client.ask(0, &request)?);
            ensure!(answer.contains(part), "{answer}");
            Ok(())
        })
    };
    gets("source topics are missing: in")?;
    console_shows(node, "is not ready: source topics are missing: in")?;
    done(node, "topic create in --partitions 2")?;
    gets("internal topics are missing: wide; ")?;
    done(node, "topic create wide --partitions 2")?;
    gets("partitions: [0, 1]")
}

/// A move waits only two seconds for the acknowledgement of this test.
mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_roll_keeps_the_locks_a_move_waits_for_them_and_a_kill_uses_up_no_attempt() -> Result<()> {
        let folder = folder()?;
        let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
        cluster.wait_until_all_vote()?;
        prepare(cluster.node(1), "")?;
        let mut member = Member::join(cluster.node(1))?;
        let first = cluster.leader(1, "t", 0)?;
        let held = member.takes(0, 1)?;
        let second = first % 3 + 1;
        done(cluster.node(1), "rollover t/0 --yes --wait")?;
        done(cluster.node(1), &format!("segment move-leader t/0 {second} --yes"))?;
        std::thread::sleep(std::time::Duration::from_millis(700));
        member.says(&held, AcknowledgeType::Accept)?;
        until("the move", || cluster.leader(1, "t", 0).is_ok_and(|leader| leader == second))?;
        let released = member.takes(1, 1)?;
        member.says(&released, AcknowledgeType::Release)?;
        member.takes(1, 2)?;
        let accepted = member.takes(2, 1)?;
        member.says(&accepted, AcknowledgeType::Accept)?;
        cluster.node_mut(second).kill()?;
        member.takes(1, 2)?;
        member.takes(3, 1).map(drop)
    }
}
