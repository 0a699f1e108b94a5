//! The way of a node to its machine.

pub mod machine;
