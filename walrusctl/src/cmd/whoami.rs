//! `walrusctl whoami`.

use walrus_admin_api::login::Whoami;
use walrus_admin_client::Client;

use super::security;
use crate::{failure::Failure, out::Console};

pub(super) async fn run(client: &Client, console: &Console) -> Result<(), Failure> {
    let whoami = client.get("/v1/whoami").await.map_err(Failure::of_new_route)?;
    console.show(&whoami, text)
}

pub(super) fn text(whoami: &Whoami) -> String {
    let mut lines = Vec::new();
    let notes = whoami.notes.iter().map(|note| ("note", note.clone()));
    for (label, fact) in whoami.facts().into_iter().chain(notes) {
        lines.push(format!("{label:<12} {}\n", walrus_admin_api::printable(&fact)));
    }
    if !whoami.acls.is_empty() {
        lines.push(format!("\n{}", security::listed(&whoami.acls)));
    }
    lines.concat()
}
