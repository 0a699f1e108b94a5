//! Reads the rest of a request's body before a refusal is sent.
//!
//! Many clients send the whole request before they read. If the node closed the connection while
//! such a client still writes, the client would get a broken pipe and never see the refusal.

use std::{sync::Arc, time::Duration};

use axum::{
    body::{Body, HttpBody as _},
    extract::Request,
    middleware::Next,
    response::Response,
};
use futures::{StreamExt as _, stream::poll_fn};
use parking_lot::Mutex;
use tokio::time::timeout;

/// How long the rest of a body is read. It takes no memory, so its size needs no limit.
const DISCARD_MAX: Duration = Duration::from_secs(10);
/// A client that sends nothing for this time waits for the response.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Runs the handler, and discards what it has left of the body if it has refused the request.
pub(super) async fn discard(request: Request, next: Next) -> Response {
    if request.body().is_end_stream() {
        return next.run(request).await;
    }
    let (head, body) = request.into_parts();
    let chunks = Arc::new(Mutex::new(body.into_data_stream().fuse()));
    let reader = || {
        let chunks = Arc::clone(&chunks);
        poll_fn(move |context| chunks.lock().poll_next_unpin(context))
    };
    let request = Request::from_parts(head, Body::from_stream(reader()));
    let mut rest = reader();
    let response = next.run(request).await;
    if !response.status().is_success() {
        let to_the_end =
            async { while let Ok(Some(Ok(_))) = timeout(PAUSE_MAX, rest.next()).await {} };
        // The refusal is sent in any case.
        timeout(DISCARD_MAX, to_the_end).await.unwrap_or_default();
    }
    response
}
