//! The operations screen: running and recent operations, and details of the selected one.

use walrus_admin_api::operation::{Operation, OperationState};

use super::{notice::nothing_yet, title::title};
use crate::{
    app::{App, lists::Listing},
    model::change::Level,
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
        text,
        theme::Theme,
    },
};

/// Height of the details.
const DETAIL_ROWS: usize = 9;
/// Width of a progress bar, in cells.
const BAR: usize = 8;

const COLUMNS: &[Column] = &[
    numbers("ID", 6, 0),
    words("VERB", 13, 0),
    words("SUBJECT", 14, 0),
    words("STATE", 9, 0),
    words("DONE", 17, 0),
    numbers("LEFT", 6, 1),
    words("STARTED BY", 18, 2),
    rest("STATUS", 12, 0),
];

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let operations = snapshot.operations.as_deref().unwrap_or_default();
    let width = canvas.width();
    let height = canvas.height();
    let detail = DETAIL_ROWS.min(height / 2);
    let title = title(app, Listing::Operations, "operations");
    let listed = app.lists.of(Listing::Operations);
    let mut upper = canvas.part(0, 0, width, height - detail);
    let mut inside = upper.framed(&title);
    let theme = inside.theme;
    if listed.rows.is_empty() {
        inside.put(1, 0, "no operations are running, and there are no recent ones", theme.dim());
        inside.put(1, 1, "press a on a node or a partition to see its actions", theme.dim());
    } else {
        let window = listed.window.fitted(listed.rows.len(), inside.height().saturating_sub(1));
        table::draw(&mut inside, COLUMNS, (listed.rows.len(), Some(window)), |row| {
            operations
                .get(listed.rows[row].0)
                .map_or_else(Vec::new, |operation| cells(theme, operation))
        });
    }
    let mut lower = canvas.part(0, height - detail, width, detail);
    let chosen = listed.rows.get(listed.window.chosen).and_then(|(at, _)| operations.get(*at));
    let Some(operation) = chosen else {
        lower.framed("");
        return;
    };
    let mut inside = lower.framed(&operation.what());
    for (row, (what, told)) in lines(operation).into_iter().enumerate() {
        inside.put(1, row, what, theme.dim());
        inside.put(12, row, &told, theme.text());
    }
}

fn cells(theme: Theme, operation: &Operation) -> Vec<Cell> {
    let style = match operation.state {
        OperationState::Running if operation.blockers.is_empty() => theme.level(Level::Info),
        OperationState::Running => theme.level(Level::Warn),
        OperationState::Failed => theme.level(Level::Error),
        OperationState::Done | OperationState::Cancelled | OperationState::Other => theme.dim(),
    };
    let plain = |told: String| Cell::new(told, theme.text());
    vec![
        plain(operation.id.to_string()),
        plain(operation.verb.clone()),
        plain(operation.subject.clone()),
        Cell::new(operation.state.name().to_owned(), style),
        Cell::new(
            format!("{} {}/{}", bar(theme, operation), operation.done, operation.total),
            style,
        ),
        plain(operation.left_ms.map_or_else(String::new, text::span)),
        plain(operation.actor.clone()),
        plain(first_of(operation)),
    ]
}

/// The first blocker, or the current step.
fn first_of(operation: &Operation) -> String {
    operation
        .blockers
        .first()
        .map_or_else(|| operation.now.clone(), |blocker| blocker.message.clone())
}

fn bar(theme: Theme, operation: &Operation) -> String {
    let total = u128::from(operation.total.max(1));
    let full = u128::from(operation.done.min(operation.total)) * BAR as u128 / total;
    let full = usize::try_from(full).unwrap_or(BAR).min(BAR);
    theme.glyph("█", "#").repeat(full) + &theme.glyph("░", ".").repeat(BAR - full)
}

fn lines(operation: &Operation) -> Vec<(&'static str, String)> {
    let mut told = vec![
        ("operation", format!("{} of plan {}", operation.id, operation.plan)),
        ("started by", format!("{}, at {}", operation.actor, text::clock(operation.began_at_ms))),
        (
            "reason",
            if operation.reason.is_empty() {
                "none given".to_owned()
            } else {
                operation.reason.clone()
            },
        ),
        ("status", operation.now.clone()),
    ];
    for blocker in &operation.blockers {
        told.push(("blocked", blocker.message.clone()));
        told.extend(blocker.hint.iter().map(|hint| ("next", hint.clone())));
    }
    if operation.state == OperationState::Running {
        told.push(("to wait", format!("walrusctl op wait {}", operation.id)));
    }
    told
}
