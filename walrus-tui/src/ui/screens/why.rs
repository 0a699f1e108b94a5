//! The explanation of a group, client, topic, partition or node.

use walrus_admin_api::finding::{Finding, Object};

use super::{
    lines::{self, paragraph},
    notice::said,
    title::aged,
};
use crate::{
    app::App,
    model::{STALE_MS, verdict},
    theme::Theme,
    ui::{paint::Canvas, table::Cell},
};

pub(in crate::ui) fn draw(app: &App, object: &Object, canvas: &mut Canvas<'_>) {
    let title = object.command();
    let seen = app.model.why.as_ref();
    if let Some(failed) = seen.and_then(|seen| seen.failed.as_deref()) {
        return said(canvas, &title, failed);
    }
    let Some((why, at)) = seen.and_then(|seen| seen.newest.as_ref()) else {
        return said(canvas, &title, "asking the nodes");
    };
    aged(app, *at, STALE_MS, canvas);
    let theme = canvas.theme;
    let width = canvas.width();
    let mut below = lines::above(canvas, &title, &cause(theme, &why.cause, width));
    let mut evidence = Vec::new();
    for line in why.evidence.iter().skip(app.link) {
        evidence.extend(match line.strip_prefix("  ") {
            Some(indented) => paragraph("  - ", indented, theme.text(), width),
            None => paragraph("- ", line, theme.text(), width),
        });
    }
    lines::put(&mut below.framed("Evidence"), &evidence);
}

/// A sentence with its next step.
pub(super) fn cause(theme: Theme, cause: &Finding, width: usize) -> Vec<Cell> {
    let mut all = paragraph("", &cause.message, theme.level(verdict::level(cause.severity)), width);
    if let Some(next) = &cause.next {
        all.extend(paragraph("next: ", next, theme.text(), width));
    }
    all
}
