//! The value of a setting that opens one port or several.

use std::{fmt, num::ParseIntError, str::FromStr};

use crate::{Host, HostPort};

/// Ports, separated by commas. It is shown as text, so a single port looks like any other port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortList(Vec<u16>);

impl PortList {
    /// The addresses to bind for a setting, which may be unset.
    pub(crate) fn on(ports: Option<&Self>, host: &Host) -> Vec<HostPort> {
        let ports = ports.iter().flat_map(|list| &list.0);
        ports.map(|&port| HostPort { host: host.clone(), port }).collect()
    }
}

impl FromStr for PortList {
    type Err = ParseIntError;

    fn from_str(given: &str) -> Result<Self, ParseIntError> {
        let ports: Result<_, _> = given.split(',').map(|port| port.trim().parse()).collect();
        Ok(Self(ports?))
    }
}

impl fmt::Display for PortList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ports: Vec<String> = self.0.iter().map(u16::to_string).collect();
        f.write_str(&ports.join(","))
    }
}
