//! The memory allocator of `walrusd`.
//!
//! Every allocation passes through code that is generated in the crate that names the allocator.
//! `walrusd` is built without optimisation, so it cannot be that crate.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
