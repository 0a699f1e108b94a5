//! What most screens have: a list with a selection, and the reason why data is missing.

use walrus_admin_api::group::Missing;

use crate::{
    app::{App, lists::Listing},
    model::{Link, change::Level},
    source::Detail,
    view::{Cell, Column, Line, Page, Panel, Table, Tone},
};

/// The list of a screen, in its order and with its filter. `cells` gets the indexes of a row.
pub(super) fn list<'a>(
    app: &'a App,
    listing: Listing,
    columns: &[Column],
    cells: impl Fn((usize, usize)) -> Option<Vec<Cell>> + 'a,
) -> Panel<'a> {
    let listed = app.lists.of(listing);
    let row = move |row: usize| listed.rows.get(row).and_then(|at| cells(*at)).unwrap_or_default();
    let empty =
        if listed.filter.is_empty() { empty(app, listing) } else { "nothing matches the filter" };
    let table = Table::new(columns, listed.rows.len(), row).selecting(listed.window).or(empty);
    let table = table.without(app.kind().hidden_columns());
    Panel::new(title(app, listing), table)
}

/// What an empty list says.
fn empty(app: &App, listing: Listing) -> &'static str {
    match listing {
        // Kafka hides what a user may not describe.
        Listing::Topics if app.kind().is_kafka() => "this user sees no topics",
        Listing::Groups if app.kind().is_kafka() => "this user sees no groups",
        Listing::Topics | Listing::Partitions => "there are no topics",
        Listing::Nodes => "there are no nodes",
        Listing::Groups => "there are no consumer groups",
        Listing::Clients => "no clients are connected",
        Listing::Deletions => "no node reports a pending deletion",
        Listing::Changes => "no changes yet",
        Listing::Operations => "no operations are running, and there are no recent ones",
        Listing::Playbooks => "there are no playbook runs",
        Listing::Rejections => "no node has rejected a client",
        Listing::Users => "there are no users; next: walrusctl user create NAME",
        Listing::Acls => "there are no ACLs",
        Listing::Quotas => "there are no quotas",
        Listing::Subjects => "there are no subjects; next: walrusctl schema register --help",
        Listing::Configs => "the topic sets no configs",
        Listing::Settings => "no node has reported its settings",
    }
}

/// The title of a list: count, sort order and filter.
fn title(app: &App, listing: Listing) -> String {
    let listed = app.lists.of(listing);
    let is_brokers = listing == Listing::Nodes && app.kind().is_kafka();
    let noun = if is_brokers { "broker" } else { listing.noun() };
    let plural = if listed.rows.len() == 1 { "" } else { "s" };
    let mut title = format!("{} {noun}{plural}", listed.rows.len());
    if listing == Listing::Changes && !app.model.tells_events {
        title += " since this console started";
    }
    if let [_, _, ..] = listing.orders() {
        title += &format!(" by {}", listing.orders()[listed.order % listing.orders().len()]);
    }
    if listed.reversed {
        title += ", reversed";
    }
    match listed.filter.strip_prefix('!') {
        Some(without) => title += &format!(", without {without}"),
        None if !listed.filter.is_empty() => title += &format!(", with {}", listed.filter),
        None if listed.folds() && listing == Listing::Changes => title += ", routine folded",
        None => {}
    }
    title
}

/// Adds to a panel that its detail data is stale, or could not be updated.
pub(super) fn loaded<'a>(app: &App, detail: &Detail, mut panel: Panel<'a>) -> Panel<'a> {
    let Some(response) = app.model.response(detail) else { return panel };
    let age = response.at.map(|at| app.now.since(at));
    panel.old_ms = age.filter(|age| *age > app.model.stale_ms().saturating_add(detail.every_ms()));
    if let Some(why) = response.failed {
        let state = if age.is_some() { "could not be updated" } else { "are missing" };
        panel.notes.push(format!("the figures {state}: {why}"));
    }
    panel
}

/// A note for each node that has not reported its part of a list.
pub(super) fn missing(what: &'static str, nodes: &[Missing]) -> impl Iterator<Item = String> {
    nodes
        .iter()
        .map(move |Missing { node, why }| format!("the {what} of {node} are missing: {why}"))
}

/// Stands in for detail data that has not arrived.
pub(super) fn waiting<'a>(app: &App, detail: &Detail, title: &str) -> Panel<'a> {
    let cell = match app.model.response(detail).and_then(|response| response.failed) {
        Some(why) => Cell::new(why, Tone::Level(Level::Warn)),
        None => Cell::dim("Loading."),
    };
    Panel::new(title, vec![Line::sentence(cell)])
}

/// A screen that has only a sentence.
pub(super) fn notice<'a>(title: &str, sentence: impl Into<Cell>) -> Page<'a> {
    vec![Panel::new(title, vec![Line::sentence(sentence)]).into()]
}

/// Explains why there is no snapshot.
pub(super) fn no_cluster<'a>(app: &App) -> Page<'a> {
    const TITLE: &str = "No data";
    let why = match (&app.model.link, app.ended()) {
        (_, None) if app.is_replay() => return notice(TITLE, "Reading the recording."),
        _ if app.is_replay() => {
            return notice(TITLE, "The recording has no data of the cluster at this time.");
        }
        (Link::Connecting | Link::Live, _) => return notice(TITLE, "Loading."),
        (Link::Lost { why, .. }, _) => why.clone(),
    };
    if app.kind().is_kafka() {
        let advice = "The console keeps trying. Check that this is a client port, and that \
                      --client-config has the TLS and the login that it needs.";
        let cells = [Cell::strong("The brokers cannot be asked."), why.into(), Cell::dim(advice)];
        return vec![Panel::new(TITLE, Vec::from(cells.map(Line::sentence))).into()];
    }
    let cells = [
        Cell::strong("No node responds."),
        Cell::from(why),
        Cell::dim(
            "The console keeps trying. Check that the nodes run and that this is their admin port.",
        ),
        Cell::code("walrus-tui --endpoint HOST:PORT   uses another node"),
        Cell::code("walrus-tui --demo                 shows a simulated cluster"),
    ];
    vec![Panel::new(TITLE, Vec::from(cells.map(Line::sentence))).into()]
}
