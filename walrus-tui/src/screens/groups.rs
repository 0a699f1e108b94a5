//! The groups screen: lag in records, bytes and time, and records that retention deletes unread.

use std::cmp::Reverse;

use walrus_admin_api::{
    finding::{Finding, ObjectKind, count, lasting},
    group::{GroupSummary, Risk},
    observed::Fact,
};

use super::{charts, green, kafka::unknown_because, objects, panels};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::change::Level,
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, Table, Tone, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("GROUP", 20, 0),
    words("WHY", 16, 0),
    words("STATE", 12, 2),
    numbers("MEMBERS", 7, 3),
    numbers("PARTITIONS", 10, 5),
    numbers("LAG", 7, 0),
    numbers("BYTES", 9, 3),
    numbers("TIME", 7, 0),
    numbers("LOST", 7, 4),
    words("COORDINATOR", 11, 6),
    rest("RISK", 32, 0),
];

/// The groups that the overview of a Kafka cluster lists.
const FURTHEST_MAX: usize = 12;

pub(super) fn page(app: &App) -> Page<'_> {
    let Some(groups) = app.model.group_list() else {
        return vec![panels::waiting(app, &Detail::Groups, "Groups").into()];
    };
    let mut list = panels::list(app, Listing::Groups, COLUMNS, move |(at, _)| {
        Some(cells(app, groups.items.get(at)?))
    });
    list.notes.extend(panels::missing("groups", &groups.missing));
    list.notes.extend(
        app.model
            .observed()
            .and_then(|observed| observed.gap(Fact::Groups))
            .map(|why| format!("groups may be missing: {why}")),
    );
    list.notes.extend(time_note(app, groups.items.iter().any(|group| group.lag_ms_is_minimum)));
    if groups.next.is_some() {
        list.notes.push(format!("only the first {} are listed", groups.items.len()));
    }
    let mut page = vec![panels::loaded(app, &Detail::Groups, list).into()];
    let chosen = app.lists.of(Listing::Groups).chosen_row();
    if let Some(group) = chosen.and_then(|(at, _)| groups.items.get(at)) {
        let side = vec![charts::lag(app, &group.group).rank(2)];
        let mut main = vec![preview(app, group).rank(1)];
        let seen = app.model.group.as_ref().filter(|seen| seen.of == group.group);
        if let Some(status) = seen.and_then(|seen| seen.known())
            && status.group.gap(Fact::Commits).is_none()
        {
            main.push(Panel::new("Its partitions", super::group::partitions(app, status)).rank(3));
        }
        page.push(Block::Beside { main, side });
    }
    page
}

/// The groups in trouble and those with most lag, for the overview.
pub(super) fn furthest_behind(app: &App) -> Panel<'_> {
    let Some(list) = app.model.group_list() else {
        return panels::waiting(app, &Detail::Groups, "Groups");
    };
    let mut groups = Vec::from_iter(&list.items);
    groups.sort_by_cached_key(|group| {
        let severity = worst(app, group).map(|finding| finding.severity);
        // Only a lag of another magnitude changes the order, so that the rows do not swap all the time.
        Reverse((severity, group.lag_records.checked_ilog10()))
    });
    groups.truncate(FURTHEST_MAX);
    let mut title = count(list.items.len(), "group");
    if list.items.len() > groups.len() {
        title += &format!(": the {} furthest behind", groups.len());
    }
    let table = Table::new(COLUMNS, groups.len(), move |at| cells(app, groups[at]));
    let table = table.without(&["STATE", "PARTITIONS", "BYTES", "LOST", "COORDINATOR", "RISK"]);
    panels::loaded(app, &Detail::Groups, Panel::new(title, table.or("this user sees no groups")))
}

/// Why a lag in time is unknown or only a lower limit, if a table has such a figure.
pub(super) fn time_note(app: &App, has_minimum: bool) -> Option<String> {
    let why = app.model.observed()?.gap(Fact::Records).filter(|_| has_minimum)?;
    Some(format!("the lag in time is not exact: {why}"))
}

