//! Ports for the nodes of a run.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener},
    ops::RangeInclusive,
};

use crate::error::{Error, Kind};

/// Ports below the ephemeral range, so that no client connection takes a node's port while the node
/// is down.
pub const PORTS: RangeInclusive<u16> = 10_240..=31_999;

/// Address of the proxies in front of the peer ports.
pub const PROXIED: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

/// Where a node listens. Restarts keep the addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Addresses {
    pub client: SocketAddr,
    pub peer: SocketAddr,
    pub admin: SocketAddr,
}

/// Finds free ports, in ascending order.
#[derive(Debug)]
pub struct Ports {
    next: u16,
    last: u16,
}

impl Ports {
    #[must_use]
    pub const fn within(range: RangeInclusive<u16>) -> Self {
        Self { next: *range.start(), last: *range.end() }
    }

    /// Uses [`PORTS`]. Simultaneous runs begin at different ports.
    #[must_use]
    pub fn usual() -> Self {
        let (first, last) = PORTS.into_inner();
        let begin = std::process::id().wrapping_mul(331) % u32::from(last - first - 2_000);
        Self { next: first + u16::try_from(begin).unwrap_or(0), last }
    }

    /// Free addresses for one more node.
    ///
    /// # Errors
    /// No port is left.
    pub fn node(&mut self) -> Result<Addresses, Error> {
        // The listeners stay open until all three ports are found, so that these differ.
        let three = [self.free()?, self.free()?, self.free()?];
        let at = |listener: &TcpListener| {
            listener.local_addr().map_err(|why| Error::failed("cannot find free ports", why))
        };
        Ok(Addresses { client: at(&three[0])?, peer: at(&three[1])?, admin: at(&three[2])? })
    }

    fn free(&mut self) -> Result<TcpListener, Error> {
        while self.next <= self.last {
            let port = self.next;
            self.next += 1;
            let bind = |ip| TcpListener::bind(SocketAddrV4::new(ip, port));
            match bind(Ipv4Addr::LOCALHOST) {
                Ok(listener) => match bind(PROXIED) {
                    Err(why) if why.kind() == io::ErrorKind::AddrInUse => {}
                    // Systems without this address cannot have proxies, which is checked elsewhere.
                    Ok(_) | Err(_) => return Ok(listener),
                },
                Err(why) if why.kind() == io::ErrorKind::AddrInUse => {}
                Err(why) => return Err(Error::failed("cannot find free ports", why)),
            }
        }
        let why = format!("all ports up to {} are in use", self.last);
        Err(Error::new(Kind::Failed, "cannot find free ports for the nodes", why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_is_in_use_is_left_out() {
        let mut ports = Ports::usual();
        let taken = ports.free().unwrap();
        let port = taken.local_addr().unwrap().port();
        let mut again = Ports::within(port..=*PORTS.end());
        let Addresses { client, peer, admin } = again.node().unwrap();
        assert!(port < client.port() && client.port() < peer.port() && peer.port() < admin.port());
    }

    #[test]
    fn a_range_that_is_used_up_is_an_error() {
        let mut ports = Ports { next: 5, last: 4 };
        assert!(ports.node().unwrap_err().why.contains("up to 4"));
    }
}
