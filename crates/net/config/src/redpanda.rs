//! Section `redpanda`: the HTTP ports that scripts for Redpanda wait for.

use crate::{
    Host, HostPort, PortList,
    listeners::HOST,
    setting::{Section, Setting, maybe},
};

const PORTS: &str = "a port, or several separated by commas";

#[derive(Debug, Clone, Default)]
pub struct RedpandaConfig {
    pub host: Option<Host>,
    pub admin_port: Option<PortList>,
    pub proxy_port: Option<PortList>,
}

impl Section for RedpandaConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { host, admin_port, proxy_port } = self;
        vec![
            Setting::new(
                "redpanda.host",
                "Address of the two ports of this section; unset: client.host",
                "The image that replaces Redpanda's sets it.",
                maybe(host, HOST),
            ),
            Setting::new(
                "redpanda.admin-port",
                "Port that serves Redpanda's health check GET /v1/status/ready; unset: none",
                "9644 is usual. The port needs no login, and has no other routes.",
                maybe(admin_port, PORTS),
            ),
            Setting::new(
                "redpanda.proxy-port",
                "Port that responds with status 501 in place of Redpanda's HTTP proxy; unset: none",
                "8082 is usual. Set it if a script waits until that port is open.",
                maybe(proxy_port, PORTS),
            ),
        ]
    }
}

impl RedpandaConfig {
    /// The addresses to bind for Redpanda's health check.
    pub fn admin_listen(&self, client_host: &Host) -> Vec<HostPort> {
        PortList::on(self.admin_port.as_ref(), self.host.as_ref().unwrap_or(client_host))
    }

    /// The addresses to bind in place of Redpanda's HTTP proxy.
    pub fn proxy_listen(&self, client_host: &Host) -> Vec<HostPort> {
        PortList::on(self.proxy_port.as_ref(), self.host.as_ref().unwrap_or(client_host))
    }
}
