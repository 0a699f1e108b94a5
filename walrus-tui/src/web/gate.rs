//! Rejects the requests that a page of another site can make a browser send. No I/O.

use std::net::{IpAddr, SocketAddr};

use hyper::{Method, http::uri::Authority};
use ipnet::IpNet;
use walrus_tls::Certificate;

use super::http::Request;
use crate::public_url::PublicUrl;

/// The names under which the console is served.
#[derive(Debug, Default)]
pub(super) struct Gate {
    pub(super) hosts: Vec<String>,
    /// Its names are accepted too.
    pub(super) certificate: Option<Certificate>,
    pub(super) public_url: Option<PublicUrl>,
    pub(super) trusted_proxies: Vec<IpNet>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Rejected {
    #[error("The console is not served under this host name. Its flag --web-host adds a name.")]
    Host,
    #[error("The console does not accept requests from pages of other sites.")]
    Origin,
}

impl Gate {
    /// Whether browsers use TLS, with the console or with a proxy before it.
    pub(super) fn is_https(&self) -> bool {
        self.public_url.as_ref().map_or(self.certificate.is_some(), PublicUrl::is_https)
    }

    /// The path under which a proxy serves the console; empty for `/`.
    pub(super) fn base(&self) -> &str {
        self.public_url.as_ref().map_or("", |url| &url.path)
    }

