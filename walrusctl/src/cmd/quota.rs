//! `walrusctl quota`: lists, sets and removes the quotas of users, client ids and addresses.

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    definition::{self, Definition, QuotaEntity},
    edit::{Edit, Values},
};
use walrus_admin_client::Client;

use super::edit;
use super::one::keep_one;
use crate::{
    cli::{Consent, Quota, QuotaOf},
    failure::Failure,
    out::{Console, Flush, Origin, Table},
};

/// The result of `quota list`.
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
    match verb.unwrap_or(Quota::List) {
        Quota::List => console.list(&QuotaList { items: all(client).await? }, table),
        Quota::Get { of: QuotaOf { user, client_id, ip } } => {
            let entity = QuotaEntity { user, client_id, ip };
            let mut items = all(client).await?;
            keep_one(&mut items, |quota| quota.entity == entity, "quota", entity.flags())?;
            console.show(&QuotaList { items }, |list| table(list).to_string())
        }
        Quota::Set { values, of, consent } => {
            change(client, console, of, edit::to_set(values), &consent).await
        }
        Quota::Unset { keys, of, consent } => {
            change(client, console, of, edit::to_unset(keys), &consent).await
        }
    }
}

async fn all(client: &Client) -> Result<Vec<definition::Quota>, Failure> {
    let Some(observer) = client.observer() else {
        return Ok(client.get::<Definition>("/v1/definition").await?.quotas);
    };
    let mut quotas = observer.kafka().only_looking().quotas().await?;
    quotas.sort_by(|left, right| left.entity.cmp(&right.entity));
    Ok(quotas)
}

async fn change(
    client: &Client,
    console: &Console,
    of: QuotaOf,
    values: Values,
    consent: &Consent,
) -> Result<(), Failure> {
    let QuotaOf { user, client_id, ip } = of;
    let entity = QuotaEntity { user, client_id, ip };
    edit::run(client, console, vec![Edit::Quotas { entity, values }], consent).await
}

/// A table with a row for each limit.
fn table(list: &QuotaList) -> Table {
    let head = ["USER", "CLIENT ID", "IP", "QUOTA", "VALUE"].map(|name| (name, Flush::Left));
    let mut rows = Vec::new();
    let mut origins = Vec::new();
    for (item, definition::Quota { entity, limits }) in list.items.iter().enumerate() {
        for (name, value) in limits {
            origins.push(Origin::item(item));
            rows.push(vec![
                entity.user.clone().unwrap_or_default(),
                entity.client_id.clone().unwrap_or_default(),
                entity.ip.clone().unwrap_or_default(),
                name.clone(),
                value.clone(),
            ]);
        }
    }
    Table::new(&head, rows).nested(origins)
}
