//! The name under which operations are recorded.

use walrus_host::process;

const BYTES_MAX: usize = 255;

/// `USER@HOST` of this process. It is not authenticated.
#[must_use]
pub fn actor() -> String {
    let named = |key| process::var(key).filter(|name| !name.is_empty());
    let user = named("USER").or_else(|| named("LOGNAME")).unwrap_or_else(|| "somebody".to_owned());
    let mut actor = format!("{user}@{}", process::host_name());
    actor.truncate(actor.floor_char_boundary(BYTES_MAX));
    actor
}
