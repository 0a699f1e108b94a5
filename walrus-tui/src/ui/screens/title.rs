//! The titles of boxes: what a list shows, and the age of stale data.

use walrus_types::UptimeMs;

use crate::{
    app::{App, lists::Listing},
    ui::paint::Canvas,
};

/// The title of a list: count, sort order and filter.
pub(super) fn title(app: &App, listing: Listing, what: &str) -> String {
    let listed = app.lists.of(listing);
    let order = listing.orders().get(listed.order).copied().unwrap_or_default();
    let by = if listing.orders().len() > 1 { format!(" by {order}") } else { String::new() };
    let turned = if listed.reversed { ", reversed" } else { "" };
    let filtered = match listed.filter.strip_prefix('!') {
        _ if listed.filter.is_empty() => String::new(),
        Some(without) => format!(", without {without}"),
        None => format!(", with {}", listed.filter),
    };
    let what = if listed.rows.len() == 1 { what.trim_end_matches('s') } else { what };
    let filtered = if listed.folds() && listing == Listing::Changes {
        filtered + ", routine folded"
    } else {
        filtered
    };
    format!("{} {what}{by}{turned}{filtered}", listed.rows.len())
}

/// Shows the age in box titles if data that arrived at `at` is stale.
pub(super) fn aged(app: &App, at: UptimeMs, stale_ms: u64, canvas: &mut Canvas<'_>) {
    let age = app.now.since(at);
    canvas.old_ms = canvas.old_ms.map(|_| age).or((age > stale_ms).then_some(age));
}
