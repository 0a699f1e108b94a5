//! The requests of producers to their transaction coordinator.
//!
//! TxnOffsetCommit goes to a group coordinator and is in `api/groups/`, the requests of tools are in
//! `walrus-kafka-admin`.

mod add;
mod end;
mod init;
mod request;

pub use self::{
    add::{add_offsets, add_partitions},
    end::end,
    init::init,
    request::{abortable_since, check_available},
};
