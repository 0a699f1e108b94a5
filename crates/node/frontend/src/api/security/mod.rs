//! Authentication, users and ACLs.

pub(super) mod acls;
pub(crate) mod sasl;
pub(super) mod users;
