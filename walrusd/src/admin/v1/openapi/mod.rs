//! `GET /v1/openapi.json`: the OpenAPI description of `/v1`, for programs and client generators.
//!
//! The file `walrusd/openapi.json` is checked in, so that a change of the API shows in review. A
//! test generates it from the models (`walrus-admin-api` with its feature `openapi`) and the table in
//! `routes.rs`, and fails if the two differ or a route is missing in the table.
//!
//! A new route needs one line in `routes.rs` (`Route::get(path,
//! summary).query(…).returns::<Model>()`, or
//! `Route::post(…).takes::<Request>().returns::<Response>()`). Its models derive `utoipa::ToSchema`
//! as the others do; if two have the same name, one gets another by `schema(as = Name)`. Then
//!
//! ```sh
//! WALRUS_OPENAPI=write cargo test -p walrusd --lib openapi
//! ```
//!
//! writes the file, and `tests/interop/openapi/run` validates it and generates a client from it.

#[cfg(test)]
mod describe;
#[cfg(test)]
mod routes;

use axum::{
    http::header,
    response::{IntoResponse as _, Response},
};

const DESCRIPTION: &str = include_str!("../../../../openapi.json");

pub(super) async fn description() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], DESCRIPTION).into_response()
}
