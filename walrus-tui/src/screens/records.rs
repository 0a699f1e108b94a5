//! The records screen: the latest records of a partition as a table with a preview of the selected
//! one, or one record on the whole screen.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_admin_api::finding::count;
use walrus_types::{PartitionIndex, TimestampMs, time::Utc};

use super::panels::notice;
use crate::{
    app::{App, records::Records},
    format::{
        payload::{Format, one_line},
        record::header,
        text,
    },
    model::{PartitionName, change::Level},
    place::Link,
    source::latest::{Item, Page as Loaded, Payload, ReadError},
    view::{Block, Cell, Column, Content, Line, Page, Panel, Table, Tone, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    numbers("P", 3, 0),
    numbers("OFFSET", 13, 0),
    words("DATE", 10, 3),
    words("TIME", 8, 1),
    words("KEY", 13, 0),
    rest("VALUE", 24, 0),
    words("HEADERS", 14, 2),
    numbers("BYTES", 8, 4),
];
const KEYS: &[Column] = &[rest("KEY", 12, 0), words("SHARE", 20, 0), numbers("RECORDS", 7, 1)];
/// The longest headers, key and value in a row, in characters.
const HEADERS_MAX: usize = 80;
const KEY_MAX: usize = 200;
const VALUE_MAX: usize = 400;
/// The most frequent keys that are shown.
const KEYS_SHOWN: usize = 8;

pub(super) fn page<'a>(app: &'a App, name: &PartitionName) -> Page<'a> {
    let Some(records) = &app.records else { return Page::new() };
    let loaded = match (&records.page, &records.failed) {
        (_, None) if records.query.is_some() && records.items().is_empty() => {
            let what =
                if records.reading.is_some() { "No record yet." } else { "No record was found." };
            return notice(&progress(records).unwrap_or_default(), what);
        }
        (Some(loaded), None) if loaded.items.is_empty() => return empty(name, loaded),
        (Some(loaded), _) if !loaded.items.is_empty() => loaded,
        (_, Some(why)) => return unread(name, why),
        _ => return notice(&name.to_string(), "Reading the latest records."),
    };
    let record = |item: &'a Item, top| {
        let title = format!("{}/{}  {}", name.topic, item.partition, about(item, app.format));
        Panel::new(title, Content::Record(item, app.format, top))
    };
    match (records.chosen(), records.open) {
        (Some(item), Some(top)) => vec![record(item, Some(top)).into()],
        (Some(item), None) => {
            let side = vec![frequent_keys(records).rank(1)];
            vec![
                list(app, records, loaded).into(),
                Block::Beside { main: vec![record(item, None)], side },
            ]
        }
        (None, _) => vec![list(app, records, loaded).into()],
    }
}

fn list<'a>(app: &'a App, records: &'a Records, loaded: &Loaded) -> Panel<'a> {
    // Only a search has records of several partitions.
    let skipped = usize::from(records.query.is_none());
    let row = move |row| {
        let item = records.at(row);
        item.map_or_else(Vec::new, |item| cells(&records.of, item, app.format).split_off(skipped))
    };
    let table = Table::new(&COLUMNS[skipped..], records.rows.len(), row);
    let table = table.selecting(records.window).or("no loaded record matches the filter");
    let mut panel = Panel::new(title(app, records, loaded), table);
    if let (None, Some(failed)) = (&records.reading, &records.failed) {
        panel.notes.push(format!("RELOAD FAILED: {}", failed.why));
    }
    panel
}

/// A hot key shows among the latest records of its partition.
fn frequent_keys<'a>(records: &Records) -> Panel<'a> {
    let mut counts = BTreeMap::<Option<&[u8]>, (u64, &Item)>::new();
    for item in records.items() {
        let key = item.key.as_ref().map(|key| key.bytes.as_slice());
        counts.entry(key).or_insert((0, item)).0 += 1;
    }
    let mut counts = Vec::from_iter(counts.into_values());
    counts.sort_by_key(|(count, _)| Reverse(*count));
    let total = records.items().len() as u64;
    let row = |(count, item): &(u64, &Item)| {
        let share = Cell::bar(*count, total, text::percent(*count, total), Tone::Amount);
        vec![payload(item.key.as_ref(), Format::Text, KEY_MAX), share, text::amount(*count).into()]
    };
    let rows: Vec<Vec<Cell>> = counts.iter().take(KEYS_SHOWN).map(row).collect();
    let table = Table::new(KEYS, rows.len(), move |at| rows[at].clone());
    Panel::new("Hottest keys of these records", table)
}

