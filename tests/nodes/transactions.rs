//! The rules of transactions on real nodes, request by request.

use anyhow::{Context as _, Result, ensure};
use walrus_load::topic;
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Cluster, Node, NodeSettings, folder,
    load::Topics,
    offsets,
    raw::RawClient,
    reading,
    text::TextClient,
    transactions::{RawProducer, fetch},
};
use walrus_wire::kafka_protocol::messages::{DescribeTransactionsRequest, FindCoordinatorRequest};

const TOPIC: &str = "paid";
const MINUTE: i32 = 60_000;
const INVALID_PRODUCER_EPOCH: i16 = 47;
const INVALID_TXN_STATE: i16 = 48;
const PRODUCER_FENCED: i16 = 90;

/// A node with a topic whose segments have two batches each.
fn start() -> Result<(tempfile::TempDir, Node)> {
    let folder = folder()?;
    let settings = NodeSettings::with("transactions: { partitions: 2, spent-records-max: 5 }");
    let node = Node::start(&folder.path().join("data"), settings)?;
    let configs = [("walrus.segment.entries".to_owned(), "2".to_owned())];
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &configs)?;
    Ok((folder, node))
}

fn producer(node: &Node, id: &str, has_v2: bool) -> Result<RawProducer> {
    RawProducer::init(node.client_address(), id, TOPIC, has_v2, MINUTE)
}

/// The values that a consumer with `read_committed` gets once the last stable offset is `stable`.
fn committed_at(node: &Node, stable: i64) -> Result<String> {
    eventually(&format!("the last stable offset {stable}"), || {
        let found = fetch(node.client_address(), TOPIC, 0, true)?.last_stable_offset;
        ensure!(found == stable, "it is {found}");
        Ok(())
    })?;
    let read = reading::committed(&node.cluster(), TOPIC, 1)?;
    Ok(read.into_iter().filter_map(|record| record.value).collect())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn an_open_transaction_holds_back_later_ones_across_seals_and_a_kill() -> Result<()> {
    let (_folder, mut node) = start()?;
    let mut slow = producer(&node, "slow", true)?;
    let mut quick = producer(&node, "quick", true)?;
    ensure!([quick.send("k", "a")?, quick.end(true)?, quick.send("k", "B")?] == [0; 3]);
    ensure!(
        [slow.send("k", "X")?, quick.end(false)?, quick.send("k", "c")?, slow.send("k", "Y")?]
            == [0; 4]
    );
    ensure!(quick.end(true)? == 0);
    assert_eq!(committed_at(&node, 3)?, "a");

    node.kill()?;
    node.restart()?;
    assert_eq!(committed_at(&node, 3)?, "a");
    slow.client = RawClient::connect(node.client_address())?;
    ensure!(slow.end(false)? == 0);
    assert_eq!(committed_at(&node, 9)?, "ac");
    let uncommitted = fetch(node.client_address(), TOPIC, 2, false)?;
    assert_eq!(uncommitted.aborted_transactions, None);
    Ok(())
}

#[test]
fn a_batch_outside_of_its_transaction_is_refused_and_leaves_nothing_open() -> Result<()> {
    let (_folder, node) = start()?;
    let mut old = producer(&node, "old", false)?;
    assert_eq!(old.send("k", "not added")?, INVALID_TXN_STATE);
    ensure!([old.add()?, old.send("k", "a")?, old.end(true)?] == [0; 3]);
    assert_eq!(committed_at(&node, 2)?, "a");
    assert_eq!(old.send("k", "late")?, INVALID_TXN_STATE);

    let mut new = producer(&node, "new", true)?;
    let before = new.producer;
    ensure!([new.send("k", "b")?, new.end(true)?] == [0; 2]);
    assert_eq!(committed_at(&node, 4)?, "ab");
    new.producer = before;
    new.sequence = 1;
    assert_eq!(new.send("k", "late")?, INVALID_PRODUCER_EPOCH);
    assert_eq!(fetch(node.client_address(), TOPIC, 0, true)?.high_watermark, 4);
    Ok(())
}

#[test]
fn a_successor_aborts_the_open_transaction_and_fences_its_producer() -> Result<()> {
    let (_folder, node) = start()?;
    let mut zombie = producer(&node, "same", false)?;
    assert_eq!(zombie.producer.epoch.0, 0);
    ensure!([zombie.add()?, zombie.send("k", "X")?] == [0; 2]);
    let mut successor = producer(&node, "same", false)?;
    assert_eq!(zombie.send("k", "Y")?, INVALID_PRODUCER_EPOCH);
    assert_eq!([zombie.add()?, zombie.end(true)?], [PRODUCER_FENCED; 2]);
    ensure!([successor.add()?, successor.send("k", "a")?, successor.end(true)?] == [0; 3]);
    assert_eq!(committed_at(&node, 4)?, "a");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_transaction_times_out_after_a_restart_without_any_request_of_its_producer() -> Result<()> {
    let (_folder, mut node) = start()?;
    let mut gone = RawProducer::init(node.client_address(), "gone", TOPIC, true, 3_000)?;
    ensure!(gone.send("k", "X")? == 0);
    node.kill()?;
    node.restart()?;
    assert_eq!(committed_at(&node, 2)?, "");
    Ok(())
}

#[test]
fn an_end_from_a_connection_that_was_given_up_does_not_end_the_next_transaction() -> Result<()> {
    let (_folder, node) = start()?;
    let mut writer = producer(&node, "one", false)?;
    ensure!([writer.add()?, writer.send("k", "X")?] == [0; 2]);
    let delayed = writer.ending(true);
    let mut given_up =
        std::mem::replace(&mut writer.client, RawClient::connect(node.client_address())?);
    ensure!([writer.end(false)?, writer.add()?, writer.send("k", "Y")?] == [0; 3]);
    ensure!(given_up.ask(3, &delayed)?.error_code != 0, "the delayed commit was accepted");
    ensure!(writer.end(false)? == 0);
    assert_eq!(committed_at(&node, 4)?, "");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_delayed_end_does_not_end_the_next_transaction_after_a_move_of_the_coordinator() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::with("transactions: { partitions: 1 }");
    let cluster = Cluster::start(folder.path(), 3, &settings)?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, 1), 3, &[])?;
    let connect = |node| RawClient::connect(cluster.node(node).client_address());
    let find = FindCoordinatorRequest::default().with_key("one".into()).with_key_type(1);
    let coordinator = || Ok::<_, anyhow::Error>(connect(1)?.ask(3, &find)?.node_id.0);
    until("a coordinator", || coordinator().is_ok_and(|node| node > 0))?;
    let home = coordinator()?;
    let away = home % 3 + 1;
    let move_to = |node| {
        let others = || cluster.ids().into_iter().filter(|other| *other != node);
        others().try_for_each(|other| operate(cluster.node(node), "drain", other))?;
        until("the move", || coordinator().is_ok_and(|now| now == node))?;
        others().try_for_each(|other| operate(cluster.node(node), "undrain", other))
    };
    let mut writer = producer(cluster.node(home), "one", false)?;
    ensure!(writer.add()? == 0);
    let delayed = writer.ending(true);
    let mut at_home = std::mem::replace(&mut writer.client, connect(home)?);
    let mut at_away = connect(away)?;
    ensure!(at_away.ask(3, &find)?.error_code == 0);
    ensure!([writer.end(true)?, writer.add()?] == [0; 2]);

    move_to(away)?;
    // COORDINATOR_LOAD_IN_PROGRESS and NOT_COORDINATOR, until the coordinator closes the connection.
    let mut code = None;
    until("a final answer", || {
        code = at_away.ask(3, &delayed).ok().map(|answer| answer.error_code);
        !matches!(code, Some(14 | 16))
    })?;
    assert_eq!(code, None, "a connection that is older than the coordinator was served");

    move_to(home)?;
    let describe = DescribeTransactionsRequest::default()
        .with_transactional_ids(vec![delayed.transactional_id.clone()]);
    until("the loaded coordinator", || {
        at_home.ask(0, &describe).is_ok_and(|answer| answer.transaction_states[0].error_code == 0)
    })?;
    ensure!(at_home.ask(3, &delayed)?.error_code != 0, "the delayed commit was accepted");
    assert_eq!(writer.end(false)?, 0);
    Ok(())
}

