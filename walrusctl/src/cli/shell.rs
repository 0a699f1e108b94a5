//! `walrusctl shell`.

use clap::Args;
use walrus_admin_api::Endpoint;

/// `walrusctl shell`.
#[derive(Debug, Args)]
pub struct Shell {
    /// Client port of a node [default: the addresses that the admin port reports, else
    /// 127.0.0.1:9091]
    #[arg(long, value_name = "HOST:PORT", value_parser = client_port)]
    pub addr: Option<Endpoint>,
}

/// Parses the address of a client port.
fn client_port(given: &str) -> Result<Endpoint, String> {
    given.parse().map_err(|_not_an_endpoint| {
        format!("{given:?} is not an address: give host:port, like 127.0.0.1:9091 or [::1]:9091")
    })
}
