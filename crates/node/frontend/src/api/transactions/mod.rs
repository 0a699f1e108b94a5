//! Requests of producers and tools about transactions.
//!
//! TxnOffsetCommit goes to a group coordinator and is in `api/groups/`.

mod add;
pub(super) mod describe;
mod end;
mod init;
pub(super) mod markers;
pub(super) mod producers;
mod request;

pub use self::{
    add::{add_offsets, add_partitions},
    end::end,
    init::init,
    request::{abortable_since, check_available},
};
