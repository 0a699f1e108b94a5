//! Sets quotas: AlterClientQuotas.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::{
    messages::{
        AlterClientQuotasRequest,
        alter_client_quotas_request::{EntityData, EntryData, OpData},
    },
    protocol::StrBytes,
};

use crate::{client::Client, error::Error};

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
        let text = |text: &str| StrBytes::from_string(text.to_owned());
        let entity = EntityData::default()
            .with_entity_type(text("client-id"))
            .with_entity_name(Some(text(client_id)));
        let set = |(name, value): (&String, &f64)| {
            OpData::default().with_key(text(name)).with_value(*value)
        };
        let entry = EntryData::default()
            .with_entity(vec![entity])
            .with_ops(quotas.iter().map(set).collect());
        let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
        let mut retry = self.retry();
        loop {
            let about = || format!("quotas of client {client_id}");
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
