//! Registers schemas during a run, at one node after the other. A node may fail to respond, but it
//! may not deny an id that another one has acknowledged.

use std::{collections::VecDeque, time::Duration};

use serde_json::{Value, json};
use walrus_admin_api::schema::{RegistryRequest, RegistryResponse};
use walrus_admin_client::Client;

use crate::error::Error;

const EVERY: Duration = Duration::from_millis(250);
/// After these it only reads.
const SCHEMAS_MAX: usize = 10_000;

/// Returns only when the registry has broken its promise. `checked` counts the ids that were read.
pub(crate) async fn register(admin: &Client, checked: &mut u64) -> Error {
    let mut known = VecDeque::<(Value, String)>::new();
    let mut turn = 0;
    let nodes = admin.endpoints();
    loop {
        turn += 1;
        let send = async |node: usize, method: &str, path: String, body: Value| {
            let request =
                RegistryRequest { method: method.to_owned(), path, body: body.to_string() };
            let response: RegistryResponse =
                admin.send_at(&nodes[node % nodes.len()], "/v1/schemas", &request).await.ok()?;
            serde_json::from_str::<Value>(&response.body).ok()
        };
        let schema = format!(r#"{{"type":"string","turn":{turn}}}"#);
        let path = format!("/subjects/playbook-{}/versions", turn % 10);
        if known.len() < SCHEMAS_MAX
            && let Some(done) = send(turn, "POST", path, json!({ "schema": schema })).await
        {
            if !done["id"].is_number() {
                return Error::failed("a valid schema was rejected", done);
            }
            known.push_back((done["id"].clone(), schema));
        }
        for (id, schema) in known.back().into_iter().chain(known.front()) {
            match send(turn + 1, "GET", format!("/schemas/ids/{id}"), Value::Null).await {
                Some(read) if read["schema"] != *schema => {
                    return Error::failed(
                        format_args!("schema {id} was acknowledged as {schema}"),
                        read,
                    );
                }
                read => *checked += u64::from(read.is_some()),
            }
        }
        known.rotate_left(known.len().min(1));
        tokio::time::sleep(EVERY).await;
    }
}
