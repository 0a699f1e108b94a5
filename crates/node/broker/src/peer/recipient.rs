//! Where a request goes.

use walrus_types::StorageId;

/// The broker that a request is for.
#[derive(Debug, Clone, Copy)]
pub struct Recipient<'a> {
    pub host: &'a str,
    pub port: u16,
    /// If set, only a broker with this disk gets the request.
    pub storage: Option<StorageId>,
}
