//! Finds the addresses of a host. A simulated machine has no resolver, and knows only IP addresses.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, ToSocketAddrs as _},
    vec,
};

use crate::machine::simulated;

/// A host with a port.
pub trait ToSocketAddrs: tokio::net::ToSocketAddrs {
    /// The addresses that are known without a resolver.
    fn literals(&self) -> Vec<SocketAddr>;
}

/// The addresses of a host.
///
/// # Errors
/// The name is unknown, or the resolver has failed.
pub async fn lookup_host(host: impl ToSocketAddrs) -> io::Result<vec::IntoIter<SocketAddr>> {
    let found = match simulated() {
        None => tokio::net::lookup_host(host).await?.collect(),
        Some(_) => without_resolver(&host)?,
    };
    Ok(found.into_iter())
}

/// As [`lookup_host`], on the calling thread.
///
/// # Errors
/// As [`lookup_host`].
pub fn lookup_host_blocking(host: &str, port: u16) -> io::Result<vec::IntoIter<SocketAddr>> {
    match simulated() {
        None => (host, port).to_socket_addrs(),
        Some(_) => Ok(without_resolver(&(host, port))?.into_iter()),
    }
}

/// The addresses of `host`, of which there is at least one.
pub(super) fn without_resolver(host: &impl ToSocketAddrs) -> io::Result<Vec<SocketAddr>> {
    let found = host.literals();
    if found.is_empty() {
        let why = "a simulated machine resolves no names: use an IP address";
        return Err(io::Error::new(io::ErrorKind::NotFound, why));
    }
    Ok(found)
}

impl ToSocketAddrs for SocketAddr {
    fn literals(&self) -> Vec<SocketAddr> {
        vec![*self]
    }
}

impl ToSocketAddrs for &[SocketAddr] {
    fn literals(&self) -> Vec<SocketAddr> {
        self.to_vec()
    }
}

impl ToSocketAddrs for (Ipv4Addr, u16) {
    fn literals(&self) -> Vec<SocketAddr> {
        vec![SocketAddr::from(*self)]
    }
}

impl ToSocketAddrs for (&str, u16) {
    fn literals(&self) -> Vec<SocketAddr> {
        let (host, port) = *self;
        host.parse().map(|ip| SocketAddr::new(ip, port)).into_iter().collect()
    }
}

impl ToSocketAddrs for &str {
    fn literals(&self) -> Vec<SocketAddr> {
        self.parse().into_iter().collect()
    }
}

impl ToSocketAddrs for &String {
    fn literals(&self) -> Vec<SocketAddr> {
        self.as_str().literals()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ip_addresses_are_known_without_a_resolver() {
        for (host, text) in [("10.0.0.1", "10.0.0.1:9092"), ("::1", "[::1]:9092")] {
            let expected: [SocketAddr; 1] = [text.parse().unwrap()];
            assert_eq!(without_resolver(&(host, 9092)).unwrap(), expected);
            assert_eq!(without_resolver(&text).unwrap(), expected);
        }
        let unknown = without_resolver(&("localhost", 9092)).unwrap_err();
        assert_eq!(unknown.kind(), io::ErrorKind::NotFound);
    }
}
