//! Tests with real nodes. They are one program, so that cargo links it once and runs tests of different
//! files side by side: most of them wait more than they compute.
//!
//! Tests that need a quiet machine are in modules called `timing`: see `timing/mod.rs`.

mod acks_zero;
mod cluster;
mod compaction;
mod compose;
mod console;
mod console_acts;
mod console_records;
mod console_tasks;
mod consumer_protocol;
mod control_plane;
mod crash;
mod cuts;
mod data_plane;
mod deleted_records;
mod faults;
mod fenced;
mod follower_reads;
mod full_disk;
mod groups;
mod groups_lag;
mod groups_storm;
mod in_sync;
mod incidents;
mod interface;
mod keys;
mod kubernetes;
mod listeners;
mod manual;
mod open_files;
mod order;
mod quotas;
mod reads;
mod recover;
mod released_data;
mod repair;
mod rolls;
mod scrub;
mod secured;
mod segments;
mod several_disks;
mod signals;
mod steering;
mod stream;
mod stream_lists;
mod text;
mod text_cluster;
mod timing;
mod transactions;
mod transactions_faults;
mod truncation;
mod wall_clock;
mod workloads;
mod zones;
