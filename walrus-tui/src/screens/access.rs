//! The screens of ACLs, of quotas, and of the own login.

use walrus_admin_api::{definition::Quota, security::Rule};

use super::panels;
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::Fetched,
    source::Detail,
    view::{Cell, Column, Line, Page, Panel, Table, Tone, rest, words},
};

const ACLS: &[Column] = &[
    words("PRINCIPAL", 24, 0),
    words("PERMISSION", 10, 0),
    words("OPERATION", 16, 0),
    rest("RESOURCE", 20, 0),
    words("HOST", 15, 1),
];
const QUOTAS: &[Column] =
    &[words("USER", 16, 0), words("CLIENT ID", 16, 0), words("IP", 15, 0), rest("LIMITS", 24, 0)];

pub(super) fn acls(app: &App) -> Page<'_> {
    let Some(definition) = app.model.defined() else {
        return vec![panels::waiting(app, &Detail::Definition, "ACLs").into()];
    };
    let rules = Vec::from_iter(&definition.acls);
    let list = panels::list(app, Listing::Acls, ACLS, move |(at, _)| Some(acl(rules.get(at)?)));
    vec![panels::loaded(app, &Detail::Definition, list).into()]
}

fn acl(rule: &Rule) -> Vec<Cell> {
    let tone = if rule.permission == "deny" { Tone::Strong } else { Tone::Plain };
    vec![
        Cell::strong(&rule.principal),
        Cell::new(&rule.permission, tone),
        rule.operation.as_str().into(),
        rule.shown_resource().into(),
        Cell::dim(&rule.host),
    ]
}

pub(super) fn whoami(app: &App) -> Page<'_> {
    const TITLE: &str = "Your login";
    let Some(whoami) = app.model.whoami.as_ref().and_then(Fetched::known) else {
        if app.past.is_some() {
            return panels::notice(TITLE, "A login is not recorded, so only the present has one.");
        }
        return vec![panels::waiting(app, &Detail::Whoami, TITLE).into()];
    };
    let facts = whoami.facts().into_iter().map(|(label, fact)| Line::fact(label, fact));
    let notes = whoami.notes.iter().map(|note| Line::fact("note", note.as_str()));
    let login = Panel::new(TITLE, facts.chain(notes).collect::<Vec<_>>());
    let mut page = vec![panels::loaded(app, &Detail::Whoami, login).into()];
    if !whoami.acls.is_empty() {
        let table = Table::new(ACLS, whoami.acls.len(), |row| acl(&whoami.acls[row]));
        page.push(Panel::new("The ACLs that apply to you", table).into());
    }
    page
}

pub(super) fn quotas(app: &App) -> Page<'_> {
    let Some(definition) = app.model.defined() else {
        return vec![panels::waiting(app, &Detail::Definition, "Quotas").into()];
    };
    let row = |(at, _)| definition.quotas.get(at).map(quota);
    let list = panels::list(app, Listing::Quotas, QUOTAS, row);
    vec![panels::loaded(app, &Detail::Definition, list).into()]
}

fn quota(quota: &Quota) -> Vec<Cell> {
    let limit = |(name, value): (&String, &String)| match value.parse() {
        Ok(bytes) if name.ends_with("byte_rate") => format!("{name} {}/s", text::bytes(bytes)),
        _ => format!("{name} {value}"),
    };
    vec![
        quota.entity.user.clone().into(),
        quota.entity.client_id.clone().into(),
        quota.entity.ip.clone().into(),
        quota.limits.iter().map(limit).collect::<Vec<_>>().join(", ").into(),
    ]
}
