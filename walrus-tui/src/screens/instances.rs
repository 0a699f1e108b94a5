//! Client instances: where they disagree, and the settings that the requests of each reveal.

use walrus_admin_api::{
    finding::{Object, ObjectKind, count},
    instance::{ClientInstance, ClientSetting, InstanceList},
};

use super::{journeys, objects, timeline};
use crate::{
    app::App,
    format::text,
    model::change::Level,
    place::Location,
    source::Detail,
    view::{Cell, Column, Line, Page, Panel, Table, Window, rest, words},
};

const INSTANCES: &[Column] = &[
    words("INSTANCE", 28, 0),
    words("LIBRARY", 24, 2),
    words("USER", 12, 3),
    words("GROUP", 16, 1),
    words("CONNECTED", 14, 1),
    rest("UNUSUAL", 20, 0),
];

pub(super) fn page<'a>(app: &'a App, of: Option<&Object>) -> Page<'a> {
    let detail = Detail::Instances(of.cloned());
    let subject = timeline::subject(of);
    let Some(list) = app.instances() else {
        return vec![timeline::waiting(app, &detail, &format!("Instances of {subject}")).into()];
    };
    let mut page = Page::new();
    page.extend(disagreements(list).map(Into::into));
    let table = Table::new(INSTANCES, list.items.len(), move |at| cells(app, &list.items[at]));
    let table = table.selecting(Window::at(app.link)).or("the nodes know no such instance");
    let title = format!("{} of {subject}", count(list.items.len(), "instance"));
    let mut panel = timeline::loaded(app, &detail, Panel::new(title, table));
    if list.left_out > 0 {
        panel.notes.push(format!("not shown: {}", count(list.left_out, "further instance")));
    }
    page.push(panel.into());
    if let Some(instance) = app.chosen_instance() {
        page.push(settings(instance).into());
        page.push(Panel::new("What it has done", activity(instance)).rank(2).into());
    }
    if !list.journeys.is_empty() {
        page.push(journeys::panel(app, journeys::slowest_first(list)).rank(3).into());
    }
    let memory = timeline::memory_end(&list.memory, Vec::new());
    page.extend(memory.map(|panel| panel.rank(1).into()));
    page
}

fn disagreements<'a>(list: &InstanceList) -> Option<Panel<'a>> {
    let line = |sentence: String| Line::sentence(Cell::state(Level::Warn, sentence));
    let lines: Vec<Line> = list.disagreements.iter().map(ToString::to_string).map(line).collect();
    (!lines.is_empty()).then(|| Panel::new("Where they disagree", lines))
}

fn cells(app: &App, instance: &ClientInstance) -> Vec<Cell> {
    let client = ObjectKind::Client.named(&instance.name);
    let group = instance.group.as_ref().map(|group| objects::name(app, ObjectKind::Group, group));
    let unusual = instance.settings.iter().filter(|setting| setting.is_unusual);
    let unusual: Vec<&str> = unusual.map(|setting| setting.name.as_str()).collect();
    vec![
        Cell::strong(&instance.name).linked(Location::Timeline(client)),
        instance.library.clone().into(),
        instance.user.as_deref().map(|user| user.trim_start_matches("User:").to_owned()).into(),
        group.unwrap_or_else(|| Cell::dim("-")),
        match instance.disconnected_at_ms {
            Some(at) => Cell::dim(format!("until {}", text::clock(at))),
            None => format!("since {}", text::clock(instance.connected_at_ms)).into(),
        },
        if unusual.is_empty() {
            Cell::dim("-")
        } else {
            Cell::state(Level::Warn, unusual.join(", "))
        },
    ]
}

/// They are sentences and not a table, so that a narrow terminal cuts off no effect.
fn settings<'a>(instance: &ClientInstance) -> Panel<'a> {
    let mut lines: Vec<Line> = instance.settings.iter().map(setting).collect();
    if lines.is_empty() {
        lines.push(Line::sentence(Cell::dim("Its requests have revealed no setting.")));
    }
    Panel::new(format!("Settings of {}", instance.name), lines)
}

fn setting(setting: &ClientSetting) -> Line {
    let ClientSetting { name, value, basis, usual, is_unusual, effect } = setting;
    let usual = match usual {
        Some(usual) if usual == value => ", as usual".to_owned(),
        Some(usual) => format!("; usual: {usual}"),
        None => String::new(),
    };
    let effect = effect.as_ref().map(|effect| format!(": {effect}")).unwrap_or_default();
    let text = format!("{value} ({basis}{usual}){effect}");
    let cell = if *is_unusual { Cell::state(Level::Warn, text) } else { text.into() };
    Line::fact(text::clean(name), cell)
}

fn activity(instance: &ClientInstance) -> Vec<Line> {
    let mut sentences = vec![format!("has connected to {}", objects::nodes(&instance.nodes()))];
    sentences.extend(instance.sentences());
    sentences.into_iter().map(Line::sentence).collect()
}
