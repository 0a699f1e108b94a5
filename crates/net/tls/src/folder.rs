//! The files of a directory that `walrusctl tls init` makes, and `walrusd --tls-dir` reads.
//!
//! | file | what it is | who needs it |
//! |---|---|---|
//! | `ca.pem`, `ca.key` | the authority of what clients and operators see | clients trust `ca.pem`; `tls issue` needs the key |
//! | `node-ca.pem`, `node-ca.key` | the authority of the connections between nodes | nodes; `tls issue` needs the key |
//! | `server.pem`, `server.key` | the node's certificate for clients and operators | the node |
//! | `peer.pem`, `peer.key` | the node's certificate for other nodes | the node |
//! | `admin.pem`, `admin.key` | the certificate of an administrator | `walrusctl`, `walrus-tui` |
//!
//! `docs/certificates.md` has the further files that another CA may need.

use std::path::Path;

use crate::Files;

pub const CA: &str = "ca.pem";
pub const CA_KEY: &str = "ca.key";
pub const NODE_CA: &str = "node-ca.pem";
pub const NODE_CA_KEY: &str = "node-ca.key";

/// The name that every certificate for connections between nodes has, beside those of its machine.
/// Nodes check it instead of the address, because a node may have several.
pub const PEER_NAME: &str = "node.walrus";

/// The organisation in the certificate of an administrator. Only the authority `ca.pem` can give it.
pub const ADMINS: &str = "walrus-admins";
/// The organisation of an operator, who can do nothing that loses records.
pub const OPERATORS: &str = "walrus-operators";
/// The organisation of somebody who may look at everything.
pub const VIEWERS: &str = "walrus-viewers";

/// The node's certificate for clients and operators.
pub fn server(folder: &Path) -> Files {
    files(folder, "server", CA)
}

/// The node's certificate for other nodes.
pub fn peer(folder: &Path) -> Files {
    files(folder, "peer", NODE_CA)
}

/// The certificate of an administrator.
pub fn admin(folder: &Path) -> Files {
    files(folder, "admin", CA)
}

fn files(folder: &Path, name: &str, authority: &str) -> Files {
    Files {
        certificate: folder.join(format!("{name}.pem")),
        key: folder.join(format!("{name}.key")),
        authority: folder.join(authority),
    }
}
