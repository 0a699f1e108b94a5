//! Where a definition comes from, besides the admin API: files, or a Kafka cluster. The crate
//! `walrus-definition` parses, writes and compares it.

pub(crate) mod files;
pub(crate) mod kafka;
