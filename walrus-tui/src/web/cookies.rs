//! The names and attributes of the console's cookies. No I/O.

use std::time::Duration;

use super::gate::Gate;

#[derive(Debug, Clone)]
pub(super) struct Cookie {
    pub(super) name: String,
    attributes: String,
}

impl Cookie {
    /// The cookie of a session. Cookies know no ports, so the name has the port, for two consoles on
    /// one machine.
    pub(super) fn of_session(gate: &Gate, port: u16) -> Self {
        let path = if gate.base().is_empty() { "/" } else { gate.base() };
        // With `__Host-`, a browser lets no other host of the domain set the cookie. That prefix
        // needs the whole path, where the other applications of the host would get the cookie too.
        let (prefix, secure) = match (gate.is_https(), path) {
            (true, "/") => ("__Host-", "; Secure"),
            (true, _) => ("__Secure-", "; Secure"),
            (false, _) => ("", ""),
        };
        // `Lax` lets a link in a chat open a page. The gate rejects all else that other sites send.
        let attributes = format!("Path={path}; HttpOnly; SameSite=Lax{secure}");
        Self { name: format!("{prefix}walrus-{port}"), attributes }
    }

    /// The cookie of one login at the identity provider, so that several tabs can each begin one.
    pub(super) fn of_login(&self, state: &str) -> Self {
        Self { name: format!("{}-{state}", self.name), attributes: self.attributes.clone() }
    }

    /// The state in the name of a cookie of [`Cookie::of_login`].
    pub(super) fn state_in<'a>(&self, name: &'a str) -> Option<&'a str> {
        name.strip_prefix(&self.name)?.strip_prefix('-')
    }

    /// The value of a header `Set-Cookie`.
    pub(super) fn set(&self, value: &str) -> String {
        format!("{}={value}; {}", self.name, self.attributes)
    }

    pub(super) fn set_for(&self, value: &str, life: Duration) -> String {
        format!("{}; Max-Age={}", self.set(value), life.as_secs())
    }

    pub(super) fn remove(&self) -> String {
        self.set_for("", Duration::ZERO)
    }
}
