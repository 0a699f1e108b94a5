//! `GET /v1/openapi.json`: the OpenAPI description of `/v1`, for programs and client generators.
//!
//! The file `walrusd/openapi.json` is checked in, so that a change of the API shows in review. A
//! test generates it from the models of `walrus-admin-api` and the table of routes in `v1/mod.rs`,
//! and fails if the file differs.
//!
//! The row of a route has a summary, followed by calls of the methods of `describe::Route`, such as
//! `.takes::<Request>().returns::<Response>()`. Its models derive `utoipa::ToSchema` as the others
//! do; if two have the same name, one gets another by `schema(as = Name)`. Then
//!
//! ```sh
//! WALRUS_OPENAPI=write cargo test -p walrusd --lib openapi
//! ```
//!
//! writes the file, and `tests/interop/openapi/run` validates it and generates a client from it.

#[cfg(test)]
pub(super) mod describe;

use axum::{
    http::header,
    response::{IntoResponse as _, Response},
};

const DESCRIPTION: &str = include_str!("../../../../openapi.json");

pub(super) async fn description() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], DESCRIPTION).into_response()
}
