//! `walrusctl link compare`: shows the comparison of two sites, which a node makes.

use std::collections::BTreeMap;

use walrus_admin_api::{
    finding::count,
    link::{LinkAction, LinkRequest, SiteComparison, SiteDifference},
    printable,
};
use walrus_admin_client::Client;

use super::change;
use crate::{
    failure::{Exit, Failure},
    out::{Console, Flush::Left, table},
};

/// # Errors
/// [`Exit::Differs`] if something differs, and [`Exit::NotProven`] if a part was not compared.
pub(super) async fn run(client: &Client, console: &Console, link: String) -> Result<(), Failure> {
    let mut comparison = request(client, link, BTreeMap::new()).await?;
    console.show(&comparison, text)?;
    comparison.retain(SiteDifference::counts);
    if let Some(first) = comparison.differences.first() {
        return Err(Failure::new(Exit::Differs, "the clusters differ", first.to_string()));
    }
    match comparison.not_compared.first() {
        Some(what) => Err(Failure::new(Exit::NotProven, "not all was compared", what)),
        None => Ok(()),
    }
}

/// Compares with the source of a link, or with the source that `settings` name.
pub(super) async fn request(
    client: &Client,
    link: String,
    settings: BTreeMap<String, String>,
) -> Result<SiteComparison, Failure> {
    let request = LinkRequest::new(link, LinkAction::Compare { settings }, Vec::new());
    let comparison = change::plan(client, &request).await?.comparison;
    comparison
        .ok_or_else(|| Failure::new(Exit::Failed, "nothing was compared", "the response is empty"))
}

pub(super) fn text(comparison: &SiteComparison) -> String {
    let head = [("KIND", Left), ("NAME", Left), ("HERE", Left), ("SOURCE", Left)];
    let cell = |value: &Option<String>| match value.as_deref() {
        None => "-".to_owned(),
        Some("") => "yes".to_owned(),
        Some(value) => value.to_owned(),
    };
    let mut rows = Vec::new();
    for found in &comparison.differences {
        let remark = if found.is_local { " (left on purpose)" } else { "" };
        rows.push(vec![
            found.kind.clone() + remark,
            found.name.clone(),
            cell(&found.here),
            cell(&found.source),
        ]);
    }
    let mut text =
        if rows.is_empty() { "no difference was found\n".to_owned() } else { table(&head, &rows) };
    let others = comparison.total.saturating_sub(rows.len() as u64);
    if others > 0 {
        text += &format!("and {}\n", count(others, "more difference"));
    }
    for what in &comparison.not_compared {
        text += &format!("not compared: {}\n", printable(what));
    }
    text
}
