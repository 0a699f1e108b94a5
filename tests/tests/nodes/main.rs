//! Tests with real nodes. They are one program, so that cargo links it once and runs tests of different
//! files side by side: most of them wait more than they compute.

mod cluster;
mod console;
mod console_acts;
mod console_records;
mod control_plane;
mod crash;
mod data_plane;
mod fault_table;
mod faults;
mod fenced;
mod full_disk;
mod groups;
mod groups_lag;
mod groups_storm;
mod in_sync;
mod interface;
mod kubernetes;
mod listeners;
mod min_insync;
mod next_leaders;
mod partitions;
mod released_data;
mod repair;
mod restarts;
mod rolls;
mod segments;
mod signals;
mod slow_disks;
mod stream;
mod stream_lists;
mod text;
mod text_cluster;
mod upgrade;
mod wall_clock;
mod workloads;
