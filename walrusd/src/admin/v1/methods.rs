//! The methods of a route, as those of `axum::routing`.
//!
//! These box their handlers. Otherwise the compiler generates axum's layers for each handler, and
//! proves again for each layer that the handler's future is `Send`.

use std::sync::Arc;

use axum::{
    extract::Request,
    handler::Handler,
    response::Response,
    routing::{self, MethodRouter},
};
use futures::future::BoxFuture;

use crate::admin::sources::Sources;

#[derive(Clone)]
struct Boxed(Arc<dyn Fn(Request, Sources) -> BoxFuture<'static, Response> + Send + Sync>);

impl Handler<(), Sources> for Boxed {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, sources: Sources) -> Self::Future {
        (self.0)(request, sources)
    }
}

fn boxed<T, H: Handler<T, Sources, Future = BoxFuture<'static, Response>>>(handler: H) -> Boxed {
    Boxed(Arc::new(move |request, sources| handler.clone().call(request, sources)))
}

pub(super) fn get<T>(
    handler: impl Handler<T, Sources, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<Sources> {
    routing::get(boxed(handler))
}

pub(super) fn post<T>(
    handler: impl Handler<T, Sources, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<Sources> {
    routing::post(boxed(handler))
}

pub(super) fn put<T>(
    handler: impl Handler<T, Sources, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<Sources> {
    routing::put(boxed(handler))
}