fn title(app: &App, records: &Records, page: &Loaded) -> String {
    let of = &records.of;
    if let Some(progress) = progress(records) {
        return progress;
    }
    let read = page.items.len();
    let count = match records.rows.len() {
        rows if rows == read => read.to_string(),
        rows => format!("{rows} of {read}"),
    };
    let noun = if read == 1 { "record" } else { "records" };
    let filtered = match records.filter.strip_prefix('!') {
        _ if records.filter.is_empty() => String::new(),
        Some(without) => format!(" without {without}"),
        None => format!(" with {}", records.filter),
    };
    let at = records.read_at.map_or_else(String::new, |at| format!(", read {}", text::clock(at)));
    let state = if records.reading.is_some() { ", loading" } else { "" };
    let format = app.format.name();
    let end = text::whole(page.end);
    format!("{of}  {count} {noun}{filtered} as {format}, before offset {end}{at}{state}")
}

/// The title of a search.
fn progress(records: &Records) -> Option<String> {
    let query = records.query.as_ref()?;
    let cursor = records.page.as_ref().and_then(|page| page.cursor.as_ref());
    let (left, total) = cursor.map_or((1, 1), |cursor| (cursor.left(), cursor.total));
    let share = text::percent(total.saturating_sub(left), total);
    let state = match records.reading {
        Some(_) if query.follows => "following".to_owned(),
        Some(_) => format!("{share} searched"),
        None if records.is_full => "there are more".to_owned(),
        None if query.follows => "stopped".to_owned(),
        None if left > 0 => format!("stopped at {share}"),
        None => format!("{} searched", count(total, "offset")),
    };
    let place =
        if query.offset.is_some() { records.of.to_string() } else { records.of.topic.clone() };
    Some(format!("{place}  {}, {state}: {}", count(records.rows.len(), "record"), query.typed))
}

fn payload(payload: Option<&Payload>, format: Format, length_max: usize) -> Cell {
    let Some(payload) = payload else { return Cell::dim("null") };
    let line = one_line(payload, format, length_max);
    match payload.doubt {
        Some(_) => Cell::new(format!("[doubt] {line}"), Tone::Level(Level::Warn)),
        None => Cell::code(line),
    }
}

fn cells(of: &PartitionName, item: &Item, format: Format) -> Vec<Cell> {
    let (date, time) = moment(item.timestamp).unwrap_or_default();
    let length = item.value.as_ref().map_or(0, |value| value.raw().length);
    let headers = item.headers.iter().map(|entry| header(entry, format, HEADERS_MAX));
    let mut value = payload(item.value.as_ref(), format, VALUE_MAX);
    if let Some(state) = item.uncommitted {
        value = Cell::new(format!("[{}] {}", state.name(), value.text), Tone::Level(Level::Warn));
    }
    let partition =
        PartitionName { topic: of.topic.clone(), partition: PartitionIndex(item.partition) };
    vec![
        item.partition.to_string().into(),
        Cell::from(text::whole(item.offset)).linked(Link::record(partition, item.offset)),
        Cell::dim(date),
        Cell::dim(time),
        payload(item.key.as_ref(), format, KEY_MAX),
        value,
        Cell::dim(headers.take(8).collect::<Vec<_>>().join(" ")),
        Cell::dim(text::bytes(length as f64)),
    ]
}

/// Formats a timestamp as date and time; `None` if the record has none.
fn moment(at: TimestampMs) -> Option<(String, String)> {
    (at != TimestampMs::NONE).then(|| (format!("{:#}", Utc::from(at)), text::clock(at)))
}

/// The title of a record.
fn about(item: &Item, format: Format) -> String {
    let time = moment(item.timestamp);
    let time =
        time.map_or_else(|| "no timestamp".to_owned(), |(date, time)| format!("{date} {time}"));
    let value = match &item.value {
        None => "no value".to_owned(),
        Some(value) => {
            let is_other = format == Format::Json && !value.is_json && value.length > 0;
            let form = if is_other { "not JSON" } else { format.name() };
            format!("{}, {form}", text::bytes(value.raw().length as f64))
        }
    };
    let state = item.uncommitted.map(|state| format!("  {} transaction", state.name()));
    format!("offset {}{}  {time} UTC  {value}", text::whole(item.offset), state.unwrap_or_default())
}

fn empty<'a>(name: &PartitionName, loaded: &Loaded) -> Page<'a> {
    let why = if loaded.from > loaded.begin {
        // This happens in compacted topics.
        format!("There are no records from offset {} on, but older ones.", text::whole(loaded.from))
    } else if loaded.end == 0 {
        "This partition has no records yet.".to_owned()
    } else {
        format!("All records before offset {} were deleted.", text::whole(loaded.end))
    };
    let next = (loaded.from <= loaded.begin).then(|| format!("walrusctl produce {}", name.topic));
    vec![Panel::new(name.to_string(), vec![Line { next, ..Line::sentence(why) }]).into()]
}

fn unread<'a>(name: &PartitionName, error: &ReadError) -> Page<'a> {
    let lines = vec![
        Line::sentence(Cell::state(Level::Error, "The records cannot be read.")),
        Line { next: error.next.map(str::to_owned), ..Line::sentence(error.why.as_str()) },
    ];
    vec![Panel::new(name.to_string(), lines).into()]
}
