//! Tests that depend on time: they wait for a lease to end, or they must act within a short time.
//!
//! On a busy machine they can fail without a fault of the product, so few of them run at once. The
//! filter `timing::` selects them. It also selects the modules `timing` inside other files, here and
//! in `walrusctl/tests/cli`, whose tests share helpers with their neighbours.

mod min_insync;
mod next_leaders;
mod partitions;
mod restarts;
mod slow_disks;
mod upgrade;
