//! The records screen: the latest records of a partition as a table with a preview of the selected
//! one, or one record on the whole screen.

use walrus_admin_api::finding::count;
use walrus_types::{TimestampMs, time::Utc};

use super::notice::said;
use crate::{
    app::{App, records::Records},
    format::record::{LABEL, Line, detail, header, table_height},
    model::{PartitionName, change::Level},
    source::latest::{Item, Page, Payload, ReadError},
    ui::{
        keymap::Action,
        paint::Canvas,
        payload::{Format, LINES_MAX, one_line},
        table::{self, Cell, Column, numbers, rest, words},
        text,
        theme::Theme,
    },
};

const COLUMNS: &[Column] = &[
    numbers("OFFSET", 13, 0),
    words("DATE", 10, 3),
    words("TIME", 8, 1),
    words("KEY", 13, 0),
    rest("VALUE", 24, 0),
    words("HEADERS", 14, 2),
    numbers("BYTES", 8, 4),
];
/// Wider columns for keys and headers, from [`WIDE_CELLS`] on.
const WIDE: &[Column] = &[
    numbers("OFFSET", 15, 0),
    words("DATE", 10, 0),
    words("TIME", 8, 0),
    words("KEY", 28, 0),
    rest("VALUE", 60, 0),
    words("HEADERS", 40, 0),
    numbers("BYTES", 8, 0),
];
const WIDE_CELLS: usize = 180;
/// Maximum width of the headers in the table, in cells.
const HEADERS_CELLS: usize = 80;

pub(in crate::ui) fn draw(app: &App, name: &PartitionName, canvas: &mut Canvas<'_>) {
    let Some(records) = &app.records else { return };
    // Records are not updated; the title has the time when they were read.
    canvas.old_ms = None;
    let page = match (&records.page, &records.failed) {
        (_, None) if records.query.is_some() && records.items().is_empty() => {
            let what =
                if records.reading.is_some() { "No record yet." } else { "No record was found." };
            return said(canvas, &progress(app, records).unwrap_or_default(), what);
        }
        (Some(page), None) if page.items.is_empty() && page.from <= page.begin => {
            return empty(app, name, page, canvas);
        }
        (Some(page), _) if !page.items.is_empty() => page,
        (_, Some(why)) => return unread(app, name, why, canvas),
        (Some(page), None) => {
            // This happens in compacted topics.
            let from = text::whole(page.from);
            let up = app.keys.key_of(Action::Up);
            let what =
                format!("There are no records from offset {from} on; {up} reads older ones.");
            return said(canvas, &name.to_string(), &what);
        }
        (None, None) => return said(canvas, &name.to_string(), "Reading the latest records."),
    };
    match (records.open, records.chosen()) {
        (Some(top), Some(item)) => opened(app, name, item, top, canvas),
        (_, chosen) => {
            let width = canvas.width();
            let height = canvas.height();
            let high = table_height(records.rows.len(), height);
            list(app, records, page, &mut canvas.part(0, 0, width, high));
            let mut below = canvas.part(0, high, width, height - high);
            match chosen {
                Some(item) => beginning(app, item, &mut below),
                None => {
                    let up = app.keys.key_of(Action::Up);
                    let what = format!("No record matches the filter; {up} reads older ones.");
                    said(&mut below, "", &what);
                }
            }
        }
    }
}

fn list(app: &App, records: &Records, page: &Page, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let mut inside = canvas.framed(&title(app, records, page));
    let seen = inside.height().saturating_sub(1);
    let window = records.window.fitted(records.rows.len(), seen);
    let columns = if inside.width() < WIDE_CELLS { COLUMNS } else { WIDE };
    let partition = records.query.as_ref().map(|_| numbers("P", 3, 0));
    let columns: Vec<Column> = partition.iter().chain(columns).copied().collect();
    table::draw(&mut inside, &columns, (records.rows.len(), Some(window)), |row| {
        records.at(row).map_or_else(Vec::new, |item| {
            let index = partition.map(|_| Cell::from(item.partition.to_string()));
            index.into_iter().chain(cells(item, app.format, theme)).collect()
        })
    });
}

