//! The settings of `walrusd`: flags, environment, an optional YAML file, defaults.
//!
//! For each setting a flag overrides the environment, that the file, that the default, and each
//! value keeps its [`Source`]. All values are parsed and checked before the node opens a socket or
//! a file. An error names the place, the value and the valid values.
//!
//! Each section ([`NodeConfig`], [`StorageConfig`], …) declares its settings once (`setting.rs`):
//! name, description, range, flag, variable and Kafka's name. Loading, `config print`,
//! `config keys`, the man page and DescribeConfigs use that declaration. Topic configs are in
//! [`topic`]. [`import`] translates the settings of a Kafka broker.
//!
//! Start with `load.rs`, then read a section.

pub mod access;
mod audit;
mod balance;
mod bucket;
mod client_listeners;
mod client_network;
mod client_racks;
mod cluster_name;
mod compaction;
mod contradictions;
mod dev;
mod dev_defaults;
pub mod dynamic;
mod failover;
mod flags;
pub mod group;
mod groups;
mod history;
pub mod import;
mod kafka;
mod kafka_kind;
mod listeners;
mod live;
mod load;
mod log_filter;
mod machine;
mod man;
mod memory_limit;
mod node;
mod oauth;
#[cfg(test)]
mod page;
mod port_list;
mod print;
mod problem;
mod recover_command;
mod redpanda;
mod registry;
mod repair;
mod retention;
mod scrub;
mod security;
mod setting;
mod source;
mod storage;
mod storage_commands;
pub mod topic;
mod topics;
mod transactions;
mod users_file;
mod variables;
mod yaml;

use walrus_deps as _;

pub use audit::AuditConfig;
pub use balance::BalanceConfig;
pub use bucket::BucketConfig;
pub use client_listeners::{CLIENT, ClientListener, ListenersConfig};
pub use cluster_name::ClusterName;
pub use compaction::CompactionConfig;
pub use dev::{Dev, DevSurroundings, DevTopic};
pub use failover::FailoverConfig;
pub use flags::{Args, Command, ConfigCommand, Flags};
pub use groups::GroupsConfig;
pub use history::HistoryConfig;
pub use kafka::KafkaEntry;
pub use kafka_kind::KafkaKind;
pub use listeners::{AdminConfig, ClientConfig, Host, HostPort, NotAnAddress, RaftConfig};
pub use live::{Changes, CurrentSettings, Live};
pub use load::Config;
pub use log_filter::LogFilter;
pub use man::man_page;
pub use node::{ClusterConfig, LogConfig, LogFormat, NodeConfig, Rack};
pub use oauth::{KeySetSource, OauthConfig};
pub use port_list::PortList;
pub use print::{Output, keys, print};
pub use problem::{ConfigError, Problem};
pub use recover_command::RecoverCommand;
pub use redpanda::RedpandaConfig;
pub use registry::RegistryConfig;
pub use repair::RepairConfig;
pub use scrub::ScrubConfig;
pub use security::{ClientAuth, Login, Logins, PeerTrust, Rules, SecurityConfig, Tls};
pub use source::Source;
pub use storage::{KeepLogFiles, MemoryConfig, StorageConfig, WalRing};
pub use storage_commands::{StorageCommand, StorageOutput};
pub use topics::{Durability, ProducersConfig, SegmentsConfig, TopicsConfig};
pub use transactions::TransactionsConfig;
pub use users_file::{FileUser, PasswordMechanism, UsersFileError};
