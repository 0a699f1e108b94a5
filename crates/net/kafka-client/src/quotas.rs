//! Sets quotas: AlterClientQuotas.

use std::collections::BTreeMap;

use walrus_admin_api::definition::{DEFAULT_NAME, QuotaEntity};
use walrus_wire::kafka_protocol::messages::{
    AlterClientQuotasRequest,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
};

use crate::{client::Client, error::Error, topics::text};

impl Client {
    /// Sets quotas of a client id, by their names in Kafka.
    ///
    /// # Errors
    /// [`Error`]; `INVALID_REQUEST` if a quota does not exist.
    pub async fn set_quotas(
        &self,
        client_id: &str,
        quotas: &BTreeMap<String, f64>,
    ) -> Result<(), Error> {
        let entity = QuotaEntity { client_id: Some(client_id.to_owned()), ..Default::default() };
        let changes = quotas.iter().map(|(name, value)| (name.clone(), Some(*value)));
        self.alter_quotas(&entity, &changes.collect()).await
    }

    /// Sets quotas of an entity, and removes those without a value.
    ///
    /// # Errors
    /// [`Error`]; `INVALID_REQUEST` if a quota does not exist.
    pub async fn alter_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &BTreeMap<String, Option<f64>>,
    ) -> Result<(), Error> {
        let QuotaEntity { user, client_id, ip } = entity;
        let mut parts = Vec::new();
        for (kind, name) in [("user", user), ("client-id", client_id), ("ip", ip)] {
            let Some(name) = name else { continue };
            let name = if name == DEFAULT_NAME { None } else { Some(text(name)) };
            parts.push(EntityData::default().with_entity_type(text(kind)).with_entity_name(name));
        }
        let operations = changes.iter().map(|(name, value)| {
            OpData::default()
                .with_key(text(name))
                .with_value(value.unwrap_or_default())
                .with_remove(value.is_none())
        });
        let entry = EntryData::default().with_entity(parts).with_ops(operations.collect());
        let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
        let mut retry = self.retry();
        loop {
            let about = || format!("quotas of {}", entity.flags());
            let done = self.ask_any(&request).await.and_then(|response| {
                let mut entries = response.entries.iter();
                entries.try_for_each(|entry| {
                    Error::check(entry.error_code, entry.error_message.as_deref(), about)
                })
            });
            match done {
                Err(why) => retry.pause(why).await?,
                Ok(()) => return Ok(()),
            }
        }
    }
}
