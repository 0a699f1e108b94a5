//! `walrusctl quota`.

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    definition::{self, Definition, QuotaEntity},
    edit::Edit,
};
use walrus_admin_client::Client;

use super::edit;
use crate::{
    cli::{Quota, QuotaOf},
    failure::Failure,
    out::{Console, Flush, table},
};

#[derive(Debug, Serialize)]
struct QuotaList {
    items: Vec<definition::Quota>,
}

impl Kind for QuotaList {
    const KIND: &'static str = "QuotaList";
}

pub(super) async fn run(
    verb: Option<Quota>,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let (values, QuotaOf { user, client_id, ip }, consent) = match verb.unwrap_or(Quota::List) {
        Quota::List => {
            let items = client.get::<Definition>("/v1/definition").await?.quotas;
            return console.show(&QuotaList { items }, text);
        }
        Quota::Set { values, of, consent } => {
            (values.into_iter().map(|(key, it)| (key, Some(it))).collect(), of, consent)
        }
        Quota::Unset { keys, of, consent } => {
            (keys.into_iter().map(|key| (key, None)).collect(), of, consent)
        }
    };
    let entity = QuotaEntity { user, client_id, ip };
    edit::run(client, console, vec![Edit::Quotas { entity, values }], consent).await
}

fn text(list: &QuotaList) -> String {
    let mut rows = Vec::new();
    for definition::Quota { entity: QuotaEntity { user, client_id, ip }, limits } in &list.items {
        let names = [user, client_id, ip].map(|name| name.clone().unwrap_or_default());
        rows.extend(
            limits.iter().map(|(key, value)| names.iter().chain([key, value]).cloned().collect()),
        );
    }
    table(&["USER", "CLIENT ID", "IP", "QUOTA", "VALUE"].map(|name| (name, Flush::Left)), &rows)
}
