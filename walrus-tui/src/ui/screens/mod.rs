//! The screens, one file each, and what several of them show.

mod changes;
mod clients;
mod events;
mod gc;
pub(super) mod group;
mod groups;
mod leases;
mod lines;
mod links;
mod node_row;
mod nodes;
mod notice;
mod operations;
mod overview;
pub(super) mod partition;
mod partitions;
mod playbooks;
mod raft;
pub(super) mod records;
mod security;
mod storage;
mod title;
pub(super) mod topic;
mod topics;
pub(super) mod why;

use super::paint::Canvas;
use crate::{app::App, screen::Screen};

/// Draws a screen of the whole cluster.
pub(super) fn draw(app: &App, screen: Screen, canvas: &mut Canvas<'_>) {
    match screen {
        Screen::Overview => overview::draw(app, canvas),
        Screen::Nodes => nodes::draw(app, canvas),
        Screen::Topics => topics::draw(app, canvas),
        Screen::Leases => leases::draw(app, canvas),
        Screen::Raft => raft::draw(app, canvas),
        Screen::Storage => storage::draw(app, canvas),
        Screen::Groups => groups::draw(app, canvas),
        Screen::Events => events::draw(app, canvas),
        Screen::Gc => gc::draw(app, canvas),
        Screen::Clients => clients::draw(app, canvas),
        Screen::Security => security::draw(app, canvas),
        Screen::Links => links::draw(app, canvas),
        Screen::Operations => operations::draw(app, canvas),
        Screen::Playbooks => playbooks::draw(app, canvas),
    }
}
