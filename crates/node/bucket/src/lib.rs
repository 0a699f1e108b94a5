//! A bucket: S3 and compatible stores, Google Cloud Storage, Azure, or a shared folder. Only this crate
//! knows the library `object_store`.
//!
//! [`Url`] names a bucket, `open.rs` finds its credentials, [`Bucket`] sends the requests, and
//! `http.rs` has the connections. Requests run on threads of their own, so that signatures and TLS
//! never delay a client of the broker.

#![cfg_attr(test, expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime"))]

mod bucket;
mod error;
mod http;
mod lifecycle;
mod open;
mod prefix;
mod url;

use walrus_deps as _;

pub use bucket::{Bucket, Counts, Listed, Part, Upload};
pub use error::BucketError;
pub use open::Access;
pub use url::Url;