    /// A path without the base. Some proxies remove that themselves, and others pass it on.
    pub(super) fn without_base<'a>(&self, path: &'a str) -> &'a str {
        match path.strip_prefix(self.base()) {
            Some("") => "/",
            Some(rest) if rest.starts_with('/') => rest,
            Some(_) | None => path,
        }
    }

    /// The address of the visitor. Each proxy appends the address that it has seen, and everything
    /// before the first untrusted one may be made up.
    pub(super) fn visitor_address(&self, request: &Request) -> IpAddr {
        let lines = request.headers.get_all("x-forwarded-for").iter().rev();
        let forwarded = lines.flat_map(|line| line.to_str().unwrap_or_default().rsplit(','));
        let mut address = request.from.to_canonical();
        for earlier in forwarded.map(str::trim) {
            let is_trusted = self.trusted_proxies.iter().any(|proxy| proxy.contains(&address));
            let with_port = |_| earlier.parse::<SocketAddr>().map(|at| at.ip());
            match earlier.parse::<IpAddr>().or_else(with_port) {
                Ok(earlier) if is_trusted => address = earlier.to_canonical(),
                _ => break,
            }
        }
        address
    }

    /// The beginning of the console's URLs, for the sender of a request that has passed the gate.
    pub(super) fn url_of(&self, request: &Request) -> String {
        self.public().unwrap_or_else(|| {
            format!("{}://{}", self.scheme(), request.header("host").unwrap_or_default())
        })
    }

    fn public(&self) -> Option<String> {
        self.public_url.as_ref().map(|url| format!("{}{}", url.origin, url.path))
    }

    fn scheme(&self) -> &'static str {
        if self.is_https() { "https" } else { "http" }
    }

    /// The beginning of the URLs of a console that listens at `bound`.
    pub(super) fn url_at(&self, bound: SocketAddr) -> String {
        if let Some(url) = self.public() {
            return url;
        }
        let scheme = self.scheme();
        let mut names = self.certificate.iter().flat_map(|certificate| &certificate.names);
        let certified = names.find(|name| !name.contains(['*', ':']));
        let port = bound.port();
        match self.hosts.first() {
            Some(host) => format!("{scheme}://{host}:{port}"),
            None if !bound.ip().is_unspecified() => format!("{scheme}://{bound}"),
            None => format!("{scheme}://{}:{port}", certified.map_or("localhost", String::as_str)),
        }
    }

    /// `is_view` says that the request only shows something, so that a link in a chat may open it.
    pub(super) fn check(&self, request: &Request, is_view: bool) -> Result<(), Rejected> {
        let host = request.header("host").ok_or(Rejected::Host)?;
        if !self.serves(host) {
            return Err(Rejected::Host);
        }
        // A proxy may replace `Host` with the address at which it reaches the console.
        let is_public = |origin| self.public_url.as_ref().is_some_and(|url| url.origin == origin);
        if let Some(origin) = request.header("origin")
            && !is_public(origin)
        {
            // A proxy before the console may add TLS, but it must not take it away.
            let plain = origin.strip_prefix("http://").filter(|_| !self.is_https());
            let authority = origin.strip_prefix("https://").or(plain);
            if !authority.is_some_and(|authority| authority.eq_ignore_ascii_case(host)) {
                return Err(Rejected::Origin);
            }
        }
        let is_link =
            request.method == Method::GET && request.header("sec-fetch-dest") == Some("document");
        match request.header("sec-fetch-site") {
            None | Some("same-origin" | "none") => Ok(()),
            Some(_) if is_view && is_link => Ok(()),
            Some(_) => Err(Rejected::Origin),
        }
    }

    /// Anybody can point a name of their own at this address. They cannot do that with an address.
    fn serves(&self, host: &str) -> bool {
        let authority = host.parse::<Authority>().ok().filter(|_| !host.contains('@'));
        let Some(name) = authority.as_ref().map(Authority::host) else { return false };
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || name.eq_ignore_ascii_case("localhost")
            || self.hosts.iter().any(|own| own.eq_ignore_ascii_case(name))
            || self.public_url.as_ref().is_some_and(|url| url.host.eq_ignore_ascii_case(name))
            || self.certificate.as_ref().is_some_and(|certificate| certificate.is_for(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::http::Fields;

    fn request(method: Method, headers: &[(&'static str, &str)]) -> Request {
        let header = |(name, value): &(&str, &str)| (name.parse().unwrap(), value.parse().unwrap());
        Request {
            method,
            prefix: String::new(),
            path: "/".to_owned(),
            fields: Fields::default(),
            headers: headers.iter().map(header).collect(),
            from: [127, 0, 0, 1].into(),
        }
    }

    fn checked(
        method: Method,
        headers: &[(&'static str, &str)],
        is_view: bool,
    ) -> Result<(), Rejected> {
        let gate = Gate { hosts: vec!["console.example.org".to_owned()], ..Gate::default() };
        gate.check(&request(method, headers), is_view)
    }

    #[test]
    fn a_forwarded_address_counts_only_from_a_trusted_proxy() {
        for (trusted, forwarded, expected) in [
            ("10.0.0.0/8", "1.1.1.1", "127.0.0.1"),
            ("127.0.0.1/32", "1.1.1.1", "1.1.1.1"),
            ("127.0.0.1/32", "9.9.9.9, 1.1.1.1:4711", "1.1.1.1"),
            ("127.0.0.0/8", "9.9.9.9, 1.1.1.1, 127.0.0.2", "1.1.1.1"),
            ("127.0.0.0/8", "9.9.9.9, unknown", "127.0.0.1"),
        ] {
            let gate = Gate { trusted_proxies: vec![trusted.parse().unwrap()], ..Gate::default() };
            let request = request(Method::GET, &[("x-forwarded-for", forwarded)]);
            assert_eq!(gate.visitor_address(&request).to_string(), expected, "{forwarded}");
        }
    }

    #[test]
    fn behind_a_proxy_the_public_origin_counts_and_its_path_may_be_missing() {
        let gate = Gate { public_url: "https://a.org/console".parse().ok(), ..Gate::default() };
        for (origin, is_served) in
            [("https://a.org", true), ("http://a.org", false), ("https://b.org", false)]
        {
            let request = request(Method::POST, &[("host", "10.0.0.1:7070"), ("origin", origin)]);
            assert_eq!(gate.check(&request, false).is_ok(), is_served, "{origin}");
        }
        for (path, expected) in [
            ("/console", "/"),
            ("/console/topics", "/topics"),
            ("/topics", "/topics"),
            ("/console.css", "/console.css"),
        ] {
            assert_eq!(gate.without_base(path), expected);
        }
    }

    #[test]
    fn only_addresses_and_the_names_of_the_console_are_served() {
        for (host, is_served) in [
            ("127.0.0.1:7070", true),
            ("[::1]:7070", true),
            ("LOCALHOST", true),
            ("Console.Example.org:443", true),
            ("other.example.org", false),
            ("localhost.example.org:7070", false),
            ("other.example.org@localhost", false),
            ("", false),
        ] {
            assert_eq!(checked(Method::GET, &[("host", host)], true).is_ok(), is_served, "{host}");
        }
        assert_eq!(checked(Method::GET, &[], true), Err(Rejected::Host));
    }

    #[test]
    fn another_site_may_link_to_a_view_and_do_nothing_else() {
        let host = ("host", "localhost:7070");
        let link = [host, ("sec-fetch-site", "cross-site"), ("sec-fetch-dest", "document")];
        assert_eq!(checked(Method::GET, &link, true), Ok(()));
        assert_eq!(checked(Method::GET, &link, false), Err(Rejected::Origin));
        assert_eq!(checked(Method::POST, &link, true), Err(Rejected::Origin));
        for header in [
            ("sec-fetch-site", "same-site"),
            ("origin", "http://localhost:7071"),
            ("origin", "http://other.example.org"),
            ("origin", "null"),
        ] {
            assert_eq!(
                checked(Method::GET, &[host, header], true),
                Err(Rejected::Origin),
                "{header:?}"
            );
        }
        assert_eq!(
            checked(Method::POST, &[host, ("origin", "http://localhost:7070")], false),
            Ok(())
        );
    }
}
