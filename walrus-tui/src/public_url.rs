//! The address under which a reverse proxy serves the web console.

use std::str::FromStr;

use url::{Host, Url};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicUrl {
    /// As a browser sends it: `https://tools.example.org`.
    pub origin: String,
    pub host: String,
    /// Empty, or like `/walrus`. It needs no escaping in a page or a cookie.
    pub path: String,
}

impl PublicUrl {
    #[must_use]
    pub fn is_https(&self) -> bool {
        self.origin.starts_with("https:")
    }
}

impl FromStr for PublicUrl {
    type Err = &'static str;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "use a URL like https://tools.example.org/walrus, without a query";
        let url = Url::parse(given).map_err(|_malformed| FORM)?;
        let is_loopback = match url.host().ok_or(FORM)? {
            Host::Domain(name) => name == "localhost",
            Host::Ipv4(address) => address.is_loopback(),
            Host::Ipv6(address) => address.is_loopback(),
        };
        if url.scheme() != "https" && !(url.scheme() == "http" && is_loopback) {
            return Err("use https, because visitors send passwords and cookies there");
        }
        if url.query().is_some() || url.fragment().is_some() || url.authority().contains('@') {
            return Err(FORM);
        }
        let path = url.path().trim_end_matches('/');
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/-_.~".contains(&byte);
        if !path.bytes().all(is_plain) || path.contains("//") {
            return Err("the path may have only letters, digits, single slashes and - _ . ~");
        }
        Ok(Self {
            origin: url.origin().ascii_serialization(),
            host: url.host_str().ok_or(FORM)?.to_owned(),
            path: path.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_public_url_uses_https_and_has_a_plain_path() {
        for (given, expected) in [
            ("HTTPS://Tools.Example.org:443/a/b/", Some("https://tools.example.org /a/b")),
            ("https://[::1]:8443", Some("https://[::1]:8443 ")),
            ("http://localhost:8080/walrus", Some("http://localhost:8080 /walrus")),
            ("http://tools.example.org", None),
            ("tools.example.org/walrus", None),
            ("https://example.org/a;b", None),
            ("https://example.org//other.example.org", None),
            ("https://example.org/?a", None),
            ("https://user@example.org", None),
        ] {
            let read = given.parse().map(|url: PublicUrl| format!("{} {}", url.origin, url.path));
            assert_eq!(read.ok().as_deref(), expected, "{given}");
        }
    }
}
