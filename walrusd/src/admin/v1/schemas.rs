//! The schema registry for the tools of operators, which need neither its port nor ACLs.

use std::sync::Arc;

use axum::{Extension, http::Uri};
use walrus_admin_api::{
    ApiError, Code,
    schema::{RegistryRequest, RegistryResponse},
};
use walrus_metadata::security::{Operation, Role};
use walrus_operator::registry::{Response, respond};
use walrus_registry::{Request, Rights};

use super::answer::{Answer, Live, Reply, Sent, parameters};
use crate::admin::caller::Who;

/// This is enough for the largest schema, which a request escapes twice.
const REQUEST_BYTES_MAX: usize = 4 << 20;

/// Sends a GET for the parameter `path` to the registry. The default path lists the subjects.
pub(super) async fn read(live: Live, who: Extension<Who>, uri: Uri) -> Answer<RegistryResponse> {
    let path = parameters(&uri, &["path"])?.remove("path");
    let path = path.unwrap_or_else(|| "/subjects".to_owned());
    let request = RegistryRequest { method: "GET".to_owned(), path, body: String::new() };
    send(live, who, Sent(request)).await
}

/// Passes a request to the registry. A client's error comes back as the registry's own response, and
/// a failure of the registry as an error of the admin API.
pub(super) async fn send(
    Live(operator): Live,
    Extension(who): Extension<Who>,
    Sent(sent): Sent<RegistryRequest, REQUEST_BYTES_MAX>,
) -> Answer<RegistryResponse> {
    let request = Request::new(&sent.method, &sent.path, sent.body.into());
    match respond(&operator, request, Arc::new(who)).await {
        Ok(Response::Json { mut document, warnings }) => {
            // This response has no headers, so the warnings are a field of its body.
            if let Some(fields) = document.as_object_mut()
                && !warnings.is_empty()
            {
                fields.insert("warnings".to_owned(), warnings.into());
            }
            Ok(Reply(RegistryResponse { status: 200, body: document.to_string() }))
        }
        Ok(Response::Text(body)) => Ok(Reply(RegistryResponse { status: 200, body })),
        Ok(Response::Empty) => Ok(Reply(RegistryResponse { status: 204, body: String::new() })),
        Err(why) if why.status() < 500 => {
            Ok(Reply(RegistryResponse { status: why.status(), body: why.body().to_string() }))
        }
        Err(why) if why.code == walrus_registry::Code::Unavailable => {
            Err(ApiError::new(Code::Unavailable, why.message).into())
        }
        Err(why) => Err(ApiError::new(Code::Unknown, why.message).into()),
    }
}

impl Rights for Who {
    fn allows(&self, operation: Operation, subject: Option<&str>) -> bool {
        self.check(operation, subject).is_ok()
    }

    fn check(&self, operation: Operation, _: Option<&str>) -> Result<(), String> {
        let role = if operation == Operation::Read { Role::Viewer } else { Role::Admin };
        self.need(role).map_err(|why| why.message)
    }
}