fn operate(at: &Node, verb: &str, node: i32) -> Result<()> {
    at.ctl(&["node", verb, &node.to_string(), "--yes", "--wait"])?
        .text()
        .with_context(|| format!("{verb} {node}"))
        .map(drop)
}

#[test]
fn get_hands_out_committed_records_only_and_its_cursor_passes_the_others() -> Result<()> {
    let (_folder, node) = start()?;
    let mut text = TextClient::connect(node.client_address())?;
    let mut all = || {
        let answers = std::iter::repeat_with(|| text.ask(b"GET paid").map(String::from_utf8));
        let answers =
            answers.take_while(|answer| !matches!(answer, Ok(Ok(text)) if text == "EMPTY"));
        answers.take(9).map(|answer| Ok(answer??.replace("OK ", ""))).collect::<Result<String>>()
    };
    let mut slow = producer(&node, "slow", true)?;
    let mut quick = producer(&node, "quick", true)?;
    ensure!([quick.send("k", "X")?, quick.end(false)?, quick.send("k", "a")?] == [0; 3]);
    ensure!([slow.send("k", "Y")?, quick.send("k", "b")?, quick.end(true)?] == [0; 3]);
    assert_eq!((committed_at(&node, 3)?, all()?), ("a".into(), "a".into()));
    ensure!([slow.send("k", "Z")?, slow.end(false)?] == [0; 2]);
    assert_eq!((committed_at(&node, 8)?, all()?), ("ab".into(), "b".into()));
    let mut client = RawClient::connect(node.client_address())?;
    eventually("a cursor at the end", || {
        let committed = offsets::committed(&mut client, "walrus.get.paid", TOPIC, false)?;
        ensure!(committed == (0, 8), "code and offset are {committed:?}");
        Ok(())
    })
}
