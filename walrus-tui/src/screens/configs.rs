//! The configs of a topic: each value with its origin and its meaning.

use super::panels;
use crate::{
    app::{App, lists::Listing},
    format::config,
    model::configs::{Origin, TopicConfig},
    place::Link,
    screen::Screen,
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, rest, words},
};

const COLUMNS: &[Column] = &[
    words("CONFIG", 30, 0),
    words("VALUE", 16, 0),
    words("ORIGIN", 17, 0),
    rest("MEANING", 24, 2),
];

pub(super) fn page<'a>(app: &'a App, topic: &str) -> Page<'a> {
    if app.model.topic_entry(topic).is_none() {
        return panels::notice(topic, "The topic does not exist.");
    }
    let read = app.model.configs.as_ref();
    let is_whole = read.is_some_and(|read| read.newest.is_some());
    let failed = match app.past {
        Some(_) => Some("the other values are not recorded"),
        None => read.and_then(|read| read.failed.as_deref()),
    };
    if !is_whole && failed.is_none() {
        return panels::notice("Configs", "Loading.");
    }
    let configs = app.model.topic_configs();
    if !is_whole && app.model.own_configs(topic).is_none() {
        let mut panel = panels::waiting(app, &Detail::Topic(topic.to_owned()), "Configs");
        panel.notes.extend(failed.map(str::to_owned));
        return vec![panel.into()];
    }
    let set = configs.iter().filter(|config| config.origin == Origin::Topic).count();
    let mut list =
        panels::list(app, Listing::Configs, COLUMNS, move |(at, _)| configs.get(at).map(cells));
    list.title += &format!("; {set} set for the topic");
    list.notes.extend(failed.map(|why| match is_whole {
        true => format!("the configs could not be updated: {why}"),
        false => format!("only what is set for the topic is shown: {why}"),
    }));
    let chosen = app.chosen_topic_config().map(|config| details(app, &config));
    [list].into_iter().chain(chosen).map(Block::from).collect()
}

fn cells(config: &TopicConfig) -> Vec<Cell> {
    let name = match config.origin {
        Origin::Topic => Cell::strong(&config.name),
        _ => Cell::from(config.name.as_str()),
    };
    vec![name, value(config), origin(config), Cell::dim(meaning(config))]
}

fn value(config: &TopicConfig) -> Cell {
    match config.value.as_deref() {
        None => Cell::dim("secret"),
        Some("") => Cell::dim("empty"),
        Some(value) => config::value(&config.name, value).into(),
    }
}

fn origin(config: &TopicConfig) -> Cell {
    let name = config.origin.name();
    match (config.origin, config.entry.and_then(|entry| entry.setting)) {
        (Origin::Topic, _) => Cell::strong(name),
        (Origin::Default, _) | (_, None) => Cell::dim(name),
        (_, Some(setting)) => Cell::from(name).linked(Link::row(Screen::Settings, setting)),
    }
}

fn meaning(config: &TopicConfig) -> &'static str {
    config
        .entry
        .map_or("This console is older than the node, and has no description.", |entry| entry.doc)
}

fn details<'a>(app: &App, config: &TopicConfig) -> Panel<'a> {
    let mut shown = value(config);
    if let Some(stored) = &config.value
        && !stored.is_empty()
        && *stored != shown.text
    {
        shown.text += &format!(" ({stored})");
    }
    let mut lines = vec![Line::fact("value", shown)];
    if !app.kind().is_kafka() {
        lines.push(Line::fact("meaning", meaning(config)));
    }
    if let Some(entry) = config.entry {
        let valid = if entry.is_read_only() { "only this".into() } else { entry.values.expected() };
        lines.push(Line::fact("valid", valid));
        if let Some(setting) = entry.setting {
            let link = Link::row(Screen::Settings, setting);
            lines.push(Line::fact("default from", Cell::from(setting).linked(link)));
        }
    }
    Panel::new(format!("{}: {}", config.name, config.origin.name()), lines)
}
