//! What a world begins with.

use crate::{
    client::{Client, Consumer},
    node::Node,
    playbook::PlaybookState,
    raft::FirstTopic,
    rules::Rules,
};

/// The initial state.
pub(crate) struct First {
    pub(crate) rules: Rules,
    pub(crate) nodes: Vec<Node>,
    pub(crate) topics: Vec<FirstTopic>,
    pub(crate) clients: Vec<Client>,
    pub(crate) consumers: Vec<Consumer>,
    pub(crate) playbook: Option<Box<PlaybookState>>,
}
