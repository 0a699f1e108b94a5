//! Traffic and size of each topic.

use walrus_admin_api::usage::Flow;

use crate::metrics::{
    family::{Family, Scrape},
    format::Samples,
};

pub(super) const TOPICS: &[Family] = &[
    Family::counter(
        "walrus_topic_produced_bytes_total",
        "Bytes that this node has acknowledged",
        |node, out| each(node, out, |flow| flow.bytes_in),
    )
    .by(&["topic"]),
    Family::counter(
        "walrus_topic_produced_records_total",
        "Records that this node has acknowledged",
        |node, out| each(node, out, |flow| flow.records_in),
    )
    .by(&["topic"]),
    Family::counter(
        "walrus_topic_produce_errors_total",
        "Errors in responses to Produce",
        |node, out| each(node, out, |flow| flow.errors_in),
    )
    .by(&["topic"]),
    Family::counter("walrus_topic_fetched_bytes_total", "Bytes sent to consumers", |node, out| {
        each(node, out, |flow| flow.bytes_out);
    })
    .by(&["topic"]),
    Family::counter(
        "walrus_topic_fetched_records_total",
        "Offsets sent to consumers",
        |node, out| each(node, out, |flow| flow.records_out),
    )
    .by(&["topic"]),
    Family::counter(
        "walrus_topic_fetch_errors_total",
        "Errors in responses to Fetch",
        |node, out| each(node, out, |flow| flow.errors_out),
    )
    .by(&["topic"]),
    Family::gauge(
        "walrus_topic_size_bytes",
        "Size of the partitions that this node leads, with their open segments",
        |node, out| {
            for (topic, bytes) in &node.facts.topic_bytes {
                out.of(&[topic], bytes);
            }
        },
    )
    .by(&["topic"]),
];

fn each(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&Flow) -> f64) {
    for (topic, flow) in &node.facts.topic_flows {
        out.of(&[topic], of(flow));
    }
}
