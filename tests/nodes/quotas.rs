//! The pause of a client that is far over its quota.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use walrus_load::topic::{self, Topics};
use walrus_tests::{
    Node, NodeSettings,
    batches::{VERSION, outcome, request, store},
    folder,
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    messages::{
        AlterClientQuotasRequest,
        alter_client_quotas_request::{EntityData, EntryData, OpData},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "limited";
const DEBT_MAX: Duration = Duration::from_secs(15);

/// Sets or removes `producer_byte_rate` of every client id.
pub(crate) fn set_quota(node: &Node, rate: Option<f64>) -> Result<()> {
    let text = StrBytes::from_static_str;
    let entity = EntityData::default().with_entity_type(text("client-id")).with_entity_name(None);
    let op = OpData::default().with_key(text("producer_byte_rate")).with_remove(rate.is_none());
    let ops = vec![op.with_value(rate.unwrap_or_default())];
    let entry = EntryData::default().with_entity(vec![entity]).with_ops(ops);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let response = RawClient::connect(node.client_address())?.ask(1, &request)?;
    ensure!(response.entries[0].error_code == 0, "{response:?}");
    Ok(())
}

#[test]
fn a_pause_lasts_fifteen_seconds_at_most_and_ends_when_the_quota_changes() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &[])?;
    let mut client = RawClient::connect(node.client_address())?;
    let large = request(TOPIC, "k", Some(&vec![7; 500_000]), 0);
    let tiny = request(TOPIC, "k", None, 0);
    store(&mut client, &tiny)?;
    for change in [Some(1e9), None] {
        set_quota(&node, Some(1_000.0))?;
        let began = Instant::now();
        let pause = client.ask(VERSION, &large)?.throttle_time_ms;
        let pause = Duration::from_millis(pause.try_into()?);
        ensure!(!pause.is_zero() && pause <= DEBT_MAX, "a pause of {pause:?}");
        client.send(VERSION, &tiny)?;
        set_quota(&node, change)?;
        ensure!(outcome(&mut client)?.error_code == 0);
        ensure!(began.elapsed() < DEBT_MAX, "the whole pause was served after {change:?}");
    }
    Ok(())
}
