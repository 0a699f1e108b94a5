//! The screen of one group: its lag in each partition, and its members.

use walrus_admin_api::{
    finding::{FindingCode, ObjectKind, count, lasting},
    group::{GroupMember, GroupStatus, GroupSummary, PartitionLag, ReadState},
    observed::{Fact, NO_GENERATION},
};

use super::{charts, green, groups::loss, kafka::unknown_because, objects, panels};
use crate::{
    app::App,
    format::text,
    model::{PartitionName, change::Level},
    place::Link,
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, Table, Window, numbers, rest, words},
};

const PARTITIONS: &[Column] = &[
    words("TOPIC/P", 20, 0),
    words("STATE", 12, 0),
    numbers("COMMITTED", 14, 1),
    numbers("END", 14, 3),
    numbers("LAG", 7, 0),
    numbers("BYTES", 9, 4),
    numbers("TIME", 7, 0),
    numbers("READS/s", 8, 2),
    numbers("APPENDS/s", 9, 3),
    words("MEMBER", 20, 5),
    numbers("DELETED IN", 11, 3),
    rest("RISK", 20, 0),
];
const MEMBERS: &[Column] = &[
    rest("MEMBER", 24, 0),
    words("CLIENT", 20, 1),
    words("HOST", 22, 1),
    numbers("PARTITIONS", 10, 0),
    words("INSTANCE ID", 20, 2),
];

pub(super) fn page<'a>(app: &'a App, name: &str) -> Page<'a> {
    let detail = Detail::Group(name.to_owned());
    let seen = app.model.group.as_ref().filter(|seen| seen.of == name);
    let Some(status) = seen.and_then(|seen| seen.known()) else {
        let mut page = vec![panels::waiting(app, &detail, name).into()];
        // The history of a node has only the list of all groups.
        let list = app.model.group_list().filter(|_| app.past.is_some());
        if let Some(group) =
            list.and_then(|list| list.items.iter().find(|group| group.group == name))
        {
            let main = vec![super::groups::preview(app, group)];
            page = vec![Block::Beside { main, side: vec![charts::lag(app, name)] }];
        }
        return page;
    };
    let mut page = Page::new();
    if let Some(cause) = &status.group.cause {
        page.push(Panel::new("Why", vec![super::groups::cause(&status.group, cause)]).into());
    }
    let mut lags = match status.group.gap(Fact::Commits) {
        Some(why) => Panel::new(format!("{name}  lag"), vec![Line::sentence(unknown_because(why))]),
        None => Panel::new(title(status), partitions(app, status).selecting(Window::at(app.link))),
    };
    lags.notes.extend(super::groups::time_note(app, status.group.lag_ms_is_minimum));
    page.push(panels::loaded(app, &detail, lags).into());
    let queue = status.items.get(app.link).map(|lag| status.queue_lines(lag)).unwrap_or_default();
    if !queue.is_empty() {
        page.push(
            Panel::new("Queue", Vec::from_iter(queue.into_iter().map(Line::sentence))).into(),
        );
    }
    let members = &status.member_list;
    let table = Table::new(MEMBERS, members.len(), move |at| member(app, &members[at]));
    let members = match status.group.gap(Fact::Members) {
        Some(why) => Panel::new("Members", vec![Line::sentence(unknown_because(why))]),
        None => Panel::new(count(members.len(), "member"), table.or("the group has no members")),
    };
    page.push(Block::Beside { main: vec![members.rank(1)], side: charts::of_group(app, name, 2) });
    page
}

pub(super) fn partitions<'a>(app: &'a App, status: &'a GroupStatus) -> Table<'a> {
    let row = move |at: usize| partition(app, &status.items[at], &status.group);
    let mut table = Table::new(PARTITIONS, status.items.len(), row);
    // A loss of records matters more than the columns that give way to it.
    if status.group.risk.is_some()
        && let Some(risk) = table.columns.last_mut()
    {
        risk.width = "! in 1 h 20 min deleted unread (retention.ms)".len();
    }
    table.without(app.kind().hidden_columns())
}

