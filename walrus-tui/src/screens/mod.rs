//! Describes each screen once, as a [`Page`]: one file for each screen, and for what several show.
//! No I/O. A panel or a column that is added here appears in the terminal and in the browser.

mod access;
mod charts;
mod clients;
mod configs;
mod events;
mod flow;
mod followed;
mod gc;
mod green;
mod group;
mod groups;
mod instances;
mod journeys;
mod kafka;
mod leases;
mod links;
mod long_charts;
mod moment;
mod node_row;
mod nodes;
mod objects;
mod operations;
mod overview;
mod panels;
mod partition;
mod partitions;
mod playbooks;
mod quarantine;
mod racks;
mod raft;
mod records;
mod rejections;
mod rolls;
mod schemas;
mod security;
mod settings;
pub mod status;
mod storage;
mod timeline;
mod topic;
mod topics;
mod trace;
mod versions;
mod why;

use walrus_admin_api::snapshot::Snapshot;

pub use self::topic::figures as topic_figures;
use crate::{
    app::App,
    model::change::Level,
    place::Location,
    screen::Screen,
    view::{Block, Cell, Page, Tone},
};

/// The current screen of a console.
#[must_use]
pub fn page(app: &App) -> Page<'_> {
    if let Some(why) = app.why_hidden().as_deref().or_else(|| app.why_unread()) {
        return panels::notice(&app.place().title(), Cell::new(why, Tone::Level(Level::Warn)));
    }
    let Some(snapshot) = app.model.seen() else { return panels::no_cluster(app) };
    let mut page = match app.place() {
        Location::Screen(screen) => of_cluster(app, snapshot, *screen),
        Location::Partition(name) if app.kind().is_kafka() => {
            kafka::partitions::page(app, snapshot, name)
        }
        Location::Partition(name) => partition::page(app, snapshot, name),
        Location::Group(name) => group::page(app, name),
        Location::Topic(name) if app.past.is_none() => return topic::records(app, name),
        Location::Topic(name) => topic::without_records(app, name),
        Location::Partitions(name) => topic::page(app, name),
        Location::Configs(name) => configs::page(app, name),
        Location::Versions(subject) => versions::page(app, subject),
        Location::Why(object) => why::page(app, object),
        Location::Impact(node) => vec![why::impact_panel(app, *node).into()],
        Location::Timeline(object) => timeline::page(app, Some(object)),
        Location::Instances(object) => instances::page(app, Some(object)),
        Location::Followed(record) => followed::page(app, record),
        Location::Trace(name) => trace::page(app, name),
        Location::Moment(moment) => moment::page(app, moment),
        // Records are not updated, and their title says when they were read.
        Location::Records(name) => return records::page(app, &name.to_string()),
    };
    let old_ms = status::old_ms(app);
    for block in &mut page {
        let panels = match block {
            Block::Panel(panel) => vec![panel],
            Block::Beside { main, side } => main.iter_mut().chain(side).collect(),
        };
        for panel in panels {
            panel.old_ms = panel.old_ms.or(old_ms);
            if panel.old_ms.is_some() {
                green::remove_from(panel);
            }
        }
    }
    page
}

fn of_cluster<'a>(app: &'a App, snapshot: &'a Snapshot, screen: Screen) -> Page<'a> {
    if let Some(observed) = &snapshot.observed {
        match screen {
            Screen::Overview => return kafka::overview::page(app, observed),
            Screen::Nodes => return kafka::brokers::page(app, snapshot, observed),
            Screen::Topics => return kafka::topics::page(app, snapshot, observed),
            _ => {}
        }
    }
    match screen {
        Screen::Overview => overview::page(app, snapshot),
        Screen::Nodes => nodes::page(app, snapshot),
        Screen::Topics => topics::page(app, snapshot),
        Screen::Leases => leases::page(app, snapshot),
        Screen::Segments => partition::with_list(app, snapshot),
        Screen::Raft => raft::page(app, snapshot),
        Screen::Storage => storage::page(app, snapshot),
        Screen::Groups => groups::page(app),
        Screen::Events => events::page(app),
        Screen::Timeline => timeline::page(app, None),
        Screen::Instances => instances::page(app, None),
        Screen::Gc => gc::page(app, snapshot),
        Screen::Clients => clients::page(app, snapshot),
        Screen::Rejections => rejections::page(app),
        Screen::Security => security::page(app, snapshot),
        Screen::Acls => access::acls(app),
        Screen::Quotas => access::quotas(app),
        Screen::Whoami => access::whoami(app),
        Screen::Schemas => schemas::page(app),
        Screen::Settings => settings::page(app),
        Screen::Links => links::page(app, snapshot),
        Screen::Operations => operations::page(app),
        Screen::Playbooks => playbooks::page(app, snapshot),
    }
}
