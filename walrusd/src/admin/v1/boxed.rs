//! Hides the type of a handler from axum.
//!
//! axum wraps each handler in a dozen generic layers. For each of them the compiler proves again that
//! the handler's future is `Send`, which walks through all types of the node. With a hundred routes,
//! that adds 40 % to the time that this crate takes to compile.

use std::sync::Arc;

use axum::{extract::Request, handler::Handler, response::Response};
use futures::future::BoxFuture;

use crate::admin::sources::Sources;

type Responding = BoxFuture<'static, Response>;

/// Any handler of the admin API.
#[derive(Clone)]
pub(super) struct Boxed(Arc<dyn Fn(Request, Sources) -> Responding + Send + Sync>);

impl Boxed {
    pub(super) fn new<Arguments>(handler: impl Handler<Arguments, Sources>) -> Self {
        Self(Arc::new(move |request, sources| Box::pin(handler.clone().call(request, sources))))
    }
}

impl Handler<(), Sources> for Boxed {
    type Future = Responding;

    fn call(self, request: Request, sources: Sources) -> Responding {
        (self.0)(request, sources)
    }
}
