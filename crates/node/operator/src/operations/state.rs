//! What a node remembers for operations.

use parking_lot::Mutex;

use super::{census::Latest, plans::Plans};

/// The state of operations on one node.
#[derive(Debug, Default)]
pub struct Operations {
    /// Plans that this node made as the controller.
    pub plans: Mutex<Plans>,
    /// Numbers of replicas in the last metadata version.
    pub census: Latest,
}
