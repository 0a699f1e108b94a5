//! What a node knows and does for operators. The admin port of `walrusd` shows it.
//!
//! ```text
//!  operator ────── the node with all its parts
//!  views ───────── snapshots of the cluster, its nodes and its quorum
//!  health, why ─── the verdict, and the cause of what one thing does
//!  rejections ──── the errors that clients get, and the changes that caused them
//!  probes ──────── tests other nodes as clients would
//!  usage, topics ─ rates and latencies of now; sizes of topics
//!  history ─────── the samples of the last day, on disk
//!  charts ──────── rates, lag, latency and disks of the last week, on disk
//!  timeline ────── what clients and groups have done; the way of a record
//!  trace ───────── the requests of one client, from all nodes
//!  lag ─────────── how far consumer groups are behind
//!  node_stats ──── traffic, disks and clients of each node
//!  events ──────── what has changed
//!  notes ───────── what operators add to the journal
//!  operations ──── plans, drains and rollovers
//!  cuts ────────── what a cut of a log affects; gives up lost segments
//!  lost_records ── gives up what clients cannot wait for
//!  quarantine ──── lists, reads and discards what nodes have set aside
//!  definition ──── settings, and all else that operators have configured
//!  edits ───────── changes of that, with plans that know the data
//!  impact ──────── what stops without some nodes
//!  gate ────────── lets one node stop at a time
//!  transactions ── lists and aborts them, and finds those that hang
//!  bucket ──────── checks of a bucket, restores, forks
//!  links ───────── the status of links to other clusters, and their plans
//!  metrics ─────── the page for Prometheus
//! ```
//!
//! Read next: [`Operator`].

pub mod background;
pub mod bucket;
pub mod certificates;
pub mod charts;
mod current_metadata;
pub mod cuts;
pub mod definition;
pub mod disks;
pub mod edits;
pub mod events;
pub mod gate;
mod gate_memory;
pub mod health;
pub mod history;
pub mod history_files;
pub mod impact;
pub mod inquiries;
pub mod lag;
mod limits;
pub mod links;
mod lost_records;
mod memberships;
pub mod metrics;
pub mod metrics_source;
pub mod node_stats;
pub mod notes;
pub mod obstacles;
pub mod operations;
mod operator;
mod probe_results;
mod probes;
pub mod quarantine;
mod reach;
mod refusals;
pub mod registry;
pub mod rejections;
mod schemas;
mod state;
pub mod timeline;
pub mod topics;
pub mod trace;
pub mod transactions;
pub mod unavailable;
pub mod unproven;
pub mod usage;
pub mod users;
pub mod views;
pub mod why;
pub mod windows;

pub use operator::Operator;
pub use state::State;
