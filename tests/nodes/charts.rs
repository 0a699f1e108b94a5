//! The charts that real nodes keep.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    ClientConfig,
    producer::{BaseProducer, BaseRecord, Producer as _},
};
use serde_json::Value;
use walrus_testing::wait::PATIENCE;
use walrus_tests::{Cluster, Node, NodeSettings, folder};

const RECORDS: u32 = 300;

fn write(node: &Node) -> Result<()> {
    let producer: BaseProducer =
        ClientConfig::new().set("bootstrap.servers", node.bootstrap()).create()?;
    for number in 0..RECORDS {
        let key = number.to_string();
        producer
            .send(BaseRecord::to("orders").key(&key).payload("value"))
            .map_err(|(why, _)| why)?;
    }
    Ok(producer.flush(PATIENCE)?)
}

/// The highest value of a measure; 0 if it has none.
fn highest(charts: &Value, measure: &str) -> f64 {
    let all = charts["series"].as_array().into_iter().flatten();
    let series = all.filter(|series| series["measure"] == measure);
    let values = series.filter_map(|series| series["values"].as_array()).flatten();
    values.filter_map(Value::as_f64).fold(0.0, f64::max)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn charts_survive_a_restart_and_name_a_node_that_is_down() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.ctl(&["topic", "create", "orders", "-p", "3"])?;
    write(cluster.node(1))?;
    cluster.ctl(&["group", "reset", "billing", "--topic", "orders", "--to", "0", "--yes"])?;
    let admin = cluster.node(1).admin();
    let has_lag = |charts: &Value| highest(charts, "lag_records") == f64::from(RECORDS);
    admin.until_document("/v1/charts?group=billing", has_lag)?;
    admin.until_document("/v1/charts?topic=orders", |charts| highest(charts, "bytes_in") > 0.0)?;
    // From here on, only the files know of the topic's traffic and of the lag.
    cluster.ctl(&["topic", "delete", "orders", "--yes"])?;
    for id in cluster.ids() {
        cluster.node_mut(id).terminate()?;
    }
    cluster.restart(cluster.ids())?;

    let admin = cluster.node(2).admin();
    for range in ["hour", "day", "week"] {
        admin.until_document(&format!("/v1/charts?range={range}&group=billing"), has_lag)?;
        for (subject, measure) in [("&topic=orders", "records_in"), ("", "disk_used_percent")] {
            let path = format!("/v1/charts?range={range}{subject}");
            let charts = admin.until_document(&path, |charts| {
                charts["missing"].is_null() && highest(charts, measure) > 0.0
            })?;
            ensure!(charts["series"][0]["values"][0].is_null(), "before the first start: {charts}");
        }
    }
    for (query, status) in [("topic=other", 404), ("range=year", 400), ("node=1&topic=a", 400)] {
        ensure!(admin.get(&format!("/v1/charts?{query}"))?.status == status, "{query}");
    }

    cluster.kill([3])?;
    let charts = admin.document("/v1/charts?range=week")?;
    ensure!(charts["missing"][0]["node"] == 3, "{charts}");
    Ok(())
}

#[test]
fn a_node_without_a_history_writes_no_charts_and_says_so() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::default().yaml("history: {bytes-max: 0}");
    let mut node = Node::start(&folder.path().join("data"), settings)?;
    let charts = node.admin().document("/v1/charts")?;
    let why = charts["missing"][0]["why"].as_str().context("the node is named")?;
    ensure!(why.contains("history.bytes-max is 0"), "{why}");
    node.terminate()?;
    ensure!(!fs::exists(node.data_dir().join("node_1/history"))?);
    Ok(())
}
