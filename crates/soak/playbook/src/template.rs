//! The playbook that `walrusctl playbook new` writes.

/// A commented playbook, which runs as it is.
pub const TEMPLATE: &str = include_str!("template.yaml");
