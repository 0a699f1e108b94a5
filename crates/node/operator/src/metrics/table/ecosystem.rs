//! Transactions, compaction and quotas.

use std::time::Duration;

use super::Family;

pub(super) const TRANSACTIONS: &[Family] = &[
    Family::gauge(
        "walrus_transactions_open",
        "Open transactions that this node coordinates",
        |node, out| {
            out.known(node.facts.transactions.map(|view| view.open));
        },
    ),
    Family::gauge(
        "walrus_last_stable_offset_age_seconds",
        "Longest time for which an open transaction has held back a partition that this node leads",
        |node, out| {
            let age = node.facts.transactions.map(|view| Duration::from_millis(view.stable_age_ms));
            out.known(age.map(|age| age.as_secs_f64()));
        },
    ),
    Family::gauge(
        "walrus_transactions_hanging",
        "Partitions that this node leads with a transaction that no coordinator will end",
        |node, out| out.known(node.facts.transactions.map(|view| view.hanging)),
    ),
];

pub(super) const COMPACTION: &[Family] = &[
    Family::counter(
        "walrus_compaction_runs_total",
        "Completed compactions of a partition",
        |node, out| {
            out.known(node.facts.compaction.as_ref().map(|view| view.runs));
        },
    ),
    Family::counter(
        "walrus_compaction_failures_total",
        "Compactions that stopped before their end and are repeated",
        |node, out| out.known(node.facts.compaction.as_ref().map(|view| view.failures)),
    ),
    Family::counter(
        "walrus_compaction_read_bytes_total",
        "Bytes that compactions have read",
        |node, out| {
            out.known(node.facts.compaction.as_ref().map(|view| view.read_bytes));
        },
    ),
    Family::counter(
        "walrus_compaction_saved_bytes_total",
        "Bytes by which compactions have shrunk partitions, counted once and not per replica",
        |node, out| out.known(node.facts.compaction.as_ref().map(|view| view.saved_bytes)),
    ),
    Family::gauge(
        "walrus_compaction_partitions_due",
        "Partitions that this node leads and that are being compacted or wait for it",
        |node, out| out.known(node.facts.compaction.as_ref().map(|view| view.due)),
    ),
];

pub(super) const QUOTAS: &[Family] = &[Family::counter(
    "walrus_throttled_total",
    "Requests and connections that had to wait for a quota",
    |node, out| {
        for (quota, count) in &node.facts.throttled {
            out.of(&[quota], count);
        }
    },
)
.by(&["quota"])];

pub(super) const SCHEMAS: &[Family] = &[
    Family::gauge(
        "walrus_schema_versions",
        "Versions of all subjects in the schema registry",
        |node, out| out.known(node.facts.schema_versions),
    ),
    Family::counter(
        "walrus_schema_invalid_records_total",
        "Records that have failed the schema validation of their topic, rejected or not",
        |node, out| out.known(node.facts.invalid_records),
    ),
];
