//! Limits of users and rules. What exceeds them is refused, so the metadata stays small.

/// The greatest number of users with a password or a role.
pub const USERS_MAX: usize = 10_000;

/// The greatest number of rules.
pub const RULES_MAX: usize = 50_000;

/// The greatest number of tokens of the admin API.
pub const TOKENS_MAX: usize = 1_000;

/// The greatest number of revoked serial numbers and subjects.
pub const REVOKED_MAX: usize = 10_000;

/// The greatest length of a user, of a resource name and of a host. Names of certificates are long.
pub const NAME_BYTES_MAX: usize = 1 << 10;

/// The greatest length of a salt or of a key.
pub const SECRET_BYTES_MAX: usize = 1 << 8;