pub(super) fn preview<'a>(app: &App, group: &GroupSummary) -> Panel<'a> {
    let mut lines = Vec::from_iter(group.cause.as_ref().map(|finding| cause(group, finding)));
    let mut lag = vec![count(lag_records(group), "record")];
    lag.extend(group.lag_bytes.map(|bytes| at_least(group, text::size(bytes))));
    lag.push(lag_time(group));
    let mut state = group.state.clone();
    if !group.protocol_type.is_empty() {
        state += &format!(" ({})", group.protocol_type);
    }
    let known =
        |fact, figure: String| group.gap(fact).map_or_else(|| figure.into(), unknown_because);
    lines.extend([
        Line::fact("lag", known(Fact::Commits, lag.join(", "))),
        Line::fact("at risk", risk(group)),
        Line::fact("state", state),
        Line::fact("members", known(Fact::Members, text::amount(group.members))),
        Line::fact("partitions", known(Fact::Commits, text::amount(group.partitions))),
        Line::fact("coordinator", objects::node(app, group.coordinator)),
    ]);
    Panel::new(&group.group, lines)
}

/// Why a group lags, or that it does not.
pub(super) fn cause(group: &GroupSummary, finding: &Finding) -> Line {
    let line = objects::finding(finding);
    Line { cell: unless_behind(group, line.cell), ..line }
}

/// A group that commits rarely counts as up to date, although its next record may be old.
fn unless_behind(group: &GroupSummary, cell: Cell) -> Cell {
    if group.lag_ms >= green::BEHIND_MS { green::without(cell) } else { cell }
}

/// With unknown partitions a sum is only a lower bound.
fn at_least(group: &GroupSummary, sum: String) -> String {
    if group.gap(Fact::Commits).is_some() {
        "?".to_owned()
    } else if group.unknown > 0 && !sum.starts_with(['>', '?']) {
        format!(">{sum}")
    } else {
        sum
    }
}

fn lag_records(group: &GroupSummary) -> String {
    at_least(group, text::amount(group.lag_records))
}

fn lag_time(group: &GroupSummary) -> String {
    at_least(group, group.behind(text::span))
}

/// A finding of health may be worse than what the figures of the group itself show.
fn worst<'a>(app: &'a App, group: &'a GroupSummary) -> Option<&'a Finding> {
    let trouble = app.model.troubles.of(ObjectKind::Group, &group.group);
    trouble.into_iter().chain(&group.cause).max_by_key(|finding| finding.severity)
}

fn cells(app: &App, group: &GroupSummary) -> Vec<Cell> {
    let lost = if group.lost_records > 0 { Tone::Level(Level::Error) } else { Tone::Dim };
    let worst = worst(app, group);
    let known = |fact, number| match group.gap(fact) {
        Some(_) => "?".to_owned(),
        None => text::amount(number),
    };
    vec![
        objects::name(app, ObjectKind::Group, &group.group),
        worst.map_or_else(|| Cell::dim("-"), |worst| unless_behind(group, objects::short(worst))),
        group.state.as_str().into(),
        known(Fact::Members, group.members).into(),
        known(Fact::Commits, group.partitions).into(),
        lag_records(group).into(),
        group.lag_bytes.map(|bytes| at_least(group, text::size(bytes))).into(),
        lag_time(group).into(),
        Cell::new(known(Fact::Commits, group.lost_records), lost),
        objects::node(app, group.coordinator),
        risk(group),
    ]
}

/// The next loss of unread records with its partition, or else why figures of the group are missing.
fn risk(group: &GroupSummary) -> Cell {
    let Some(risk) = &group.risk else {
        return group.gaps.first().map_or_else(|| Cell::dim("-"), |gap| unknown_because(&gap.why));
    };
    let mut cell = loss(risk);
    cell.text += &format!(": {}/{}", risk.topic, risk.partition);
    cell
}

/// Describes the unread records of a partition that retention deletes.
pub(super) fn loss(risk: &Risk) -> Cell {
    let by = risk.setting.as_deref().unwrap_or("retention");
    let from = text::whole(risk.from.0);
    match risk.in_ms {
        0 => Cell::state(Level::Error, format!("DELETED UNREAD from offset {from}")),
        ms => Cell::state(Level::Warn, format!("in {} deleted unread ({by})", lasting(ms))),
    }
}
