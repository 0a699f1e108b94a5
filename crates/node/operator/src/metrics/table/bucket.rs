//! The bucket. These have no values while the cluster has none.

use std::time::Duration;

use super::Family;

fn seconds(ms: u64) -> f64 {
    Duration::from_millis(ms).as_secs_f64()
}

pub(super) const BUCKET: &[Family] = &[
    Family::gauge(
        "walrus_bucket_rpo_seconds",
        "Age of the oldest acknowledged record not yet uploaded, in partitions that this node \
         leads; only the worst 100 topics",
        |node, out| {
            for exposed in node.facts.bucket.iter().flat_map(|view| &view.exposed) {
                out.of(&[&exposed.topic], seconds(exposed.age_ms));
            }
        },
    )
    .by(&["topic"]),
    Family::gauge(
        "walrus_bucket_lag_bytes",
        "Bytes of sealed segments that wait for their upload, in partitions that this node leads",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.lag_bytes));
        },
    ),
    Family::counter(
        "walrus_bucket_uploaded_bytes_total",
        "Bytes of segments that this node has uploaded",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.uploaded.bytes));
        },
    ),
    Family::counter(
        "walrus_bucket_manifests_total",
        "Manifests that this node has written, which take old segments out of the metadata",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.manifests));
        },
    ),
    Family::counter(
        "walrus_bucket_requests_total",
        "Requests to the store, without retries",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.requests));
        },
    ),
    Family::counter(
        "walrus_bucket_errors_total",
        "Requests to the store that failed after their retries",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.errors));
        },
    ),
    Family::counter(
        "walrus_bucket_cache_hits_total",
        "Reads of segments that found their bytes in the cache",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.cache_hits));
        },
    ),
    Family::counter(
        "walrus_bucket_cache_misses_total",
        "Reads of segments that waited for the store",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.cache_misses));
        },
    ),
    Family::gauge(
        "walrus_bucket_unreadable_segments",
        "Segments that the node has found missing, archived, forbidden or damaged in the bucket; 100 at most",
        |node, out| {
            out.known(node.facts.bucket.as_ref().map(|view| view.unreadable.len() as u64));
        },
    ),
    Family::gauge(
        "walrus_bucket_snapshot_lag_seconds",
        "On the controller: age of the oldest metadata change not yet uploaded",
        |node, out| {
            out.known(
                node.facts.bucket.as_ref().and_then(|view| view.snapshot_lag_ms).map(seconds),
            );
        },
    ),
];
