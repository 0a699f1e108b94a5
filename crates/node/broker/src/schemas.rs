//! Proposes the schemas of a restore or a link.

use walrus_metadata::{Command, Reply, schemas::SchemaChange};

use crate::Broker;

impl Broker {
    /// Stops at the first command that fails, with a message for the operator.
    pub async fn change_schemas(&self, changes: Vec<SchemaChange>) -> Result<(), String> {
        for some in SchemaChange::in_commands(changes) {
            let why = match self.raft.propose(&Command::Schemas(None, some)).await {
                Ok(Reply::SchemasChanged(Ok(()))) => continue,
                Ok(Reply::SchemasChanged(Err(why))) => why.to_string(),
                Ok(other) => format!("unexpected reply: {other:?}"),
                Err(why) => why.to_string(),
            };
            return Err(format!("the schemas cannot be stored: {why}"));
        }
        Ok(())
    }
}
