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
    let failed = seen.and_then(|seen| seen.failed.as_deref());
    let Some((why, at)) = seen.and_then(|seen| seen.newest.as_ref()).filter(|_| failed.is_none())
    else {
        return said(canvas, &title, failed.unwrap_or("asking the nodes"));
    };
    aged(app, *at, STALE_MS, canvas);
    let theme = canvas.theme;
    let width = canvas.width();
    let mut below = lines::above(canvas, &title, &cause(theme, &why.cause, width));
    let evidence = why.evidence.iter().skip(app.link).flat_map(|line| {
        let (lead, line) =
            line.strip_prefix("  ").map_or(("- ", line.as_str()), |line| ("  - ", line));
        paragraph(lead, line, theme.text(), width)
    });
    lines::put(&mut below.framed("Evidence"), &evidence.collect::<Vec<_>>());
}

/// A sentence with its next step.
pub(super) fn cause(theme: Theme, cause: &Finding, width: usize) -> Vec<Cell> {
    let mut all = paragraph("", &cause.message, theme.level(verdict::level(cause.severity)), width);
    all.extend(cause.next.iter().flat_map(|next| paragraph("next: ", next, theme.text(), width)));
    all
}
