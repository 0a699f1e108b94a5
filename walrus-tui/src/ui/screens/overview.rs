//! The overview: the verdict with its reasons, traffic, nodes and recent changes.

use walrus_admin_api::{finding::count, snapshot::Snapshot};

use super::{
    changes,
    lines::{self, paragraph},
    notice::nothing_yet,
};
use crate::{
    app::App,
    model::{
        change::{Change, Level},
        rates, verdict,
    },
    ui::{paint::Canvas, spark, text},
};

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let width = canvas.width();
    let height = canvas.height();
    let mut top =
        verdict_of(app, &mut canvas.part(0, 0, width, (height / 2).max(height.saturating_sub(11))));
    traffic(app, &mut canvas.part(0, top, width / 2, 5));
    latency(snapshot, &mut canvas.part(width / 2, top, width - width / 2, 5));
    top += 5;
    let rest = height.saturating_sub(top);
    let nodes_height =
        if rest < snapshot.nodes.len() + 6 { rest } else { snapshot.nodes.len() + 3 };
    nodes(app, snapshot, &mut canvas.part(0, top, width, nodes_height));
    let mut below = canvas.part(0, top + nodes_height, width, rest - nodes_height);
    changes::list(
        &mut below.framed("Recent changes"),
        app.model.headlines.lines().rev().map(Change::from),
    );
}

/// Returns the rows that it takes.
fn verdict_of(app: &App, canvas: &mut Canvas<'_>) -> usize {
    let theme = canvas.theme;
    let width = canvas.width();
    let verdict = verdict::verdict(&app.model, app.now);
    let chosen = app.link.min(verdict.facts.len() - 1);
    let mut all = Vec::new();
    let mut selected = 0..0;
    for (at, fact) in verdict.facts.iter().enumerate() {
        let first = all.len();
        let finding = fact.finding.as_ref();
        let is_consequence = finding.is_some_and(|finding| finding.caused_by.is_some());
        let indent = if is_consequence { "  " } else { "" };
        let sign = if finding.is_some() && fact.level == Level::Info {
            "-"
        } else {
            theme.sign(fact.level)
        };
        all.extend(paragraph(
            &format!("{indent}{sign} "),
            &fact.text,
            theme.level(fact.level),
            width,
        ));
        let has_room = canvas.height() > 4 * verdict.facts.len();
        if (has_room || at == chosen)
            && let Some(next) = finding.and_then(|finding| finding.next.as_ref())
        {
            all.extend(paragraph(&format!("{indent}  next: "), next, theme.dim(), width));
        }
        if at == chosen {
            selected = first..all.len();
        }
    }
    let height = (all.len() + 2).min(canvas.height());
    let mut title = verdict.word().to_owned();
    if verdict.troubles > 0 {
        title += &format!(", with {} beside it", count(verdict.troubles, "trouble"));
    }
    if all.len() + 2 > height {
        title += &format!(" ({} of {})", chosen + 1, verdict.facts.len());
    }
    let mut whole = canvas.part(0, 0, width, height);
    let mut inside = whole.framed(&title);
    let top = selected.end.saturating_sub(inside.height()).min(selected.start);
    lines::put(&mut inside, &all[top..]);
    if verdict.facts.len() > 1 {
        inside.put(0, selected.start - top, theme.glyph("›", ">"), theme.strong());
    }
    height
}

/// Each kind of latency at the node where it is worst.
fn latency(snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed("Slowest node, 10 s: p50, p99");
    let theme = inside.theme;
    let micros = |us| text::micros(us, theme.ascii);
    for (row, name) in ["Produce", "Fetch", "flush"].into_iter().enumerate() {
        let each =
            snapshot.nodes.iter().filter(|entry| entry.silent.is_none()).filter_map(|entry| {
                let latencies = entry.vitals.as_ref()?.latencies.as_ref()?;
                let (_, timing) = latencies.each().find(|(kind, _)| *kind == name)?;
                Some((entry.node.node, timing))
            });
        inside.put(1, row, name, theme.dim());
        let Some((node, timing)) = each.max_by_key(|(_, timing)| timing.mean_us) else {
            inside.put(9, row, "-", theme.dim());
            continue;
        };
        let mut x = inside.put(
            9,
            row,
            &format!("{node} {:>7} {:>7}", micros(timing.p50_us), micros(timing.p99_us)),
            theme.strong(),
        );
        let mut stages: Vec<_> = timing.stages_us.iter().collect();
        stages.sort_by_key(|(_, us)| std::cmp::Reverse(**us));
        for part in
            stages.into_iter().map(|(stage, us)| format!("  {} {}", stage.name(), micros(*us)))
        {
            if x + text::width(&part) >= inside.width() {
                break;
            }
            x = inside.put(x, row, &part, theme.dim());
        }
    }
}

fn traffic(app: &App, canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed("Traffic");
    let theme = inside.theme;
    let total = app.model.rates.total();
    let per_second = |of: fn(&rates::Rate) -> f64, unit: fn(f64) -> String| {
        total.as_ref().map_or_else(|| "-".to_owned(), |total| format!("{}/s", unit(of(total))))
    };
    let lines = [
        ("in", per_second(|total| total.bytes_in, text::bytes), &app.model.bytes_in),
        ("out", per_second(|total| total.bytes_out, text::bytes), &app.model.bytes_out),
    ];
    let room = inside.width();
    for (row, (name, rate, series)) in lines.into_iter().enumerate() {
        inside.put(1, row, name, theme.dim());
        inside.put_right(17, row, &rate, theme.strong());
        let bars = room.saturating_sub(20);
        spark::draw(&mut inside, 19, row, bars, series, 1.0, theme.node(row));
    }
    inside.put(1, 2, "records", theme.dim());
    let records = per_second(|total| total.records_in, text::count);
    inside.put_right(17, 2, &records, theme.strong());
    let requests = per_second(|total| total.requests, text::count);
    inside.put(19, 2, &format!("requests {requests}"), theme.dim());
}

fn nodes(app: &App, snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed("Nodes");
    super::nodes::table(app, snapshot, &mut inside, (snapshot.nodes.len(), None), |row| row);
}