fn title(app: &App, records: &Records, page: &Page) -> String {
    let of = &records.of;
    if let (None, Some(failed)) = (&records.reading, &records.failed) {
        return format!("{of}  RELOAD FAILED: {}", failed.why);
    }
    if let Some(progress) = progress(app, records) {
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
fn progress(app: &App, records: &Records) -> Option<String> {
    let query = records.query.as_ref()?;
    let cursor = records.page.as_ref().and_then(|page| page.cursor.as_ref());
    let (left, total) = cursor.map_or((1, 1), |cursor| (cursor.left(), cursor.total));
    let share = text::percent(total.saturating_sub(left), total);
    let back = app.keys.key_of(Action::Back);
    let state = match records.reading {
        Some(_) if query.follows => format!("following, {back} stops"),
        Some(_) => format!("{share} searched, {back} stops"),
        None if records.is_full => "there are more".to_owned(),
        None if query.follows => "stopped".to_owned(),
        None if left > 0 => format!("stopped at {share}"),
        None => format!("{} searched", count(total, "offset")),
    };
    let place =
        if query.offset.is_some() { records.of.to_string() } else { records.of.topic.clone() };
    Some(format!("{place}  {}, {state}: {}", count(records.rows.len(), "record"), query.typed))
}

fn cells(item: &Item, format: Format, theme: Theme) -> Vec<Cell> {
    let payload = |payload: &Option<Payload>, cells| match payload {
        None => Cell::new("null", theme.dim()),
        Some(payload) if payload.doubt.is_some() => Cell::new(
            format!("[doubt] {}", one_line(payload, format, cells)),
            theme.level(Level::Warn),
        ),
        Some(payload) => Cell::from(one_line(payload, format, cells)),
    };
    let (date, time) = moment(item.timestamp).unwrap_or_default();
    let length = item.value.as_ref().map_or(0, |value| value.raw().length);
    let headers = item.headers.iter().map(|entry| header(entry, format, HEADERS_CELLS));
    let mut value = payload(&item.value, 1_000);
    if let Some(state) = item.uncommitted {
        value = Cell::new(format!("[{}] {}", state.name(), value.text), theme.level(Level::Warn));
    }
    vec![
        Cell::from(text::whole(item.offset)),
        Cell::new(date, theme.dim()),
        Cell::new(time, theme.dim()),
        payload(&item.key, 200),
        value,
        Cell::new(headers.take(8).collect::<Vec<_>>().join(" "), theme.dim()),
        Cell::new(text::bytes(length as f64), theme.dim()),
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

fn put(line: &Line, row: usize, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let x = if line.label.is_empty() { 1 } else { 1 + LABEL };
    canvas.put(1, row, line.label, theme.dim());
    canvas.put(x, row, &line.text, if line.is_note { theme.dim() } else { theme.text() });
}

/// Draws the preview of a record.
fn beginning(app: &App, item: &Item, canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed(&about(item, app.format));
    let theme = inside.theme;
    let height = inside.height();
    let all = detail(item, app.format, inside.width().saturating_sub(2), height + 1);
    let shown = if all.len() > height { height.saturating_sub(1) } else { all.len() };
    for (row, line) in all.iter().take(shown).enumerate() {
        put(line, row, &mut inside);
    }
    if shown < all.len() {
        let more = format!("{} shows the whole record", app.keys.key_of(Action::Open));
        inside.put(1, shown, &more, theme.dim());
    }
}

/// Draws one record on the whole screen.
fn opened(app: &App, name: &PartitionName, item: &Item, top: usize, canvas: &mut Canvas<'_>) {
    let width = canvas.width().saturating_sub(4);
    let height = canvas.height().saturating_sub(2);
    let all = detail(item, app.format, width, LINES_MAX);
    let top = top.min(all.len().saturating_sub(height));
    let end = all.len().min(top + height);
    let place = match all.len() {
        LINES_MAX => format!("  lines {} to {end} of the first {LINES_MAX}", top + 1),
        lines if lines > height => format!("  lines {} to {end} of {lines}", top + 1),
        _ => String::new(),
    };
    let mut inside = canvas.framed(&format!(
        "{}/{}  {}{place}",
        name.topic,
        item.partition,
        about(item, app.format)
    ));
    for (row, line) in all[top..end].iter().enumerate() {
        put(line, row, &mut inside);
    }
}

fn empty(app: &App, name: &PartitionName, page: &Page, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let mut inside = canvas.framed(&name.to_string());
    let why = match page.end {
        0 => "This partition has no records yet.".to_owned(),
        end => format!("All records before offset {} were deleted.", text::whole(end)),
    };
    inside.put(1, 1, &why, theme.text());
    let write = format!("  walrusctl produce {}   writes records", name.topic);
    inside.put(1, 3, &again(app), theme.dim());
    inside.put(1, 4, &write, theme.dim());
}

fn unread(app: &App, name: &PartitionName, unread: &ReadError, canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed(&name.to_string());
    let theme = inside.theme;
    let width = inside.width().saturating_sub(2);
    inside.put(1, 1, "The records cannot be read.", theme.level(Level::Error));
    let mut row = 2;
    let mut put = |text: &str, style| {
        for line in text::wrapped(&text::clean(text), width) {
            inside.put(1, row, &line, style);
            row += 1;
        }
        row += 1;
    };
    put(&unread.why, theme.text());
    if let Some(next) = unread.next {
        put(next, theme.dim());
    }
    put(&again(app), theme.dim());
}

fn again(app: &App) -> String {
    let key = |action| app.keys.key_of(action);
    format!("{} reloads, {} goes back.", key(Action::Refresh), key(Action::Back))
}
