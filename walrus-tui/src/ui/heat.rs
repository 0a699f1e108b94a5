//! The heat map of write load: a row per node with a field for each of its busiest partitions.
//! Colour and height show the rate relative to the busiest partition of the cluster.

use walrus_admin_api::snapshot::Snapshot;

use super::{paint::Canvas, text};
use crate::{app::App, model::loads::Load};

/// Width of the node's name, and of its total write rate, in cells.
const NODE: usize = 5;
const SUM: usize = 11;
/// Width of a partition with name and rate, in cells.
const NAMED: usize = 26;
/// Maximum number of partitions with names.
const NAMED_MAX: usize = 3;

pub(super) fn draw(app: &App, snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let most = app.model.loads.most();
    let title = if most > 0.0 {
        format!("Write load: busiest partitions of each node, maximum {}/s", text::bytes(most))
    } else {
        "Write load: no writes".to_owned()
    };
    let mut inside = canvas.framed(&title);
    let theme = inside.theme;
    let width = inside.width();
    let named = (width.saturating_sub(NODE + SUM + 34) / NAMED).min(NAMED_MAX);
    let fields = width.saturating_sub(NODE + SUM + named * NAMED + 2);
    for (row, entry) in snapshot.nodes.iter().enumerate().take(inside.height()) {
        let node = entry.node.node;
        inside.put(1, row, &node.to_string(), theme.node(row));
        let rate = app.model.rates.of(node);
        let sum = rate.map_or_else(|| "-".to_owned(), |rate| text::bytes(rate.bytes_in) + "/s");
        inside.put_right(NODE + SUM, row, &sum, theme.text());
        let loads = app.model.loads.of(node);
        let mut line = inside.part(NODE + SUM + 1, row, fields, 1);
        for (at, load) in loads.iter().take(fields).enumerate() {
            let share = self::share(load, most);
            line.put(at, 0, theme.height(share), theme.heat(share));
        }
        for (at, load) in loads.iter().take(named).enumerate() {
            let x = NODE + SUM + 2 + fields + at * NAMED;
            let mut part = inside.part(x, row, NAMED - 1, 1);
            let rate = text::bytes(load.bytes_per_s) + "/s";
            let room = part.width().saturating_sub(text::width(&rate) + 1);
            let name = text::cut(&load.name.to_string(), room, theme.ascii);
            let end = part.put(0, 0, &name, theme.dim());
            part.put(end + 1, 0, &rate, theme.heat(share(load, most)));
        }
    }
}

#[expect(clippy::cast_possible_truncation, reason = "it is between 0 and 1")]
fn share(load: &Load, most: f64) -> f32 {
    if most > 0.0 { (load.bytes_per_s / most).clamp(0.0, 1.0) as f32 } else { 0.0 }
}
