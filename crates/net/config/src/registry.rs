//! Section `registry`: the port of the schema registry.

use crate::{
    Config, Host, HostPort, PortList,
    listeners::HOST,
    setting::{Section, Setting, maybe},
};

#[derive(Debug, Clone, Default)]
pub struct RegistryConfig {
    pub host: Option<Host>,
    pub port: Option<PortList>,
}

impl Section for RegistryConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        vec![
            Setting::new("registry.host", "Address on which the node accepts clients of the schema registry; unset: client.host",
                "Set it if they use another network interface than Kafka clients.", maybe(&mut self.host, HOST)).flag("--registry-host"),
            Setting::new("registry.port", "Port for the REST API of the schema registry, or several ports; unset: none; 0: any free port",
                "8081 is usual. The port has the TLS and the users of the client port.", maybe(&mut self.port, "a port, like 8081, or several separated by commas")).flag("--registry-port"),
        ]
    }
}

impl Config {
    /// The addresses to bind for the registry.
    pub fn registry_listen(&self) -> Vec<HostPort> {
        let host = self.registry.host.as_ref().unwrap_or(&self.client.host);
        PortList::on(self.registry.port.as_ref(), host)
    }
}
