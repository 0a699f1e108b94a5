//! The security screen: the certificate of each node and whom it refused, and the users.

use walrus_admin_api::{security::User, snapshot::SecurityView};

use super::{
    node_row::{NodeRow, nodes_above},
    notice::{nothing_yet, said},
};
use crate::{
    app::App,
    model::change::Level,
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
    },
};

/// From so many days on a certificate should be renewed, as for `walrusctl cluster health`.
const CERTIFICATE_DAYS_MIN: u64 = 30;
const NODES: &[Column] = &[
    words("ID", 4, 0),
    words("ADDRESS", 28, 1),
    words("CERTIFICATE", 14, 0),
    numbers("CONNECTIONS", 11, 1),
    numbers("FAILED HANDSHAKES", 17, 0),
    numbers("FAILED LOGINS", 13, 0),
    numbers("DENIED REQUESTS", 15, 0),
    numbers("AGE", 6, 0),
];
const USERS: &[Column] = &[rest("USER", 12, 0), words("PASSWORD", 28, 1), words("ADMIN API", 9, 0)];

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let rows =
        nodes_above(app, snapshot, canvas, "Refused since the start of each node", NODES, |row| {
            let count = |of: fn(&SecurityView) -> u64| {
                row.cell(security(row).map(|security| of(&security).to_string()))
            };
            vec![
                row.name(),
                row.address(),
                certificate(row),
                row.own(|vitals| vitals.traffic.connections.to_string()),
                count(|security| security.handshakes_failed),
                count(|security| security.logins_failed),
                count(|security| security.requests_denied),
                row.age(),
            ]
        });
    let width = canvas.width();
    let height = canvas.height();
    users(app, &mut canvas.part(0, rows, width, height - rows));
}

fn security(row: &NodeRow<'_>) -> Option<SecurityView> {
    row.entry.vitals.as_ref()?.security
}

fn certificate(row: &NodeRow<'_>) -> Cell {
    let Some(security) = security(row) else { return row.cell(None) };
    match security.certificate_days {
        None => row.state((Level::Warn, "no TLS")),
        Some(0) => row.state((Level::Error, "expired")),
        Some(days) if days <= CERTIFICATE_DAYS_MIN => {
            row.state((Level::Warn, &format!("{days} days")))
        }
        Some(days) => row.cell(Some(format!("{days} days"))),
    }
}

fn users(app: &App, canvas: &mut Canvas<'_>) {
    let seen = app.model.users.as_ref();
    let failed = seen.and_then(|seen| seen.failed.as_deref());
    let Some((users, _)) = seen.and_then(|seen| seen.newest.as_ref()) else {
        return said(canvas, "Users", failed.unwrap_or("loading users"));
    };
    let mut inside = canvas.framed(&format!("Users ({})", users.items.len()));
    if users.items.is_empty() {
        let next = "there are no users; next: walrusctl user create NAME";
        let theme = inside.theme;
        inside.put(1, 1, next, theme.dim());
        return;
    }
    // The last row is for what has no room.
    let room = inside.height().saturating_sub(2);
    let shown = users.items.len().min(room);
    let width = inside.width();
    let theme = inside.theme;
    table::draw(&mut inside.part(0, 0, width, shown + 1), USERS, (shown, None), |at| {
        users.items.get(at).map_or_else(Vec::new, |user| cells(app, user))
    });
    let rest = users.items.len() - shown;
    if rest > 0 {
        let more = format!("and {rest} more: walrusctl user list");
        inside.put(1, shown + 1, &more, theme.dim());
    }
}

fn cells(app: &App, user: &User) -> Vec<Cell> {
    let or_none = |text: String| if text.is_empty() { "-".to_owned() } else { text };
    vec![
        Cell::new(user.user.clone(), app.theme.strong()),
        Cell::from(or_none(user.mechanisms.join(", "))),
        Cell::from(or_none(user.role.clone().unwrap_or_default())),
    ]
}
