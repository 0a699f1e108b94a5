//! What stands above every screen: the name of the cluster, the state of the connection, and the
//! trouble behind each tab.

use walrus_admin_api::{
    finding::{ObjectKind, lasting},
    node::NodeState,
    snapshot::Snapshot,
};

use crate::{
    app::App,
    format::text,
    model::{Link, change::Level, verdict},
    screen::Screen,
};

/// The title of the cluster. Its id is the last choice, for a recording that has nothing else.
#[must_use]
pub fn cluster_name(app: &App) -> Option<&str> {
    let snapshot = app.model.seen();
    let names = [
        snapshot.and_then(|snapshot| snapshot.name.as_deref()),
        app.target.context.as_deref(),
        app.target.endpoint.as_deref(),
        snapshot.map(|snapshot| snapshot.cluster.as_str()),
    ];
    names.into_iter().flatten().next()
}

/// The age of the snapshot, if it is stale.
#[must_use]
pub fn old_ms(app: &App) -> Option<u64> {
    let age = app.model.age_ms(app.now)?;
    let is_lost = matches!(app.model.link, Link::Lost { .. });
    (is_lost || age > app.model.stale_ms()).then_some(age)
}

/// The state of the connection, with the age of the data.
#[must_use]
pub fn connection(app: &App) -> (Level, String) {
    match (&app.model.link, app.model.age_ms(app.now).unwrap_or(0)) {
        (Link::Connecting, _) => (Level::Warn, "CONNECTING".to_owned()),
        (Link::Lost { tries, next_at, .. }, _) => {
            let wait = text::span(next_at.since(app.now));
            (Level::Error, format!("DISCONNECTED, retry in {wait} ({tries})"))
        }
        (Link::Live, age) if age > app.model.stale_ms() => {
            (Level::Warn, format!("STALE {}", text::span(age)))
        }
        (Link::Live, age) => (Level::Info, format!("LIVE {}", text::span(age))),
    }
}

/// `2/3 nodes`: those that serve, of all.
#[must_use]
pub fn nodes(snapshot: &Snapshot) -> String {
    let members = || snapshot.nodes.iter().filter(|entry| entry.node.state != NodeState::Removed);
    let serving = members().filter(|entry| entry.silent.is_none() && entry.node.state.serves());
    let noun = if snapshot.observed.is_some() { "brokers" } else { "nodes" };
    format!("{}/{} {noun}", serving.count(), members().count())
}

/// For a Kafka cluster: whose view it is, and how often it is renewed.
#[must_use]
pub fn view(app: &App) -> Option<String> {
    let observed = app.model.observed()?;
    Some(format!("as {} sees it, every {}", observed.viewer, lasting(observed.every_ms)))
}

/// How many objects of the tab that begins with this screen are in trouble, and the worst level.
#[must_use]
pub fn trouble(app: &App, screen: Screen) -> Option<(Level, usize)> {
    let kind = match screen {
        Screen::Topics => ObjectKind::Topic,
        Screen::Groups => ObjectKind::Group,
        Screen::Clients => ObjectKind::Client,
        Screen::Nodes => ObjectKind::Node,
        _ => return None,
    };
    let findings = || app.model.troubles.of_kind(kind);
    let worst = findings().map(|finding| finding.severity).max()?;
    Some((verdict::level(worst), findings().count()))
}