fn member(app: &App, member: &GroupMember) -> Vec<Cell> {
    let mut client = objects::name(app, ObjectKind::Client, &member.client_id);
    client.link.take_if(|link| !app.kind().shows(&link.place));
    vec![
        member.member.as_str().into(),
        client,
        member.client_host.as_str().into(),
        member.partitions.to_string().into(),
        member.instance.clone().into(),
    ]
}

fn title(status: &GroupStatus) -> String {
    let group = &status.group;
    let unknown = match group.unknown {
        0 => String::new(),
        unknown => format!(", lag of {} unknown", count(unknown, "partition")),
    };
    let generation = match status.generation {
        NO_GENERATION if status.watched_ms.is_some() => String::new(),
        generation => format!(", generation {generation}"),
    };
    format!(
        "{}  lag {} and {}{unknown}; {}{generation}, coordinator {}",
        group.group,
        count(text::amount(group.lag_records), "record"),
        group.behind(text::span),
        group.state,
        group.coordinator,
    )
}

/// Only a partition without lag is green.
fn state(lag: &PartitionLag, group: &GroupSummary) -> Cell {
    let warn = |word| Cell::state(Level::Warn, word);
    let has_members = group.members > 0;
    let has_cause =
        |code: FindingCode| group.cause.as_ref().is_some_and(|cause| cause.code == code);
    let is_slow = has_cause(FindingCode::GroupSlow);
    let is_late = lag.lag_ms >= Some(green::BEHIND_MS) || (is_slow && lag.growing_ms.is_some());
    // A consumer that commits rarely also stays at one offset. Only the diagnosis can tell them apart.
    let stands_still = lag.stuck_ms.is_some();
    let is_stuck = stands_still && has_cause(FindingCode::GroupStuck);
    let is_at_work = lag.queue.as_ref().is_some_and(|queue| queue.unfinished.held > 0);
    match lag.state {
        ReadState::Read => Cell::state(Level::Info, "up to date"),
        _ if lag.held_by.is_some() => warn("held"),
        ReadState::Behind if is_at_work && !is_late => "at work".into(),
        ReadState::Behind if has_members && is_stuck && !is_at_work => warn("stuck"),
        ReadState::Behind if is_late || stands_still || !has_members => warn("behind"),
        ReadState::Behind => "reading".into(),
        ReadState::Lost => Cell::state(Level::Error, "lost"),
        ReadState::NoCommit => warn("no commit"),
        ReadState::PastEnd => warn("past end"),
        ReadState::Unknown => warn("unknown"),
    }
}

fn partition(app: &App, lag: &PartitionLag, group: &GroupSummary) -> Vec<Cell> {
    let risk = match (lag.unknown.first(), &lag.risk) {
        (Some(why), _) => Cell::state(Level::Warn, why),
        (None, Some(risk)) => loss(risk),
        (None, None) => Cell::dim("-"),
    };
    let name = PartitionName { topic: lag.topic.clone(), partition: lag.partition };
    let mut committed = Cell::from(lag.committed.map(|at| text::whole(at.0)));
    if let Some(next) = lag.next().filter(|_| lag.lag_records.is_some_and(|records| records > 0)) {
        committed = committed.linked(Link::record(name.clone(), next.0));
    }
    vec![
        objects::name(app, ObjectKind::Partition, &name.to_string()),
        state(lag, group),
        committed,
        lag.end.map(|at| text::whole(at.0)).into(),
        lag.lag_records.map(text::amount).into(),
        lag.lag_bytes.map(text::size).into(),
        lag.behind(text::span).into(),
        lag.reads_per_s.map(text::count).into(),
        lag.appends_per_s.map(text::count).into(),
        lag.member.clone().into(),
        lag.deleted.as_ref().map(|deletion| lasting(deletion.in_ms)).into(),
        risk,
    ]
}
