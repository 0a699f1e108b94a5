//! What `walrusctl why` finds out from real clients and from the tests of the nodes.

use std::{net::TcpListener, time::Duration};

use anyhow::{Result, ensure};
use rdkafka::{
    ClientConfig,
    consumer::{BaseConsumer, Consumer as _},
    producer::{BaseProducer, BaseRecord, Producer as _},
};
use walrus_testing::wait::{PATIENCE, eventually};
use walrus_tests::{Cluster, Node, NodeSettings, folder, raw::RawClient};
use walrus_wire::kafka_protocol::{
    messages::{
        IncrementalAlterConfigsRequest, ListConfigResourcesRequest,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
    protocol::StrBytes,
};

const POLL: Duration = Duration::from_millis(100);

fn ctl(node: &Node, line: &str) -> Result<String> {
    node.ctl(&line.split(' ').collect::<Vec<_>>())?.text()
}

/// Calls `work` until `walrusctl` answers `line` with these words, and returns the answer.
fn says(node: &Node, line: &str, words: &str, mut work: impl FnMut()) -> Result<String> {
    eventually(words, || {
        work();
        let said = ctl(node, line)?;
        ensure!(said.contains(words), "{said}");
        Ok(said)
    })
}

fn config(node: &Node, client: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", node.bootstrap()).set("client.id", client);
    config
}

#[test]
fn a_misspelled_topic_is_found_by_its_client_with_the_name_that_was_meant() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    ctl(&node, "topic create orders")?;
    let calm = ctl(&node, "why")?;
    ensure!(
        calm.contains("ruled out:") && calm.contains("no client keeps being rejected"),
        "{calm}"
    );

    let consumer: BaseConsumer = config(&node, "reader").set("group.id", "billing").create()?;
    consumer.subscribe(&["ordres"])?;
    let said = says(&node, "why reader", "cannot use topic ordres", || drop(consumer.poll(POLL)))?;
    ensure!(said.contains("a topic with a similar name is orders"), "{said}");

    let unknown = node.ctl(&["why", "oders"])?;
    ensure!(unknown.status == 3 && unknown.err.contains("did you mean orders?"), "{unknown:?}");
    Ok(())
}

#[test]
fn a_command_that_only_looks_is_no_rejected_client_but_one_that_consumes_is() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let ledger = || anyhow::Ok(node.admin().get("/v1/rejections")?.body);
    ensure!(node.ctl(&["topic", "get", "ordres"])?.status == 3);
    ensure!(node.ctl(&["topic", "keys", "ordres/0"])?.status == 3);
    ensure!(!ledger()?.contains("ordres"), "{}", ledger()?);

    ensure!(node.ctl(&["consume", "ordres"])?.status == 3);
    ensure!(ledger()?.contains("ordres"), "{}", ledger()?);
    Ok(())
}

#[test]
fn undo_takes_back_the_whole_last_change_and_refuses_what_it_cannot() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    ctl(&node, "topic create orders --set retention.ms=30d")?;
    let refused = node.ctl(&["undo", "--yes"])?;
    ensure!(refused.status == 6 && refused.err.contains("never deletes a topic"), "{refused:?}");

    let before = ctl(&node, "export")?;
    ensure!(before.contains("retention.ms: 30d"), "{before}");
    ctl(&node, "topic alter orders --set retention.ms=60d --set max.message.bytes=1000 --yes")?;
    ctl(&node, "undo --dry-run")?;
    ensure!(ctl(&node, "export")? != before, "a dry run has changed something");
    ctl(&node, "undo --yes")?;
    ensure!(ctl(&node, "export")? == before);
    ensure!(node.ctl(&["undo", "4711", "--yes"])?.status == 3);
    Ok(())
}

#[test]
fn undo_rejects_an_entry_whose_value_has_changed_again_or_whose_topic_was_deleted() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    ctl(&node, "topic create orders")?;
    ctl(&node, "topic alter orders --set max.message.bytes=1000 --yes")?;
    let last = node.admin().document("/v1/undo")?;
    let entry = last["entries"][0]["entry"].to_string();
    let is_superseded = || -> Result<bool> {
        Ok(node.ctl(&["undo", &entry, "--dry-run"])?.err.contains("was superseded by entry"))
    };
    ctl(&node, "topic alter orders --set max.message.bytes=2000 --yes")?;
    ensure!(is_superseded()?);
    ctl(&node, "undo --yes")?;
    ctl(&node, &format!("undo {entry} --dry-run"))?;

    ctl(&node, "topic delete orders --yes")?;
    ctl(&node, "topic create orders --set max.message.bytes=1000")?;
    ensure!(is_superseded()?);
    Ok(())
}

#[test]
fn the_key_that_makes_a_partition_large_is_named() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    ctl(&node, "topic create orders --partitions 4")?;
    let producer: BaseProducer = config(&node, "shop").create()?;
    let value = vec![7; 10_000];
    for number in 0..400 {
        let key = if number % 4 == 0 { format!("small-{number}") } else { "whale".to_owned() };
        let record = BaseRecord::to("orders").partition(2).key(&key).payload(&value);
        producer.send(record).map_err(|(why, _)| why)?;
    }
    producer.flush(PATIENCE)?;
    says(&node, "why orders", "whale (75 %)", || ()).map(drop)
}

#[test]
fn a_client_pushes_metrics_only_where_a_subscription_asks_for_them() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let text = StrBytes::from_static_str;
    let configs = [("metrics", "*"), ("interval.ms", "500"), ("match", "client_id=shop")].map(
        |(name, value)| {
            AlterableConfig::default().with_name(text(name)).with_value(Some(text(value)))
        },
    );
    let resource =
        AlterConfigsResource::default().with_resource_type(16).with_resource_name(text("all"));
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![resource.with_configs(configs.into())]);
    let mut admin = RawClient::connect(node.client_address())?;
    let response = admin.ask(1, &request)?;
    ensure!(response.responses[0].error_code == 0, "{response:?}");
    let listed = admin.ask(0, &ListConfigResourcesRequest::default())?;
    ensure!(listed.config_resources[0].resource_name == text("all"), "{listed:?}");

    let producers: [BaseProducer; 2] =
        [config(&node, "shop").create()?, config(&node, "other").create()?];
    let write = || {
        for producer in &producers {
            drop(producer.send(BaseRecord::<(), _>::to("orders").payload("v")));
            producer.poll(POLL);
        }
    };
    says(&node, "why client shop", "producer.record.queue.time.avg", write)?;
    let other = says(&node, "why client other", "writes orders", write)?;
    ensure!(!other.contains("pushed"), "{other}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_advertised_address_that_leads_elsewhere_is_broken_and_that_of_a_further_listener_untested()
-> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    says(cluster.node(1), "why", "the advertised addresses lead to their nodes", || ())?;

    let closed = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let of_another = cluster.node(2).client_address();
    let settings = NodeSettings::default()
        .flag("--client-advertise", of_another)
        .flag("--listener", format!("outside=127.0.0.1:0,advertise={closed}"));
    cluster.node_mut(3).terminate()?;
    cluster.node_mut(3).configure(settings);
    cluster.restart([3])?;
    let broken =
        format!("n3 advertises {of_another}, where the nodes do not reach it (something else");
    let said = says(cluster.node(1), "why n3", &broken, || ())?;
    ensure!(said.starts_with(&broken), "{said}");
    says(cluster.node(1), "why n3", &format!("address {closed} untested"), || ()).map(drop)
}
